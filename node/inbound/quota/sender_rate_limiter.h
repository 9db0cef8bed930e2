// node/inbound/quota/sender_rate_limiter.h
// SenderRateLimiter enforces cluster-wide rate limits for users and clients. One node counts for
// each sender: the leader of the queue group that the sender's name hashes to. That node is asked
// before a message is queued, which takes a fraction of the commit's time. Counts are gossiped to
// all nodes (QuotaGossip), so that another node can take over, and so that a sender whose quota is
// exhausted is refused at MAIL.
//
//   may = rates.Look(*sender, 3);                 // at DATA, by what this node knows
//   rates.Take(*sender, 3, until, [](absl::Status status) { ... });  // at the end of the content
//
// Tests: quota_gossip_test.cc has three nodes.
// Threads:  thread-safe. Each callback runs once, on any thread, possibly inside the call.
// Lifetime: everything in Parts outlives it. After Stop(), all callbacks have run and no further
//           requests are sent.
// Errors:   kOutOfRange: over the limit; the message is for the client; see smtp::RetryAfter().
//           kUnavailable: the counting node did not answer before the deadline.
// Limits:   as SendLedger and SenderConnections; kAsksPerCallMax requests per call.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/status.h"
#include "base/strong_id.h"
#include "node/inbound/quota/send_ledger.h"
#include "node/inbound/quota/sender_connections.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/records.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"
#include "node/replication/peers/peers.h"
#include "node/security/auth/users.h"
#include "proto/peer_call.pb.h"

namespace holdfast::node {

class SenderRateLimiter {
 public:
  struct Parts : NodeEnv {
    uint64_t life = 0;  // Identifies this incarnation of the node.
  };
  using Done = std::function<void(absl::Status)>;
  using Reply = std::function<void(absl::StatusOr<peer_call::Answer>)>;

  explicit SenderRateLimiter(const Parts& parts);

  // The client's identity, if it has a recipient limit.
  std::optional<SenderIdentity> LimitedSender(const smtp::ClientFacts& client) const;

  // The reply to MAIL if the sender is over a limit. A 421 reply begins with `hostname`.
  std::optional<smtp::Reply> OnMail(const SenderIdentity& sender, const smtp::ClientFacts& client,
                                    std::string_view hostname);
  void OnDisconnect(const smtp::ClientFacts& client);

  // Checks the limit against this node's possibly stale counts. Counts nothing.
  absl::Status Look(const SenderIdentity& sender, size_t recipients);
  // Checks the limit at the counting node, and counts the recipients. `until`: Clock::SinceBoot().
  void Take(const SenderIdentity& sender, size_t recipients, absl::Duration until, Done done);

  struct Use {
    uint64_t recipients = 0;
    uint32_t connections = 0;
  };
  Use UseOf(const SenderIdentity& sender) const;

  // Call often. Retries unanswered requests.
  void Tick();
  void Stop();
  // Call once a second. Tells NodeHealth whose mail a limit refuses, at any node.
  void ReportSendersAtLimit();

  // Serves another node's request. kUnavailable if this node is not the counting node, or not
  // ready.
  void Answer(const peer_call::SendAsks& asks, const Reply& reply);

  // Adds the changes after `*seen` to `updates`. False if there are none.
  bool Tell(uint64_t* seen, size_t max, peer_call::TrustNews* updates) const;
  void Learn(NodeId node, const peer_call::TrustNews& updates);
  // Changes whenever the connection counts change.
  uint64_t connections_version() const;
  bool has_connections() const;

 private:
  struct Waiting {
    peer_call::SendAsk ask;
    std::string name;  // Display name.
    absl::Duration until;
    Done done;
  };
  struct Decided {
    Waiting of;
    absl::Status status;
  };
  using Asks = std::vector<Waiting>;

  GroupId GroupOf(std::string_view sender) const;
  // Runs the callbacks. Call without the lock.
  static void Say(std::vector<Decided> decided);
  peer_call::SendGrant Decide(const peer_call::SendAsk& ask) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status StatusOf(const Waiting& one, const peer_call::SendGrant& grant) const;
  // Sends the group's pending requests to its leader, or decides them if this node leads.
  void Pump(GroupId group);
  void Call(NodeId leader, GroupId group, Asks asks);
  void OnAnswer(GroupId group, Asks asks, const absl::StatusOr<peer_call::Answer>& answer);

  const Parts parts_;
  const absl::Duration begun_;
  mutable Mutex mutex_;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  SendLedger ledger_ ABSL_GUARDED_BY(mutex_);
  SenderConnections connections_ ABSL_GUARDED_BY(mutex_);
  std::map<GroupId, Asks> waiting_ ABSL_GUARDED_BY(mutex_);
  std::set<GroupId> calling_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
