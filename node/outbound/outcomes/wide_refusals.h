// node/outbound/outcomes/wide_refusals.h
// WideRefusals keeps the evidence on refusals that may concern more than their message: of our
// address, of a sender's domain, of unencrypted mail, or of relaying by a configured next hop. It
// finds the source addresses that are left to try, and begins a pause when there are enough such
// refusals (refusal_log.h). For hosted domains it pauses only addresses.
//
// Forwarded mail moves and waits in the same way, but anybody can choose its content, so its
// refusals are not logged and begin no pause.
//
// Threads:  owned by the apply context.
// Lifetime: everything given outlives it. Stop the apply context before destroying it.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <utility>

#include "node/outbound/delivery/attempt.h"
#include "node/outbound/outcomes/mail_path.h"
#include "node/outbound/outcomes/outcome_rules.h"
#include "node/outbound/outcomes/pause_store.h"
#include "node/outbound/outcomes/refusal_log.h"
#include "proto/command.pb.h"

namespace holdfast::node {

class WideRefusals {
 public:
  static constexpr absl::Duration kDeferralMax = absl::Hours(1);

  using PauseCheck = std::function<bool(const AttemptTask&, bool is_of_whole_hop)>;

  // `is_premature`: see PathEvidence::IsPremature().
  WideRefusals(const NodeEnv& env, PathLookup path_of, RecentSuccesses& successes,
               PauseCheck is_premature = nullptr)
      : env_(env),
        path_of_(std::move(path_of)),
        is_premature_(std::move(is_premature)),
        pause_store_(env),
        successes_(successes) {}

  // For every attempt. nullopt: nothing suggests a wider fault.
  std::optional<WideFacts> Observe(const AttemptTask& task, const AttemptReport& report);
  // Logs a configuration fault, at most once a minute. It also records the fault, so that it is
  // announced even if too little mail waits for a pause.
  void OnVerdict(const AttemptTask& task, const AttemptFacts& facts, const AttemptVerdict& verdict);
  // For a task that the rule suspected_fault has deferred: when that ends without evidence.
  // InfinitePast: other mail has refuted the fault since the task's `last_attempt`.
  absl::Time SuspectedUntil(const AttemptTask& task, absl::Time last_attempt) const;

 private:
  struct Case;

  void OnDelivery(const AttemptTask& task, const AttemptReport& report);
  Case CaseOf(const AttemptTask& task, const AttemptReport& report) const;
  void RecordFault(const Case& of, const smtp::Answer& answer);
  std::optional<WideFacts> ObserveRefusal(const Case& of, size_t position);
  // Sets `is_paused` and `is_narrowed`, and returns whether the sender's other mail is accepted.
  bool Weigh(const Case& of, size_t position, absl::Time first_refused, WideFacts* facts);
  // Notes the failure of the attempt's address, and decides whether the mail moves.
  static void Move(const Case& of, int addresses_max, WideFacts* facts);
  LoggedRefusal Describe(const Case& of, size_t position,
                         const command::SourceHistory& history) const;
  // Returns whether a pause for this cause covers the attempt, or is about to.
  bool FollowEvidence(const Case& of, const LoggedRefusal& refusal);
  void Begin(const Case& of, const PausedMail& mail, const std::string& reason, PauseTest test,
             const std::vector<const LoggedRefusal*>& evidence = {});

  const NodeEnv env_;
  const PathLookup path_of_;
  const PauseCheck is_premature_;
  PauseStore pause_store_;
  RecentSuccesses& successes_;
  RefusalLog log_{successes_};
  absl::Time fault_logged_ = absl::InfinitePast();
  absl::Duration next_expiry_;  // Clock::SinceBoot().
};

}  // namespace holdfast::node
