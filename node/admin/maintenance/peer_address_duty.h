// node/admin/maintenance/peer_address_duty.h
// The duty that gives the transport the members' peer addresses. It also keeps the last working IP
// address of each peer's name in a file, and has it used while DNS gives no answer.
// Threads and lifetime: as in member_duty.h.
#pragma once

#include "node/admin/maintenance/maintenance_service.h"

namespace holdfast::node {

void AddPeerAddressDuty(const MaintenanceParts& parts);

// Assigns the stored addresses now, without waiting for the duty. Thread-safe.
void AssignPeerAddresses(const MaintenanceParts& parts);

}  // namespace holdfast::node
