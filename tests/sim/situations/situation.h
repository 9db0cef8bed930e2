// tests/sim/situations/situation.h
// A Situation describes flows of mail, and receivers with limits. It says nothing about the relay,
// so the same description gives the bound (bound.h) and drives a run (situation_run.h).
// Threads: values. Times are in seconds since the situation began.
#pragma once

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/mail_remotes.h"

namespace holdfast::raft_test {

// Messages of one sender domain to one recipient domain. Each has its own mailbox.
struct Flow {
  static constexpr size_t kDomainsPerReceiver = 10;

  size_t sender = 0;
  size_t domain = 0;     // Receiver 1 serves the domains 10 to 19.
  bool is_bulk = false;  // In the stream `bulk`; otherwise in none.
  size_t messages = 0;
  double start = 0;
  double gap = 0.002;  // Between two submissions.

  size_t receiver() const { return domain / kDomainsPerReceiver; }
  double SubmittedAt(size_t message) const { return start + gap * static_cast<double>(message); }
};

struct ReceiverLimit {
  enum class Kind : uint8_t {
    kRate,         // A token bucket. Without a rate it is a quota, and without a burst a closure.
    kConnections,  // The oldest sessions are served.
    kGreylisting,  // `part` of the mailboxes are deferred for `delay` after their first attempt.
  };
  // What the limit counts together. All but kAddress count the mail of all nodes.
  enum class Scope : uint8_t { kAddress, kAccount, kSenderDomain, kRecipientDomain };

  static constexpr const char* kUnknownDeferral = "451 Zukalo";

  Kind kind = Kind::kRate;
  size_t receiver = 0;
  Scope scope = Scope::kAddress;
  size_t subject = 0;  // The sender or domain of the last two scopes.
  RemoteStep::Stage stage = RemoteStep::Stage::kDot;
  std::string reply = {};
  double rate = 0;   // Messages per second.
  double burst = 0;  // Messages.
  uint32_t connections = 0;
  double delay = 0;
  double part = 1;
  double from = 0;
  double until = INFINITY;

  bool Covers(const Flow& flow) const;
  bool HoldsAt(double time) const { return time >= from && time < until; }
};

struct ReceiverSpeed {
  double round_trip = 0.03;
  double dot = 0.3;  // Until the reply to the final dot, besides the round trip.

  // TCP, the greeting and EHLO. The simulation has no TLS.
  double connect_seconds() const { return 2.5 * round_trip; }
  // With PIPELINING.
  double message_seconds() const { return 2 * round_trip + dot; }
};

struct Situation {
  static constexpr uint32_t kConnectionsMax = 20;    // The relay's default ceiling.
  static constexpr double kFirstRetrySeconds = 300;  // Its default too.

  // With one to twenty senders, and limits that may be a thousand times below the ceiling.
  static Situation Draw(uint64_t seed);
  // Fixed ones: throttled senders and domains beside others, limits that end, a smarthost, and no
  // limit.
  static std::vector<Situation> Named();
  std::string Describe() const;

  std::string name;
  uint64_t seed = 1;
  bool has_smarthost = false;  // All mail is routed to receiver 0.
  uint32_t nodes = 3;          // That get mail. Each has its own address.
  std::vector<ReceiverSpeed> receivers = {{}};
  std::vector<Flow> flows = {};
  std::vector<ReceiverLimit> limits = {};
  uint32_t connections_max = 0;    // In the policy, for the cluster. 0: the default.
  double replies_per_100_max = 3;  // Throttling replies.
};

}  // namespace holdfast::raft_test
