#include "queue/state/kept_ledger.h"

#include <algorithm>
#include <limits>

#include "queue/state/apply_step.h"

namespace holdfast::queue {
namespace {

uint64_t BytesOf(const rows::SharedContentRow& content) {
  uint64_t bytes = 0;
  for (const rows::BodyRefRow& body : content.bodies()) bytes += FromRow(body).content_bytes();
  return bytes;
}

std::pair<uint32_t, rows::CopyCategory> PeriodId(const rows::KeptTotalsRow::Period& period) {
  return {period.keep_seconds(), period.category()};
}

}  // namespace

rows::KeptTotalsRow& KeptLedger::totals() {
  if (!totals_) {
    totals_ = Load<rows::KeptTotalsRow>(tables_, KeptTotalsKey()).value_or(rows::KeptTotalsRow());
  }
  return *totals_;
}

KeptLedger::Period& KeptLedger::PeriodOf(const rows::CopyRow& copy) {
  const rows::CopyCategory category = CategoryOf(copy);
  for (Period& period : *totals().mutable_periods()) {
    if (PeriodId(period) == std::pair(copy.keep_seconds(), category)) return period;
  }
  Period& period = *totals().add_periods();
  period.set_keep_seconds(copy.keep_seconds());
  period.set_category(category);
  period.set_oldest_us(std::numeric_limits<int64_t>::max());
  return period;
}

rows::SharedContentRow KeptLedger::LoadContent(const std::string& key) const {
  std::optional<rows::SharedContentRow> content = Load<rows::SharedContentRow>(tables_, key);
  HOLDFAST_CHECK(content.has_value()) << "shared content is missing: " << tables_.status();
  return *std::move(content);
}

void KeptLedger::Share(const QueueId& id, rows::MessageRow& message) {
  rows::SharedContentRow content;
  *content.mutable_bodies() = message.bodies();
  content.set_references(1);
  content.set_queue_id(id.ToString());
  content.set_accepted_us(message.accepted_us());
  *content.mutable_envelope() = WithoutRecipients(*message.mutable_envelope());
  tables_.PutNew(SharedContentKey(FromRow(message.bodies(0))), EncodeRow(content));
  totals().set_content_bytes(totals().content_bytes() + BytesOf(content));
  message.set_shares_content(true);
}

std::vector<BodyRef> KeptLedger::Refer(const rows::BodyRefRow& first_body) {
  const std::string key = SharedContentKey(FromRow(first_body));
  rows::SharedContentRow content = LoadContent(key);
  content.set_references(content.references() + 1);
  tables_.Put(key, EncodeRow(content));
  std::vector<BodyRef> bodies;
  for (const rows::BodyRefRow& body : content.bodies()) bodies.push_back(FromRow(body));
  return bodies;
}

void KeptLedger::Release(const rows::BodyRefRow& first_body) {
  const std::string key = SharedContentKey(FromRow(first_body));
  rows::SharedContentRow content = LoadContent(key);
  content.set_references(content.references() - 1);
  if (content.references() > 0) return tables_.Put(key, EncodeRow(content));
  tables_.Delete(key);
  for (const rows::BodyRefRow& body : content.bodies()) ended_bodies_.push_back(FromRow(body));
  totals().set_content_bytes(totals().content_bytes() - BytesOf(content));
}

void KeptLedger::CountJunk(const rows::CopyRow& copy, int change) {
  const std::string key = SharedContentKey(FromRow(copy.content()));
  rows::SharedContentRow content = LoadContent(key);
  const uint64_t bytes = content.envelope().content_bytes();
  if (content.junk_copies() == 0) totals().set_junk_bytes(totals().junk_bytes() + bytes);
  content.set_junk_copies(content.junk_copies() + static_cast<uint64_t>(change));
  if (content.junk_copies() == 0) totals().set_junk_bytes(totals().junk_bytes() - bytes);
  tables_.Put(key, EncodeRow(content));
}

void KeptLedger::Index(const CopyKey& key, const rows::CopyRow& copy, int change) {
  for (const auto& [index_key, value] : IndexRowsOf(key, copy)) {
    change > 0 ? tables_.Put(index_key, value) : tables_.Delete(index_key);
  }
  Period& period = PeriodOf(copy);
  const auto added = static_cast<uint64_t>(change);
  period.set_copies(period.copies() + added);
  if (IsJunk(period.category())) CountJunk(copy, change);
  if (change > 0) period.set_oldest_us(std::min(period.oldest_us(), key.ended_us));
  if (change < 0 && key.ended_us == period.oldest_us()) lost_oldest_.insert(PeriodId(period));
  if (!IsUnreported(copy.letter())) return;

  const std::string row_key = LetterKey(LetterKeyKind::kUnreported, key.destination);
  auto row = Load<rows::UnreportedRow>(tables_, row_key).value_or(rows::UnreportedRow());
  CountUnreported(period.category(), change, &row);
  if (row.failed() + row.spam() + row.quarantined() == 0) return tables_.Delete(row_key);
  row.set_sequence(std::max(row.sequence(), copy.letter().sequence()));
  tables_.Put(row_key, EncodeRow(row));
}

void KeptLedger::Update(const CopyKey& key, const rows::CopyRow& before,
                        const rows::CopyRow& after) {
  tables_.Put(EncodeCopyKey(key), EncodeRow(after));
  if (IndexRowsOf(key, before) == IndexRowsOf(key, after)) return;
  Index(key, before, -1);
  Index(key, after, 1);
}

void KeptLedger::Add(const CopyKey& key, const rows::CopyRow& copy) {
  const std::string copy_key = EncodeCopyKey(key);
  if (tables_.Get(copy_key)) return;  // The envelope names the address twice.
  tables_.PutNew(copy_key, EncodeRow(copy));
  Index(key, copy, 1);
  Refer(copy.content());

  const std::string counters_key = KeptDestinationKey(key.destination);
  auto counters =
      Load<rows::KeptDestinationRow>(tables_, counters_key).value_or(rows::KeptDestinationRow());
  counters.set_copies(counters.copies() + 1);
  counters.set_bytes(counters.bytes() + copy.content_bytes());
  tables_.Put(counters_key, EncodeRow(counters));
}

bool KeptLedger::Drop(const CopyKey& key, command::DropCopies::Cause cause) {
  const std::string copy_key = EncodeCopyKey(key);
  const std::optional<rows::CopyRow> copy = Load<rows::CopyRow>(tables_, copy_key);
  if (!copy) return false;
  tables_.Delete(copy_key);
  Index(key, *copy, -1);
  Release(copy->content());

  const std::string counters_key = KeptDestinationKey(key.destination);
  auto counters =
      Load<rows::KeptDestinationRow>(tables_, counters_key).value_or(rows::KeptDestinationRow());
  counters.set_copies(counters.copies() - 1);
  counters.set_bytes(counters.bytes() - copy->content_bytes());
  // What an operator erased on purpose is no gap that a redelivery must warn of.
  const bool is_gap =
      cause != command::DropCopies::PURGED && CategoryOf(*copy) != rows::COPY_REMOVED;
  if (is_gap && copy->failed()) {
    counters.set_failed_dropped_us(std::max(counters.failed_dropped_us(), key.ended_us));
  } else if (is_gap) {
    counters.set_delivered_dropped_us(std::max(counters.delivered_dropped_us(), key.ended_us));
  }
  // Any domain can have dead letters, so these rows would otherwise accumulate without a bound.
  if (copy->has_letter() && counters.copies() == 0 && counters.delivered_dropped_us() == 0) {
    tables_.Delete(counters_key);
  } else {
    tables_.Put(counters_key, EncodeRow(counters));
  }
  if (cause == command::DropCopies::EVICTED) {
    totals().set_evicted_bytes(totals().evicted_bytes() + copy->content_bytes());
  }
  return true;
}

void KeptLedger::Flush() {
  if (!totals_) return;
  std::vector<Period> periods;
  for (Period& period : *totals_->mutable_periods()) {
    if (period.copies() == 0) continue;
    if (lost_oldest_.contains(PeriodId(period))) {
      // From the previous time on, so that the scan does not pass over older deleted rows.
      const std::vector<CopyKey> oldest = ListOldestCopies(tables_, period, period.oldest_us(),
                                                           std::numeric_limits<int64_t>::max(), 1);
      period.set_oldest_us(oldest.empty() ? std::numeric_limits<int64_t>::max()
                                          : oldest.front().ended_us);
    }
    periods.push_back(std::move(period));
  }
  std::sort(periods.begin(), periods.end(),
            [](const Period& a, const Period& b) { return PeriodId(a) < PeriodId(b); });
  *totals_->mutable_periods() = {periods.begin(), periods.end()};
  tables_.Put(KeptTotalsKey(), EncodeRow(*totals_));
}

}  // namespace holdfast::queue
