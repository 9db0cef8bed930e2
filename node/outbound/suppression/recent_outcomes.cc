#include "node/outbound/suppression/recent_outcomes.h"

#include <algorithm>
#include <bit>

namespace holdfast::node {

RecentOutcomes::Pair& RecentOutcomes::Use(const Flow& flow) {
  if (pairs_.size() >= kPairsMax) {
    std::erase_if(pairs_, [oldest = uses_ - kPairsMax / 2](const auto& one) {
      return one.second.last_use < oldest;
    });
  }
  Pair& pair = pairs_[flow];
  pair.last_use = ++uses_;
  return pair;
}

void RecentOutcomes::Pair::Count(const Attempt& attempt, absl::Duration now) {
  if (attempt.delivered > 0) {
    last_delivery = now;
    std::vector<int64_t>& times = delivered_us;
    times.insert(std::upper_bound(times.begin(), times.end(), attempt.ended_us),
                 std::min(attempt.delivered, kDeliveriesKept), attempt.ended_us);
    if (times.size() > kDeliveriesKept) times.erase(times.begin(), times.end() - kDeliveriesKept);
  }
  // The recipients of one attempt have no order.
  const size_t answered = attempt.delivered + attempt.unknown;
  const size_t noted = std::min(answered, kMassFailureRecipientsMin);
  unknown <<= noted;
  for (size_t i = 0; i < attempt.unknown * noted / answered; ++i) unknown.set(i);
  recipients += answered;
}

bool RecentOutcomes::Pair::BeginWait(bool is_domain, absl::Duration now) {
  // A bad list is paused at a domain, but not at a host that accepts others.
  if (!is_domain && (!unknown.all() || now < last_delivery + absl::Seconds(1))) {
    verdict_by = -absl::InfiniteDuration();
    return false;
  }
  // If no pause has followed, the mail must still make progress.
  if (recipients < kMassFailureRecipientsMin || now < verdict_by + absl::Minutes(1)) return false;
  if (unknown.count() * 10 < kMassFailureRecipientsMin * 9) return false;
  recipients = 0;
  verdict_by = now + kVerdictWait;
  return true;
}

void RecentOutcomes::Add(const Receiver& receiver, const std::string& user, const Attempt& attempt,
                         absl::Duration now) {
  if (attempt.delivered + attempt.unknown + attempt.refused_by_host == 0) return;
  const std::vector<EvidenceScope> scopes = ScopesOf(receiver);
  bool suspects_host = false;
  MutexLock lock(mutex_);
  // A wait for the whole domain must not keep one of its hosts just short of a verdict.
  const auto run = static_cast<size_t>(
      receiver.has_other_hosts ? std::countr_one(Use(FlowOf(scopes.back())).unknown.to_ulong())
                               : 0);
  const bool awaits_host = run >= kMassFailureRecipientsMin / 4 && run < kMassFailureRecipientsMin;
  for (const EvidenceScope& scope : scopes) {
    Attempt counted = attempt;
    if (!scope.host.empty()) counted.unknown += attempt.refused_by_host;
    if (counted.delivered + counted.unknown == 0) continue;
    Pair& pair = Use(FlowOf(scope, user));
    pair.Count(counted, now);
    if (!scope.next_hop.empty()) continue;
    if (attempt.delivered > 0) {
      pair.refused_domain.clear();
    } else if (!scope.host.empty() && !receiver.has_other_hosts) {
      // One domain's refusals say nothing about its only host.
      if (pair.refused_domain.empty()) pair.refused_domain = receiver.domain;
      if (pair.refused_domain == receiver.domain) continue;
      pair.refused_domain = "*";
    }
    if (awaits_host && scope.is_domain()) continue;
    suspects_host |= pair.BeginWait(scope.is_domain(), now) && !scope.host.empty();
  }
  if (!suspects_host || !receiver.has_other_hosts) return;
  // The mail goes on to the other hosts, whose answers show whether the fault is wider.
  Pair& domain = Use({receiver.domain, user});
  domain.recipients = 0;
  domain.verdict_by = -absl::InfiniteDuration();
}

void RecentOutcomes::SetHasOtherHosts(const std::string& host, bool has_others) {
  MutexLock lock(mutex_);
  Use(FlowOf({.host = host})).has_other_hosts = has_others;
}

bool RecentOutcomes::HasOtherHosts(const std::string& host) const {
  MutexLock lock(mutex_);
  const auto found = pairs_.find(FlowOf({.host = host}));
  return found != pairs_.end() && found->second.has_other_hosts;
}

bool RecentOutcomes::TakeTrial(const Flow& flow, absl::Duration interval, absl::Duration now) {
  MutexLock lock(mutex_);
  absl::Duration& next = Use(flow).next_trial;
  const bool is_due = now >= next;
  next = is_due ? now + interval : std::min(next, now + interval);
  return is_due;
}

bool RecentOutcomes::AwaitsVerdict(const Flow& flow, absl::Duration now) const {
  MutexLock lock(mutex_);
  const auto found = pairs_.find(flow);
  return found != pairs_.end() && now < found->second.verdict_by;
}

std::map<std::string, std::vector<int64_t>> RecentOutcomes::DeliveriesTo(
    const std::string& list) const {
  std::map<std::string, std::vector<int64_t>> found;
  MutexLock lock(mutex_);
  for (auto one = pairs_.lower_bound({list, ""}); one != pairs_.end() && one->first.first == list;
       ++one) {
    if (!one->second.delivered_us.empty()) found[one->first.second] = one->second.delivered_us;
  }
  return found;
}

}  // namespace holdfast::node
