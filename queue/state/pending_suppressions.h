// queue/state/pending_suppressions.h
// Pending suppressions are changes that a queue group owes the suppression table, which is in the
// control group. Apply cannot write another group's rows, so the command that records a bounce, a
// complaint or an unsubscribe also writes a pending row. The group's leader copies these rows to
// the table and then removes them (node/outbound/suppression/pending_forwarder.h).
//
//   p  queue id, cause, address hash      command::PendingSuppression; from state version 3 on
//
// Threads: any; pure.
#pragma once

#include <cstddef>
#include <vector>

#include "base/status.h"
#include "queue/state/tables.h"

namespace holdfast::command {
class AcknowledgeSuppressions;
class Feedback;
class PendingSuppression;
}  // namespace holdfast::command

namespace holdfast::queue {

inline constexpr size_t kSuppressionsPerAcknowledgementMax = 1000;

// For apply. Does nothing if the same message, cause and address are already pending.
void AddPendingSuppression(const command::PendingSuppression& pending, Tables& tables);
// For apply. Does nothing unless the feedback suppresses, or reports a full mailbox.
void AddPendingSuppression(const command::Feedback& feedback, Tables& tables);
// For apply. Rows that are already gone are skipped.
absl::Status AcknowledgeSuppressions(const command::AcknowledgeSuppressions& done, Tables& tables);

// The first `rows_max` pending rows, oldest message first. Their keys are added to `done`.
absl::StatusOr<std::vector<command::PendingSuppression>> ReadPendingSuppressions(
    const TablesReader& reader, size_t rows_max, command::AcknowledgeSuppressions* done);

}  // namespace holdfast::queue
