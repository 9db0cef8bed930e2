// node/replication/control/feature_level.h
// FeatureLevel is what this node's build speaks, and what the cluster has agreed to speak
// (docs/design/administration.md). No command, row or message that a level brings is made before
// the cluster is at that level, so nodes of an older build can take part, and a node can go back to
// one, until then. An operator has the control group raise it; a new cluster begins at the highest
// level that all its first nodes speak. Queue groups follow by an entry in their own logs.
//
// A node serves only from kMinimumLevel on (node/common/minimum_level.h). Below it, the node
// replicates and applies, and proposes nothing but the raise (RoutedGroups). So only apply and the
// readers of stored data know of lower levels.
//
// Code that writes something that the previous release cannot read must check the level first:
//
//   a message to peers, a command of the control group     level.Has(Feature::kName)
//   a command or row of a queue group, a change in apply   queue::ReadStateVersion(rows), of that
//                                                          group; apply reads nothing else
//   a verb of an operator                                  `since_level` of its method, or
//                                                          level.Needs(Feature::kName)
//   a field of the policy                                  nothing: `since_level` in
//                                                          proto/config.proto, and no policy that
//                                                          is in force has it before
//
// Threads:  thread-safe.
// Lifetime: `on_foreign` may be called as long as anything applies entries.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <limits>
#include <string_view>
#include <utility>

#include "base/status.h"
#include "base/strong_id.h"
#include "node/common/minimum_level.h"
#include "node/replication/control/features.h"

namespace holdfast::node {

// The levels whose data a build opens, from ... to.
struct LevelRange {
  uint32_t min = 1;
  uint32_t max = 1;
  // The highest released level. A higher one may still change, and a raise cannot be undone, so an
  // operator must ask for it with `--unreleased`. Known only of this node's build, not of peers.
  uint32_t released_max = std::numeric_limits<uint32_t>::max();

  bool Has(uint32_t level) const { return min <= level && level <= max; }
};

// Of this build. The first change of what commands, rows or messages may say after a release raises
// `max`, and the release itself `released_max`.
inline constexpr LevelRange kBuildLevels{.min = 1, .max = 8, .released_max = 7};
// Of a cluster that was never raised, and of one that began with a build that spoke no other.
inline constexpr uint32_t kFirstFeatureLevel = 1;

class FeatureLevel {
 public:
  // `on_foreign` hears that this node met what its build does not speak. It must end the node: what
  // comes next in that log is not for this build, and to skip it would fork the cluster.
  FeatureLevel(LevelRange build, std::function<void(const absl::Status&)> on_foreign)
      : build_(build), on_foreign_(std::move(on_foreign)) {}

  const LevelRange& build() const { return build_; }
  // As far as this node has applied the control group.
  uint32_t agreed() const { return agreed_.load(std::memory_order_acquire); }
  bool HasMinimum() const { return agreed() >= kMinimumLevel; }
  bool Has(Feature feature) const { return agreed() >= LevelOf(feature); }
  // kFailedPrecondition, with what to do about it: the cluster is below that level.
  absl::Status Needs(Feature feature) const { return Needs(LevelOf(feature)); }
  absl::Status Needs(uint32_t level) const;
  void Agree(uint32_t level) { agreed_.store(level, std::memory_order_release); }

  // kUnimplemented: `what` is at a level that this build does not speak.
  absl::Status Check(uint32_t level, std::string_view what) const;
  // The same, and ends the node if so; returns where that takes a moment.
  absl::Status CheckOrEnd(uint32_t level, std::string_view what) const;
  // Of a peer whose build speaks that: kUnimplemented if that is less than what the cluster does.
  // One that speaks more is never refused: this node may lag, and the peer knows from its own rows.
  absl::Status CheckPeer(NodeId peer, LevelRange speaks) const;

 private:
  const LevelRange build_;
  const std::function<void(const absl::Status&)> on_foreign_;
  std::atomic<uint32_t> agreed_{kFirstFeatureLevel};
};

}  // namespace holdfast::node
