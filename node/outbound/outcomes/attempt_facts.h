// node/outbound/outcomes/attempt_facts.h
// AttemptFacts is all that Decide() knows about an attempt (outcome_rules.h). The classes that keep
// evidence each supply a part, and change no outcome themselves. By default there is no evidence.
// Threads: values.
#pragma once

#include <optional>
#include <vector>

#include "node/outbound/delivery/attempt.h"
#include "proto/command.pb.h"

namespace holdfast::node {

inline constexpr absl::Duration kKnownDomainTime = absl::Hours(1);

// From WideRefusals: a failure that may concern more than its message.
struct WideFacts {
  smtp::ReplyCause cause = smtp::ReplyCause::kUnknown;  // Of the refusals that this is about.
  command::SourceHistory history = {};                  // For the unit's row.
  absl::Duration trial_interval = {};
  bool has_untried_address = false;
  bool moves = false;                 // That address is to be tried at once.
  bool ran_out_of_addresses = false;  // With this attempt.
  bool is_paused = false;             // A pause for this cause covers the mail, or is about to.
  bool is_suspected = false;          // Neither a delivery nor time has refuted the wider fault.
  bool is_narrowed = false;           // As in LoggedRefusal.
};

// From SourceAssignment and StallMonitor: what the attempt says about its source address.
struct SourceFacts {
  bool may_be_accepted = false;  // From another address of its pool, or from this one later.
  bool has_free_address = false;
  bool concerns_only_address = false;
  bool is_stalled = false;     // It broke at an address that is paused for that.
  bool tunnel_failed = false;  // It broke because the node that holds the address has failed.
};

// From the guard of a hosted domain's primary: why one refusal is not believed yet.
struct PrimaryDoubt {
  enum class Kind { kNone, kUnreachable, kKnownRecipient, kReturning, kStateUnknown };
  Kind kind = Kind::kNone;
  absl::Duration wait = {};
  bool postpones_expiry = false;
  absl::Time until = absl::InfinitePast();  // With kKnownRecipient.
};

// From ConnectFaultMonitor and ExpiryGuard: the mail is past its expiry, but only one node has had
// its failure.
struct ExpiryDelay {
  absl::Duration wait;
  bool ends_backoff = false;
  std::optional<command::SourceHistory> history = std::nullopt;  // It names that node.
};

// From FailureConfirmation: no other node has had this permanent failure yet.
struct Unconfirmed {
  absl::Duration wait;
  bool is_refuted = false;  // Another node gets further.
};

// From UnprovenMail: nothing shows yet that the path works on which the mail was refused.
struct UnprovenFacts {
  absl::Time since;                         // The first refusal.
  absl::Time until = absl::InfinitePast();  // Not set during a pause.
  absl::Duration wait = {};
  bool moves = false;  // Its source address is paused.
  bool postpones_expiry = false;
};

struct RecipientFacts {
  bool dsn_withheld = false;
  bool is_open_elsewhere = false;
  PrimaryDoubt doubt = {};
  std::optional<Unconfirmed> unconfirmed = std::nullopt;
  bool calls_for_fallback = false;
  bool is_unproven = false;
  bool is_contradicted = false;  // It is called unknown, but another source has delivered to it.
};

struct AttemptFacts {
  explicit AttemptFacts(const AttemptReport& heard)
      : report(heard), recipients(heard.outcomes.size()) {
    for (size_t i = 0; i < std::min(recipients.size(), heard.open_elsewhere.size()); ++i)
      recipients[i].is_open_elsewhere = heard.open_elsewhere[i];
    for (const smtp::RecipientOutcome& one : heard.outcomes) {
      if (one.about == smtp::About::kPace) throttle_wait = absl::ZeroDuration();
    }
  }

  // The failure says nothing about the destination, whose other mail need not wait.
  bool SparesDestination() const {
    return (wide && wide->moves) || source.is_stalled || source.concerns_only_address ||
           has_switched_route || (unproven && unproven->moves);
  }

  const AttemptReport& report;             // Outlives this.
  std::vector<RecipientFacts> recipients;  // In the order of its outcomes.
  bool configured = false;                 // A route or a hosted domain names the host.
  bool hosted = false;
  bool tls_off = false;     // By the route.
  bool passed_spf = false;  // The sender did, on arrival.
  absl::Duration first_retry;
  bool is_known_domain = false;  // Some node has delivered there within kKnownDomainTime.
  // The deadline that the rule known_domain set at the last attempt, if it did.
  std::optional<absl::Time> domain_awaited_until = std::nullopt;
  std::optional<WideFacts> wide;
  std::optional<UnprovenFacts> unproven;
  SourceFacts source;
  // As queue::ThrottleVerdict::wait. By default, what the first such reply gets.
  std::optional<absl::Duration> throttle_wait;
  std::optional<ExpiryDelay> expiry_delay;
  // From UnprovenMail: two sources have refused the mail, which ends its wait for evidence.
  bool is_confirmed = false;
  // From RouteFallbacks, for an attempt at the first next hop of a route with a fallback.
  std::optional<absl::Duration> fallback_wait;  // Until the fallback is expected to be in use.
  bool has_switched_route = false;              // It is in use already.
  bool is_in_doubt_at_first_hop = false;        // Also after an earlier attempt.
};

// Sets the facts that follow from the route alone.
void AddRouteFacts(const AttemptTask& task, AttemptFacts* facts);

}  // namespace holdfast::node
