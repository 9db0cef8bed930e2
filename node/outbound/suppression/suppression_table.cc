#include "node/outbound/suppression/suppression_table.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/utf8.h"
#include "node/outbound/suppression/mass_failure.h"
#include "node/replication/control/features.h"
#include "node/replication/tables/table_batch.h"
#include "node/replication/tables/table_reader.h"
#include "node/replication/tables/table_rows.h"
#include "proto/command.pb.h"
#include "proto/suppression_rows.pb.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

using MailingResult = suppression_rows::FullMailboxRow::Result;

constexpr std::string_view kOriginTable = "mail-origins";
constexpr std::array<std::string_view, 5> kReasonNames = {
    "manual", "unknown_recipient", "mailbox_full", "complaint", "unsubscribe"};
// A cursor has only so many bytes of a row that its holder may not see.
constexpr size_t kCursorPrefixBytes = 3;
constexpr size_t kFromDomainsMax = 8;

std::string RowKey(std::string_view address_hash, std::string_view owner, std::string_view stream) {
  return std::string(address_hash).append(owner).append(1, '\0').append(stream);
}

std::string RowKey(const Suppression& row) {
  return RowKey(row.address_hash, row.owner, row.stream);
}

absl::Status DamagedRow(std::string_view table) {
  return MakeStatus(absl::StatusCode::kDataLoss, "a row of table {} cannot be parsed", table);
}

absl::StatusOr<Suppression> DecodeSuppression(std::string_view key, const std::string& value) {
  suppression_rows::SuppressionRow stored;
  const size_t owner_end = key.find('\0', kAddressHashBytes);
  if (owner_end == std::string_view::npos || !stored.ParseFromString(value) ||
      stored.reason() >= kReasonNames.size()) {
    return DamagedRow(kSuppressionTable);
  }
  Suppression row;
  row.address_hash = key.substr(0, kAddressHashBytes);
  row.owner = key.substr(kAddressHashBytes, owner_end - kAddressHashBytes);
  row.stream = key.substr(owner_end + 1);
  row.address = stored.address();
  row.reason = static_cast<SuppressionReason>(stored.reason());
  row.since = absl::FromUnixMicros(stored.since_us());
  if (stored.until_us() != 0) row.until = absl::FromUnixMicros(stored.until_us());
  row.note = stored.note();
  if (stored.removed_us() != 0) row.removed = absl::FromUnixMicros(stored.removed_us());
  row.forgotten = stored.forgotten();
  row.outside_streams = stored.outside_streams();
  row.from_domains.insert(stored.from_domains().begin(), stored.from_domains().end());
  row.only_stream = stored.only_stream();
  row.bounced = stored.bounced();
  row.automatic = stored.automatic();
  row.mailing = stored.mailing();
  row.campaign = stored.campaign();
  if (stored.owned_us() != 0) row.owned = absl::FromUnixMicros(stored.owned_us());
  return row;
}

std::string EncodeSuppression(const Suppression& row) {
  suppression_rows::SuppressionRow stored;
  if (!row.forgotten) {
    stored.set_address(row.address);
    stored.set_note(row.note);
  }
  stored.set_reason(static_cast<uint32_t>(row.reason));
  stored.set_since_us(absl::ToUnixMicros(row.since));
  if (row.until != absl::InfiniteFuture()) stored.set_until_us(absl::ToUnixMicros(row.until));
  if (row.removed) stored.set_removed_us(absl::ToUnixMicros(*row.removed));
  stored.set_forgotten(row.forgotten);
  stored.set_outside_streams(row.outside_streams);
  for (const std::string& domain : row.from_domains) stored.add_from_domains(domain);
  stored.set_only_stream(row.only_stream);
  stored.set_bounced(row.bounced);
  stored.set_automatic(row.automatic);
  stored.set_mailing(row.mailing);
  stored.set_campaign(row.campaign);
  if (row.owned) stored.set_owned_us(absl::ToUnixMicros(*row.owned));
  return stored.SerializeAsString();
}

bool IsMoreThanOptOut(const Suppression& row) {
  return row.bounced || (!row.is_opt_out() && row.until == absl::InfiniteFuture());
}

// Both have the same key, so only one can stay.
bool WouldHideOptOut(const Suppression& old, const Suppression& row) {
  return row.is_opt_out() && row.until >= old.until &&
         (!old.is_opt_out() || (old.only_stream && !row.only_stream));
}

