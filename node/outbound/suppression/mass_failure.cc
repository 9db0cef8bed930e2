#include "node/outbound/suppression/mass_failure.h"

#include <algorithm>
#include <iterator>

#include "base/text.h"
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
// A list with N bad addresses for each good one hardly ever has a run of N times this many.
constexpr size_t kUnexplainedRunFactor = 10;

std::string EvidenceKey(char kind, std::string_view user, std::string_view rest) {
  return std::string(1, kind).append(user).append(1, '\0').append(rest);
}

size_t CountBetween(std::span<const absl::Time> times, absl::Time from,
                    absl::Time until = absl::InfiniteFuture()) {
  return static_cast<size_t>(std::lower_bound(times.begin(), times.end(), until) -
                             std::lower_bound(times.begin(), times.end(), from));
}

// The refusals after the last delivery and the last long silence.
std::span<const RefusedRecipient> LastRun(const UserEvidence& all, absl::Time now) {
  size_t first = all.refusals.size();
  for (absl::Time next = now; first > 0; next = all.refusals[--first].at) {
    const absl::Time at = all.refusals[first - 1].at;
    if (next - at > kEpisodeIdleMax || CountBetween(all.deliveries, at) > 0) break;
  }
  return std::span(all.refusals).subspan(first);
}

void SortEvidence(UserEvidence& evidence) {
  const auto is_earlier = [](const auto& a, const auto& b) { return a.at < b.at; };
  std::sort(evidence.refusals.begin(), evidence.refusals.end(), is_earlier);
  for (auto& [mailing, list] : evidence.late_refusals) {
    std::sort(list.begin(), list.end(), is_earlier);
  }
  std::sort(evidence.deliveries.begin(), evidence.deliveries.end());
}

}  // namespace

// None of the three has a slash in its name.
EvidenceScope EvidenceScope::OfList(std::string_view name) {
  EvidenceScope scope;
  for (std::string* part : {&scope.domain, &scope.next_hop, &scope.host}) {
    *part = name.substr(0, name.find('/'));
    name.remove_prefix(std::min(part->size() + 1, name.size()));
  }
  return scope;
}

std::string EvidenceScope::ListName() const {
  return is_domain() ? domain : format("{}/{}/{}", domain, next_hop, host);
}

std::vector<EvidenceScope> ScopesOf(const Receiver& receiver) {
  std::vector<EvidenceScope> scopes = {{.domain = receiver.domain}};
  if (!receiver.next_hop.empty()) scopes.push_back({.next_hop = receiver.next_hop});
  if (receiver.host.empty()) return scopes;
  scopes.push_back({.host = receiver.host});
  if (receiver.has_other_hosts)
    scopes.push_back({.domain = receiver.domain, .host = receiver.host});
  return scopes;
}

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

absl::Time EvidenceNeededFrom(const UserEvidence& all, absl::Time now) {
  const std::span<const RefusedRecipient> run = LastRun(all, now);
  return run.empty() ? now : std::max(all.complete_from, run.front().at - kEpisodeGapMax);
}

std::span<const RefusedRecipient> BrokenEpisode(const UserEvidence& all, absl::Time now) {
  const std::span<const RefusedRecipient> run = LastRun(all, now);
  const auto fresh =
      static_cast<size_t>(std::ranges::count(run, false, &RefusedRecipient::is_repeat));
  if (fresh < kMassFailureRecipientsMin) return {};
  const absl::Time from = EvidenceNeededFrom(all, now);
  const auto before = std::span(all.refusals).first(all.refusals.size() - run.size());
  const auto refused = static_cast<size_t>(std::count_if(
      before.begin(), before.end(), [from](const auto& one) { return one.at >= from; }));
  if (fresh * CountBetween(all.deliveries, from) < kUnexplainedRunFactor * refused) return {};
  return run;
}

bool SpansSeveral(std::span<const RefusedRecipient> refusals, std::string Receiver::* part) {
  std::map<std::string_view, size_t> counts;
  size_t most = 0;
  for (const RefusedRecipient& one : refusals) most = std::max(most, ++counts[one.receiver.*part]);
  return most * 4 <= refusals.size() * 3;
}

