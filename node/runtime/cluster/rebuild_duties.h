// node/runtime/cluster/rebuild_duties.h
// RebuildDuties is a running member's part in the rebuild of a store (docs/design/rebuild.md). It
// answers the node that asks for one, and reports each phase to the control group. All progress is
// in the node's row, so a member that restarts continues from there.
// Threads:  thread-safe. Its duty runs in the timers context.
// Lifetime: everything in Parts outlives it.
#pragma once

#include <map>
#include <memory>

#include <utility>
#include "base/mutex.h"
#include "node/common/node_mutation.h"
#include "node/replication/env/node_env.h"
#include "node/runtime/cluster/cluster_duties.h"
#include "node/runtime/cluster/rebuild_rules.h"

namespace holdfast::node {

class RebuildDuties {
 public:
  struct Parts : NodeEnv {
    raft::GroupHost& host;
    const ClusterDuties& cluster;
    NodeMutation mutation = NodeMutation::kNone;
  };
  explicit RebuildDuties(const Parts& parts);

  void Answer(NodeId node, const peer_call::Rebuild& request, const PeerAnswer& reply);
  // What the others would answer if this node stopped and asked. See MayRebuild().
  absl::Status CheckOwn(const peer_call::Rebuild& request) const;

 private:
  // The indexes that this node must apply before it reports a phase.
  struct AwaitedIndexes {
    std::pair<RebuildRow::Phase, uint64_t> phase_and_list_version;
    Mutex mutex;
    std::map<GroupId, raft::LogIndex> by_group ABSL_GUARDED_BY(mutex);
  };

  RebuildFacts FactsOf(NodeId node, std::vector<NodeRow> rows) const;
  void Report(const DutyPass& pass);
  std::map<GroupId, raft::LogIndex> IndexesOf(RebuildRow::Phase phase, uint64_t list_version);
  // Whether `row` is on disk, so that the gate has its count after a crash too.
  bool HasFenced(const NodeRow& row, uint64_t list_version, const DutyPass& pass);
  // Whether this node's replicas are current, and none of them has one of `nodes`.
  bool HasCleared(const std::set<NodeId>& nodes, uint64_t list_version, const DutyPass& pass);
  command::Command NewStep(NodeId node, const std::string& token, uint64_t list_version) const;

  const Parts parts_;
  const absl::Duration started_ = parts_.clock.SinceBoot();
  std::shared_ptr<AwaitedIndexes> indexes_;
};

}  // namespace holdfast::node
