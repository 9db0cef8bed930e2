// node/admin/services/audit_service.h
// The admin service for the audit log (proto/audit.proto).
// Threads:  called on gRPC's threads, which wait here. Lifetime: everything in Parts outlives it.
#pragma once

#include <memory>

#include "base/clock.h"
#include "node/replication/groups/fresh_rows.h"
#include "node/runtime/cluster/control_machine.h"

namespace grpc {
class Service;
}
namespace holdfast::admin {
class AuditLine;
}

namespace holdfast::node {

class TableReader;

struct AuditServiceParts {
  const ControlMachine& control;
  const Clock& clock;
  FreshRows fresh;
  const TableReader& tables;
};

// Converts a stored record for the API.
admin::AuditLine AuditLineOf(const AuditRow& row);

std::unique_ptr<grpc::Service> MakeAuditService(const AuditServiceParts& parts);

}  // namespace holdfast::node
