// ops/cli/provision/backup_input.h
// Reads a backup file and sends it to a node, for `backup show`, `restore` and `setup --restore`.
// Threads: the command's own.
// Errors:  false means that the session has printed one.
#pragma once

#include <fstream>
#include <string>

#include "base/status.h"
#include "node/common/backup_file.h"
#include "ops/cli/core/session.h"
#include "proto/backup.pb.h"

namespace holdfast::cli {

// A backup file that is being read; "-" is standard input.
class BackupInput {
 public:
  BackupInput(Session& session, const std::string& path)
      : session_(session), path_(path), reader_(path == "-" ? session.in() : file_) {}

  // Reads, verifies and parses what precedes the rows of the tables.
  bool Read(admin::Backup* backup);
  // Empty at the end. The error is for the caller to print.
  absl::StatusOr<std::string> NextRows();
  bool VerifyRows();

 private:
  absl::Status Named(const absl::Status& problem) const;

  Session& session_;
  const std::string path_;
  std::ifstream file_;
  BackupFileReader reader_;
};

// Checks the whole file, and returns what precedes its tables.
bool VerifyBackupFile(Session& session, const std::string& path, admin::Backup* backup);

// Restores the file with the options of `first`. Unless `has_timeout`, the time limit grows with
// the file's tables.
bool SendBackup(Session& session, const std::string& path, const admin::BackupRestoreRequest& first,
                bool has_timeout, admin::BackupRestoreResponse* answer);
bool RestoreBackupFile(Session& session, const std::string& path, const std::string& reason,
                       bool dry_run, admin::BackupRestoreResponse* restored);

}  // namespace holdfast::cli
