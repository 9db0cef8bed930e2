// node/outbound/reputation/wide_refusals.h
// WideRefusals decides what follows from a refusal that may concern more than its message: of our
// address, of a sender's domain, of unencrypted mail, or of relaying by a configured next hop.
//
//   1. If another source address may be accepted, the mail is retried from it at once.
//   2. Otherwise it is deferred until a delivery refutes the wider fault, or for an hour.
//   3. Enough such refusals begin a pause (refusal_log.h), during which the mail stays queued.
//
// An unrecognized refusal is final unless a pause covers it. For hosted domains only step 1 and the
// pause of an address apply; node/backup_mx/outage decides the rest. Below feature level 4 this
// class does nothing, and DestinationAutoPause applies.
//
// Threads:  owned by the apply context.
// Lifetime: everything given outlives it. Stop the apply context before destroying it.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <utility>

#include "node/outbound/delivery/attempt.h"
#include "node/outbound/reputation/mail_path.h"
#include "node/outbound/reputation/pause_writer.h"
#include "node/outbound/reputation/refusal_log.h"
#include "proto/command.pb.h"

namespace holdfast::node {

// `configured`: a route or a hosted domain names the host.
bool SuggestsWiderFault(const smtp::RecipientOutcome& refusal, bool configured);

class WideRefusals {
 public:
  static constexpr absl::Duration kDeferralMax = absl::Hours(1);

  WideRefusals(const NodeEnv& env, PathLookup path_of)
      : env_(env), path_of_(std::move(path_of)), writer_(env) {}

  struct Verdict {
    AttemptReport report;            // To record instead.
    command::SourceHistory history;  // For the unit's row.
    bool moves = false;              // The failure says nothing about the destination yet.
  };
  // For every attempt. nullopt: the report stands.
  std::optional<Verdict> Judge(const AttemptTask& task, const AttemptReport& report);
  // Records a configuration fault of a route (repairable_refusals.h), so that it is announced even
  // if too little mail waits for a pause.
  void NoteFault(const AttemptTask& task, const AttemptReport& report, bool passed_spf);

 private:
  struct Case;

  void OnDelivery(const AttemptTask& task, const AttemptReport& report);
  Case CaseOf(const AttemptTask& task, const AttemptReport& report) const;
  std::optional<Verdict> JudgeRefusal(const Case& of, size_t position);
  // Notes the failure of the attempt's address, and decides whether the mail moves.
  static void Move(const Case& of, int addresses_max, Verdict* verdict);
  LoggedRefusal Describe(const Case& of, size_t position, const Verdict& verdict) const;
  // Returns whether a pause for this cause covers the attempt, or is about to.
  bool FollowEvidence(const Case& of, const LoggedRefusal& refusal);
  void Begin(const Case& of, const PausedMail& mail, const std::string& reason, PauseTest test);

  const NodeEnv env_;
  const PathLookup path_of_;
  PauseWriter writer_;
  RefusalLog log_;
  absl::Duration next_expiry_;  // Clock::SinceBoot().
};

}  // namespace holdfast::node