std::set<std::string> FromDomainsOfBoth(const Suppression& old, const Suppression& row) {
  if (!old.is_opt_out() || !row.is_opt_out()) return (old.is_opt_out() ? old : row).from_domains;
  if (old.from_domains.empty() || row.from_domains.empty()) return {};
  std::set<std::string> both = old.from_domains;
  both.insert(row.from_domains.begin(), row.from_domains.end());
  if (both.size() > kFromDomainsMax) both.clear();
  return both;
}

// Records a mailing's result among the last ones, in the order of time. A DSN follows the delivery
// that it is about, so a bounce replaces the delivery of the same mailing.
void AddMailingResult(const command::PendingSuppression& pending,
                      suppression_rows::FullMailboxRow& counted) {
  auto& results = *counted.mutable_results();
  const auto known = std::find_if(results.begin(), results.end(), [&](const MailingResult& one) {
    return one.mailing() == pending.mailing();
  });
  MailingResult& result = known == results.end() ? *results.Add() : *known;
  if (result.mailing().empty()) result.set_at_us(pending.stamped_us());
  result.set_mailing(pending.mailing());
  if (pending.cause() == command::PendingSuppression::MAILBOX_FULL) result.set_full(true);
  if (pending.cause() == command::PendingSuppression::NO_SUCH_DOMAIN) result.set_no_domain(true);
  std::sort(results.begin(), results.end(), [](const MailingResult& a, const MailingResult& b) {
    return std::pair(a.at_us(), a.mailing()) < std::pair(b.at_us(), b.mailing());
  });
  const int excess = results.size() - static_cast<int>(kFullMailboxMailings);
  if (excess > 0) results.DeleteSubrange(0, excess);
}

}  // namespace

std::string_view ToString(SuppressionReason reason) {
  return kReasonNames.at(static_cast<size_t>(reason));
}

std::optional<SuppressionReason> ParseSuppressionReason(std::string_view name) {
  const auto found = std::find(kReasonNames.begin(), kReasonNames.end(), name);
  if (found == kReasonNames.end()) return std::nullopt;
  return static_cast<SuppressionReason>(found - kReasonNames.begin());
}

absl::StatusOr<std::vector<Suppression>> SuppressionsOf(const TableReader& tables,
                                                        std::string_view address_hash,
                                                        absl::Time now) {
  std::vector<Suppression> rows;
  for (std::optional<std::string> from = ""; from;) {
    HOLDFAST_ASSIGN_OR_RETURN(
        TablePage page, tables.Scan(kSuppressionTable, "", {std::string(address_hash), *from}));
    for (const TableRow& stored : page.rows) {
      HOLDFAST_ASSIGN_OR_RETURN(Suppression row, DecodeSuppression(stored.key, stored.value));
      if (row.IsActive(now)) rows.push_back(std::move(row));
    }
    from = std::move(page.next);
  }
  return rows;
}

absl::StatusOr<bool> CountsFullMailbox(const TableReader& tables, std::string_view address_hash,
                                       const MailOrigin& origin) {
  HOLDFAST_ASSIGN_OR_RETURN(
      const TableLookup found,
      tables.Find(kFullMailboxTable, "", RowKey(address_hash, origin.owner, origin.stream)));
  return found.row.has_value();
}

absl::StatusOr<bool> HasDoubtfulRefusal(const TableReader& tables, std::string_view address_hash,
                                        std::string_view owner) {
  HOLDFAST_ASSIGN_OR_RETURN(const TableLookup found,
                            tables.Find(kDoubtTable, "", RowKey(address_hash, owner, "")));
  return found.row.has_value();
}

absl::StatusOr<std::optional<MailOrigin>> FindOrigin(const TableReader& tables,
                                                     std::string_view origin_id) {
  HOLDFAST_ASSIGN_OR_RETURN(const TableLookup found, tables.Find(kOriginTable, "", origin_id));
  if (!found.row) return std::optional<MailOrigin>();
  suppression_rows::OriginRow row;
  if (!row.ParseFromString(found.row->value)) return DamagedRow(kOriginTable);
  return std::optional(MailOrigin{row.owner(), row.stream(), row.mailing(), row.bulk()});
}

absl::StatusOr<bool> HasOriginOf(const TableReader& tables, std::string_view owner) {
  bool found = false;
  const auto look = [&](const TableRow& row) -> absl::Status {
    if (found) return absl::OkStatus();
    HOLDFAST_ASSIGN_OR_RETURN(const std::optional<MailOrigin> origin, FindOrigin(tables, row.key));
    found = origin && origin->owner == owner;
    return absl::OkStatus();
  };
  HOLDFAST_RETURN_IF_ERROR(tables.ForEachRow(kOriginTable, "", look));
  return found;
}

