#include "node/admin/core/audit_note.h"

#include <algorithm>
#include <utility>

#include "node/replication/groups/propose_and_wait.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kAuditAppliedWaitMax = absl::Seconds(2);

}  // namespace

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
  const Awaited<raft::ProposeResult> proposed;
  groups.Propose(kControlGroup, std::move(command), {}, proposed.Callback());
  const raft::ProposeResult result = ResultWithin(proposed, deadline - clock.Now());
  // The commit suffices: a node that is behind must still restart, and serve audited reads.
  WaitApplied(groups, clock, kControlGroup, result.index,
              std::min(deadline, clock.Now() + kAuditAppliedWaitMax))
      .IgnoreError();
  return result.status;
}

}  // namespace holdfast::node
