// node/runtime/store/store_proof.h
// Decides whether the cluster has had all committed entries of a store that is no longer in use
// (docs/design/rebuild.md#deleting-the-old-store). There are two proofs:
//
//   by the logs       the store is undamaged, and a member has committed its last command in each
//                     group.
//   by the processes  no other member has restarted since the store was in sync with them, so none
//                     can have lost data; and their logs do not contradict the store.
//
// Threads: any. The functions wait for the disk, and CompareStore() for `ask`.
// Limits:  memory for the keys of all logs, and for the entries of one.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/status.h"
#include "node/replication/peers/peers.h"
#include "proto/peer_call.pb.h"
#include "raft/storage/store.h"

namespace holdfast::node {

// Identifies the current processes of all other members. Empty if one of them is silent, or has
// found different histories.
std::string ProcessesOfPeers(const Peers& peers, absl::Duration now);
// Notes in the store that it is in sync with these processes.
absl::Status RecordInSync(const std::string& data_dir, const std::string& processes);

struct StoreComparison {
  std::string doubt;  // Why there is no proof; empty: there is one.
  // For each of the store's groups, the index up to which the cluster has had its entries.
  std::map<GroupId, raft::LogIndex> confirmed;
};

using AskMembers = std::function<std::map<NodeId, absl::StatusOr<peer_call::Answer>>(
    const peer_call::Request& request)>;

// Compares the `store` in `directory`. `processes`: ProcessesOfPeers(). kUnavailable: no member has
// answered.
absl::StatusOr<StoreComparison> CompareStore(const std::string& directory,
                                             const std::string& processes, const AskMembers& ask);

// A member's side of the comparison.
absl::StatusOr<peer_call::Answer> AnswerCompareLog(const raft::Store& store,
                                                   const peer_call::CompareLog& asked);

}  // namespace holdfast::node
