// node/backup_mx/outage/refusal_guard.h
// Applies the guard (primary_state.h) to the result of an attempt, on the node that made it.
//
// Without an outage, it doubts a 5yz that a wider fault could explain, if the recipient is known.
// That refusal is final once a success in its domain has followed it, or after OutageTimes::guard.
//
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "node/backup_mx/outage/primary_state.h"
#include "node/outbound/delivery/attempt.h"
#include "node/outbound/outcomes/outcome_rules.h"
#include "proto/queue_rows.pb.h"

namespace holdfast::node {

struct GuardView {
  const PrimaryState& state;
  OutageTimes times;
  absl::Time failed_at = kNotYet;  // OutageStatus::FailedAt().
  bool current = true;             // False: this node may be behind the control log.
  smtp::ReplyRules rules = {};
  // Whether an address is listed or verified.
  std::function<bool(std::string_view address)> is_known = [](auto) { return false; };
  std::string_view parent = {};  // The hosted domain, if the destination is a subdomain of it.

  std::string_view DomainOf(const queue::rows::UnitRow& unit) const {
    return parent.empty() ? std::string_view(unit.destination()) : parent;
  }
};

// Sets the doubts in `facts`. `unit` is the row from before the attempt, and `recipients` are those
// of its report.
void GuardRefusals(const GuardView& view, const queue::rows::UnitRow& unit,
                   const std::vector<AttemptRecipient>& recipients, AttemptFacts* facts);

}  // namespace holdfast::node
