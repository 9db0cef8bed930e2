// node/replication/records/peer_keys.h
// Which secrets keys the other nodes have, by their status heartbeats. A node that cannot read a
// secret accepts no mail, so no key may come into use that a node lacks. Store-only nodes need
// none. A key is named by SecretKeys::KeyOf().
//
// Threads: thread-safe.
// Errors:  kFailedPrecondition names the nodes, and what to do.
#pragma once

#include <string>
#include <vector>

#include "base/clock.h"
#include "base/status.h"
#include "node/replication/peers/peers.h"

namespace holdfast::node {

// OK if the last heartbeat of each of the other nodes lists the key.
absl::Status CheckPeersHaveKey(const std::vector<NodeId>& peers, const BeatTable& beats,
                               const std::string& key_id);

enum class SilentPeers { kIgnore, kRefuse };
// The same, but it waits a few seconds, because the key file may just have been copied.
absl::Status AwaitPeersHaveKey(const Peers& peers, const std::string& key_id, SilentPeers silent,
                               const Clock& clock);

// Whether every other node has reported lately that it lacks the key. True for a single node.
bool NoPeerHasKey(const Peers& peers, const std::string& key_id, const Clock& clock);

}  // namespace holdfast::node
