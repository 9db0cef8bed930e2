#include "node/replication/peers/packet_loss.h"

#include <utility>

#include "base/text.h"

namespace holdfast::node {
namespace {

constexpr int64_t kLostPercentMin = 2;
// A burst, or the backoff during a short outage, has losses in fewer samples.
constexpr int kLossySamplesMin = 12;

}  // namespace

std::string PacketLoss::Add(std::map<NodeId, raft::PacketCounts> counts) {
  if (samples_.size() > kSamples) samples_.pop_front();
  samples_.push_back(std::move(counts));
  std::string text;
  for (const auto& [peer, last] : samples_.back()) {
    raft::PacketCounts sum;
    int lossy = 0;
    for (size_t i = 1; i < samples_.size(); ++i) {
      const raft::PacketCounts before = samples_[i - 1][peer];
      const raft::PacketCounts after = samples_[i][peer];
      if (after.sent < before.sent) continue;  // A connection was closed.
      sum.sent += after.sent - before.sent;
      sum.lost += after.lost - before.lost;
      lossy += after.lost > before.lost ? 1 : 0;
    }
    if (lossy < kLossySamplesMin || sum.sent == 0 || 100 * sum.lost < kLostPercentMin * sum.sent)
      continue;
    text += format("{}{} % of its packets to node {} are lost", text.empty() ? "" : "; ",
                   100 * sum.lost / sum.sent, peer.value());
  }
  return text;
}

}  // namespace holdfast::node
