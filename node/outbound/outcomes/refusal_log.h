// node/outbound/outcomes/refusal_log.h
// RefusalLog holds this node's recent refusals that may concern more than one message, and finds
// the narrowest pause that explains them. A pause needs five messages with the same cause, for
// three mailboxes, and for three domains if it covers a next hop. A later delivery refutes a
// refusal for every scope that contains both.
// Threads: thread-compatible; pure.
// Limits:  the constants below. What is forgotten begins no pause and refutes nothing.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/outbound/outcomes/recent_successes.h"
#include "node/replication/control/pauses.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

struct LoggedAttempt {
  std::string hop;
  std::string destination;
  std::string source;
  std::string sender;  // SenderDomainOf().
  std::string queue_id;
  absl::Time started;
  // The sender of a smarthost route for one sender. Such a route has its own account at the next
  // hop, so its refusals pause only that sender, and only its own deliveries refute them.
  std::string account = {};
};

struct LoggedRefusal : LoggedAttempt {
  enum class Blames {
    kNothingYet,  // The mail moves. Its delivery from another address makes this kAddress.
    kAddress,
    kOnlySender,
    kSender,  // Or all mail, if several senders are refused.
    kAllMail,
  };
  Blames blames = Blames::kNothingYet;
  smtp::ReplyCause cause = smtp::ReplyCause::kUnknown;
  std::string stream = {};   // As in PausedMail.
  std::string mailbox = {};  // Empty: the mailbox cannot be the cause.
  std::string reply = {};    // With its meaning, for operators.
  // An unrecognized reply for a mailbox that may not exist.
  bool is_weak = false;
  // It is within the evidence of a pause that other mail has ended (pause_evidence.h).
  bool is_narrowed = false;
  // The scopes for which it is no evidence.
  bool hop_works = false;
  bool destination_works = false;
  bool sender_works = false;
};

class RefusalLog {
 public:
  static constexpr size_t kHopsMax = 500;
  static constexpr size_t kRefusalsPerHopMax = 100;
  static constexpr absl::Duration kLifetime = absl::Hours(2);

  // `successes` outlives it.
  explicit RefusalLog(RecentSuccesses& successes) : successes_(successes) {}

  bool empty() const { return hops_.empty(); }
  // `first_refused`: when that message was first refused. Returns what was stored.
  LoggedRefusal Add(LoggedRefusal refusal, absl::Time first_refused);
  // Returns the refusals of the same message that now blame their address.
  std::vector<LoggedRefusal> OnDelivery(const LoggedAttempt& delivery);
  // For SenderWorks(), about mail whose refusals are not logged.
  void NoteSenderWorks(const LoggedAttempt& delivery);
  // Whether such mail, by its sender and destination, was accepted from its source after `since`.
  bool SenderWorks(const LoggedAttempt& mail, absl::Time since) const;
  void Expire(absl::Time now);

  struct Finding {
    PausedMail mail;
    size_t messages = 0;
    std::vector<const LoggedRefusal*> refusals = {};  // Valid until the log changes.
  };
  // The pause that `last` and similar refusals after `since` justify.
  std::optional<Finding> Explain(const LoggedRefusal& last, absl::Time since) const;

 private:
  RecentSuccesses& successes_;
  std::map<std::string, std::deque<LoggedRefusal>> hops_;  // Oldest first; none is empty.
};

}  // namespace holdfast::node
