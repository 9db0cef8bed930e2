#include "node/admin/overview/figure_copier.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

namespace holdfast::node {
namespace {

// Lets the peer reach the entries that this node had counted when the attempt began.
constexpr absl::Duration kCopyHeadStart = absl::Milliseconds(800);
constexpr absl::Duration kCopyTimeout = absl::Seconds(20);
constexpr absl::Duration kCopyBackoffMax = absl::Minutes(10);

}  // namespace

void FigureCopier::Tick() {
  const absl::Duration now = parts_.clock.SinceBoot();
  if (attempt_) {
    const TrafficStats::Merge result = Advance(now);
    if (result == TrafficStats::Merge::kNotYet && now - attempt_->begun < kCopyTimeout) return;
    Schedule& next = schedules_[attempt_->peer];
    next.backoff = std::clamp(next.backoff * 2, absl::Seconds(2), kCopyBackoffMax);
    next.due = result == TrafficStats::Merge::kDone ? absl::InfiniteDuration() : now + next.backoff;
    attempt_.reset();
    parts_.stats.EndMerge();
  }
  const uint64_t misses = parts_.stats.misses();
  // A node that is still missing events is overloaded, or loading snapshots.
  if (std::exchange(misses_, misses) != misses) return schedules_.clear();
  const std::vector<NodeId> peers = parts_.peers.peers();
  const auto peer =
      std::ranges::min_element(peers, {}, [this](NodeId one) { return schedules_[one].due; });
  if (peer == peers.end() || schedules_[*peer].due > now) return;
  parts_.stats.BeginMerge();
  attempt_ = Attempt{*peer, now};
}

TrafficStats::Merge FigureCopier::Advance(absl::Duration now) {
  using Merge = TrafficStats::Merge;
  Attempt& attempt = *attempt_;
  if (attempt.copy) return parts_.stats.TryMerge(*attempt.copy);
  if (now - attempt.begun < kCopyHeadStart) return Merge::kNotYet;
  if (!attempt.answer) {
    peer_call::Request request;
    request.mutable_figures();
    parts_.peers.Call(attempt.peer, std::move(request), kCopyTimeout,
                      attempt.answer.emplace().Callback());
  }
  const auto arrived = attempt.answer->Wait(absl::ZeroDuration());
  if (!arrived) return Merge::kNotYet;
  const absl::StatusOr<peer_call::Answer>& answer = *arrived;
  if (!answer.ok() || !attempt.copy.emplace().ParseFromString(answer->figures().saved()))
    return Merge::kFailed;
  return parts_.stats.TryMerge(*attempt.copy);
}

void ServeFigures(const TrafficStats& stats, PeerGate& gate) {
  gate.Serve(peer_call::Request::kFigures, [&stats](NodeId, const peer_call::Request&, auto reply) {
    absl::StatusOr<std::string> saved = stats.CopyForPeer();
    if (!saved.ok()) return reply(saved.status());
    peer_call::Answer answer;
    answer.mutable_figures()->set_saved(*std::move(saved));
    reply(std::move(answer));
  });
}

}  // namespace holdfast::node