void PutRefusal(const command::PendingSuppression& pending, TableBatch& batch) {
  const bool is_late = pending.destination().empty();
  const std::string domain = is_late ? CanonicalDomainOf(pending.address()) : pending.destination();
  // Only a mailing has a count of the deliveries that its DSNs can be compared with.
  if (is_late && pending.mailing().empty()) return;
  suppression_rows::EvidenceRow row;
  row.add_at_us(pending.stamped_us());
  if (is_late) row.set_late_mailing(pending.mailing());
  if (!pending.next_hop().empty() || !pending.host().empty()) {
    row.set_destination(domain);
    row.set_sender(pending.sender());
    row.set_next_hop(pending.next_hop());
    row.set_host(pending.host());
    row.set_host_name(pending.host_name());
    row.set_is_repeat(pending.is_repeat());
    row.set_has_other_hosts(pending.has_other_hosts());
  }
  const std::string key =
      EvidenceKey('r', EvidenceUser(pending.user(), pending.sender()), pending.address_hash());
  for (const EvidenceScope& scope :
       ScopesOf({domain, pending.next_hop(), pending.host(), pending.has_other_hosts()})) {
    if (scope.host.empty() && pending.cause() == command::PendingSuppression::REFUSED_BY_HOST)
      continue;
    const std::string list = scope.ListName();
    if (list.empty() || list.size() > kTableListNameBytesMax) continue;
    batch.Put(kEvidenceTable, list, key, row.SerializeAsString());
  }
}

void DeleteRefusal(std::string_view list, const RefusedRecipient& refusal, TableBatch& batch) {
  batch.Delete(kEvidenceTable, list, EvidenceKey('r', refusal.user, refusal.address_hash));
}

absl::Status PutDeliveries(const TableReader& tables, std::string_view list, std::string_view user,
                           NodeId node, const std::vector<int64_t>& times_us, TableBatch& batch) {
  const std::string key = EvidenceKey('d', user, std::to_string(node.value()));
  HOLDFAST_ASSIGN_OR_RETURN(const TableLookup found, tables.Find(kEvidenceTable, list, key));
  suppression_rows::EvidenceRow row;
  if (found.row && !row.ParseFromString(found.row->value)) row.Clear();
  // The row may be from before a restart.
  std::vector<int64_t> all;
  std::set_union(row.at_us().begin(), row.at_us().end(), times_us.begin(), times_us.end(),
                 std::back_inserter(all));
  if (all.size() > kDeliveriesKept) all.erase(all.begin(), all.end() - kDeliveriesKept);
  row.mutable_at_us()->Assign(all.begin(), all.end());
  const std::string value = row.SerializeAsString();
  if (!found.row || found.row->value != value) batch.Put(kEvidenceTable, list, key, value);
  return absl::OkStatus();
}

absl::StatusOr<ScopeEvidence> ReadEvidence(const TableReader& tables, std::string_view list,
                                           uint64_t version) {
  ScopeEvidence evidence;
  const auto take = [&evidence, version](const TableRow& stored) {
    suppression_rows::EvidenceRow row;
    const size_t user_end = stored.key.find('\0', 1);
    if (user_end == std::string::npos || !row.ParseFromString(stored.value) ||
        row.at_us().empty()) {
      return absl::DataLossError("a row about unknown recipients cannot be parsed");
    }
    const std::string name = stored.key.substr(1, user_end - 1);
    UserEvidence& user = evidence.by_user[name];
    const absl::Time first = absl::FromUnixMicros(row.at_us(0));
    if (stored.key.front() == 'd') {
      for (const int64_t us : row.at_us()) user.deliveries.push_back(absl::FromUnixMicros(us));
      if (static_cast<size_t>(row.at_us_size()) == kDeliveriesKept) {
        user.complete_from = std::max(user.complete_from, first);
      }
    } else if (stored.version > version) {
      evidence.has_newer_refusals = true;
    } else {
      auto& refusals =
          row.late_mailing().empty() ? user.refusals : user.late_refusals[row.late_mailing()];
      refusals.push_back(
          {first, stored.key.substr(user_end + 1), name, row.sender(),
           Receiver{row.destination(), row.next_hop(), row.host(), row.has_other_hosts()},
           row.host_name(), row.is_repeat()});
    }
    return absl::OkStatus();
  };
  HOLDFAST_RETURN_IF_ERROR(tables.ForEachRow(kEvidenceTable, list, take));
  UserEvidence& all = evidence.all;
  for (auto& [name, user] : evidence.by_user) {
    SortEvidence(user);
    all.refusals.insert(all.refusals.end(), user.refusals.begin(), user.refusals.end());
    all.deliveries.insert(all.deliveries.end(), user.deliveries.begin(), user.deliveries.end());
    all.complete_from = std::max(all.complete_from, user.complete_from);
  }
  SortEvidence(all);
  return evidence;
}

}  // namespace holdfast::node
