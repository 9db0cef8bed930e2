#include "ops/cli/provision/setup_restore.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "ops/cli/output/table_print.h"
#include "ops/cli/provision/backup_input.h"
#include "ops/cli/setup/secrets_key.h"

namespace holdfast::cli {

SetupRestore::SetupRestore(Steps& steps, std::string backup_file, std::string key_file)
    : steps_(steps),
      session_(steps.session()),
      backup_file_(std::move(backup_file)),
      key_file_(std::move(key_file)) {}

bool SetupRestore::Prepare() {
  if (empty()) return true;
  if (!VerifyBackupFile(session_, backup_file_, &backup_)) return false;
  const absl::StatusOr<std::vector<std::string>> keys =
      key_file_.empty() ? std::vector<std::string>() : SecretsKeyNames(key_file_);
  if (!session_.Check(keys.status())) return false;
  for (const std::string& needed : backup_.secrets_keys()) {
    if (std::ranges::contains(*keys, needed)) continue;
    session_.Fail(format("this backup needs the secrets key {}{}; nothing was changed", needed,
                         key_file_.empty() ? ": give the old secrets.key with --secrets-key"
                                           : format(", which {} lacks", key_file_)));
    return false;
  }
  return true;
}

bool SetupRestore::CheckOwnNode(const std::string& key_path) {
  const std::vector<std::string> keys =
      SecretsKeyNames(key_path).value_or(std::vector<std::string>());
  const auto is_there = [&](const std::string& key) { return std::ranges::contains(keys, key); };
  if (std::ranges::all_of(backup_.secrets_keys(), is_there)) return true;
  session_.Fail(format(
      "this machine already has a node; nothing was changed. To restore into its cluster, run "
      "`holdfast secret key add {}` on each node, and then `holdfast restore {}`",
      key_file_, backup_file_));
  return false;
}

std::string SetupRestore::postmaster() const {
  return backup_.policies().empty() ? "" : PostmasterOf(backup_.policies(0).text());
}

bool SetupRestore::InstallKeys(const std::string& path) {
  return key_file_.empty() || session_.Check(AddSecretsKeys(key_file_, path).status());
}

bool SetupRestore::IsOwnPolicy(const std::string& actor, const std::string& comment,
                               int64_t seconds) const {
  if (backup_.policies().empty()) return false;
  const admin::BackupPolicy& own = backup_.policies(0);
  return actor == own.actor() && comment.starts_with(own.comment()) &&
         seconds == own.applied_us() / 1'000'000;
}

bool SetupRestore::IsLeft(const admin::Backup& stored) const {
  // Tables are restored after the policy, so an interrupted run may have left them out.
  const bool has_rows =
      std::ranges::any_of(backup_.tables(), [](const auto& table) { return table.rows() > 0; });
  for (int i = has_rows ? 1 : 0; i < stored.policies_size(); ++i) {
    const admin::BackupPolicy& one = stored.policies(i);
    if (IsOwnPolicy(one.actor(), one.comment(), one.applied_us() / 1'000'000)) return false;
  }
  return !empty();
}

bool SetupRestore::WasRestored() {
  admin::PolicyHistoryResponse history;
  if (!session_.Ask(&admin::Admin::Stub::PolicyHistory, admin::PolicyHistoryRequest(), &history)
           .ok()) {
    return false;
  }
  // The newest comes first.
  for (int i = 1; i < history.versions_size(); ++i) {
    const admin::PolicyVersion& version = history.versions(i);
    if (IsOwnPolicy(version.actor(), version.comment(), version.applied().seconds())) return true;
  }
  return false;
}

bool SetupRestore::Send(bool dry_run, admin::BackupRestoreResponse* restored) {
  const double seconds = session_.options().timeout_seconds;
  if (!RestoreBackupFile(session_, backup_file_, "holdfast setup", dry_run, restored)) {
    session_.Fail(format("{}; --force and --dry-run are options of `holdfast restore {}`",
                         dry_run ? "nothing was changed" : "the backup was not restored",
                         backup_file_));
    return false;
  }
  session_.AllowSeconds(seconds);
  return true;
}

bool SetupRestore::CheckRunningNode() {
  admin::BackupRestoreResponse planned;
  return empty() || WasRestored() || Send(/*dry_run=*/true, &planned);
}

bool SetupRestore::Restore() {
  if (empty()) return true;
  if (WasRestored()) {
    steps_.Say("Restore", "done by an earlier run");
    return true;
  }
  steps_.MarkChanged();
  admin::BackupRestoreResponse restored;
  if (!Send(/*dry_run=*/false, &restored)) return false;
  steps_.Say("Restore", format("the backup of {} is in effect", TimeText(backup_.made())));
  for (const std::string& line : restored.left_to_do()) steps_.Say("To do", line, /*ok=*/false);
  return true;
}

}  // namespace holdfast::cli
