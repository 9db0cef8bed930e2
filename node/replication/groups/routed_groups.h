// node/replication/groups/routed_groups.h
// RoutedGroups implements Groups for a running node. It reads the local replicas and forwards
// proposals to their leaders (ProposeRouter).
//
// Below kMinimumLevel it refuses every command but the raise, with kUnavailable, until both
// the cluster and the group have that level.
// An older member could not read the command, and apply would follow older rules.
//
// Threads:  thread-safe; Tick() in the timers context.
// Lifetime: everything in Parts outlives End(). Callbacks of calls may come after Stop().
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/groups/groups.h"
#include "node/replication/groups/propose_router.h"
#include "node/replication/peers/peers.h"
#include "raft/host/group_host.h"
#include "raft/storage/store.h"

namespace holdfast::node {

class RoutedGroups final : public Groups {
 public:
  struct Parts {
    raft::GroupHost& host;
    const raft::Store& store;
    Peers& peers;
    const Clock& clock;
    NodeId self;
    const ProposalGuard& guard;
    const FeatureLevel& level;
  };

  RoutedGroups(const Parts& parts, const ProposeRouterOptions& options);

  void ProposeEncoded(GroupId group, raft::Proposal proposal, absl::Duration until,
                      raft::ProposeCallback done) override;
  void ProposeEncodedHere(GroupId group, raft::Proposal proposal,
                          raft::ProposeCallback done) override;
  void Read(GroupId group, raft::ReadCallback done, raft::PointCallback confirmed) override;
  void LeaveTerm(GroupId group, raft::LeaveCallback done) override;
  absl::StatusOr<std::vector<raft::Entry>> Entries(GroupId group, raft::LogIndex low,
                                                   raft::LogIndex high,
                                                   uint64_t bytes_max) const override;
  KnownLeader LeaderOf(GroupId group) const override;
  std::optional<raft::GroupStatus> Status(GroupId group) const override;
  std::vector<raft::GroupStatus> Statuses() const override;
  raft::Leadership LeadershipOf(GroupId group) const override;
  std::unique_ptr<raft::StateReader> Rows(GroupId group) const override;

  // Retries proposals that are waiting for a leader.
  void Tick() { router_.Tick(); }
  void SetDetours(std::map<GroupId, NodeId> via) { router_.SetDetours(std::move(via)); }
  // Fails the waiting proposals, and keeps new ones from waiting.
  void Stop() { router_.Stop(); }
  // Call before the host is destroyed. Later requests are dropped without a callback.
  void End() { ended_.store(true); }
  // Drops the waiting proposals and their callbacks. Call after End().
  void Forget() { router_.Forget(); }

  size_t waiting() const { return router_.waiting(); }

 private:
  bool HasMinimum(GroupId group);

  const Parts parts_;
  std::atomic<uint64_t> raised_groups_{0};  // One bit for each queue group that has the minimum.
  std::atomic<bool> ended_{false};
  ProposeRouter router_;
};

}  // namespace holdfast::node
