#include "raft/storage/rocksdb_engine.h"

#include <rocksdb/cache.h>
#include <rocksdb/env.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/listener.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <limits>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include "base/check.h"
#include "raft/storage/missing_log.h"
#include "raft/storage/rocksdb_status.h"
#include "raft/storage/rocksdb_verify.h"
#include "raft/storage/store_keys.h"
#include "raft/storage/store_records.h"
#include "raft/storage/watched_files.h"
#include "raft/storage/witness.h"

namespace holdfast::raft {
namespace {

constexpr char kMetaFamily[] = "meta";
constexpr char kLogFamily[] = "log";
constexpr char kBodyFamily[] = "body";
constexpr char kStateFamily[] = "state";

// Memtables of a family other than bodies: what is written while one is flushed.
constexpr int kSmallMemtablesMax = 4;

// A flush or compaction that fails is as bad as a failed write: what it carried may already have
// been acknowledged, and its WAL would be dropped by a later success.
class ErrorListener final : public rocksdb::EventListener {
 public:
  explicit ErrorListener(const Engine& engine) : engine_(engine) {}

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* status) override {
    std::string text = status->ToString();
    const bool is_of_blob = status->IsCorruption() ? text.find(".sst") == std::string::npos
                                                   : text.find(".blob") != std::string::npos;
    if (reason == rocksdb::BackgroundErrorReason::kCompaction && engine_.moves_bodies &&
        is_of_blob && !status->IsNoSpace()) {
      // The compaction has changed nothing, and its caller gets the error. If a write failed,
      // WatchFiles() has reported that.
      *status = rocksdb::Status::OK();
      return;
    }
    if (status->IsCorruption()) text = WithDamagedTables(*engine_.env, engine_.directory, text);
    engine_.latch->Fail(holdfast::format("the store failed in the background ({}): {}",
                                         static_cast<int>(reason), text));
  }

