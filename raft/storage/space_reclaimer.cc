#include "raft/storage/space_reclaimer.h"

#include <rocksdb/metadata.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "raft/storage/rocksdb_blobs.h"
#include "raft/storage/rocksdb_status.h"

namespace holdfast::raft {
namespace {

// The store is quiet after this long without significant writes.
constexpr absl::Duration kQuiet = absl::Seconds(15);
// Bodies that have been in memory this long are unlikely to be deleted soon.
constexpr absl::Duration kStaying = absl::Seconds(10);
constexpr absl::Duration kBlobsAge = absl::Seconds(10);
// A backlog drains if one sweep finds that this fraction of it has gone.
constexpr uint64_t kShrinkingPart = 100;
// A file with an I/O error stays unreadable until its bodies are repaired or deleted.
constexpr absl::Duration kPauseAfterFailedMove = absl::Minutes(1);
// One check of a full disk may cause many moves; the next check follows soon.
constexpr int kWorksPerPass = 32;

uint64_t Property(const Engine& engine, rocksdb::ColumnFamilyHandle* family,
                  const std::string& name) {
  uint64_t value = 0;  // Unchanged if the property does not exist.
  (void)engine.db->GetIntProperty(family, name, &value);
  return value;
}

// Rows put into a family's memtables, and rows deleted there.
struct InMemory {
  uint64_t rows = 0;
  uint64_t ends = 0;
};

InMemory CountInMemory(const Engine& engine, rocksdb::ColumnFamilyHandle* family) {
  using Properties = rocksdb::DB::Properties;
  const uint64_t entries = Property(engine, family, Properties::kNumEntriesActiveMemTable) +
                           Property(engine, family, Properties::kNumEntriesImmMemTables);
  InMemory out;
  out.ends = Property(engine, family, Properties::kNumDeletesActiveMemTable) +
             Property(engine, family, Properties::kNumDeletesImmMemTables);
  out.rows = entries - std::min(entries, out.ends);  // Not read atomically.
  return out;
}

}  // namespace

SpaceReclaimer::SpaceReclaimer(Engine& engine, const Clock& clock, uint64_t step_bytes)
    : engine_(engine),
      clock_(clock),
      step_bytes_(step_bytes),
      blobs_at_(clock.SinceBoot()),
      wal_at_(clock.SinceBoot()),
      busy_at_(clock.SinceBoot()),
      ending_at_(clock.SinceBoot()) {}

void SpaceReclaimer::Stop() { stopped_.store(true, std::memory_order_release); }

uint64_t SpaceReclaimer::borrowed_bytes() const {
  const uint64_t most = borrows_.load(std::memory_order_acquire);
  if (most == 0) return 0;
  const uint64_t written =
      engine_.statistics->getTickerCount(rocksdb::BLOB_DB_BLOB_FILE_BYTES_WRITTEN);
  return std::min(most, written - std::min(written, borrows_since_.load()));
}

absl::Status SpaceReclaimer::Tend(const std::function<absl::StatusOr<uint64_t>()>& free_bytes,
                                  bool is_short) {
  if (!counted_) {
    for (rocksdb::ColumnFamilyHandle* family : {engine_.body, engine_.log, engine_.state}) {
      Recount(family);
    }
    counted_ = true;
  }
  for (int works = 0; works < kWorksPerPass; ++works) {
    if (stopped_.load(std::memory_order_acquire) || engine_.latch->failed()) break;
    HOLDFAST_ASSIGN_OR_RETURN(const uint64_t free, free_bytes());
    const SpacePlan plan = PlanSpace(Look(free, is_short));
    if (plan.work == SpaceWork::kNone) break;
    const bool may_move = clock_.SinceBoot() - move_failed_at_ >= kPauseAfterFailedMove;
    if (plan.work == SpaceWork::kMoveBodies && !may_move) break;
    const rocksdb::Status done = Do(plan);
    blobs_old_ = true;
    if (done.IsIncomplete()) break;  // Stopped.
    HOLDFAST_RETURN_IF_ERROR(FromRocksDb(done, "reclaiming disk space"));
  }
  return absl::OkStatus();
}

SpaceView SpaceReclaimer::Look(uint64_t free_bytes, bool is_short) {
  const absl::Duration now = clock_.SinceBoot();
  WatchWrites(now);
  SpaceView view;
  view.is_short = is_short;
  view.is_quiet = now - busy_at_ >= kQuiet;
  view.free_bytes = free_bytes;
  view.bodies = LookAt(engine_.body, now - swept_bodies_);
  view.log = LookAt(engine_.log, now - swept_log_);
  view.state = LookAt(engine_.state, now - swept_state_);
  (void)engine_.db->GetAggregatedIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables,
                                             &view.unflushed_bytes);
  view.since_flush = now - flushed_at_;
  view.since_move = now - moved_at_;
  view.last_move = last_move_;
  view.step_bytes = step_bytes_;
  InspectBodies(now, view);
  return view;
}

