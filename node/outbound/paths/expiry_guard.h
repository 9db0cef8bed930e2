// node/outbound/paths/expiry_guard.h
// ExpiryGuard keeps mail from expiring on the timeouts and broken connections of one node. Such
// mail is deferred, and its row names that node, so that the next attempt leaves from another one.
// If that one gets a temporary reply, as a new address does under greylisting, it tries again.
//
// During a backoff, mail expires without an attempt of its own. It then needs a recent failed
// attempt of any mail from a second node; if there is none, the backoff ends early.
//
// Threads: thread-compatible; pure.
// Limits:  the constants below.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/outbound/delivery/attempt.h"
#include "node/outbound/outcomes/attempt_facts.h"
#include "node/outbound/outcomes/mail_path.h"
#include "proto/command.pb.h"

namespace holdfast::node {

class ExpiryGuard {
 public:
  static constexpr size_t kHopsMax = 10'000;
  // Mail expires after all if no other node has been able to deliver it for so long.
  static constexpr absl::Duration kDelayMax = absl::Hours(1);
  static constexpr absl::Duration kEvidenceLifetime = absl::Minutes(10);

  struct Attempt {
    const AttemptReport& report;
    const MailPath& path;
    bool tunnel_failed = false;
  };
  bool empty() const { return hops_.empty(); }
  // For each attempt that was made.
  void Note(const Attempt& attempt);

  // For mail past its expiry that is unanswered or was delayed before. `open`: the addresses that
  // are not paused. nullopt: it may expire.
  std::optional<ExpiryDelay> Judge(const Attempt& attempt, const std::vector<std::string>& open,
                                   command::SourceHistory* history);

 private:
  // A next hop whose last attempt was unanswered.
  struct Hop {
    NodeId first;
    absl::Time failed;
    bool answered_since = false;  // At another node, whose next failure is then a first one.
    absl::Time second_failed = absl::InfinitePast();
    bool second_deferred = false;  // That failure was a temporary reply.
    absl::Time backoff_ended = absl::InfinitePast();
  };

  std::map<std::string, Hop> hops_;  // By next hop, and also by destination.
};

}  // namespace holdfast::node
