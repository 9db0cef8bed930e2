// node/admin/services/backup_service.h
// The admin service that backs up and restores policy, users, keys, secrets and tables
// (proto/backup.proto). restore_plan.h and table_backup.h define the changes.
// Threads:  called on gRPC's threads, which wait here. Lifetime: everything in Parts outlives it.
// Errors:   an interrupted restore can be repeated on any node, and continues where it stopped.
// Limits:   one restore at a time, of at most 256 MiB plus the tables, which are streamed.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/clock.h"
#include "node/common/new_file.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/records.h"
#include "node/replication/env/node_env.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/fresh_rows.h"
#include "node/replication/groups/groups.h"
#include "node/replication/records/record_store.h"
#include "node/replication/records/secret_keys.h"
#include "node/replication/tables/table_store.h"
#include "node/runtime/cluster/cluster_verbs.h"
#include "node/runtime/cluster/control_machine.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

struct BackupServiceParts : NodeEnv {
  const ClusterVerbs& cluster;
  const ControlMachine& control;
  SecretKeys& keys;
  FreshRows fresh;
  TableStore& tables;
  RecordStore& store;
  std::function<std::string()> members;  // A serialized admin::MemberListResponse.
};

std::unique_ptr<grpc::Service> MakeBackupService(const BackupServiceParts& parts);

// Passes the bytes of a backup file to `append`, as `holdfast backup` would write them.
absl::Status ProduceBackupFile(const BackupServiceParts& parts, const AppendToFile& append);

}  // namespace holdfast::node
