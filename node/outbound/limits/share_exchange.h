// node/outbound/limits/share_exchange.h
// ShareExchange makes the limits of destinations and next hops hold over the cluster: it owns the
// permits of this node's schedulers, asks coordinators for shares once a second (sooner when more
// is wanted than before, or for turns and tickets), has connections closed that are too many since
// a share shrank, and is the coordinator of the queue groups led here. Each coordinating node gets
// one call at a time with all that is asked of it.
//
// Threads:  permits(), Tick() and its callbacks in the apply context; OnAsks() and counts(): any.
// Lifetime: everything in Parts outlives it; the apply context is stopped before it is destroyed.
// Limits:   kSharesPerCallMax asks a call: what is over comes in turn. ShareOptions.
// Errors:   a lost call is no error: grants run out, and the node falls back to its floor.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "base/status.h"
#include "base/strong_id.h"
#include "node/outbound/limits/next_hops.h"
#include "node/outbound/limits/share_coordinator.h"
#include "node/outbound/limits/share_holder.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"
#include "node/replication/peers/peers.h"
#include "proto/peer_call.pb.h"
#include "queue/schedule/attempt_permits.h"
#include "queue/schedule/route_lookup.h"
#include "raft/host/group_host.h"

namespace holdfast::node {

class ShareExchange {
 public:
  using Reply = std::function<void(absl::StatusOr<peer_call::Answer>)>;
  struct Parts : NodeEnv {
    queue::AttemptPermits::Wake wake;
    // Closes a connection that was left open in that slot; `done` may be called on any thread.
    std::function<void(const queue::SurplusConnection& one, std::function<void()> done)> close;
  };
  struct Options {
    NodeId self;
    uint64_t boot_id = 0;
    uint32_t queue_groups = 0;
    ShareOptions shares = {};
    queue::PermitOptions permits = {};
  };
  // Of this node.
  struct Counts {
    std::atomic<uint64_t> places{0};       // With attempts now or lately.
    std::atomic<uint64_t> grants{0};       // In force.
    std::atomic<uint64_t> coordinated{0};  // Places of which this node grants shares.
    std::atomic<uint64_t> asks{0};         // Sent, ever.
  };
  // One place on this node, for people.
  struct View {
    queue::LimitKey key;
    queue::DestinationLimits limits;
    queue::Allowance allowed;
    queue::PermitDemand demand;
    uint32_t running = 0;
    queue::PermitWait wait;
  };

  ShareExchange(Parts parts, const Options& options);

  uint64_t boot_id() const { return options_.boot_id; }
  queue::AttemptPermits& permits() { return permits_; }
  NextHops& next_hops() { return next_hops_; }
  void Tick();
  // Another node's asks.
  void OnAsks(NodeId peer, peer_call::Shares asks, Reply reply);

  const Counts& counts() const { return counts_; }
  // Up to `max`, those first that hold mail up, then those that want most; in the apply context.
  std::vector<View> Views(size_t max);
  // What holds up mail for a destination here, itself or its next hop; `why` is kNothing if nothing
  // does. `mailer`: whose mail; nullptr: what holds for everybody. In the apply context.
  struct Waiting {
    queue::LimitKey key;
    queue::PermitWait wait;
  };
  Waiting WaitOf(std::string_view destination, const queue::Originator* originator = nullptr);

 private:
  // The same for the limits of the destination and its next hop, and for those of a stream.
  Waiting PlaceWaitOf(std::string_view destination, const queue::Originator* originator);
  Waiting StreamWaitOf(std::string_view destination, const queue::Originator& originator);
  // Shows an adaptive limit that holds mail back as a wait at the next hop of its name.
  void AddReceiverViews(std::vector<View>* views) const;
  // `turns_only`: only where nodes take turns.
  void Round(absl::Duration now, bool turns_only);
  void CloseSurplus(const std::vector<queue::LimitKey>& places);
  // Begins and ends coordinatorships, and tells them who is there.
  void FollowGroups(const std::vector<raft::GroupStatus>& groups, absl::Duration now);
  Presence PresenceOf(NodeId node, const std::vector<raft::GroupStatus>& groups,
                      absl::Duration now) const;
  void Send(NodeId coordinator, std::vector<ShareAsk> asks, absl::Duration now);
  void OnGrants(const peer_call::Shares& grants, absl::Duration asked);
  peer_call::Answer Answer(NodeId peer, const peer_call::Shares& asks);
  // nullptr: this node doesn't lead the group now.
  ShareCoordinator* CoordinatorOf(GroupId group);

  const Parts parts_;
  const Options options_;
  Counts counts_;
  ShareHolder holder_;
  queue::AttemptPermits permits_;
  NextHops next_hops_;
  std::map<GroupId, ShareCoordinator> coordinators_;
  std::map<NodeId, absl::Duration> heard_;  // When a node last asked.
  std::set<NodeId> calling_;
  uint64_t sequence_ = 0;
  uint64_t rounds_ = 0;
  absl::Duration last_round_ = -absl::InfiniteDuration();
  absl::Duration last_full_round_ = -absl::InfiniteDuration();
  bool takes_turns_ = false;  // As the last full round saw it.
};

}  // namespace holdfast::node
