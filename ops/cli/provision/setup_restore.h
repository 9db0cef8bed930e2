// ops/cli/provision/setup_restore.h
// The part of `holdfast setup --restore` that is about the backup and its key.
// Threads: one. Errors: printed through Session::Fail(); the functions then return false.
#pragma once

#include <cstdint>
#include <string>

#include "ops/cli/provision/setup_steps.h"
#include "proto/backup.pb.h"

namespace holdfast::cli {

class SetupRestore {
 public:
  // Empty paths: there is nothing to restore, and every step succeeds.
  SetupRestore(Steps& steps, std::string backup_file, std::string key_file);

  bool empty() const { return backup_file_.empty(); }
  // Reads both files, before anything is written.
  bool Prepare();
  // For a node that exists already. Refuses it, unless an earlier run has given it the keys.
  bool CheckOwnNode(const std::string& key_path);
  // Fails if its cluster would refuse the backup. Call it before any file is changed.
  bool CheckRunningNode();
  // That of the backup's policy; may be empty.
  std::string postmaster() const;
  // Adds the backup's keys to the node's key file. Keys that are there stay.
  bool InstallKeys(const std::string& path);
  // Into the running node. It does nothing if an earlier run has restored this backup.
  bool Restore();
  // Whether a stopped node, with `stored` from its store, still lacks the backup.
  bool IsLeft(const admin::Backup& stored) const;

 private:
  // The cluster has had the backup's policy, and has changed it since.
  bool WasRestored();
  bool IsOwnPolicy(const std::string& actor, const std::string& comment, int64_t seconds) const;
  bool Send(bool dry_run, admin::BackupRestoreResponse* restored);

  Steps& steps_;
  Session& session_;
  const std::string backup_file_;
  const std::string key_file_;
  admin::Backup backup_;
};

}  // namespace holdfast::cli
