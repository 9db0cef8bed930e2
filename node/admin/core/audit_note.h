// node/admin/core/audit_note.h
// Writes audit records for operations that are not commands of the control group, such as actions
// on queued mail.
//
//   AuditNote note{call.Audited(), "queue hold", reason, "", clock.Now()};
//   note.detail = "--sender a@b.test: up to 12 messages";  status = WriteAudit(..., note, ...);
//   note.detail = "--sender a@b.test: 11 messages";        status = WriteAudit(..., note, ...);
//
// Writing a note again replaces its record, so an operation has exactly one record even if the node
// fails halfway. Writing it without a detail deletes the record.
// Threads: any that may wait.
// Errors:  as for proposals. After kDeadlineExceeded the record may exist.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <string>

#include "base/clock.h"
#include "base/status.h"
#include "node/replication/control/audit.h"
#include "node/replication/groups/groups.h"

namespace holdfast::node {

struct AuditNote {
  std::string actor;
  std::string verb;
  std::string reason;
  std::string detail;
  absl::Time begun;          // Identifies the record, with actor and verb.
  std::string objects = {};  // From EncodeAuditObjects().
};

absl::Status WriteAudit(Groups& groups, const Clock& clock, const AuditNote& note,
                        absl::Time deadline);

}  // namespace holdfast::node
