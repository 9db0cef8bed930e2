#include "node/replication/records/peer_keys.h"

#include "node/replication/control/features.h"

#include <absl/time/clock.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include "node/common/error_detail.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kKeyReportAgeMax = absl::Seconds(5);
// Three heartbeats.
constexpr int kKeyChecksMax = 30;
constexpr absl::Duration kKeyCheckInterval = absl::Milliseconds(100);

bool ListsKey(const peer_call::Beat& beat, const std::string& key_id) {
  return std::ranges::contains(beat.secrets_key_ids(), key_id);
}

std::optional<HeardBeat> RecentHeartbeat(const Peers& peers, NodeId peer, const Clock& clock) {
  std::optional<HeardBeat> heard = peers.beats().Of(peer);
  if (heard && clock.SinceBoot() - heard->heard > kKeyReportAgeMax) heard.reset();
  return heard;
}

}  // namespace

absl::Status CheckPeersHaveKey(const std::vector<NodeId>& peers, const BeatTable& beats,
                               const std::string& key_id) {
  std::vector<std::string> problems;
  bool any_differs = false;
  for (const NodeId peer : peers) {
    const std::optional<HeardBeat> heard = beats.Of(peer);
    if (!heard) {
      problems.push_back(format("node {} does not answer (start or remove it)", peer.value()));
    } else if (!heard->beat.store_only() && !ListsKey(heard->beat, key_id)) {
      problems.push_back(format("node {} has {}", peer.value(),
                                heard->beat.secrets_key_ids().empty()
                                    ? "none (copy secrets.key to it)"
                                    : "a different one"));
      any_differs |= !heard->beat.secrets_key_ids().empty();
    }
  }
  if (problems.empty()) return absl::OkStatus();
  const absl::Status refusal =
      MakeStatus(absl::StatusCode::kFailedPrecondition,
                 "every node needs the secrets key before a secret is stored, but {}",
                 fmt::join(problems, ", and "));
  if (!any_differs) return refusal;
  return WithRemedy(refusal, {"secret key add", {"FILE"}},
                    " (run {} there, with a copy of this node's key file)");
}

absl::Status AwaitPeersHaveKey(const Peers& peers, const std::string& key_id, SilentPeers silent,
                               const Clock& clock) {
  for (int checks = 1;; ++checks) {
    std::vector<NodeId> asked = peers.peers();
    if (silent == SilentPeers::kIgnore)
      std::erase_if(asked, [&](NodeId peer) { return !RecentHeartbeat(peers, peer, clock); });
    absl::Status status = CheckPeersHaveKey(asked, peers.beats(), key_id);
    if (status.ok() || checks == kKeyChecksMax) return status;
    absl::SleepFor(kKeyCheckInterval);
  }
}

bool NoPeerHasKey(const Peers& peers, const std::string& key_id, const Clock& clock) {
  return std::ranges::all_of(peers.peers(), [&](NodeId peer) {
    const std::optional<HeardBeat> heard = RecentHeartbeat(peers, peer, clock);
    return heard && !ListsKey(heard->beat, key_id);
  });
}

}  // namespace holdfast::node
