// node/outbound/paths/receiver_permits.h
// ReceiverPermits keeps attempts within the adaptive limits of their receivers
// (queue/schedule/receiver_limits.h), and reports their results there. It also exchanges with the
// other nodes which addresses are in use where, and spreads new mail over all groups while this
// node's address cannot keep up.
// Threads:  owned by the apply context; AddToBeat() is thread-safe.
// Lifetime: everything in Parts outlives it, and it outlives the attempts.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "node/outbound/delivery/attempt.h"
#include "node/outbound/limits/next_hops.h"
#include "node/outbound/pools/address_holders.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/leader_table.h"
#include "queue/schedule/attempt_permits.h"

namespace holdfast::node {

class ReceiverPermits {
 public:
  struct Parts : NodeEnv {
    queue::AttemptPermits& permits;
    NextHops& next_hops;
    AddressHolders& holders;
    LeaderTable& leaders;
    std::function<void(GroupId, const std::set<std::string>& queue_ids)> retry;
  };
  explicit ReceiverPermits(const Parts& parts) : parts_(parts) {}

  // As Scheduler::EnterReceiver() for the attempt.
  using TakeTurn = std::function<bool(const std::string& receiver)>;
  // Takes the lease now if the receiver is known, and otherwise when the attempt has looked up its
  // hosts. Call after SourceAssignment::Prepare(), with its result. False: the attempt must not
  // begin.
  bool Prepare(const std::shared_ptr<AttemptTask>& task, bool has_source, TakeTurn take_turn);
  // Call after Prepare(). If the mail is to leave the probe of a closed receiver to mail that was
  // not refused yet, returns the reply with which it is deferred instead.
  std::optional<std::string> SkipRepeat(AttemptTask& task);
  // Returns the lease and sets the task's verdict. Only the first call counts.
  void Finish(const AttemptTask& task, queue::ReceiverFeedback feedback);
  // An operator has asked for attempts of this sender's mail.
  void Reset(const std::string& destination, const std::string& sender);

  static constexpr absl::Duration kTickInterval = absl::Milliseconds(250);
  void Tick();
  void AddToBeat(peer_call::Beat* beat) const;

 private:
  // Mail that waits for its retry schedule after a reply in unknown words.
  struct Deferred {
    std::string receiver;
    uint64_t signature = 0;
    GroupId group;
    std::string queue_id;
  };

  bool Enter(AttemptTask& task, bool has_source, const TakeTurn& take_turn);
  // That reply has turned out to be about rate, so its mail waits for the limit instead.
  void RetryDeferred(const std::string& receiver, uint64_t signature);

  const Parts parts_;
  std::string own_address_;
  std::deque<Deferred> deferred_;  // The latest.
  mutable Mutex mutex_;
  std::vector<uint64_t> usage_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
