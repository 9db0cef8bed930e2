// raft/storage/rocksdb_verify.h
// Verifies the checksums of RocksDB's tables, write-ahead log and manifest by reading the files.
// Private to raft/storage: includes rocksdb.
// Threads: functions, which block.
#pragma once

#include <string>

#include "raft/storage/file_check.h"
#include "raft/storage/rocksdb_engine.h"

namespace holdfast::raft {

// Call before the database is opened. RocksDB can mistake damage to the manifest or the write-ahead
// log for a torn last write, and then deletes what follows it, which could have been salvaged.
// kDataLoss names the file. Changes nothing, except that it repairs the file CURRENT.
// `replays_synced_writes` is asked if a log is damaged in a way that a power failure can explain.
absl::Status VerifyBeforeOpen(rocksdb::Env& env, const std::string& directory,
                              const std::function<bool()>& replays_synced_writes);

// Store::VerifyFiles().
absl::StatusOr<FileCheck> VerifyOpenFiles(Engine& engine, const ReadPace& pace);

// `failure`, with the damaged tables in `directory` added unless it names one. May read them all.
std::string WithDamagedTables(rocksdb::Env& env, const std::string& directory, std::string failure);

}  // namespace holdfast::raft