void PutOrigin(const MailOrigin& origin, TableBatch& batch) {
  suppression_rows::OriginRow row;
  row.set_owner(origin.owner);
  row.set_stream(origin.stream);
  row.set_mailing(origin.mailing);
  row.set_bulk(origin.bulk);
  batch.Put(kOriginTable, "", origin.Id(), row.SerializeAsString());
}

bool Matches(const Suppression& row, const SuppressionFilter& filter, absl::Time now) {
  if (filter.only_bounces && !row.is_only_bounce()) return false;
  if (row.since < filter.since || row.since >= filter.until) return false;
  if (row.owned.value_or(row.since) < filter.owner_added) return false;
  if (!filter.mailing.empty() && row.mailing != filter.mailing && row.campaign != filter.mailing) {
    return false;
  }
  if (!filter.domain.empty() && CanonicalDomainOf(row.address) != filter.domain) return false;
  return (filter.inactive || row.IsActive(now)) && (!filter.owner || row.owner == *filter.owner) &&
         (!filter.stream || row.stream == *filter.stream) &&
         (!filter.reason || row.reason == *filter.reason);
}

absl::StatusOr<SuppressionPage> ListSuppressions(const TableReader& tables,
                                                 const SuppressionFilter& filter,
                                                 std::string_view cursor, size_t rows_max,
                                                 absl::Time now) {
  HOLDFAST_ASSIGN_OR_RETURN(
      const TablePage stored,
      tables.Scan(kSuppressionTable, "", {filter.address_hash, std::string(cursor)}));
  SuppressionPage page;
  if (stored.next) {
    const std::string prefix = stored.next->substr(0, kCursorPrefixBytes);
    page.next = prefix > stored.rows.front().key ? prefix : *stored.next;
  }
  for (const TableRow& one : stored.rows) {
    if (page.next && one.key >= *page.next) break;
    HOLDFAST_ASSIGN_OR_RETURN(Suppression row, DecodeSuppression(one.key, one.value));
    if (!Matches(row, filter, now)) continue;
    if (page.rows.size() >= rows_max) {
      page.next = one.key;
      break;
    }
    page.rows.push_back(std::move(row));
  }
  return page;
}

absl::StatusOr<SuppressionPlan::Slot*> SuppressionPlan::Load(Rows& rows, const std::string& key) {
  const auto [found, is_new] = rows.slots.try_emplace(key);
  Slot& slot = found->second;
  if (!is_new) return &slot;
  // One read for each row. If the list is replaced meanwhile, the batch's conditions fail.
  if (!rows.prefix) {
    HOLDFAST_ASSIGN_OR_RETURN(const auto list, tables_.FindList(rows.table, ""));
    rows.prefix =
        list ? table_rows::RowsPrefix(list->generation, table_rows::ListId(rows.table, "")) : "";
  }
  if (rows.prefix->empty()) return &slot;
  HOLDFAST_ASSIGN_OR_RETURN(const auto stored, tables_.stored().Get(*rows.prefix + key));
  if (!stored) return &slot;
  slot.version = table_rows::VersionOf(*stored);
  slot.stored = table_rows::ValueOf(*stored);
  slot.planned = slot.stored;
  return &slot;
}

absl::StatusOr<SuppressionPlan::Added> SuppressionPlan::Add(const Suppression& row,
                                                            bool overrides_removal) {
  const std::string key = RowKey(row);
  HOLDFAST_ASSIGN_OR_RETURN(Slot* const slot, Load(suppressions_, key));
  if (!slot->planned) {
    slot->planned = EncodeSuppression(row);
    return Added::kNew;
  }
  HOLDFAST_ASSIGN_OR_RETURN(const Suppression old, DecodeSuppression(key, *slot->planned));
  if (old.removed && *old.removed >= row.since && !overrides_removal) return Added::kRemovedLater;
  const bool replaces = old.removed || row.until > old.until || WouldHideOptOut(old, row);
  Suppression merged = replaces ? row : old;
  merged.address = old.address.empty() ? row.address : old.address;
  merged.forgotten = old.forgotten || row.forgotten;
  if (old.IsActive(now_)) {
    merged.bounced = merged.is_opt_out() && (IsMoreThanOptOut(old) || IsMoreThanOptOut(row));
    merged.automatic = old.automatic && row.automatic;
    merged.outside_streams = old.outside_streams || row.outside_streams;
    merged.from_domains = FromDomainsOfBoth(old, row);
  }
  slot->planned = EncodeSuppression(merged);
  const bool is_wider = merged.outside_streams && !old.outside_streams;
  return is_wider || (replaces && !old.IsActive(now_)) ? Added::kNew : Added::kExisted;
}

