#include "queue/state/mailing_invariants.h"

#include <limits>
#include <map>
#include <set>

#include "base/text.h"
#include "queue/state/mailing_keys.h"
#include "queue/state/mailing_ledger.h"
#include "queue/state/mailings.h"
#include "queue/state/row_bodies.h"
#include "queue/state/rows.h"

namespace holdfast::queue {
namespace {

constexpr size_t kEveryMailingRow = std::numeric_limits<size_t>::max();

uint64_t FailedOf(const rows::MailingCounts& counts) {
  return counts.bounced() + counts.expired() + counts.suppressed();
}

bool AddsUp(const rows::MailingCounts& counts) {
  return counts.waiting() <= counts.accepted() &&
         counts.accepted() ==
             counts.waiting() + counts.delivered() + FailedOf(counts) + counts.cancelled();
}

class MailingChecker {
 public:
  explicit MailingChecker(const TablesReader& reader) : reader_(reader) {}

  std::vector<std::string> Run() {
    const auto mailings = ListMailings(reader_, std::nullopt, kEveryMailingRow);
    if (!mailings.ok()) return {"mailings: unreadable row"};
    for (const rows::MailingRow& row : *mailings) mailings_[row.definition().id()].row = row;
    ForEach(FamilyPrefix(KeyFamily::kMessage),
            [this](std::string_view key, std::string_view value) { TakeMessage(key, value); });
    ForEach(FamilyPrefix(KeyFamily::kOpenUnit),
            [this](std::string_view key, std::string_view value) { TakeUnit(key, value); });
    for (const auto& [id, found] : mailings_) AddToCampaign(id, found);
    for (const auto& [id, found] : mailings_) CheckMailing(id, found);
    size_t stored = reader_.Get(MailingChangesKey()) ? 0 : 1;
    for (const KeyFamily family :
         {KeyFamily::kMailing, KeyFamily::kMailingStats, KeyFamily::kMailingState,
          KeyFamily::kMailingBatch, KeyFamily::kMailingMember, KeyFamily::kMailingIndex}) {
      stored += Count(FamilyPrefix(family));
    }
    Expect(stored == rows_ + 1, "", "a row belongs to no mailing");
    if (!mailings_.empty()) CheckBodies();
    return std::move(findings_);
  }

 private:
  struct Found {
    rows::MailingRow row;
    std::vector<QueueId> messages;
    uint64_t open_recipients = 0;
    uint64_t unexpanded_in_parts = 0;
  };

  void Expect(bool holds, std::string_view mailing, std::string_view otherwise) {
    if (!holds) findings_.push_back(format("mailing {}: {}", mailing, otherwise));
  }
  size_t ForEach(const std::string& prefix,
                 const std::function<void(std::string_view, std::string_view)>& take) const {
    const KeyRange range = PrefixRange(prefix);
    const auto visit = [&take](std::string_view key, std::string_view value) {
      take(key, value);
      return true;
    };
    return reader_.Scan(range.from, range.to, kEveryMailingRow, visit).rows;
  }
  size_t Count(const std::string& prefix) const {
    return ForEach(prefix, [](std::string_view, std::string_view) {});
  }

  void TakeMessage(std::string_view key, std::string_view value) {
    rows::MessageRow message;
    if (!DecodeRow(value, &message).ok()) return;
    const std::string& id = message.envelope().mailing();
    if (id.empty() && !HasTemplate(message)) return;
    const auto found = mailings_.find(id);
    if (found == mailings_.end()) return Expect(false, id, "a message has outlived it");
    found->second.messages.push_back(LastIdOf(key));
    mailing_of_[LastIdOf(key)] = id;
    const rows::MailingRow& row = found->second.row;
    std::vector<BodyRef> own;
    std::vector<BodyRef> stored;
    for (const rows::BodyRefRow& body : message.bodies()) own.push_back(FromRow(body));
    for (const rows::BodyRefRow& body : row.template_bodies()) stored.push_back(FromRow(body));
    Expect(HasTemplate(message) ? own == stored && !own.empty() && !message.shares_content()
                                : row.definition().template_chunks() == 0,
           id, "a message does not refer to its template");
  }