 private:
  const Engine& engine_;
};

rocksdb::DBOptions DatabaseOptions(const StoreOptions& options,
                                   const std::shared_ptr<Engine>& engine, bool create) {
  rocksdb::DBOptions out;
  out.env = engine->watched_env.get();
  out.create_if_missing = create;
  out.create_missing_column_families = create;
  out.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
  out.track_and_verify_wals_in_manifest = true;
  // RocksDB before 7.10 may note a log file that is gone already in a manifest that it just began,
  // and then misses it at the next start. So a manifest is begun at starts only; it grows by some
  // hundred bytes with each flush.
  out.max_manifest_file_size = std::numeric_limits<uint64_t>::max();
  out.max_bgerror_resume_count =
      0;  // No retry behind our back: the first failure ends the process.
  out.paranoid_checks = true;
  out.max_total_wal_size = options.wal_bytes_max;
  // RocksDB would reserve a body memtable's size for each new log file at once, out of what a flush
  // may need on a disk that is nearly full.
  out.allow_fallocate = false;
  out.max_open_files = options.open_files_max;
  out.max_background_flushes = options.flushes_max;
  out.max_background_compactions = std::max(2, options.background_jobs_max);
  // Spreads the write-back of big flushes, and never lets more of it gather before a sync.
  out.bytes_per_sync = 1 << 20;
  out.strict_bytes_per_sync = true;
  out.stats_dump_period_sec = 0;
  out.keep_log_file_num = 4;
  out.max_log_file_size = 16 << 20;
  out.statistics = engine->statistics;
  out.listeners.push_back(std::make_shared<ErrorListener>(*engine));
  out.listeners.push_back(engine->ledger);
  return out;
}

// Keys with a common prefix of this length are mostly written in ascending order (store_keys.h).
constexpr size_t kLogRunBytes = 5;     // Up to the group.
constexpr size_t kBodyRunBytes = 13;   // The same.
constexpr size_t kStateRunBytes = 14;  // Up to the kind of row.
// Before RocksDB 9.2, a range tombstone that shares an insert hint with a row corrupts the memtable
// (its pull request 12558). A tombstone's hint is a bare StatePrefix(). A row's hint is one byte
// longer, because its key is never empty. No batch has both.
static_assert(kStateRunBytes == kStatePrefixBytes + 1);

rocksdb::ColumnFamilyOptions FamilyOptions(uint64_t memtable_bytes,
                                           const std::shared_ptr<rocksdb::Cache>& cache,
                                           size_t run_bytes = 0) {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = cache;
  table.cache_index_and_filter_blocks = true;  // So that the cache bounds their memory too.
  table.pin_l0_filter_and_index_blocks_in_cache = true;  // Every read needs them.
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  // The only format that salvage reads (raw_files.cc), whatever the library's defaults are.
  table.format_version = 5;
  table.checksum = rocksdb::kXXH3;
  rocksdb::ColumnFamilyOptions out;
  // With the default of RocksDB 9, opening a store would move its files between levels.
  out.level_compaction_dynamic_level_bytes = false;
  out.write_buffer_size = memtable_bytes;
  out.max_write_buffer_number = kSmallMemtablesMax;
  out.compression = rocksdb::kNoCompression;
  // An insert then searches the memtable from the previous one of its run.
  if (run_bytes > 0) {
    out.memtable_insert_with_hint_prefix_extractor.reset(
        rocksdb::NewCappedPrefixTransform(run_bytes));
  }
  out.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return out;
}

rocksdb::ColumnFamilyOptions BodyFamilyOptions(const StoreOptions& options,
                                               const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::ColumnFamilyOptions out =
      FamilyOptions(options.body_memtable_bytes, cache, kBodyRunBytes);
  // RocksDB stops all writes at this number. BodiesWait() has kept new bodies out long before; the
  // others are for those that were under way.
  out.max_write_buffer_number = 2 * options.body_memtables_max;
  out.min_write_buffer_number_to_merge = options.body_memtables_merged;
  out.enable_blob_files = true;
  out.min_blob_size = options.blob_bytes_min;
  out.blob_file_size = options.blob_file_bytes;
  // Ordinary compactions copy no bodies: SpaceReclaimer says when that is worth it, and how many.
  out.enable_blob_garbage_collection = false;
  return out;
}

// Most rows that are looked for are not there: a new message's, and those that came and went while
// they were young. A filter says so without a search through the memtable.
rocksdb::ColumnFamilyOptions StateFamilyOptions(const StoreOptions& options,
                                                const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::ColumnFamilyOptions out =
      FamilyOptions(options.state_memtable_bytes, cache, kStateRunBytes);
  out.memtable_whole_key_filtering = true;
  out.memtable_prefix_bloom_size_ratio = 0.05;
  return out;
}

std::vector<rocksdb::ColumnFamilyDescriptor> Families(const StoreOptions& options) {
  // A file of small rows has a filter of megabytes. If that exceeds a shard of the cache, as it
  // does with RocksDB's 64 shards, every lookup reads it from the file again.
  constexpr int kCacheShardBits = 2;
  std::shared_ptr<rocksdb::Cache> cache =
      rocksdb::NewLRUCache(options.block_cache_bytes, kCacheShardBits);
  return {
      {rocksdb::kDefaultColumnFamilyName, FamilyOptions(1 << 20, cache)},
      {kMetaFamily, FamilyOptions(options.meta_memtable_bytes, cache)},
      {kLogFamily, FamilyOptions(options.log_memtable_bytes, cache, kLogRunBytes)},
      {kBodyFamily, BodyFamilyOptions(options, cache)},
      {kStateFamily, StateFamilyOptions(options, cache)},
  };
}

// A family that this build does not know was made by a newer one; one that is not there yet, by a
// creation that never finished.
absl::Status CheckFamilies(const rocksdb::DBOptions& database, const StoreOptions& options,
                           const std::vector<rocksdb::ColumnFamilyDescriptor>& known) {
  std::vector<std::string> names;
  rocksdb::Status listed = rocksdb::DB::ListColumnFamilies(database, options.directory, &names);
  HOLDFAST_RETURN_IF_ERROR(FromRocksDb(listed, "reading the families"));
  for (const std::string& name : names) {
    const bool is_known = std::any_of(known.begin(), known.end(),
                                      [&](const auto& family) { return family.name == name; });
    if (!is_known) {
      return MakeStatus(absl::StatusCode::kUnimplemented,
                        "{}: column family '{}' was written by a newer build", options.directory,
                        name);
    }
  }
  if (!database.create_missing_column_families && names.size() < known.size()) {
    if (ReadWitness(*database.env, options.directory).value_or(0) > 0) {
      return MakeStatus(absl::StatusCode::kDataLoss, "the store {} has lost a column family",
                        options.directory);
    }
    return MakeStatus(absl::StatusCode::kNotFound, "the store {} was not completely initialized",
                      options.directory);
  }
  return absl::OkStatus();
}

// Whether recovery would reach the write that the witness names. Changes no file.
bool ReplaysSyncedWrites(const Engine& engine,
                         const std::vector<rocksdb::ColumnFamilyDescriptor>& families) {
  const uint64_t synced = ReadWitness(*engine.env, engine.directory).value_or(0);
  if (synced == 0) return true;
  rocksdb::DBOptions options;
  options.env = engine.env;
  options.track_and_verify_wals_in_manifest = true;  // Otherwise RocksDB edits the manifest.
  Engine view;
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  const rocksdb::Status opened = rocksdb::DB::OpenForReadOnly(
      options, engine.directory, {families[0], families[1]}, &handles, &view.db);
  if (!opened.ok()) {  // OpenEngine() deals with these two.
    return opened.IsIOError() || MissesNothingNeeded(opened, options, engine.directory, families);
  }
  view.standard = handles[0];
  view.meta = handles[1];
  const auto number = view.Get(view.meta, MetaKey(MetaKind::kDurableWrite));
  return number.ok() && *number && DecodeNumber(**number).value_or(0) >= synced;
}

// Until the first flush, the identity is only in the write-ahead log. The witness distinguishes
// the loss of that log from a creation that never finished.
absl::Status CheckIdentityKept(Engine& engine) {
  const auto identity = engine.Get(engine.meta, MetaKey(MetaKind::kIdentity));
  if (!identity.ok() || *identity) return absl::OkStatus();
  const absl::StatusOr<uint64_t> synced = ReadWitness(*engine.env, engine.directory);
  if (synced.ok() ? *synced == 0 : !absl::IsDataLoss(synced.status())) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kDataLoss,
                    "the store {} is empty: it has lost acknowledged data and must not vote",
                    engine.directory);
}

