// node/replication/peers/packet_loss.h
// PacketLoss finds the peers to which many packets are lost. TCP hides that from Raft, except as
// delay. Threads: thread-compatible; pure.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <string>

#include "base/strong_id.h"
#include "raft/transport/packet_counts.h"

namespace holdfast::node {

class PacketLoss {
 public:
  static constexpr size_t kSamples = 30;

  // Once a second, with the sums of each peer's open connections. Returns a warning, or "".
  std::string Add(std::map<NodeId, raft::PacketCounts> counts);

 private:
  std::deque<std::map<NodeId, raft::PacketCounts>> samples_;
};

}  // namespace holdfast::node
