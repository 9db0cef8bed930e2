#include "node/admin/core/admin_parts.h"

#include "node/admin/core/audit_note.h"

namespace holdfast::node {

AttemptMakers AdminParts::Makers() const {
  AttemptMakers makers;
  makers.self = self;
  makers.boot_id = queues.boot_id();
  makers.heard = cluster.beats().All();
  for (const raft::GroupStatus& status : groups.Statuses()) {
    makers.leaders[status.group] = status.leader;
  }
  makers.now = clock.SinceBoot();
  return makers;
}

}  // namespace holdfast::node
