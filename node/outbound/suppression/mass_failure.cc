#include "node/outbound/suppression/mass_failure.h"

#include <algorithm>
#include <iterator>

#include "node/outbound/suppression/token.h"
#include "node/replication/tables/table_batch.h"
#include "node/replication/tables/table_reader.h"
#include "proto/command.pb.h"
#include "proto/suppression_rows.pb.h"

namespace holdfast::node {
namespace {

// So many deliveries in a row are ordinary traffic.
constexpr size_t kOrdinaryDeliveries = 3;
// One delivery separates two refusals that are further apart than this.
constexpr absl::Duration kEpisodeGapMax = absl::Minutes(1);
constexpr absl::Duration kTransactionOverlap = absl::Seconds(5);

std::string EvidenceKey(char kind, std::string_view user, std::string_view rest) {
  return std::string(1, kind).append(user).append(1, '\0').append(rest);
}

size_t CountBetween(std::span<const absl::Time> times, absl::Time from,
                    absl::Time until = absl::InfiniteFuture()) {
  return static_cast<size_t>(std::lower_bound(times.begin(), times.end(), until) -
                             std::lower_bound(times.begin(), times.end(), from));
}

}  // namespace

std::string EvidenceUser(const std::string& user, std::string_view sender) {
  return user.empty() ? std::string(1, kNoUserMark).append(CanonicalDomainOf(sender)) : user;
}

RefusalEpisode LastEpisode(const UserEvidence& user, std::span<const absl::Time> all_deliveries,
                           absl::Time now) {
  const std::span<const RefusedRecipient> refusals = user.refusals;
  if (refusals.empty() || now - refusals.back().at > kEpisodeIdleMax) return {};
  const auto episode_from = [&](size_t index) -> RefusalEpisode {
    if (index == refusals.size()) return {};
    const absl::Time start = refusals[index].at;
    return {refusals.subspan(index), CountBetween(user.deliveries, start),
            CountBetween(all_deliveries, start) > 0};
  };
  size_t first = refusals.size();
  size_t unbroken = first;  // The first refusal after the user's last delivery.
  for (; first > 0; --first) {
    const absl::Time at = refusals[first - 1].at;
    const bool is_last = first == refusals.size();
    const absl::Time next = is_last ? absl::InfiniteFuture() : refusals[first].at;
    if (at < user.complete_from) break;
    if (CountBetween(user.deliveries, at, next) >= kOrdinaryDeliveries) break;
    const bool is_interrupted = CountBetween(all_deliveries, at, next) > 0;
    if (!is_last && next - at > (is_interrupted ? kEpisodeGapMax : kEpisodeIdleMax)) break;
    if (CountBetween(user.deliveries, at) == 0) unbroken = first - 1;
  }
  const RefusalEpisode whole = episode_from(first);
  const RefusalEpisode end = episode_from(unbroken);
  if (!end.is_mass_failure()) return whole;
  // If the receiver broke during ordinary traffic, its last transactions end after some refusals.
  const absl::Time start = whole.refusals.front().at;
  const bool has_broken =
      end.refusals.front().at - start < kTransactionOverlap &&
      CountBetween(user.deliveries, start - kTransactionOverlap, start) >= kOrdinaryDeliveries;
  return has_broken || !whole.is_mass_failure() ? end : whole;
}

void PutRefusal(const command::PendingSuppression& pending, TableBatch& batch) {
  const bool is_late = pending.destination().empty();
  const std::string domain = is_late ? CanonicalDomainOf(pending.address()) : pending.destination();
  // Only a mailing has a count of the deliveries that its DSNs can be compared with.
  if (is_late && pending.mailing().empty()) return;
  if (domain.empty() || domain.size() > kTableListNameBytesMax) return;
  suppression_rows::EvidenceRow row;
  row.add_at_us(pending.stamped_us());
  if (is_late) row.set_late_mailing(pending.mailing());
  batch.Put(
      kEvidenceTable, domain,
      EvidenceKey('r', EvidenceUser(pending.user(), pending.sender()), pending.address_hash()),
      row.SerializeAsString());
}

void DeleteRefusal(std::string_view domain, std::string_view user, const RefusedRecipient& refusal,
                   TableBatch& batch) {
  batch.Delete(kEvidenceTable, domain, EvidenceKey('r', user, refusal.address_hash));
}

absl::Status PutDeliveries(const TableReader& tables, std::string_view domain,
                           std::string_view user, NodeId node, const std::vector<int64_t>& times_us,
                           TableBatch& batch) {
  const std::string key = EvidenceKey('d', user, std::to_string(node.value()));
  HOLDFAST_ASSIGN_OR_RETURN(const TableLookup found, tables.Find(kEvidenceTable, domain, key));
  suppression_rows::EvidenceRow row;
  if (found.row && !row.ParseFromString(found.row->value)) row.Clear();
  // The row may be from before a restart.
  std::vector<int64_t> all;
  std::set_union(row.at_us().begin(), row.at_us().end(), times_us.begin(), times_us.end(),
                 std::back_inserter(all));
  if (all.size() > kDeliveriesKept) all.erase(all.begin(), all.end() - kDeliveriesKept);
  row.mutable_at_us()->Assign(all.begin(), all.end());
  const std::string value = row.SerializeAsString();
  if (!found.row || found.row->value != value) batch.Put(kEvidenceTable, domain, key, value);
  return absl::OkStatus();
}

absl::StatusOr<DomainEvidence> ReadEvidence(const TableReader& tables, std::string_view domain,
                                            uint64_t version) {
  DomainEvidence evidence;
  const auto take = [&evidence, version](const TableRow& stored) {
    suppression_rows::EvidenceRow row;
    const size_t user_end = stored.key.find('\0', 1);
    if (user_end == std::string::npos || !row.ParseFromString(stored.value) ||
        row.at_us().empty()) {
      return absl::DataLossError("a row about unknown recipients cannot be parsed");
    }
    UserEvidence& user = evidence.by_user[stored.key.substr(1, user_end - 1)];
    const absl::Time first = absl::FromUnixMicros(row.at_us(0));
    if (stored.key.front() == 'd') {
      for (const int64_t us : row.at_us()) user.deliveries.push_back(absl::FromUnixMicros(us));
      if (static_cast<size_t>(row.at_us_size()) == kDeliveriesKept) {
        user.complete_from = std::max(user.complete_from, first);
      }
    } else if (stored.version > version) {
      evidence.has_newer_refusals = true;
    } else {
      auto& list =
          row.late_mailing().empty() ? user.refusals : user.late_refusals[row.late_mailing()];
      list.push_back({first, stored.key.substr(user_end + 1)});
    }
    return absl::OkStatus();
  };
  HOLDFAST_RETURN_IF_ERROR(tables.ForEachRow(kEvidenceTable, domain, take));
  const auto sort = [](std::vector<RefusedRecipient>& list) {
    std::sort(list.begin(), list.end(), [](const auto& a, const auto& b) { return a.at < b.at; });
  };
  for (auto& [name, user] : evidence.by_user) {
    sort(user.refusals);
    for (auto& [mailing, list] : user.late_refusals) sort(list);
    std::sort(user.deliveries.begin(), user.deliveries.end());
    evidence.deliveries.insert(evidence.deliveries.end(), user.deliveries.begin(),
                               user.deliveries.end());
  }
  std::sort(evidence.deliveries.begin(), evidence.deliveries.end());
  return evidence;
}

}  // namespace holdfast::node