  void TakeUnit(std::string_view key, std::string_view value) {
    rows::UnitRow unit;
    const std::optional<UnitKey> unit_key = DecodeUnitKey(key);
    if (!unit_key || !DecodeRow(value, &unit).ok()) return;
    const auto found = mailing_of_.find(unit_key->queue_id);
    const std::string id = found == mailing_of_.end() ? "" : found->second;
    Expect(unit.mailing() == id, id, "a unit and its message name different mailings");
    if (!id.empty()) mailings_[id].open_recipients += unit.recipients_open();
  }

  void AddToCampaign(const std::string& id, const Found& part) {
    const auto campaign = mailings_.find(part.row.definition().envelope().mailing());
    const auto stats = ReadMailingStats(reader_, QueueId::Parse(id).value_or(QueueId()));
    if (campaign == mailings_.end() || campaign->first == id || !stats.ok()) return;
    campaign->second.open_recipients += part.open_recipients;
    campaign->second.unexpanded_in_parts += stats->unexpanded();
  }

  void CheckMailing(const std::string& text, const Found& found) {
    const QueueId id = QueueId::Parse(text).value_or(QueueId());
    const auto state = ReadMailingState(reader_, id);
    const auto stats = ReadMailingStats(reader_, id);
    const auto batches = ListBatches(reader_, id, 0, kEveryMailingRow);
    if (!state.ok() || !stats.ok() || !batches.ok()) return Expect(false, text, "a row is missing");
    uint64_t unexpanded = found.unexpanded_in_parts;
    for (const NumberedBatch& batch : *batches) {
      for (const rows::BatchRow::Part& part : batch.row.parts()) unexpanded += part.recipients();
      Expect(batch.row.parts().empty() == (batch.number < stats->next_batch()), text,
             "a batch is on the wrong side of the cursor");
    }
    const rows::MailingCounts& counts = stats->counts();
    Expect(AddsUp(counts), text, "the counts do not add up");
    Expect(
        stats->unexpanded() == unexpanded && counts.waiting() == unexpanded + found.open_recipients,
        text, "the waiting recipients differ from a recount");
    Expect(ListMailingMessages(reader_, id, std::nullopt, kEveryMailingRow) == found.messages, text,
           "the index of its messages is wrong");
    Expect(reader_.Get(DueMailingKey(stats->due_us(), id)).has_value(), text, "it is never due");
    Expect(counts.waiting() > 0 || state->phase() == command::MailingState::DRAFT ||
               found.row.template_bodies().empty(),
           text, "the template has outlived its use");
    const size_t failures = Count(FailuresPrefix(id));
    Expect(failures <= FailedOf(counts) + counts.cancelled(), text,
           "there are more failure rows than failures");
    rows_ += 4 + batches->size() + found.messages.size() + failures;
    CheckStatistics(text, *stats);
  }

  void CheckStatistics(const std::string& id, const rows::MailingStatsRow& stats) {
    const rows::MailingCounts& counts = stats.counts();
    uint64_t waiting = stats.unexpanded();
    uint64_t delivered = 0;
    for (const rows::ReceiverCounts& receiver : stats.receivers()) {
      Expect(AddsUp(receiver.counts()), id, "a receiver's counts do not add up");
      waiting += receiver.counts().waiting();
      delivered += receiver.counts().delivered();
    }
    Expect(waiting == counts.waiting() && delivered == counts.delivered(), id,
           "the receivers differ from the counts");
    uint64_t failed = 0;
    for (const rows::ReasonCount& reason : stats.reasons()) failed += reason.recipients();
    Expect(failed == FailedOf(counts), id, "the reasons differ from the counts");
    uint64_t ended = 0;
    for (const auto& point : stats.progress()) ended += point.delivered() + point.undelivered();
    Expect(ended == counts.accepted() - counts.waiting(), id,
           "the progress differs from the counts");
  }

  void CheckBodies() {
    std::set<BodyRef> bodies;
    bool is_unique = true;
    const absl::Status visited = VisitRowBodies(
        reader_, [&](const BodyRef& body) { return is_unique = bodies.insert(body).second; });
    Expect(visited.ok() && is_unique, "", "a body has two owners");
  }

  const TablesReader& reader_;
  std::map<std::string, Found> mailings_;
  std::map<QueueId, std::string> mailing_of_;  // By message.
  size_t rows_ = 0;                            // That belong to the mailings checked so far.
  std::vector<std::string> findings_;
};

}  // namespace

std::vector<std::string> CheckMailingInvariants(const TablesReader& reader) {
  return MailingChecker(reader).Run();
}

}  // namespace holdfast::queue
