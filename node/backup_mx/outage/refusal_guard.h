// node/backup_mx/outage/refusal_guard.h
// Applies the guard (primary_state.h) to the result of an attempt, on the node that made it.
// Threads: a pure function.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <vector>

#include "node/backup_mx/outage/primary_state.h"
#include "node/outbound/delivery/attempt.h"
#include "proto/queue_rows.pb.h"

namespace holdfast::node {

struct GuardView {
  const PrimaryState& state;
  OutageTimes times;
  absl::Time failed_at = kNotYet;  // OutageStatus::FailedAt().
  bool current = true;             // False: this node may be behind the control log.
  smtp::ReplyRules rules = {};
};

// Returns the report to record instead if the guard makes any refusal temporary. `unit` is the row
// from before the attempt, and `recipients` are those of the report.
std::optional<AttemptReport> GuardRefusals(const GuardView& view, const queue::rows::UnitRow& unit,
                                           const std::vector<AttemptRecipient>& recipients,
                                           const AttemptReport& report);

}  // namespace holdfast::node
