// raft/storage/space_reclaimer.h
// SpaceReclaimer inspects a RocksDB store and carries out the result of PlanSpace(), so that the
// disk space of deleted bodies and rows is reclaimed without new writes or a restart. It does not
// block writes or syncs. Private to raft/storage: includes rocksdb.
// Threads:  Tend() one caller at a time; the rest is thread-safe.
// Lifetime: engine and clock outlive it.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <vector>

#include "base/clock.h"
#include "base/status.h"
#include "raft/storage/rocksdb_engine.h"
#include "raft/storage/space_plan.h"

namespace holdfast::raft {

class SpaceReclaimer {
 public:
  SpaceReclaimer(Engine& engine, const Clock& clock, uint64_t step_bytes);

  // Store::TendSpace(). `free_bytes` is Store::FreeBytes(), called again before each step.
  absl::Status Tend(const std::function<absl::StatusOr<uint64_t>()>& free_bytes, bool is_short);
  // Store::StopTending().
  void Stop();
  // The temporary space that the current step has used so far.
  uint64_t borrowed_bytes() const;

 private:
  SpaceView Look(uint64_t free_bytes, bool is_short);
  FamilySpace LookAt(rocksdb::ColumnFamilyHandle* family, absl::Duration since_sweep) const;
  void InspectBodies(absl::Duration now, SpaceView& view);
  void WatchWrites(absl::Duration now);
  rocksdb::Status Do(const SpacePlan& plan);
  rocksdb::Status Flush(const std::vector<rocksdb::ColumnFamilyHandle*>& families);
  rocksdb::Status Sweep(rocksdb::ColumnFamilyHandle* family, absl::Duration& swept_at);
  rocksdb::Status Move(const SpacePlan& plan);
  // Compacts the bodies, also if some in the oldest `blobs` files are damaged.
  rocksdb::Status CompactBodies(const rocksdb::CompactRangeOptions& options, size_t blobs);
  // Updates the ledger from the family's tables.
  void Recount(rocksdb::ColumnFamilyHandle* family) const;

  Engine& engine_;
  const Clock& clock_;
  const uint64_t step_bytes_;
  std::atomic<bool> stopped_{false};
  std::atomic<uint64_t> borrows_{0};        // The most space the current step needs; 0 if idle.
  std::atomic<uint64_t> borrows_since_{0};  // Blob bytes written before the step began.

  // Used only by Tend().
  bool counted_ = false;
  // Flushes of bodies after which the other families were flushed too.
  uint64_t flushes_followed_ = 0;
  std::vector<BlobSpace> blobs_;
  bool blobs_old_ = true;
  uint64_t blob_flushes_ = 0;  // The number of body flushes when the blobs were inspected.
  absl::Duration blobs_at_;
  uint64_t live_blob_bytes_ = 0;
  absl::Duration shrunk_at_ = -absl::InfiniteDuration();
  uint64_t wal_bytes_ = 0;
  absl::Duration wal_at_;
  absl::Duration busy_at_;    // When significant data was last written.
  absl::Duration ending_at_;  // When bodies in memory were last deleted, or were few.
  absl::Duration flushed_at_ = -absl::InfiniteDuration();
  absl::Duration swept_bodies_ = -absl::InfiniteDuration();
  absl::Duration swept_log_ = -absl::InfiniteDuration();
  absl::Duration swept_state_ = -absl::InfiniteDuration();
  absl::Duration moved_at_ = -absl::InfiniteDuration();
  absl::Duration last_move_;
  absl::Duration move_failed_at_ = -absl::InfiniteDuration();
};

}  // namespace holdfast::raft
