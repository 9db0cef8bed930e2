// node/replication/groups/groups.h
// Groups is a node's interface to the Raft groups, wherever they are led. RoutedGroups implements
// it, and FakeGroups does in tests. Membership changes and leadership transfers use GroupHost.
//
// Threads:  thread-safe. Callbacks run on whatever thread answers, or inside the call.
// Errors:   see raft::ProposeResult and raft::ReadCallback.
#pragma once

#include <absl/time/time.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/strong_id.h"
#include "raft/host/group_host.h"
#include "raft/storage/store.h"

namespace holdfast::command {
class Command;
}

namespace holdfast::node {

// The bodies of a proposal. An empty `content` is no body.
std::vector<raft::Body> BodiesOf(std::string content);
std::vector<raft::Body> BodiesOf(std::vector<std::string> contents);

// The leader of a group, as far as this node knows.
struct KnownLeader {
  NodeId node;        // 0 if unknown.
  bool here = false;  // This node, and it may propose.
};

class Groups {
 public:
  virtual ~Groups() = default;

  // Proposes to the group's leader, in one hop at most. `done` is called exactly once; with
  // kInvalidArgument if queue::EncodeCommand() refuses the command. `until` is a deadline, by
  // Clock::SinceBoot(). To block, use ProposeAndWait().
  void Propose(GroupId group, command::Command command, std::vector<raft::Body> bodies,
               raft::ProposeCallback done, absl::Duration until = absl::InfiniteDuration());
  // Proposes only if this node leads the group.
  void ProposeHere(GroupId group, command::Command command, std::vector<raft::Body> bodies,
                   raft::ProposeCallback done);

  // What these two call after encoding. Only the forwarding between nodes uses them directly.
  virtual void ProposeEncoded(GroupId group, raft::Proposal proposal, absl::Duration until,
                              raft::ProposeCallback done) = 0;
  virtual void ProposeEncodedHere(GroupId group, raft::Proposal proposal,
                                  raft::ProposeCallback done) = 0;

  // GroupHost::Read(), of a group that is led here.
  virtual void Read(GroupId group, raft::ReadCallback done,
                    raft::PointCallback confirmed = nullptr) = 0;

  // GroupHost::LeaveTerm().
  virtual void LeaveTerm(GroupId group, raft::LeaveCallback done) = 0;
  // Store::ReadEntries() of this node's log.
  virtual absl::StatusOr<std::vector<raft::Entry>> Entries(GroupId group, raft::LogIndex low,
                                                           raft::LogIndex high,
                                                           uint64_t bytes_max) const = 0;

  virtual KnownLeader LeaderOf(GroupId group) const = 0;
  // The status of this node's replica; nullopt if it has none.
  virtual std::optional<raft::GroupStatus> Status(GroupId group) const = 0;
  virtual std::vector<raft::GroupStatus> Statuses() const = 0;
  // A cheaper subset of Status().
  virtual raft::Leadership LeadershipOf(GroupId group) const {
    const raft::GroupStatus status = Status(group).value_or(raft::GroupStatus());
    return {status.leader, status.leading, status.handing_over};
  }
  // How far this node's replica has applied; 0: it has none.
  raft::LogIndex Applied(GroupId group) const {
    const std::optional<raft::GroupStatus> status = Status(group);
    return status ? status->applied : raft::LogIndex{};
  }

  // The committed rows of this node's replica.
  virtual std::unique_ptr<raft::StateReader> Rows(GroupId group) const = 0;
};

}  // namespace holdfast::node
