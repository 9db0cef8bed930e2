// node/services/backup_service.h
// The admin service that backs up and restores policy, users, keys, secrets and tables
// (proto/backup.proto). restore_plan.h and table_backup.h define the changes.
// Threads:  called on gRPC's threads, which wait here. Lifetime: everything in Parts outlives it.
// Errors:   an interrupted restore can be repeated on any node, and continues where it stopped.
// Limits:   one restore at a time, of at most 256 MiB plus the tables, which are streamed.
#pragma once

#include <memory>

#include "base/clock.h"
#include "node/admin/node_backend.h"
#include "node/cluster/control_machine.h"
#include "node/control/feature_level.h"
#include "node/control/policy.h"
#include "node/control/records.h"
#include "node/groups/fresh_rows.h"
#include "node/groups/groups.h"
#include "node/health/node_health.h"
#include "node/records/secret_keys.h"
#include "node/tables/table_store.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

struct BackupServiceParts {
  NodeBackend& backend;
  const ControlMachine& control;
  const PolicyHolder& policy;
  const RecordHolder& records;
  SecretKeys& keys;
  Groups& groups;
  const FeatureLevel& level;
  const NodeHealth& health;
  const Clock& clock;
  FreshRows fresh;
  TableStore& tables;
};

std::unique_ptr<grpc::Service> MakeBackupService(const BackupServiceParts& parts);

}  // namespace holdfast::node
