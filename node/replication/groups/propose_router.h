// node/replication/groups/propose_router.h
// ProposeRouter takes proposals to whoever leads their group: here, or by a call to the leader that
// this node knows. It is the part of RoutedGroups that decides. Mail for a leader behind a
// broken link goes through a third node, and only then does a proposal make a second hop.
//
// What certainly did not happen (no leader known, not the leader any more, overwritten, not
// reached) is offered again until `timeout` has passed: a planned change of leaders costs a client
// nothing. What may have happened is never offered again; it is answered kDeadlineExceeded.
//
// Threads:  thread-safe. Callbacks run on whatever thread answers, or inside Propose() or Tick().
// Lifetime: what Parts refers to outlives Stop(); callbacks of calls may come after it.
// Limits:   waiting_max proposals wait for a leader; more are refused (kResourceExhausted). Their
//           bytes are bounded by those who propose: the submit path's memory, the attempts.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <map>
#include <memory>

#include "base/clock.h"
#include "base/status.h"
#include "base/strong_id.h"
#include "node/replication/groups/groups.h"
#include "node/replication/groups/proposal_guard.h"
#include "node/replication/peers/peers.h"
#include "raft/host/group_host.h"

namespace holdfast::node {

struct ProposeRouterOptions {
  // From Propose() to the answer, unless that is wanted sooner. Until then it is offered again and
  // again; when it has passed the answer is the last refusal, or kDeadlineExceeded while a leader
  // has the proposal.
  absl::Duration timeout = absl::Seconds(5);
  // A call may take so much longer than what is left of that, so that the leader's own word for
  // what went wrong is heard.
  absl::Duration answer_time = absl::Milliseconds(200);
  size_t waiting_max = 10'000;
};

class ProposeRouter {
 public:
  struct Parts {
    Groups& groups;  // Asked for leaders, and to propose here.
    Peers& peers;
    const Clock& clock;
    NodeId self;
    const ProposalGuard* guard = nullptr;  // Null: everything may be proposed.
  };

  ProposeRouter(Parts parts, const ProposeRouterOptions& options);
  ~ProposeRouter();  // Stop().

  // As GroupHost::Propose(), on behalf of whoever leads. `done` is called exactly once.
  // kUnavailable, index 0: nothing happened, nobody leads. `until` (Clock::SinceBoot()): when the
  // answer is wanted, if that is before `timeout` has passed; when it has gone by, nothing happens.
  void Propose(GroupId group, raft::Proposal proposal, raft::ProposeCallback done,
               absl::Duration until = absl::InfiniteDuration());

  // For each group whose leader is behind a broken link, the node that passes mail on to it.
  void SetDetours(std::map<GroupId, NodeId> via);

  // Offers again what waits. Every 50 ms or so.
  void Tick();

  // Answers what waits (kUnavailable) and lets nothing wait any more. Idempotent.
  void Stop();

  // Drops what waits: whoever proposed it is gone too, and gets no answer.
  void Forget();

  size_t waiting() const;

 private:
  struct Offer;
  struct Shared;

  static void Try(const std::shared_ptr<Shared>& shared, std::shared_ptr<Offer> offer);
  static void Finish(Offer& offer, const raft::ProposeResult& answer);
  static void Answer(const std::shared_ptr<Shared>& shared, std::shared_ptr<Offer> offer,
                     const raft::ProposeResult& result);

  const std::shared_ptr<Shared> shared_;
};

}  // namespace holdfast::node
