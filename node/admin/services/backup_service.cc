#include "node/admin/services/backup_service.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_requests.h"
#include "node/admin/core/admin_views.h"
#include "node/admin/services/audit_service.h"
#include "node/admin/services/restore_plan.h"
#include "node/admin/services/table_backup.h"
#include "node/common/backup_file.h"
#include "node/common/member_settings.h"
#include "node/common/version.h"
#include "node/config/config_reader.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/groups/propose_and_wait.h"
#include "node/replication/records/peer_keys.h"
#include "node/replication/records/record_store.h"
#include "proto/admin.pb.h"
#include "proto/backup.grpc.pb.h"
#include "proto/command.pb.h"
#include "proto/record.pb.h"
#include "proto/request_limits.h"

namespace holdfast::node {
namespace {

using absl::StatusCode;

// Far below the admin socket's message limit.
constexpr size_t kBackupPieceBytes = 256 << 10;
constexpr size_t kBackupBytesMax = 256 << 20;
// Far above what the limits on records, policies and audit entries allow.
constexpr size_t kBackupValuesMax = 1'500'000;
// Older versions are left out.
constexpr size_t kPolicyBytesMax = 32 << 20;
constexpr uint32_t kVersionsMax = 100;
constexpr uint32_t kAuditLinesPerRead = 1000;
constexpr absl::Duration kBackupFreshMax = absl::Seconds(2);
constexpr size_t kNamedMax = 5;

std::string FirstNames(std::span<const std::string> names) {
  if (names.size() <= kNamedMax) return format("{}", fmt::join(names, ", "));
  return format("{} and {} more", fmt::join(names.first(kNamedMax), ", "),
                names.size() - kNamedMax);
}

std::string BackupText(const admin::Backup& backup) {
  return format("backup of {}, {}", backup.cluster_id(),
                absl::FormatTime("%Y-%m-%d %H:%MZ", absl::FromUnixSeconds(backup.made().seconds()),
                                 absl::UTCTimeZone()));
}

// For `holdfast backup show --members`. A restore skips it, because new machines have other
// addresses, and ports change only by the checked restarts of `holdfast apply`.
void AddMembersRecord(const std::string& members, admin::Backup* backup) {
  record::Value value;
  value.set_open(members);
  admin::BackupRecord& record = *backup->add_records();
  record.set_kind("members");
  record.set_value(value.SerializeAsString());
  std::stable_sort(backup->mutable_records()->pointer_begin(),
                   backup->mutable_records()->pointer_end(),
                   [](const auto* one, const auto* other) { return one->kind() < other->kind(); });
}

class BackupService final : public AdminMethods<admin::Backups> {
 public:
  explicit BackupService(const BackupServiceParts& parts) : parts_(parts) {}

  HOLDFAST_ADMIN_METHOD(BackupMake, Make);
  HOLDFAST_ADMIN_METHOD(BackupRestore, RestoreAlone);

  // All but the rows of the tables. Notes in `piece` whether this node may be out of date.
  absl::StatusOr<admin::Backup> Collect(bool with_tables, admin::BackupPiece& piece) const;

 private:
  absl::Status RestoreAlone(const AdminCall& call,
                            grpc::ServerReader<admin::BackupRestoreRequest>& reader,
                            admin::BackupRestoreResponse* response) {
    if (restoring_.exchange(true)) {
      return absl::UnavailableError("another restore is in progress on this node");
    }
    const absl::Status done = ReadAndRestore(call, reader, response);
    restoring_.store(false);
    return done;
  }

  absl::Status Make(const AdminCall&, const admin::BackupMakeRequest& request,
                    grpc::ServerWriter<admin::BackupPiece>& writer) const;
  void FillPolicies(admin::Backup* backup) const;
  void FillAudit(admin::Backup* backup) const;

  absl::Status ReadAndRestore(const AdminCall& call,
                              grpc::ServerReader<admin::BackupRestoreRequest>& reader,
                              admin::BackupRestoreResponse* response) const;
  // Gives the rows that follow the Backup message to a TableRestore.
  using RowSource = std::function<absl::Status(TableRestore&)>;
  absl::Status Restore(const AdminCall& call, const admin::BackupRestoreRequest& request,
                       const admin::Backup& backup, const RowSource& read_rows,
                       admin::BackupRestoreResponse* response) const;
  // Checks that this node can use the backup.
  absl::Status CheckBackup(const admin::Backup& backup, PolicySettings* policy) const;
  absl::Status CheckKeys(const admin::Backup& backup) const;
  absl::Status CarryOut(const AdminCall& call, const std::string& reason, const RestorePlan& plan,
                        const admin::Backup& backup) const;

