// node/runtime/dispatch/suppression_sweep.h
// SuppressionSweep finds mail that was queued before its recipients were suppressed. Later mail
// needs no sweep: attempts skip suppressed recipients (LeaveOutSuppressed), and their outcomes
// record them (OutcomeWriter).
//
//   for (queue::UnitKey& unit : sweep.Step(reader, *policy)) ... record its outcome ...
//
// Threads: owned by the apply context; pure.
// Limits:  each step reads at most kRowsPerStep units, and as many destinations.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/outbound/delivery/attempt.h"
#include "node/replication/control/policy.h"
#include "queue/state/queue_types.h"
#include "queue/state/tables.h"

namespace holdfast::node {

class SuppressionSweep {
 public:
  static constexpr size_t kRowsPerStep = 100;

  // The next ready units that have a suppressed recipient. Restarts when the policy's list changes.
  std::vector<queue::UnitKey> Step(const queue::TablesReader& reader, const PolicySnapshot& policy);
  // Restarts the sweep. A new leader calls it, since its predecessor may not have finished.
  void Forget();

 private:
  void Begin(const PolicySnapshot& policy);

  std::optional<uint64_t> version_;           // The version of the last policy seen.
  std::map<std::string, std::string> swept_;  // That policy's suppression list.
  std::set<std::string> destinations_;        // Still to be swept.
  std::string from_;                          // Cursor within the first of them.
};

// The alias that led to a recipient, if its ORCPT names one; otherwise empty. A suppression of an
// alias stops the mail that was sent to it, but not other mail for its targets.
std::string AliasOfRecipient(const PolicySnapshot& policy, std::string_view address,
                             std::string_view orcpt);

// The reason if the policy suppresses the recipient or its alias; otherwise null.
const std::string* SuppressedByPolicy(const PolicySnapshot& policy, std::string_view address,
                                      std::string_view orcpt);

// Removes the suppressed recipients from the task.
void LeaveOutSuppressed(AttemptTask* task);

}  // namespace holdfast::node