absl::Status OpenFailure(const rocksdb::Status& status, const std::string& directory) {
  // RocksDB has no code of its own for its lock file ("While lock file: .../LOCK: ...").
  const std::string text = status.ToString();
  if (status.IsIOError() && text.find("/LOCK") != std::string::npos &&
      (text.ends_with(std::strerror(EAGAIN)) || text.find("current process") != text.npos)) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "the store {} is in use by another holdfastd ({})", directory,
                      status.ToString());
  }
  return FromRocksDb(status, holdfast::format("opening the store {}", directory));
}

}  // namespace

StoreOptions StoreOptions::ForTests(std::string directory) {
  StoreOptions options;
  options.directory = std::move(directory);
  options.body_memtable_bytes = uint64_t{4} << 20;
  options.log_memtable_bytes = uint64_t{1} << 20;
  options.state_memtable_bytes = uint64_t{1} << 20;
  options.meta_memtable_bytes = uint64_t{1} << 20;
  options.wal_bytes_max = uint64_t{32} << 20;
  options.blob_file_bytes = uint64_t{2} << 20;
  options.space_step_bytes = uint64_t{256} << 10;
  // Where `fatal` returns, a second flush would sync a log file whose first sync has failed, which
  // RocksDB takes for a mistake of its own.
  options.flushes_max = 1;
  options.block_cache_bytes = uint64_t{4} << 20;
  return options;
}

bool ReportsSystemError(std::string_view failure) {
  for (int error = 1; error <= EHWPOISON; ++error) {
    // The text of EINVAL is also the name of a status code of RocksDB.
    if (error == ENOENT || error == EINVAL) continue;
    if (failure.find(holdfast::format(": {}", std::strerror(error))) != failure.npos) return true;
  }
  return false;
}

bool ReportsDamage(std::string_view failure) {
  return failure.find("Corruption") != failure.npos && !ReportsSystemError(failure);
}

void FailureLatch::Fail(const std::string& what) {
  MutexLock lock(mutex_);
  if (failed_.exchange(true, std::memory_order_acq_rel)) return;
  // Whichever layer saw it: this is what the system calls ENOSPC.
  const bool full = what.find("No space left on device") != std::string::npos;
  fatal_(what + (full ? ": the disk is full" : ""), full);
}

bool FailureLatch::failed() const {
  if (!failed_.load(std::memory_order_acquire)) return false;
  MutexLock lock(mutex_);
  return true;
}