FamilySpace SpaceReclaimer::LookAt(rocksdb::ColumnFamilyHandle* family,
                                   absl::Duration since_sweep) const {
  const FlushLedger::Family known = engine_.ledger->Read(family->GetName());
  const InMemory memory = CountInMemory(engine_, family);
  FamilySpace out;
  out.table_bytes = Property(engine_, family, rocksdb::DB::Properties::kLiveSstFilesSize);
  out.rows = known.rows;
  // More deletions than rows in memory: some refer to rows in the tables.
  out.ended = std::min(known.rows, known.ended + memory.ends - std::min(memory.ends, memory.rows));
  out.since_sweep = since_sweep;
  return out;
}

void SpaceReclaimer::InspectBodies(absl::Duration now, SpaceView& view) {
  const FlushLedger::Family known = engine_.ledger->Read(engine_.body->GetName());
  view.log_is_held = known.flushes != flushes_followed_;
  view.last_flush_bytes = known.last_flush_bytes;
  view.unflushed_body_bytes =
      Property(engine_, engine_.body, rocksdb::DB::Properties::kCurSizeAllMemTables);
  const InMemory memory = CountInMemory(engine_, engine_.body);
  const bool staying = memory.ends <= memory.rows / 4;
  if (!staying || view.unflushed_body_bytes < 4 * step_bytes_) ending_at_ = now;
  view.bodies_stay = staying && (known.sealed > 0 || now - ending_at_ >= kStaying);
  if (blobs_old_ || blob_flushes_ != known.flushes || now - blobs_at_ >= kBlobsAge) {
    rocksdb::ColumnFamilyMetaData tables;
    engine_.db->GetColumnFamilyMetaData(engine_.body, &tables);
    blobs_.clear();
    const uint64_t live_before = std::exchange(live_blob_bytes_, 0);
    for (const rocksdb::BlobMetaData& blob : tables.blob_files) {
      blobs_.push_back({blob.total_blob_bytes, blob.garbage_blob_bytes});
      live_blob_bytes_ += blob.total_blob_bytes - blob.garbage_blob_bytes;
    }
    if (live_blob_bytes_ < live_before - live_before / kShrinkingPart) shrunk_at_ = now;
    if (live_blob_bytes_ > live_before) shrunk_at_ = -absl::InfiniteDuration();
    blobs_old_ = false;
    blob_flushes_ = known.flushes;
    blobs_at_ = now;
  }
  view.blobs = blobs_;
  view.since_shrinking = now - shrunk_at_;
}

void SpaceReclaimer::WatchWrites(absl::Duration now) {
  const uint64_t written = engine_.statistics->getTickerCount(rocksdb::WAL_FILE_BYTES);
  const double seconds = std::max(1.0, absl::ToDoubleSeconds(now - wal_at_));
  if (static_cast<double>(written - wal_bytes_) / seconds > step_bytes_ / 64.0) busy_at_ = now;
  // Sample at most once a second, so that many small writes add up.
  if (now - wal_at_ < absl::Seconds(1)) return;
  wal_bytes_ = written;
  wal_at_ = now;
}

rocksdb::Status SpaceReclaimer::Do(const SpacePlan& plan) {
  switch (plan.work) {
    case SpaceWork::kNone:
      break;
    case SpaceWork::kFlushRest:
      return Flush({engine_.log, engine_.state, engine_.meta});
    case SpaceWork::kFlushBodies:
      return Flush({engine_.body});
    case SpaceWork::kFlushAll:
      return Flush({engine_.body, engine_.log, engine_.state, engine_.meta});
    case SpaceWork::kSweepBodies:
      return Sweep(engine_.body, swept_bodies_);
    case SpaceWork::kSweepLog:
      return Sweep(engine_.log, swept_log_);
    case SpaceWork::kSweepState:
      return Sweep(engine_.state, swept_state_);
    case SpaceWork::kMoveBodies:
      return Move(plan);
  }
  return rocksdb::Status::OK();
}

