#include "node/replication/peers/peers.h"

#include <algorithm>

namespace holdfast::node {

NodeCalls Peers::CallAll(const std::vector<NodeId>& nodes, const peer_call::Request& request,
                         absl::Duration timeout, const Clock& clock, NodeId self,
                         const std::function<void(PeerAnswer)>& answer_here) {
  NodeCalls calls;
  calls.until_ = std::chrono::steady_clock::now() + absl::ToChronoNanoseconds(timeout);
  for (const NodeId node : nodes) {
    if (node == self) continue;
    const std::optional<HeardBeat> last = beats().Of(node);
    if (last && clock.SinceBoot() - last->heard > kSilentAfter) {
      calls.answers_[node].Set(absl::UnavailableError("it sends no heartbeats"));
    } else {
      Call(node, request, timeout, calls.answers_[node].Callback());
    }
  }
  // Last, because it may take as long as the others.
  if (std::ranges::contains(nodes, self)) answer_here(calls.answers_[self].Callback());
  return calls;
}

std::map<NodeId, absl::StatusOr<peer_call::Answer>> NodeCalls::Wait(
    const std::function<bool()>& give_up) const {
  std::map<NodeId, absl::StatusOr<peer_call::Answer>> results;
  for (const auto& [node, answer] : answers_) {
    const absl::Duration left = absl::FromChrono(until_ - std::chrono::steady_clock::now());
    results[node] = answer.Wait(left, give_up).value_or(absl::DeadlineExceededError("no answer"));
  }
  return results;
}

}  // namespace holdfast::node
