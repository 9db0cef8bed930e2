#include "ops/cli/provision/backup_input.h"

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "base/text.h"
#include "proto/backup.grpc.pb.h"

namespace holdfast::cli {
namespace {

constexpr double kRestoreSeconds = 300;
// A restore gets a second more for this many rows of tables.
constexpr double kRestoredRowsPerSecond = 5000;
// Well below the message size limit of the admin socket.
constexpr size_t kPieceBytes = 256 << 10;

}  // namespace

bool BackupInput::Read(admin::Backup* backup) {
  if (path_ != "-") {
    std::error_code none;
    const bool is_folder = std::filesystem::is_directory(path_, none);
    errno = 0;
    file_.open(path_, std::ios::binary);
    if (is_folder || !file_.is_open()) {
      session_.Fail(format("cannot read {}: {}", path_, std::strerror(is_folder ? EISDIR : errno)));
      return false;
    }
  }
  const absl::StatusOr<std::string> content = reader_.Content();
  if (!content.ok()) return session_.Check(Named(content.status()));
  if (backup->ParseFromString(*content)) return true;
  return session_.Check(Named(absl::InvalidArgumentError(
      "was created by another program or by a newer version of Holdfast")));
}

absl::StatusOr<std::string> BackupInput::NextRows() {
  absl::StatusOr<std::string> rows = reader_.Rows();
  if (!rows.ok()) return Named(rows.status());
  return rows;
}

bool BackupInput::VerifyRows() {
  while (true) {
    const absl::StatusOr<std::string> rows = NextRows();
    if (!rows.ok() || rows->empty()) return session_.Check(rows.status());
  }
}

absl::Status BackupInput::Named(const absl::Status& problem) const {
  return MakeStatus(problem.code(), "{} {}", path_ == "-" ? "standard input" : path_,
                    Message(problem));
}

bool SendBackup(Session& session, const std::string& path, const admin::BackupRestoreRequest& first,
                bool has_timeout, admin::BackupRestoreResponse* answer) {
  admin::Backup backup;
  BackupInput input(session, path);
  if (!input.Read(&backup)) return false;
  // The audit log is not restored: this cluster has its own.
  backup.clear_audit();
  const std::string bytes = backup.SerializeAsString();
  double rows = 0;
  for (const admin::BackupTable& table : backup.tables()) rows += static_cast<double>(table.rows());
  if (!has_timeout) session.AllowSeconds(kRestoreSeconds + rows / kRestoredRowsPerSecond);
  size_t sent = 0;
  bool complete = backup.tables().empty();
  const auto next = [&](admin::BackupRestoreRequest* request) -> absl::StatusOr<bool> {
    if (sent == 0) *request = first;
    if (sent == 0 || sent < bytes.size()) {
      request->set_content(bytes.substr(sent, kPieceBytes));
      sent += kPieceBytes;
      return true;
    }
    if (complete) return false;
    HOLDFAST_ASSIGN_OR_RETURN(*request->mutable_rows(), input.NextRows());
    complete = request->rows().empty();
    request->set_rows_complete(complete);
    return true;
  };
  return session.SendEach(&admin::Backups::Stub::BackupRestore, next, answer);
}

bool VerifyBackupFile(Session& session, const std::string& path, admin::Backup* backup) {
  BackupInput input(session, path);
  return input.Read(backup) && (backup->tables().empty() || input.VerifyRows());
}

bool RestoreBackupFile(Session& session, const std::string& path, const std::string& reason,
                       bool dry_run, admin::BackupRestoreResponse* restored) {
  admin::BackupRestoreRequest request;
  request.set_dry_run(dry_run);
  request.set_reason(reason);
  return SendBackup(session, path, request, /*has_timeout=*/false, restored);
}

}  // namespace holdfast::cli
