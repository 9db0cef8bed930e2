#include "node/outbound/suppression/recent_outcomes.h"

#include <algorithm>

namespace holdfast::node {

void RecentOutcomes::Add(const Flow& flow, const Attempt& attempt, absl::Duration now) {
  if (attempt.delivered + attempt.unknown == 0) return;
  MutexLock lock(mutex_);
  if (pairs_.size() >= kPairsMax) {
    std::erase_if(pairs_, [oldest = uses_ - kPairsMax / 2](const auto& one) {
      return one.second.last_use < oldest;
    });
  }
  Pair& pair = pairs_[flow];
  pair.last_use = ++uses_;
  if (attempt.delivered > 0) {
    std::vector<int64_t>& times = pair.delivered_us;
    times.insert(std::upper_bound(times.begin(), times.end(), attempt.ended_us),
                 std::min(attempt.delivered, kDeliveriesKept), attempt.ended_us);
    if (times.size() > kDeliveriesKept) times.erase(times.begin(), times.end() - kDeliveriesKept);
  }
  // The recipients of one attempt have no order.
  const size_t recipients = attempt.delivered + attempt.unknown;
  const size_t noted = std::min(recipients, kMassFailureRecipientsMin);
  pair.unknown <<= noted;
  for (size_t i = 0; i < attempt.unknown * noted / recipients; ++i) pair.unknown.set(i);
  pair.recipients += recipients;
  // If no pause has followed, the mail must still make progress.
  if (pair.recipients < kMassFailureRecipientsMin || now < pair.verdict_by + absl::Minutes(1))
    return;
  if (pair.unknown.count() * 10 < kMassFailureRecipientsMin * 9) return;
  pair.recipients = 0;
  pair.verdict_by = now + 4 * kEvidenceSettleTime;
}

bool RecentOutcomes::AwaitsVerdict(const Flow& flow, absl::Duration now) const {
  MutexLock lock(mutex_);
  const auto found = pairs_.find(flow);
  return found != pairs_.end() && now < found->second.verdict_by;
}

std::map<std::string, std::vector<int64_t>> RecentOutcomes::DeliveriesTo(
    const std::string& destination) const {
  std::map<std::string, std::vector<int64_t>> found;
  MutexLock lock(mutex_);
  for (auto one = pairs_.lower_bound({destination, ""});
       one != pairs_.end() && one->first.first == destination; ++one) {
    if (!one->second.delivered_us.empty()) found[one->first.second] = one->second.delivered_us;
  }
  return found;
}

}  // namespace holdfast::node
