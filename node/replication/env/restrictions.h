// node/replication/env/restrictions.h
// FindRestriction() decides whether a node may accept and deliver mail. Accepting and delivering
// both need current membership and control state: a node's knowledge may be seconds old, never
// days (docs/design/fencing.md). NodeHealth collects the facts, and puts the result into words.
// Threads: pure. Times are Clock::SinceBoot().
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <optional>

#include "base/strong_id.h"

namespace holdfast::node {

enum class Activity : uint8_t {
  kAccept = 1,   // To begin receiving a message.
  kCommit = 2,   // To queue a message that is already being received.
  kDeliver = 4,  // To start an attempt. The outcome of one is always recorded.
  kExpire = 8,   // To end or erase something because of its age, or to expand a mailing.
};

// In the order of precedence.
enum class Restriction : uint8_t {
  kNone,
  kStopping,
  kRemoved,
  kSuperseded,  // A member was recovered from this node's incarnation, and continues alone.
  kNoSpace,
  kStarting,
  kOldMember,  // A member keeps the cluster below the minimum feature level.
  kStoreOnly,
  kDrained,
  kDiskReserve,
  kDiskBehind,
  kDiverged,
  kOtherFormation,  // No quorum, and a member belongs to another formation.
  kCannotReplicate,
  kNoPolicy,
  kNoQuorum,
  kCatchingUp,  // Not current since the start or a suspension.
  kOutdated,    // Not current for ControlKnowledge::age_max.
  kClockOff,
  kBelowMinimumLevel,
  kNoSecrets,
  kClusterSpace,
  kOverloaded,
  kClockUnconfirmed,
  kAwaitsMembers,
};

// How current a member's replica of the control group is.
struct ControlKnowledge {
  absl::Duration age_max;
  absl::Duration suspension_min;  // A longer time between two checks is a suspension.
  absl::Duration checked_at;      // When these values were last updated.
  absl::Duration resumed_at;      // The start of the node, or the end of its last suspension.
  // All that the control group had committed by then is applied here.
  absl::Duration confirmed_at = -absl::InfiniteDuration();

  // The check that notices a suspension may run later than other threads.
  bool IsCatchingUp(absl::Duration now) const {
    return confirmed_at < resumed_at || now - checked_at > suspension_min;
  }
  bool IsCurrent(absl::Duration now) const {
    return !IsCatchingUp(now) && now - confirmed_at <= age_max;
  }
};

// A node ID of 0 means that there is no such member.
struct MembershipFacts {
  bool removed = false;
  NodeId recovered_member = {};
  NodeId member_of_other_formation = {};
  // The node has just become current, and some member has yet to accept its hello.
  bool awaits_members = false;
  std::optional<ControlKnowledge> control = {};  // nullopt: a single node, which is always current.
};

struct NodeFacts {
  absl::Duration now = {};
  MembershipFacts membership = {};
  // A member with another history, if no member with this node's history leads a group.
  NodeId diverged_from = {};
  bool stopping = false;
  bool no_space = false;  // The store cannot even be opened.
  bool starting = false;
  bool has_old_member = false;
  bool below_minimum_level = false;
  bool store_only = false;
  bool drained = false;
  bool disk_reserve_reached = false;
  bool disk_behind = false;
  bool cannot_replicate = false;
  bool policy_pending = false;
  bool no_leader = false;  // Of any queue group.
  bool clock_off = false;
  bool no_secrets = false;
  bool cluster_space_short = false;
  bool overloaded = false;
  bool clock_unconfirmed = false;
};

// The first restriction that holds and forbids `activity`; kNone: it is allowed.
Restriction FindRestriction(const NodeFacts& facts, Activity activity);

}  // namespace holdfast::node
