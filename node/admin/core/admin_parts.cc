#include "node/admin/core/admin_parts.h"

#include "node/admin/core/audit_note.h"
#include "node/replication/control/features.h"

namespace holdfast::node {

std::string AdminParts::ActorOf(const AdminCall& call) const {
  return cluster.feature_level() >= LevelOf(Feature::kAuditNotes) ? call.Audited() : call.actor;
}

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
