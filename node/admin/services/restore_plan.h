// node/admin/services/restore_plan.h
// Defines the contents of a backup, and the changes to the control group that restore it. Their
// order leaves a working cluster after an interruption at any point: the records that the policy
// names, then the policy, then its earlier versions. A new plan afterwards contains only what is
// still missing.
//
// Policy versions keep their numbers. A version that the cluster already has stays, unless it was
// seeded from `policy_file`; the backup's newest version then gets the next number.
//
// A record counts as restored if its encrypted part is the same, because nodes and operators may
// have changed the rest since an interrupted restore. With `force`, the backup's record replaces
// it.
//
// Certificates are no conflict, because `holdfast setup` stores them. A valid one is replaced only
// with `force`, and never by one that has expired.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "node/config/settings.h"
#include "node/replication/control/control_state.h"
#include "node/replication/control/records.h"
#include "proto/backup.pb.h"
#include "proto/command.pb.h"

namespace holdfast::node {

// Whether a backup includes the record: an operator created it, and it has not expired.
bool IsForBackup(const RecordRow& row, absl::Time now);
admin::BackupRecord BackupOf(const RecordRow& row);
// The key that encrypts it, as `holdfast secret key list` names it; empty if it has no secret.
std::string SecretsKeyOf(const std::string& record_value);

struct ClusterContent {
  const RecordSnapshot& records;
  uint64_t policy_version = 0;  // 0: there is none yet.
  std::function<std::optional<PolicyVersionRow>(uint64_t version)> find_policy;
};

struct RestorePlan {
  // Existing items, such as "user billing". If there are any, a restore needs `force`.
  std::vector<std::string> conflicts;
  std::vector<command::RecordChange> changes;
  // Without the remaining manual steps.
  admin::BackupRestoreResponse summary;
};

RestorePlan PlanRestore(const admin::Backup& backup, const ClusterContent& cluster, bool force,
                        absl::Time now);

// The commands for the changes, in order. `head` has the actor and the reason. Each has at most
// `bytes_max`, unless a single change is larger.
std::vector<command::SetRecords> RestoreCommands(const std::vector<command::RecordChange>& changes,
                                                 const command::SetRecords& head, size_t bytes_max);

// The manual steps that remain after a restore. `policy` is the backup's, and `hosts` are the host
// names of this cluster's nodes.
std::vector<std::string> LeftToDo(const admin::Backup& backup, const PolicySettings& policy,
                                  const std::vector<std::string>& hosts);

}  // namespace holdfast::node
