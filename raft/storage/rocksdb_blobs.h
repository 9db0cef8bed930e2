// raft/storage/rocksdb_blobs.h
// Access to bodies in damaged blob files. RocksDB fails an iterator or a compaction at the first
// damaged body, and every read of a file whose header or footer is damaged. It names neither the
// file nor the key. Private to raft/storage: includes rocksdb.
// Threads: the functions are thread-safe; BodyLister is thread-compatible.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "raft/storage/rocksdb_engine.h"

namespace holdfast::raft {

struct ListedBody {
  std::string disk_key;
  bool is_deleted = false;
  uint64_t file = 0;  // The number of its blob file; 0: it is in memory or in a table.
  uint64_t offset = 0;
  uint64_t bytes = 0;

  bool operator==(const ListedBody&) const = default;
};

// Lists the newest version of each body with from <= disk key < before. Reads no blob file.
class BodyLister {
 public:
  BodyLister(const Engine& engine, std::string from, std::string before)
      : engine_(engine), from_(std::move(from)), before_(std::move(before)) {}

  // nullopt at the end.
  absl::StatusOr<std::optional<ListedBody>> Next();

 private:
  const Engine& engine_;
  std::string from_;
  const std::string before_;
  std::deque<ListedBody> page_;
};

// Store::ReadBody(). If RocksDB refuses a body that passes our own checksum, only the framing in
// its file is damaged: the body is returned and written again. kDataLoss names the blob file.
absl::StatusOr<Body> ReadStoredBody(Engine& engine, const std::string& disk_key);

// Writes again each body in the blob files up to `last_file` that RocksDB cannot read, so that
// these files can be removed. The bytes are not changed, so a damaged body still fails our checksum
// until MendBody() replaces it. A body whose read fails with an I/O error stays where it is.
absl::Status EvacuateUnreadableBodies(Engine& engine, uint64_t last_file,
                                      const std::atomic<bool>& stopped);

}  // namespace holdfast::raft