Engine::~Engine() {
  if (db == nullptr) return;
  for (rocksdb::ColumnFamilyHandle* family : {standard, meta, log, body, state}) {
    if (family != nullptr) (void)db->DestroyColumnFamilyHandle(family);  // Can't fail: ours.
  }
  (void)db->Close();  // Without a sync, nothing can fail that matters here: see Store::Close().
  delete db;
}

absl::Status Engine::Failed() const {
  return MakeStatus(absl::StatusCode::kUnavailable, "the store {} has failed before", directory);
}

rocksdb::DB* Engine::Uncounted() const {
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable);
  return db;
}

absl::Status Engine::Write(rocksdb::WriteBatch& batch, std::string_view what) {
  const std::shared_lock lock(writers_);
  return WriteLocked(batch, what);
}

absl::Status Engine::WriteIf(rocksdb::WriteBatch& batch, std::string_view what,
                             const std::function<bool()>& condition) {
  const std::unique_lock lock(writers_);
  return condition() ? WriteLocked(batch, what) : absl::OkStatus();
}

absl::Status Engine::FlushAll() {
  constexpr uint64_t kSpareBytes = 1 << 20;
  if (latch->failed()) return Failed();
  uint64_t needed = 0;
  uint64_t free = 0;
  (void)db->GetAggregatedIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &needed);
  if (env->GetFreeSpace(directory, &free).ok() && free < needed + kSpareBytes) {
    return absl::ResourceExhaustedError(
        "the disk is too full to write the memtables, so the write-ahead log is kept");
  }
  rocksdb::FlushOptions options;
  options.allow_write_stall = true;  // Otherwise it waits for compactions.
  // Meta comes last: if the manifest loses any of these flushes, the witness detects it.
  return FromRocksDb(db->Flush(options, {body, log, state, meta}), "writing the memtables");
}

std::vector<LostFile> Engine::SaveLostFiles() {
  if (const absl::Status same = held->RestoreAll(); !same.ok()) {
    latch->Fail(holdfast::format("the store failed: {}", holdfast::Message(same)));
    return {};
  }
  std::map<std::string, HeldFiles::Loss> losses = held->TakeLosses();
  // The memtables have all that a log had. RocksDB does not replace an empty log.
  const auto is_log = [](const auto& one) {
    return one.first.ends_with(".log") && one.second.bytes > 0;
  };
  const bool is_flushed = std::ranges::any_of(losses, is_log) && FlushAll().ok();
  std::vector<LostFile> files;
  for (const auto& one : losses) {
    LostFile file{one.first, one.second.failure};
    if (is_flushed && is_log(one) && !file.failure.empty()) {
      held->Dismiss(file.name);
      file.failure.clear();
      LogLostFile(directory, file);
    }
    if (file.failure.empty()) {
      unsaved_.erase(file.name);
    } else if (unsaved_.insert(file.name).second) {
      ++damage_found;
    } else {
      continue;
    }
    files.push_back(std::move(file));
  }
  return files;
}

absl::Status Engine::WriteWitness(uint64_t durable_write, SyncMeter* syncs) const {
  return raft::WriteWitness(*watched_env, directory, durable_write, syncs);
}

absl::Status Engine::CheckRead(const rocksdb::Status& status, std::string_view what) const {
  // A lack of file descriptors says nothing about the storage.
  if (status.IsCorruption() ||
      (status.IsIOError() && status.ToString().find(std::strerror(EMFILE)) == std::string::npos)) {
    latch->Fail(WithDamagedTables(
        *env, directory, holdfast::format("the store failed: {}: {}", what, status.ToString())));
  }
  return FromRocksDb(status, what);
}

absl::Status Engine::WriteLocked(rocksdb::WriteBatch& batch, std::string_view what) {
  if (latch->failed()) return Failed();
  rocksdb::WriteOptions options;
  options.memtable_insert_hint_per_batch = true;  // Concurrent writers get no other hints.
  rocksdb::Status status = Uncounted()->Write(options, &batch);
  if (status.ok()) return absl::OkStatus();
  absl::Status failure = FromRocksDb(status, what);
  latch->Fail(holdfast::format("the store {} failed: {}", directory, holdfast::Message(failure)));
  return failure;
}

