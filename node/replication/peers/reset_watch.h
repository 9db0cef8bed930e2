// node/replication/peers/reset_watch.h
// When all connections of a peer close, its process has usually ended, and an election begins at
// once. ResetWatch notices if the same process returns, as after a reset by a firewall. For some
// time, that peer then gets a moment to reconnect before its connections count as closed.
// Threads: thread-compatible. Pure; times are Clock::SinceBoot().
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "base/strong_id.h"

namespace holdfast::node {

class ResetWatch {
 public:
  static constexpr absl::Duration kRemembered = absl::Minutes(10);
  // A heartbeat interval to notice the reset, the first backoff, and a handshake.
  static constexpr absl::Duration kReconnectTime = absl::Milliseconds(500);

  // A stream of the peer was opened.
  void OnConnected(NodeId peer, uint64_t process, absl::Duration now) {
    Link& link = links_[peer];
    const absl::Duration closed = std::exchange(link.closed, -absl::InfiniteDuration());
    if (std::exchange(link.process, process) != process) return;
    if (now - closed < 4 * kReconnectTime) link.last_reset = now;  // Otherwise it was a partition.
    link.due = absl::InfiniteDuration();
  }

  // Returns whether it counts at once. Otherwise TakeDue() will have it, unless it reconnects.
  bool OnClosed(NodeId peer, absl::Duration now) {
    Link& link = links_[peer];
    link.closed = now;
    if (now - link.last_reset >= kRemembered) return true;
    link.due = now + kReconnectTime;
    return false;
  }

  std::vector<NodeId> TakeDue(absl::Duration now) {
    std::vector<NodeId> closed;
    for (auto& [peer, link] : links_) {
      if (now < link.due) continue;
      link.due = absl::InfiniteDuration();
      // So it was no reset, or one that waiting does not bridge.
      link.last_reset = -absl::InfiniteDuration();
      closed.push_back(peer);
    }
    return closed;
  }

 private:
  struct Link {
    uint64_t process = 0;
    absl::Duration closed = -absl::InfiniteDuration();
    absl::Duration last_reset = -absl::InfiniteDuration();
    absl::Duration due = absl::InfiniteDuration();
  };
  std::map<NodeId, Link> links_;
};

}  // namespace holdfast::node
