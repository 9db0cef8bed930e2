#include "node/outbound/paths/stall_check.h"

#include <algorithm>

namespace holdfast::node {
namespace {

// Each step of the suspect's probe may take this much longer than the witness's whole probe.
constexpr absl::Duration kSuspectAllowance = absl::Seconds(5);
// The fault is confirmed by so many failed probes, or by failed probes that took so long.
constexpr uint32_t kFailedProbes = 4;
constexpr absl::Duration kFailedProbesFor = absl::Seconds(10);
constexpr absl::Duration kPathBackoffMin = absl::Seconds(10);
constexpr absl::Duration kPathBackoffMax = absl::Minutes(5);
constexpr absl::Duration kPathLifetime = absl::Minutes(10);

}  // namespace

void StallCheck::OnFailure(const PathKey& key, StallFailure failure, absl::Duration now) {
  if (paths_.size() >= kPathsMax && !paths_.contains(key)) {
    paths_.erase(std::ranges::min_element(paths_, {}, [](const auto& one) {
      return std::pair(one.second.round.has_value(), one.second.last_failed);
    }));
  }
  Path& path = paths_[key];
  path.last_failed = now;
  if (path.round) return;
  // One lost reply may be an accident, or be caused by its message.
  const bool is_second_after_dot =
      path.failure && path.failure->queue_id != failure.queue_id &&
      std::min(path.reach.phase, failure.reach.phase) == smtp::Phase::kFinalDot;
  if (!path.failure) path.works_elsewhere = false;
  path.reach = failure.reach;
  path.failure = std::move(failure);
  if (is_second_after_dot && now >= path.due) Confirm(key, path, 1, now);
}

void StallCheck::OnWork(const PathKey& key, const PathReach& reach, bool prompt,
                        absl::Duration now) {
  PathReach& most = worked_[key.address];
  most = {std::max(most.phase, reach.phase), std::max(most.bytes, reach.bytes)};
  const auto found = paths_.find(key);
  if (found == paths_.end() || !reach.Includes(found->second.reach)) return;
  Path& path = found->second;
  if (path.round) Close(path, now);
  path.failure.reset();
  path.is_faulty = false;
  if (!prompt) return;
  path.backoff = absl::ZeroDuration();
  path.due = std::min(path.due, now + kPathBackoffMin);
}

void StallCheck::Close(Path& path, absl::Duration now) {
  path.failure.reset();
  path.round.reset();
  path.backoff = std::clamp(2 * path.backoff, kPathBackoffMin, kPathBackoffMax);
  path.due = now + path.backoff;
}

void StallCheck::Order(const PathKey& key, Path& path, absl::Duration now,
                       std::vector<StallOrder>* orders) {
  Round& round = *path.round;
  round.number = ++turns_;
  const auto order = [&](size_t source, absl::Duration timeout) {
    ++round.running;
    orders->push_back({key, round.number, source, timeout, path.failure->sample, now});
  };
  if (round.witness_took) return order(0, *round.witness_took + kSuspectAllowance);
  if (round.witness != 0) return order(round.witness, kWitnessTimeout);
  for (size_t i = 1; i <= path.failure->witnesses; ++i) order(i, kWitnessTimeout);
}

std::vector<StallOrder> StallCheck::Next(
    absl::Duration now, const std::function<bool(const StallFailure&)>& may_probe) {
  std::erase_if(paths_,
                [now](const auto& one) { return now - one.second.last_failed > kPathLifetime; });
  std::vector<Path*> due;
  size_t rounds = 0;
  for (auto& [key, path] : paths_) {
    const auto worked = worked_.find(key.address);
    path.works_elsewhere |= worked != worked_.end() && worked->second.Includes(path.reach);
    rounds += path.round.has_value();
    if (path.round || !path.failure || now < path.due) continue;
    if (path.reach.phase < smtp::Phase::kFinalDot && may_probe(*path.failure)) due.push_back(&path);
  }
  worked_.clear();
  // Hosts that accept no connection are mostly down for all nodes.
  std::ranges::stable_sort(due, {}, [](const Path* path) {
    return std::pair(path->reach.phase == smtp::Phase::kConnect, path->due);
  });
  due.resize(std::min(due.size(), kRoundsMax - rounds));
  for (Path* path : due) path->round = Round();
  std::vector<StallOrder> orders;
  for (auto& [key, path] : paths_) {
    if (path.round && path.round->running == 0) Order(key, path, now, &orders);
  }
  return orders;
}

bool StallCheck::Awaits(const StallOrder& order) const {
  const auto found = paths_.find(order.key);
  if (found == paths_.end() || !found->second.round) return false;
  return found->second.round->number == order.round && found->second.round->running > 0;
}

void StallCheck::OnProbe(const StallOrder& order, StageResult result, absl::Duration now) {
  if (!Awaits(order)) return;
  Path& path = paths_.at(order.key);
  Round& round = *path.round;
  if (result != (order.source == 0 ? StageResult::kUnanswered : StageResult::kPassed)) {
    if (--round.running == 0) Close(path, now);
    return;
  }
  round.running = 0;
  if (order.source == 0) {
    round.witness_took.reset();
    ++round.failures;
    round.failed_for += now - order.started;
  } else if (round.failures < kFailedProbes && round.failed_for < kFailedProbesFor) {
    round.witness = order.source;
    round.witness_took = now - order.started;
  } else {
    // The witness has the last turn, because the host may have gone down meanwhile.
    Confirm(order.key, path, order.source, now);
  }
}

void StallCheck::Confirm(const PathKey& key, Path& path, size_t witness, absl::Duration now) {
  StallFinding finding{key, *path.failure, witness};
  path.backoff = absl::ZeroDuration();
  Close(path, now);
  path.is_faulty = true;
  std::vector<Path*> faulty;
  for (auto& [other_key, other] : paths_) {
    if (other_key.address != key.address || !other.is_faulty || other.works_elsewhere) continue;
    faulty.push_back(&other);
  }
  findings_.push_back(finding);
  if (faulty.size() < kHopsToWiden) return;
  for (Path* one : faulty) one->is_faulty = false;
  finding.key.hop = "*";
  findings_.push_back(std::move(finding));
}

}  // namespace holdfast::node