  const BackupServiceParts parts_;
  std::atomic<bool> restoring_{false};
};

absl::StatusOr<admin::Backup> BackupService::Collect(bool with_tables,
                                                     admin::BackupPiece& piece) const {
  if (!parts_.policy.known()) {
    return absl::UnavailableError(
        "this node has not received the cluster's policy yet; try again later");
  }
  for (const LateGroup& late : parts_.fresh.Wait({kControlGroup}, kBackupFreshMax)) {
    admin::LateGroup& one = *piece.add_late_groups();
    one.set_group(late.group.value());
    one.set_reason(late.reason);
  }
  const absl::Time now = parts_.clock.Now();
  admin::ClusterStatusResponse cluster;
  HOLDFAST_RETURN_IF_ERROR(parts_.cluster.Status(&cluster));
  admin::Backup backup;
  backup.set_cluster_id(cluster.cluster_id());
  SetTimestamp(now, backup.mutable_made());
  backup.set_version(kVersion);
  backup.set_feature_level(parts_.level.agreed());
  for (const admin::ClusterNode& node : cluster.nodes()) {
    admin::BackupMember& member = *backup.add_members();
    member.set_node_id(node.node_id());
    member.set_hostname(node.hostname());
    member.set_address(node.address());
  }
  // Read before the records, because it refers to them.
  FillPolicies(&backup);
  std::set<std::string> keys;
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  for (const RecordRow& row : records->All()) {
    if (!IsForBackup(row, now)) continue;
    *backup.add_records() = BackupOf(row);
    if (std::string key = SecretsKeyOf(row.value); !key.empty()) keys.insert(std::move(key));
  }
  AddMembersRecord(parts_.members(), &backup);
  backup.mutable_secrets_keys()->Assign(keys.begin(), keys.end());
  FillAudit(&backup);
  if (with_tables) HOLDFAST_RETURN_IF_ERROR(ListBackupTables(parts_.tables.reader(), &backup));
  return backup;
}

absl::Status BackupService::Make(const AdminCall&, const admin::BackupMakeRequest& request,
                                 grpc::ServerWriter<admin::BackupPiece>& writer) const {
  admin::BackupPiece piece;
  HOLDFAST_ASSIGN_OR_RETURN(const admin::Backup backup, Collect(request.with_tables(), piece));
  const std::string bytes = backup.SerializeAsString();
  for (size_t sent = 0; sent < bytes.size(); sent += kBackupPieceBytes) {
    piece.set_content(bytes.substr(sent, kBackupPieceBytes));
    if (!writer.Write(piece)) return absl::CancelledError("the client disconnected");
    piece.Clear();
  }
  if (backup.tables().empty()) return absl::OkStatus();
  return SendBackupRows(parts_.tables.reader(), [&](std::string rows) {
    piece.set_rows(std::move(rows));
    return writer.Write(piece) ? absl::OkStatus() : absl::CancelledError("the client disconnected");
  });
}

void BackupService::FillPolicies(admin::Backup* backup) const {
  size_t bytes = 0;
  for (const PolicyVersionRow& listed : parts_.control.PolicyHistory(kVersionsMax)) {
    std::optional<PolicyVersionRow> row = parts_.control.FindPolicy(listed.version);
    // It may have been pruned just now.
    if (!row || bytes + row->text.size() > kPolicyBytesMax) return;
    bytes += row->text.size();
    admin::BackupPolicy& policy = *backup->add_policies();
    policy.set_version(row->version);
    policy.set_applied_us(row->stamped_us);
    policy.set_actor(row->actor);
    policy.set_comment(row->comment);
    policy.set_text(std::move(row->text));
  }
}

void BackupService::FillAudit(admin::Backup* backup) const {
  uint64_t from = 1;
  while (true) {
    const std::vector<AuditRow> rows = parts_.control.AuditTrail(from, kAuditLinesPerRead);
    if (rows.empty()) return;
    for (const AuditRow& row : rows) *backup->add_audit() = AuditLineOf(row);
    from = rows.back().number + 1;
  }
}

absl::Status BackupService::ReadAndRestore(const AdminCall& call,
                                           grpc::ServerReader<admin::BackupRestoreRequest>& reader,
                                           admin::BackupRestoreResponse* response) const {
  admin::BackupRestoreRequest request;
  std::string bytes;
  if (!reader.Read(&request)) return absl::InvalidArgumentError("the request contains no backup");
  bytes = std::move(*request.mutable_content());
  admin::BackupRestoreRequest more;
  while (reader.Read(&more) && more.rows().empty() && !more.rows_complete()) {
    if (bytes.size() + more.content().size() > kBackupBytesMax) {
      return MakeStatus(StatusCode::kInvalidArgument, "the backup has more than {} bytes",
                        kBackupBytesMax);
    }
    bytes += more.content();
  }
  admin::Backup backup;
  if (HasMoreValues(*admin::Backup::descriptor(), bytes, kBackupValuesMax) ||
      !backup.ParseFromString(bytes) || !backup.has_made()) {
    return absl::InvalidArgumentError("the file is not a Holdfast backup");
  }
  const auto read_rows = [&](TableRestore& tables) {
    do {
      HOLDFAST_RETURN_IF_ERROR(tables.Add(more.rows()));
      if (more.rows_complete()) return tables.Finish();
    } while (reader.Read(&more));
    return absl::InvalidArgumentError("the backup's tables are incomplete; nothing was changed");
  };
  return Restore(call, request, backup, read_rows, response);
}

absl::Status BackupService::Restore(const AdminCall& call,
                                    const admin::BackupRestoreRequest& request,
                                    const admin::Backup& backup, const RowSource& read_rows,
                                    admin::BackupRestoreResponse* response) const {
  HOLDFAST_RETURN_IF_ERROR(CheckReason(request.reason(), /*required=*/false));
  PolicySettings policy;
  HOLDFAST_RETURN_IF_ERROR(CheckBackup(backup, &policy));
  HOLDFAST_RETURN_IF_ERROR(CheckKeys(backup));
  HOLDFAST_RETURN_IF_ERROR(parts_.health.MayStamp());
  const std::vector<LateGroup> late = parts_.fresh.Wait({kControlGroup}, kBackupFreshMax);
  if (!late.empty()) {
    return MakeStatus(StatusCode::kUnavailable,
                      "this node may be out of date: {}; nothing was changed", late.front().reason);
  }
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  const ClusterContent cluster{*records, parts_.control.PolicyVersion(), [this](uint64_t version) {
                                 return parts_.control.FindPolicy(version);
                               }};
  RestorePlan plan = PlanRestore(backup, cluster, request.force(), parts_.clock.Now());
  if (!plan.conflicts.empty() && !request.force()) {
    return MakeStatus(StatusCode::kFailedPrecondition,
                      "this cluster is not empty ({}); use --force to replace items of the same "
                      "name, and --dry-run to list them first",
                      FirstNames(plan.conflicts));
  }
  admin::ClusterStatusResponse status;
  HOLDFAST_RETURN_IF_ERROR(parts_.cluster.Status(&status));
  std::vector<std::string> hosts;
  for (const admin::ClusterNode& node : status.nodes()) hosts.push_back(node.hostname());
  *response = std::move(plan.summary);
  for (std::string& line : LeftToDo(backup, policy, hosts)) {
    response->add_left_to_do(std::move(line));
  }
  // The rows are staged first, so that a damaged file changes nothing, and are switched last,
  // because hosted domains name profiles of the policy.
  const std::shared_ptr<const PolicySnapshot> current = parts_.policy.Current();
  const PolicySettings& in_effect = backup.policies().empty() ? current->settings() : policy;
  TableRestore tables(parts_.tables, {request.force(), request.dry_run(), &in_effect}, response);
  if (!backup.tables().empty()) HOLDFAST_RETURN_IF_ERROR(read_rows(tables));
  const std::vector<ConfigProblem> problems =
      HostedConflicts(in_effect, *current->hosted_domains());
  if (!problems.empty()) {
    return MakeStatus(StatusCode::kFailedPrecondition,
                      "the backup's policy does not fit this cluster: {}; nothing was changed",
                      problems.front().text);
  }
  if (request.dry_run()) return absl::OkStatus();
  HOLDFAST_RETURN_IF_ERROR(CarryOut(call, request.reason(), plan, backup));
  return Annotate(tables.Commit({call.Audited(), call.action, request.reason(),
                                 format("tables of the {}", BackupText(backup))}),
                  "the tables were not restored; repeat the command");
}

absl::Status BackupService::CheckBackup(const admin::Backup& backup, PolicySettings* policy) const {
  if (backup.feature_level() > parts_.level.agreed()) {
    return MakeStatus(StatusCode::kFailedPrecondition,
                      "the backup needs feature level {}, but this cluster is at level {}: install "
                      "version {} or later and raise the level",
                      backup.feature_level(), parts_.level.agreed(), backup.version());
  }
  if (backup.policies().empty()) return absl::OkStatus();
  auto read = ReadPolicy(backup.policies(0).text(), {.in_force = true});
  if (!read.ok()) {
    return MakeStatus(StatusCode::kFailedPrecondition,
                      "this version can't read the backup's policy: {}",
                      read.problems.front().ToString("policy"));
  }
  *policy = std::move(read.settings);
  return absl::OkStatus();
}

absl::Status BackupService::CheckKeys(const admin::Backup& backup) const {
  std::set<std::string> checked;
  for (const admin::BackupRecord& record : backup.records()) {
    const std::string key = SecretsKeyOf(record.value());
    if (key.empty() || !checked.insert(key).second) continue;
    RecordRow row;
    row.kind = record.kind();
    row.name = record.name();
    row.value = record.value();
    const absl::Status opened = RecordStore::Secret(row, parts_.keys).status();
    if (opened.ok()) {
      record::Value value;
      (void)value.ParseFromString(record.value());  // Secret() has parsed it.
      HOLDFAST_RETURN_IF_ERROR(AwaitPeersHaveKey(parts_.peers, SecretKeys::KeyOf(value.sealed()),
                                                 SilentPeers::kIgnore, parts_.clock));
      continue;
    }
    // The advice of a missing key is for a node of the old cluster.
    const std::string cause = absl::IsDataLoss(opened)
                                  ? std::string(Message(opened))
                                  : format("this node cannot read it from {}", parts_.keys.path());
    return MakeStatus(
        opened.code(),
        "this backup needs the secrets key {}, but {}. On every node, add the old cluster's key "
        "with `holdfast secret key add FILE`; `holdfast secret key list` shows the keys in a file",
        key, cause);
  }
  // The restored cluster would accept no mail.
  const std::string unreadable = parts_.store.UnreadableProblem().text;
  if (unreadable.empty()) return absl::OkStatus();
  return MakeStatus(StatusCode::kFailedPrecondition, "nothing was changed, because {}", unreadable);
}

absl::Status BackupService::CarryOut(const AdminCall& call, const std::string& reason,
                                     const RestorePlan& plan, const admin::Backup& backup) const {
  command::SetRecords head;
  head.set_actor(call.Audited());
  head.set_verb(call.action);
  head.set_reason(reason);
  head.set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
  const std::string what = BackupText(backup);
  // Leaves room for the log entry's overhead.
  constexpr size_t kBytesMax = kChangeBytesMax - 4096 - kAuditObjectsBytesMax;
  const std::vector<command::SetRecords> commands = RestoreCommands(plan.changes, head, kBytesMax);
  for (size_t i = 0; i < commands.size(); ++i) {
    command::Command command;
    command::SetRecords& set = *command.mutable_set_records();
    set = commands[i];
    std::vector<AuditObject> objects;
    for (const command::RecordChange& one : set.changes())
      objects.push_back({one.kind(), one.name(), !one.has_value()});
    set.set_objects(EncodeAuditObjects(objects));
    set.set_detail(
        commands.size() == 1 ? what : format("{}, part {} of {}", what, i + 1, commands.size()));
    const absl::Status done = ProposeAndWait(parts_.groups, parts_.clock, kControlGroup,
                                             std::move(command), {}, call.deadline)
                                  .status;
    if (!done.ok()) {
      return Annotate(
          done, format("{} of {} parts were restored; repeat the command to restore the rest", i,
                       commands.size()));
    }
  }
  return absl::OkStatus();
}

}  // namespace

std::unique_ptr<grpc::Service> MakeBackupService(const BackupServiceParts& parts) {
  return std::make_unique<BackupService>(parts);
}

absl::Status ProduceBackupFile(const BackupServiceParts& parts, const AppendToFile& append) {
  admin::BackupPiece lateness;  // An out-of-date backup is better than none.
  HOLDFAST_ASSIGN_OR_RETURN(const admin::Backup backup,
                            BackupService(parts).Collect(/*with_tables=*/true, lateness));
  BackupFileWriter file;
  const bool has_rows = !backup.tables().empty();
  HOLDFAST_RETURN_IF_ERROR(append(file.Content(backup.SerializeAsString(), has_rows)));
  if (!has_rows) return absl::OkStatus();
  const auto add_rows = [&](const std::string& rows) { return append(file.Rows(rows)); };
  HOLDFAST_RETURN_IF_ERROR(SendBackupRows(parts.tables.reader(), add_rows));
  return add_rows("");
}

}  // namespace holdfast::node
