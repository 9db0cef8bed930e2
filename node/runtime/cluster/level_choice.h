// node/runtime/cluster/level_choice.h
// To which feature level an operator may raise the cluster, and a node raises it by itself: by what
// each member's build speaks, as its last beat said (docs/design/administration.md). Who is not
// heard might run any build.
// Threads: pure.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "base/status.h"
#include "base/strong_id.h"
#include "node/replication/control/control_nodes.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/peers/peers.h"
#include "raft/host/group_host.h"

namespace holdfast::node {

// A member, as far as it is known what it speaks.
struct SpokenLevels {
  NodeId node;
  bool heard = false;  // Within kSilentAfter; otherwise the rest says nothing.
  LevelRange speaks;
  std::string version;  // Of its program.
};

// All nodes that this one knows to take part, or to be about to: of its connections, of the control
// group's list (learners stand there), and the voters of any group. Ascending.
std::vector<NodeId> AllMembers(const Peers& room, const std::vector<NodeRow>& rows,
                               const std::vector<raft::GroupStatus>& groups);

// Of these, `self` among them, at `now` (Clock::SinceBoot()).
std::vector<SpokenLevels> WhatMembersSpeak(const std::vector<NodeId>& members,
                                           const BeatTable& beats, NodeId self,
                                           const LevelRange& own, absl::Duration now);

// Which levels may be chosen. kUnreleasedToo is `raise-level --unreleased`.
enum class LevelScope { kReleased, kUnreleasedToo };

// The highest level within `scope` that all members speak; `agreed` where somebody is not heard, or
// speaks less.
uint32_t HighestSpoken(uint32_t agreed, const std::vector<SpokenLevels>& members,
                       LevelScope scope = LevelScope::kReleased);

// The level for the wish `wanted`; 0: as high as possible within `scope`. It is `agreed` if the
// cluster has that level or a higher one, so that a repeated or automatic raise is no error.
// kFailedPrecondition: a member is not heard, or its build does not speak that (the text names it),
// or the level is outside `scope` (the text names the flag).
absl::StatusOr<uint32_t> ChooseLevel(uint32_t agreed, uint32_t wanted,
                                     const std::vector<SpokenLevels>& members,
                                     LevelScope scope = LevelScope::kReleased);

struct RaiseFacts {
  uint32_t agreed = kFirstFeatureLevel;  // Below kMinimumLevel.
  // Of a new cluster, which has no policy and whose members have not changed: what all its first
  // nodes spoke when they formed it.
  uint32_t first = kFirstFeatureLevel;
  // This node is current, and has listened for so long that it has heard each member that runs.
  bool knows_members = false;
  std::set<NodeId> heard_only_by_others = {};
  std::vector<std::vector<NodeId>> voters = {};  // Of each group.
};
struct AutomaticRaise {
  uint32_t level = 0;         // 0: not now.
  std::string obstacle = {};  // Names a member that prevents it, and the ways out.
};
// A build that lacks the level exits at the entry that raises it. So no member that runs may have
// such a build, and a quorum of each group must be known to have the level. A member that is down
// is not waited for.
AutomaticRaise ChooseAutomaticRaise(const RaiseFacts& facts,
                                    const std::vector<SpokenLevels>& members);

// For the audit log: why the node raises the level from `agreed`, and what that changes.
std::string AutomaticRaiseReason(uint32_t agreed);

}  // namespace holdfast::node
