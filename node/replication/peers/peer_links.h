// node/replication/peers/peer_links.h
// Tells a broken link from a node that is down, by comparing status heartbeats: a peer whose
// heartbeats a third node still receives is running.
// Threads: pure functions; times are Clock::SinceBoot().
#pragma once

#include <absl/time/time.h>

#include <map>
#include <set>
#include <vector>

#include "base/strong_id.h"
#include "node/replication/peers/beat_table.h"
#include "proto/peer_call.pb.h"

namespace holdfast::node {

struct BrokenLink {
  // A node that has a working link with both ends and forwards questions; 0: there is none.
  NodeId via;
  // This node receives nothing from the peer. Otherwise only the other direction is broken.
  bool silent = false;

  bool operator==(const BrokenLink&) const = default;
};

// The running `peers` whose link with `self` is broken in either direction. `started`: when this
// node began to receive heartbeats.
std::map<NodeId, BrokenLink> FindBrokenLinks(NodeId self, const std::vector<NodeId>& peers,
                                             const std::map<NodeId, HeardBeat>& beats,
                                             absl::Duration started, absl::Duration now);

struct IndirectLeader {
  NodeId leader;
  NodeId via;  // It reaches the leader, and this node reaches it.
};

// The groups that one of the `unreachable` nodes leads, according to nodes that reach both ends.
std::map<GroupId, IndirectLeader> FindIndirectLeaders(const std::set<NodeId>& unreachable,
                                                      const std::map<NodeId, HeardBeat>& beats,
                                                      absl::Duration now);

// Adds what the other nodes need for FindBrokenLinks().
void AddLastHeartbeats(const std::map<NodeId, HeardBeat>& beats, absl::Duration now,
                       peer_call::Fitness* fitness);

// A warning if even the quickest of the last heartbeats to a peer took more than a quarter of
// `election_min`; otherwise empty.
std::string SlowLinkWarning(const std::vector<NodeId>& peers,
                            const std::map<NodeId, HeardBeat>& heard, absl::Duration election_min);

}  // namespace holdfast::node
