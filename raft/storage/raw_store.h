// raft/storage/raw_store.h
// RawStore reads what it can of a stopped store, even a damaged one, without opening the database
// and without writing. Of each key it uses the newest version that has a valid checksum. So if
// damage() is not empty, rows may be missing, outdated or inconsistent with each other. The result
// is for salvage only: a replica must never run on it.
//
// Threads: one.
// Owns:    a shared lock on the store, which keeps a node from starting.
// Limits:  memory for all keys, and for the rows and log headers of each RawReplica.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "raft/storage/raw_files.h"
#include "raft/storage/store_records.h"

namespace holdfast::raft {

// Where the files have a body.
struct RawBody {
  struct Copy {
    std::string disk_key;
    uint64_t file = 0;
    uint64_t offset = 0;
    uint64_t bytes = 0;
  };
  enum class State { kUnknown, kLive, kDeleted };
  State state = State::kUnknown;
  std::vector<Copy> copies;
};

struct RawReplica {
  LogIndex applied = 0;    // 0 if its record is lost.
  LogIndex committed = 0;  // As far as this node had recorded it.
  std::map<std::string, std::string, std::less<>> rows;
  std::map<LogIndex, LogHeader> log;  // It may have gaps.
  std::map<BodyKey, RawBody> bodies;
};

// A part of a store, which takes less time and memory to read. Blob files are then searched only if
// a table is damaged.
struct RawScope {
  bool only_logs = false;  // No rows and no bodies.
  std::optional<GroupId> only_group = {};
};

class RawStore {
 public:
  // kNotFound: the directory has no files of a store. kFailedPrecondition: a node uses it, or it
  // cannot be listed. kUnimplemented: it has another format.
  static absl::StatusOr<std::unique_ptr<RawStore>> Open(const std::string& directory,
                                                        const RawScope& scope = {});
  ~RawStore();
  RawStore(const RawStore&) = delete;
  RawStore& operator=(const RawStore&) = delete;

  // Empty if its record is lost.
  const StoreIdentity& identity() const { return identity_; }
  // One line for each damaged or missing file. Bodies are verified only by ReadBody().
  const std::vector<std::string>& damage() const { return damage_; }
  std::vector<GroupId> groups() const;

  RawReplica ReadReplica(GroupId group);
  // Reads the first intact copy. After kDataLoss, `bytes` has what remains of a damaged one.
  absl::Status ReadBody(const RawBody& body, std::string* bytes) const;

 private:
  struct Version;
  struct Sequenced {
    uint64_t sequence = 0;
    std::string value;
  };

  RawStore() = default;
  absl::Status Lock(const std::string& directory);
  void Scan(const RawFile* manifest_file);
  void Add(uint64_t file, const RawRecord& record);
  void Report(std::string_view path, const absl::Status& status);
  std::string_view Meta(const std::string& key) const;
  // Also collects the copies of the group's bodies.
  std::map<std::string_view, Version> NewestVersions(GroupId group, RawReplica* replica) const;

  RawScope scope_;
  int lock_ = -1;
  StoreIdentity identity_;
  std::vector<std::string> damage_;
  std::map<uint64_t, RawFile> files_;
  std::map<std::string, Sequenced> meta_;
  std::multimap<std::string, Sequenced> deleted_ranges_;
  // Keys and their Versions, packed, because there may be many millions.
  std::map<GroupId, std::string> versions_;
};

}  // namespace holdfast::raft
