// raft/storage/rocksdb_engine.h
// What the parts of the RocksDB store share: the open database with its families, and the latch
// that remembers the first failure. Private to raft/storage: includes rocksdb.
// Threads:  thread-safe (RocksDB is).
// Lifetime: shared by the store and its readers, so that a late reader can't outlive the database.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/statistics.h>
#include <rocksdb/utilities/write_batch_with_index.h>

#include <atomic>
#include <functional>
#include <memory>
#include <set>
#include <shared_mutex>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/status.h"
#include "raft/storage/flush_ledger.h"
#include "raft/storage/held_files.h"
#include "raft/storage/rocksdb_store.h"
#include "raft/storage/state_batch.h"
#include "raft/storage/sync_meter.h"

namespace holdfast::raft {

// Remembers that the environment failed once; from then on nothing may be promised.
// Both methods block while `fatal` runs. It ends or restarts the process, and a thread that went on
// with the error could abort the process first, by an assertion in RocksDB.
class FailureLatch {
 public:
  explicit FailureLatch(std::function<void(const std::string&, bool)> fatal)
      : fatal_(std::move(fatal)) {}

  // Calls `fatal` at the first failure only.
  void Fail(const std::string& what);
  bool failed() const;

 private:
  const std::function<void(const std::string&, bool)> fatal_;
  mutable Mutex mutex_;  // Held while `fatal_` runs.
  std::atomic<bool> failed_{false};
};

struct Engine {
  std::shared_ptr<FailureLatch> latch;
  std::shared_ptr<rocksdb::Statistics> statistics;
  std::shared_ptr<FlushLedger> ledger = std::make_shared<FlushLedger>();
  rocksdb::Env* env = nullptr;  // For files of our own; the database has watched_env.
  std::shared_ptr<HeldFiles> held;
  std::unique_ptr<rocksdb::Env> watched_env;
  // Until then a failed write is a failed start, and no fatal one.
  std::shared_ptr<std::atomic<bool>> opened = std::make_shared<std::atomic<bool>>(false);
  // While set, a blob file that cannot be read fails only its compaction, and not the store.
  std::atomic<bool> moves_bodies{false};
  std::atomic<uint64_t> bodies_rewritten{0};  // See StoreCounters, also for the next.
  std::atomic<uint64_t> damage_found{0};
  std::atomic<uint64_t> unreadable_file{0};  // The newest blob file that failed with an I/O error.
  std::string directory;
  rocksdb::DB* db = nullptr;
  rocksdb::ColumnFamilyHandle* standard = nullptr;  // RocksDB insists on it; nothing is kept there.
  rocksdb::ColumnFamilyHandle* meta = nullptr;
  rocksdb::ColumnFamilyHandle* log = nullptr;
  rocksdb::ColumnFamilyHandle* body = nullptr;
  rocksdb::ColumnFamilyHandle* state = nullptr;

  Engine() = default;
  Engine(const Engine&) = delete;
  Engine& operator=(const Engine&) = delete;
  ~Engine();

  // `db`, for a thread that reads or writes much. RocksDB counts each comparison of keys for those
  // who want to know, and looks up the thread's counter each time; from now on not in this thread.
  rocksdb::DB* Uncounted() const;
  // One batch into the WAL and the memtables, without a sync. Fails the latch when it fails.
  absl::Status Write(rocksdb::WriteBatch& batch, std::string_view what);
  // The same if `condition` holds. No other write comes between the two.
  absl::Status WriteIf(rocksdb::WriteBatch& batch, std::string_view what,
                       const std::function<bool()>& condition);
  // Writes all memtables, after which the write-ahead log so far is deleted. kResourceExhausted:
  // they may not fit, and nothing was done.
  absl::Status FlushAll();
  // See lost_files.h.
  std::vector<LostFile> SaveLostFiles();
  // See witness.h.
  absl::Status WriteWitness(uint64_t durable_write, SyncMeter* syncs) const;
  // Translates the status of a read of rows or log headers. Fails the latch if they are damaged.
  absl::Status CheckRead(const rocksdb::Status& status, std::string_view what) const;
  // Everything written before is on disk when this returns OK. Fails the latch when it fails.
  absl::Status Sync(std::string_view what);
  absl::Status Failed() const;

  // nullopt when the key is absent.
  absl::StatusOr<std::optional<std::string>> Get(rocksdb::ColumnFamilyHandle* family,
                                                 std::string_view key) const;

 private:
  absl::Status WriteLocked(rocksdb::WriteBatch& batch, std::string_view what);

  std::shared_mutex writers_;      // Exclusive only in WriteIf().
  std::set<std::string> unsaved_;  // The failures that SaveLostFiles() has returned.
};

// True when the directory holds a database, whatever is in it.
absl::StatusOr<bool> EngineExists(const StoreOptions& options);

// Opens or makes the database. kNotFound unless `create`.
absl::StatusOr<std::shared_ptr<Engine>> OpenEngine(const StoreOptions& options, bool create);

// A StateReader over what is committed, in the generation that `generation` names at each call.
std::unique_ptr<StateReader> NewRocksDbReader(
    std::shared_ptr<Engine> engine, GroupId group,
    std::shared_ptr<const std::atomic<uint64_t>> generation);

// A StateBatch of the RocksDB store. Its changes get an index once somebody reads through them: who
// only writes, as a WriteBackStore does, does without.
class RocksDbBatch final : public StateBatch {
 public:
  RocksDbBatch(std::shared_ptr<Engine> engine, GroupId group, uint64_t incarnation,
               uint64_t generation);

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override;
  absl::StatusOr<ScanEnd> Scan(std::string_view from, std::string_view to, size_t rows_max,
                               const Visitor& visitor) const override;
  void Put(std::string_view key, std::string_view value) override;
  void Delete(std::string_view key) override;
  void DeleteBody(const BodyKey& key) override;
  GroupId group() const override { return group_; }
  uint64_t generation() const { return generation_; }
  size_t bytes() const override;

  // The first read error, if there was one.
  const absl::Status& read_status() const { return read_status_; }
  // Beside the rows, in the same write.
  void PutMeta(std::string_view key, std::string_view value) { Put(engine_->meta, key, value); }
  rocksdb::WriteBatch& changes() { return indexed_ ? *indexed_->GetWriteBatch() : plain_; }

 private:
  std::string RowKey(std::string_view key) const;
  void Put(rocksdb::ColumnFamilyHandle* family, std::string_view key, std::string_view value);
  void Delete(rocksdb::ColumnFamilyHandle* family, std::string_view key);
  rocksdb::WriteBatchWithIndex& Indexed() const;

  const std::shared_ptr<Engine> engine_;
  const GroupId group_;
  const uint64_t incarnation_;
  const uint64_t generation_;
  const std::string prefix_;
  // One of them has the changes.
  mutable rocksdb::WriteBatch plain_;
  // Reading through a batch changes its caches, but not what it says.
  mutable std::optional<rocksdb::WriteBatchWithIndex> indexed_;
  mutable absl::Status read_status_;
};

}  // namespace holdfast::raft