absl::Status SuppressionPlan::AddPending(const command::PendingSuppression& pending,
                                         std::string_view campaign) {
  if (pending.address_hash().size() != kAddressHashBytes) return absl::OkStatus();
  Suppression row;
  row.address_hash = pending.address_hash();
  if (AddressHash(pending.address()) == row.address_hash) {
    row.address = smtp::ToLowerAscii(pending.address());
  }
  row.owner = pending.user();
  row.stream = pending.stream();
  row.since = absl::FromUnixMicros(pending.stamped_us());
  row.note = CutUtf8(pending.note(), kSuppressionNoteBytesMax);
  row.automatic = true;
  row.mailing = pending.mailing();
  row.campaign = campaign;
  if (!pending.from_domain().empty()) row.from_domains = {pending.from_domain()};
  if (const auto id = queue::QueueId::Parse(pending.queue_id())) row.owned = id->time();
  switch (pending.cause()) {
    case command::PendingSuppression::UNKNOWN_RECIPIENT:
    case command::PendingSuppression::DOUBTFUL_RECIPIENT:
      row.reason = SuppressionReason::kUnknownRecipient;
      row.stream.clear();
      PutRefusal(pending, refusals_);
      if (pending.cause() == command::PendingSuppression::DOUBTFUL_RECIPIENT) {
        HOLDFAST_ASSIGN_OR_RETURN(const bool is_confirmed, CountDoubt(pending));
        if (!is_confirmed) return absl::OkStatus();
      }
      break;
    case command::PendingSuppression::REFUSED_BY_HOST:
      PutRefusal(pending, refusals_);
      return absl::OkStatus();
    case command::PendingSuppression::COMPLAINT: {
      row.reason = SuppressionReason::kComplaint;
      const MailOrigin transactional{row.owner, row.stream, row.mailing, /*bulk=*/false};
      HOLDFAST_ASSIGN_OR_RETURN(const auto origin, FindOrigin(tables_, transactional.Id()));
      if (origin) row.stream = kAllBulkStreams;
      break;
    }
    case command::PendingSuppression::UNSUBSCRIBE:
      row.reason = SuppressionReason::kUnsubscribe;
      break;
    case command::PendingSuppression::DELIVERED:
      HOLDFAST_RETURN_IF_ERROR(CountDoubt(pending).status());
      [[fallthrough]];
    default:
      return CountMailing(pending, std::move(row));
  }
  return Add(row, /*overrides_removal=*/false).status();
}

absl::StatusOr<bool> SuppressionPlan::CountDoubt(const command::PendingSuppression& pending) {
  HOLDFAST_ASSIGN_OR_RETURN(Slot* const slot,
                            Load(doubts_, RowKey(pending.address_hash(), pending.user(), "")));
  suppression_rows::DoubtRow first;
  if (!first.ParseFromString(slot->planned.value_or(""))) return DamagedRow(kDoubtTable);
  const absl::Duration age = absl::Microseconds(pending.stamped_us() - first.at_us());
  if (pending.cause() == command::PendingSuppression::DELIVERED) {
    // A gateway accepts each message before it sends the DSN.
    if (age > (first.late() ? kDoubtAgeMax : absl::ZeroDuration())) slot->planned.reset();
    return false;
  }
  if (slot->planned && age <= kDoubtAgeMax) {
    return age >= kDoubtAgeMin && first.queue_id() != pending.queue_id();
  }
  first.set_at_us(pending.stamped_us());
  first.set_queue_id(pending.queue_id());
  first.set_late(pending.destination().empty());
  slot->planned = first.SerializeAsString();
  return false;
}

absl::Status SuppressionPlan::ForgetDoubt(const std::string& key) {
  HOLDFAST_ASSIGN_OR_RETURN(Slot* const slot, Load(doubts_, key));
  slot->planned.reset();
  return absl::OkStatus();
}

