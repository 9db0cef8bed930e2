// node/runtime/store/store_rebuild.h
// StoreRebuild is the part of a rebuild (docs/design/rebuild.md) that runs on the node without a
// usable store. It asks the members, and changes the store only after they have all forgotten it.
// Threads:  the thread that starts the node. Step() waits a few seconds at most.
// Lifetime: `clock` and `room` outlive it, and `room` is not open.
#pragma once

#include <string>

#include <optional>
#include <set>
#include "base/status.h"
#include "node/common/problem.h"
#include "node/replication/peers/peer_room.h"

namespace holdfast::node {

// The free space that a new store needs besides its content.
uint64_t RebuildMargin(const NodeSettings& settings);

class StoreRebuild {
 public:
  struct Progress {
    enum State {
      kDelayed,    // The obstacle may end by itself.
      kVerifying,  // The members scrub their stores.
      kRefused,    // It needs an operator.
      kBegun,      // The old store can never be used again.
      kReplaced,   // The process must restart.
    };
    State state = kDelayed;
    std::string obstacle = {};
    Remedy remedy = {};
  };

  // With `request.discard` the old store is deleted only after a member has verified its own,
  // and without `request.actor` only with a proof (store_proof.h).
  StoreRebuild(const NodeSettings& settings, const Clock& clock, PeerRoom& room,
               const peer_call::Rebuild& request);

  // Takes over the options of `holdfast node rebuild`.
  void Merge(const peer_call::Rebuild& request);
  Progress Step();
  bool is_commanded() const { return !request_.actor().empty(); }

 private:
  absl::StatusOr<peer_call::Rebuild> Ask(bool dry_run);
  Progress RefusedWith(const absl::Status& refusal);
  // What keeps the old store from being deleted, which would have to free `lacking_bytes`.
  std::optional<Progress> DiscardObstacle(uint64_t lacking_bytes);
  bool HasVerifiedCopy();
  // Why the stores that `discard` deletes may have the only copy of an entry; empty if they cannot.
  std::string DoubtAboutStores();
  // What this node knows against the beginning of a rebuild.
  std::optional<Progress> OwnObstacle(bool discard);

  const std::string data_dir_;
  const Clock& clock_;
  PeerRoom& room_;
  const uint64_t margin_bytes_;
  peer_call::Rebuild request_;
  bool has_begun_ = false;
  std::set<NodeId> scrubbing_;
  std::string doubt_;
  absl::Duration next_comparison_ = -absl::InfiniteDuration();
};

}  // namespace holdfast::node
