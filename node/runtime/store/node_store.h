// node/runtime/store/node_store.h
// Opens this node's store, or makes it for a new cluster.
// Threads: call before the contexts exist.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/status.h"
#include "node/config/settings.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/peers/peer_room.h"
#include "raft/storage/lost_files.h"
#include "raft/storage/rocksdb_store.h"
#include "raft/storage/store.h"

namespace holdfast::node {

// Groups of a new cluster: the control group and so many queue groups.
inline constexpr uint32_t kQueueGroupsDefault = 12;

struct OpenedStore {
  std::unique_ptr<raft::Store> store;
  // raft::SaveLostFiles() for `store`, which must outlive each call.
  std::function<std::vector<raft::LostFile>()> save_lost_files;
  // The store was made by this call, or by one that was cut short: its cluster is empty.
  bool created = false;
  // Of a new cluster, while it is still to be raised there: see ClusterDuties::Options.
  uint32_t first_level = kFirstFeatureLevel;
};

// Where and how this node keeps its store.
raft::StoreOptions NodeStoreOptions(const NodeSettings& settings, const Clock& clock);

// Which attempts were under way: see AttemptNotes.
std::string AttemptNotesPath(const NodeSettings& settings);

// There is a store, whatever its state.
absl::StatusOr<bool> NodeStoreExists(const NodeSettings& settings, const Clock& clock);

// kFailedPrecondition: in use, or another node's or cluster's; kUnimplemented: of another format;
// kDataLoss; kResourceExhausted: the disk is too full to open it. `first_nodes` is asked before
// anything is created; its error is returned and nothing is made. An empty cluster id asks for a
// new one.
absl::StatusOr<OpenedStore> OpenNodeStore(
    const NodeSettings& settings, const Clock& clock, const std::string& cluster_id,
    const std::function<absl::StatusOr<FirstNodes>()>& first_nodes);

// The cluster has begun: no later start asks for it again.
void ForgetFirstLevel(const NodeSettings& settings);

}  // namespace holdfast::node
