// node/admin/explain/delivery_pace.h
// Asks all nodes how fast they deliver to some destinations, and what limits them. Each node knows
// only its own permits and adaptive limits.
// Threads:  thread-safe; AskPaces() blocks for up to a second.
// Lifetime: `shares` outlives the apply context.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "node/admin/explain/wait_text.h"
#include "node/outbound/limits/share_exchange.h"
#include "node/replication/env/node_env.h"
#include "proto/peer_call.pb.h"

namespace holdfast::node {

class PeerGate;

inline constexpr int kPaceDestinationsMax = 1024;

struct ClusterPaces {
  std::map<NodeId, peer_call::Pace> by_node;  // Each has one pace for each destination.
  bool is_complete = true;                    // No running node is missing.

  // The limit for which mail to the destination at `index` waits on some node. `text` is empty if
  // there is none.
  WaitText LimitAt(int index) const;
};

void ServePaces(const NodeEnv& env, ShareExchange& shares, PeerGate& gate);
ClusterPaces AskPaces(const NodeEnv& env, ShareExchange& shares, const peer_call::Pace& question,
                      absl::Duration timeout = absl::Seconds(1));

struct QueuedLimit {
  WaitText wait;
  queue::Subqueue subqueue;  // That of most of the due mail.
};
// The limits for which the due mail of these destinations waits, in any stream and on any node.
// Asks the nodes up to four times.
std::map<std::string, QueuedLimit> LimitsOfQueuedMail(const NodeEnv& env, ShareExchange& shares,
                                                      const std::vector<std::string>& destinations,
                                                      absl::Duration timeout);

// Whether the destination's connection limit counts for each source address, or for the cluster.
bool CountsPerAddress(const PolicySnapshot& policy, const RouteSettings& route,
                      const std::string& destination);

}  // namespace holdfast::node