absl::Status Engine::Sync(std::string_view what) {
  if (latch->failed()) return Failed();
  rocksdb::Status status = db->SyncWAL();
  // A background failure during the sync means that what it covered can't be trusted either.
  if (status.ok()) return latch->failed() ? Failed() : absl::OkStatus();
  absl::Status failure = FromRocksDb(status, what);
  latch->Fail(holdfast::format("the store {} failed: {}", directory, holdfast::Message(failure)));
  return failure;
}

absl::StatusOr<std::optional<std::string>> Engine::Get(rocksdb::ColumnFamilyHandle* family,
                                                       std::string_view key) const {
  std::string value;
  rocksdb::Status status = Uncounted()->Get(rocksdb::ReadOptions(), family, ToSlice(key), &value);
  if (status.IsNotFound()) return std::optional<std::string>();
  HOLDFAST_RETURN_IF_ERROR(family == state ? CheckRead(status, "reading a row")
                                           : FromRocksDb(status, "reading the store"));
  return std::optional<std::string>(std::move(value));
}

absl::StatusOr<bool> EngineExists(const StoreOptions& options) {
  rocksdb::Env* env = options.env != nullptr ? options.env : rocksdb::Env::Default();
  rocksdb::Status status = env->FileExists(options.directory + "/CURRENT");
  // The witness is created later, so it shows that CURRENT was lost.
  if (status.IsNotFound()) status = env->FileExists(options.directory + "/witness");
  if (!status.IsNotFound()) {
    HOLDFAST_RETURN_IF_ERROR(FromRocksDb(status, options.directory));
    return true;
  }
  // A new database would delete the tables of a store that has lost both files.
  std::vector<std::string> names;
  status = env->GetChildren(options.directory, &names);
  if (!status.IsNotFound()) HOLDFAST_RETURN_IF_ERROR(FromRocksDb(status, options.directory));
  return std::ranges::any_of(names, [](const std::string& name) {
    return name.ends_with(".sst") || name.ends_with(".blob");
  });
}

absl::StatusOr<std::shared_ptr<Engine>> OpenEngine(const StoreOptions& options, bool create) {
  auto engine = std::make_shared<Engine>();
  engine->held = std::make_shared<HeldFiles>(options.directory);
  engine->latch = std::make_shared<FailureLatch>(
      [held = engine->held, fatal = options.fatal](const std::string& what, bool no_space) {
        held->RestoreAll().IgnoreError();  // The end of the process closes the descriptors.
        if (!fatal) DieOfEnvironment(what.c_str());
        fatal(what, no_space);
      });
  engine->env = options.env != nullptr ? options.env : rocksdb::Env::Default();
  engine->directory = options.directory;
  engine->watched_env =
      WatchFiles(engine->env, engine->held,
                 [latch = engine->latch, opened = engine->opened](const std::string& what) {
                   if (opened->load(std::memory_order_acquire))
                     latch->Fail("the store failed: " + what);
                 });
  engine->statistics = rocksdb::CreateDBStatistics();
  // Tickers are all that is read.
  engine->statistics->set_stats_level(rocksdb::StatsLevel::kExceptHistogramOrTimers);

  rocksdb::DBOptions database = DatabaseOptions(options, engine, create);
  const std::vector<rocksdb::ColumnFamilyDescriptor> families = Families(options);
  HOLDFAST_ASSIGN_OR_RETURN(const bool exists, EngineExists(options));
  if (exists) {
    HOLDFAST_RETURN_IF_ERROR(VerifyBeforeOpen(
        *engine->env, options.directory, [&] { return ReplaysSyncedWrites(*engine, families); }));
    HOLDFAST_RETURN_IF_ERROR(CheckFamilies(database, options, families));
  }
  engine->held->AddExisting();

  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  rocksdb::Status status =
      rocksdb::DB::Open(database, options.directory, families, &handles, &engine->db);
  if (MissesNothingNeeded(status, database, options.directory, families)) {
    database.track_and_verify_wals_in_manifest = false;  // Until the next start.
    status = rocksdb::DB::Open(database, options.directory, families, &handles, &engine->db);
  }
  if (!status.ok()) return OpenFailure(status, options.directory);
  engine->standard = handles[0];
  engine->meta = handles[1];
  engine->log = handles[2];
  engine->body = handles[3];
  engine->state = handles[4];
  if (!create) HOLDFAST_RETURN_IF_ERROR(CheckIdentityKept(*engine));
  engine->opened->store(true, std::memory_order_release);
  return engine;
}

}  // namespace holdfast::raft