absl::Status SuppressionPlan::CountMailing(const command::PendingSuppression& pending,
                                           Suppression row) {
  if (pending.mailing().empty()) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(Slot* const slot, Load(full_mailboxes_, RowKey(row)));
  suppression_rows::FullMailboxRow counted;
  if (!counted.ParseFromString(slot->planned.value_or(""))) return DamagedRow(kFullMailboxTable);
  AddMailingResult(pending, counted);
  const auto full =
      static_cast<size_t>(std::count_if(counted.results().begin(), counted.results().end(),
                                        [](const auto& one) { return one.full(); }));
  slot->planned = counted.SerializeAsString();
  size_t no_domain = 0;  // Among the newest results, in a row.
  for (const MailingResult& one : counted.results()) {
    no_domain = one.no_domain() ? no_domain + 1 : 0;
  }
  if (full == 0 && no_domain == 0) slot->planned.reset();
  if (full < kFullMailboxMailings && no_domain < kNoDomainMailings) return absl::OkStatus();
  row.reason =
      no_domain > 0 ? SuppressionReason::kUnknownRecipient : SuppressionReason::kMailboxFull;
  row.since = absl::FromUnixMicros(counted.results().rbegin()->at_us());
  row.until = row.since + kFullMailboxPeriod;
  return Add(row, /*overrides_removal=*/false).status();
}

absl::Status SuppressionPlan::Widen(std::string_view address_hash, std::string_view owner,
                                    absl::Time added) {
  const std::string key = RowKey(address_hash, owner, "");
  HOLDFAST_ASSIGN_OR_RETURN(Slot* const slot, Load(suppressions_, key));
  if (!slot->planned) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(Suppression row, DecodeSuppression(key, *slot->planned));
  if (row.outside_streams || row.reason != SuppressionReason::kManual || !row.IsActive(now_) ||
      absl::AbsDuration(row.since - added) > absl::Minutes(1)) {
    return absl::OkStatus();
  }
  row.outside_streams = true;
  slot->planned = EncodeSuppression(row);
  return absl::OkStatus();
}

absl::Status SuppressionPlan::Remove(const Suppression& row) {
  const std::string key = RowKey(row);
  HOLDFAST_ASSIGN_OR_RETURN(Slot* const slot, Load(suppressions_, key));
  if (!slot->planned) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(Suppression changed, DecodeSuppression(key, *slot->planned));
  // An opt-out may have replaced the row since the caller read it.
  if (changed.is_opt_out() && !row.is_opt_out()) return absl::OkStatus();
  // The node that stamped the row may have a clock that is ahead.
  if (!changed.removed) changed.removed = std::max(now_, changed.since);
  slot->planned = EncodeSuppression(changed);
  // Otherwise the next full mailbox would suppress the address again.
  HOLDFAST_ASSIGN_OR_RETURN(Slot* const counted, Load(full_mailboxes_, key));
  counted->planned.reset();
  return ForgetDoubt(key);
}

absl::Status SuppressionPlan::Forget(const Suppression& row) {
  const std::string key = RowKey(row);
  HOLDFAST_ASSIGN_OR_RETURN(Slot* const slot, Load(suppressions_, key));
  if (!slot->planned) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(Suppression changed, DecodeSuppression(key, *slot->planned));
  changed.forgotten = true;
  slot->planned = EncodeSuppression(changed);
  return absl::OkStatus();
}

absl::Status SuppressionPlan::Withdraw(std::string_view address_hash, std::string_view owner,
                                       absl::Time until) {
  const std::string key = RowKey(address_hash, owner, "");
  HOLDFAST_RETURN_IF_ERROR(ForgetDoubt(key));
  HOLDFAST_ASSIGN_OR_RETURN(Slot* const slot, Load(suppressions_, key));
  if (!slot->planned) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(const Suppression row, DecodeSuppression(key, *slot->planned));
  return row.automatic && row.since <= until ? Remove(row) : absl::OkStatus();
}

TableBatch SuppressionPlan::MakeBatch() const {
  TableBatch batch = refusals_;
  for (const Rows* rows : {&suppressions_, &full_mailboxes_, &doubts_}) {
    for (const auto& [key, slot] : rows->slots) {
      if (slot.planned == slot.stored) continue;
      batch.Expect(rows->table, "", key, slot.version);
      if (slot.planned) {
        batch.Put(rows->table, "", key, *slot.planned);
      } else {
        batch.Delete(rows->table, "", key);
      }
    }
  }
  return batch;
}

}  // namespace holdfast::node