rocksdb::Status SpaceReclaimer::Flush(const std::vector<rocksdb::ColumnFamilyHandle*>& families) {
  const uint64_t flushes = engine_.ledger->Read(engine_.body->GetName()).flushes;
  const bool rest = families.back() == engine_.meta;
  const rocksdb::Status flushed = engine_.db->Flush(rocksdb::FlushOptions(), families);
  if (rest) flushes_followed_ = flushes;
  flushed_at_ = clock_.SinceBoot();
  return flushed;
}

rocksdb::Status SpaceReclaimer::Sweep(rocksdb::ColumnFamilyHandle* family,
                                      absl::Duration& swept_at) {
  rocksdb::CompactRangeOptions options;
  options.canceled = &stopped_;
  // Otherwise tables with only deletions would only change their level.
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  const rocksdb::Status swept = engine_.db->CompactRange(options, family, nullptr, nullptr);
  Recount(family);
  swept_at = clock_.SinceBoot();
  return swept;
}

rocksdb::Status SpaceReclaimer::Move(const SpacePlan& plan) {
  rocksdb::CompactRangeOptions options;
  options.canceled = &stopped_;
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  options.blob_garbage_collection_policy = rocksdb::BlobGarbageCollectionPolicy::kForce;
  // RocksDB takes a fraction of the blobs and rounds down; the half avoids the rounding boundary.
  options.blob_garbage_collection_age_cutoff =
      std::min(1.0, (static_cast<double>(plan.blobs) + 0.5) / static_cast<double>(blobs_.size()));
  const absl::Duration began = clock_.SinceBoot();
  borrows_since_ = engine_.statistics->getTickerCount(rocksdb::BLOB_DB_BLOB_FILE_BYTES_WRITTEN);
  borrows_.store(plan.needed_bytes, std::memory_order_release);
  const rocksdb::Status moved = CompactBodies(options, plan.blobs);
  borrows_.store(0, std::memory_order_release);
  Recount(engine_.body);
  moved_at_ = clock_.SinceBoot();
  swept_bodies_ = moved_at_;
  last_move_ = moved_at_ - began;
  if (!moved.ok()) move_failed_at_ = moved_at_;
  return moved;
}

rocksdb::Status SpaceReclaimer::CompactBodies(const rocksdb::CompactRangeOptions& options,
                                              size_t blobs) {
  while (true) {
    engine_.moves_bodies = true;
    rocksdb::Status status = engine_.db->CompactRange(options, engine_.body, nullptr, nullptr);
    engine_.moves_bodies = false;
    if (status.ok() || status.IsIncomplete() || engine_.latch->failed()) return status;
    rocksdb::ColumnFamilyMetaData files;
    engine_.db->GetColumnFamilyMetaData(engine_.body, &files);
    if (blobs == 0 || files.blob_files.empty()) return status;
    // RocksDB applies the fraction anew at each level, so it may reach files beyond the plan. After
    // a second failure all files are searched, and after a third none.
    const size_t searched = std::min(blobs, files.blob_files.size());
    blobs = searched == files.blob_files.size() ? 0 : SIZE_MAX;
    const uint64_t last_file = files.blob_files[searched - 1].blob_file_number;
    if (!EvacuateUnreadableBodies(engine_, last_file, stopped_).ok()) return status;
  }
}

void SpaceReclaimer::Recount(rocksdb::ColumnFamilyHandle* family) const {
  rocksdb::TablePropertiesCollection tables;
  const rocksdb::Status read = engine_.db->GetPropertiesOfAllTables(family, &tables);
  if (!read.ok()) return;  // Keep the estimate; readers of the rows will see the damage.
  uint64_t rows = 0;
  uint64_t ended = 0;
  for (const auto& [name, table] : tables) {
    rows += table->num_entries - std::min(table->num_entries, table->num_deletions);
    ended += table->num_deletions;
    if (table->num_range_deletions > 0) ended += table->num_entries / 2;
  }
  engine_.ledger->SetTables(family->GetName(), rows, ended);
}

}  // namespace holdfast::raft
