#include "node/admin/core/audit_note.h"

#include <utility>

#include "node/replication/groups/propose_and_wait.h"
#include "proto/command.pb.h"

namespace holdfast::node {

absl::Status WriteAudit(Groups& groups, const Clock& clock, const AuditNote& note,
                        absl::Time deadline) {
  command::Command command;
  command::Audit& audit = *command.mutable_audit();
  audit.set_actor(note.actor);
  audit.set_verb(note.verb);
  audit.set_reason(note.reason);
  audit.set_detail(note.detail);
  audit.set_objects(note.objects);
  audit.set_stamped_us(absl::ToUnixMicros(note.begun));
  return ProposeAndWait(groups, clock, kControlGroup, std::move(command), {}, deadline).status;
}

}  // namespace holdfast::node
