// raft/storage/space_plan.h
// PlanSpace decides a store's next step in reclaiming the disk space of deleted bodies and rows,
// which is not freed by itself. The steps are:
//
//   flush   writes the memtables, without data deleted meanwhile, and frees the write-ahead log
//   sweep   compacts a family's tables. Bodies are in separate blob files and are not copied; a
//           blob file without live bodies is removed
//   move    copies the live bodies of the oldest blob files to a new one, and removes the old files
//
// Promises: a backlog takes little more than its own size. Blob files are moved once dead bytes
//   reach a seventh of the live ones, in small steps, and only if there is enough free space.
//   While a backlog drains, they are moved only if space is short.
// Threads: none. Pure.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <vector>

namespace holdfast::raft {

// A column family's tables. For bodies, this excludes the blobs.
struct FamilySpace {
  uint64_t table_bytes = 0;
  uint64_t rows = 0;
  uint64_t ended = 0;  // Approximate number of deleted rows.
  // Since the family was last swept.
  absl::Duration since_sweep = absl::InfiniteDuration();
};

struct BlobSpace {
  uint64_t bytes = 0;
  uint64_t dead = 0;  // As of the last sweep.
};

struct SpaceView {
  bool is_short = false;  // New mail is refused, or soon will be.
  bool is_quiet = false;  // Little was written recently.
  uint64_t free_bytes = 0;

  FamilySpace bodies;
  FamilySpace log;
  FamilySpace state;
  std::vector<BlobSpace> blobs;  // The oldest first.

  // In memory and in the write-ahead log.
  uint64_t unflushed_bytes = 0;
  uint64_t unflushed_body_bytes = 0;
  // Many bodies are in memory and most are live, so they are a backlog and not in transit.
  bool bodies_stay = false;
  // Bodies were flushed but the other families were not, so they keep the whole write-ahead log
  // from being freed.
  bool log_is_held = false;
  uint64_t last_flush_bytes = 0;  // The size of the live bodies at their last flush.
  absl::Duration since_flush = absl::InfiniteDuration();
  absl::Duration since_move = absl::InfiniteDuration();
  // Since the live bytes in blob files last fell by a noticeable part.
  absl::Duration since_shrinking = absl::InfiniteDuration();
  absl::Duration last_move;  // The duration of the last move.

  // Smaller gains are not worth a step.
  uint64_t step_bytes = uint64_t{16} << 20;
};

enum class SpaceWork {
  kNone,
  kFlushRest,    // All families but bodies.
  kFlushBodies,  //
  kFlushAll,
  kSweepBodies,
  kSweepLog,
  kSweepState,
  kMoveBodies,
};

struct SpacePlan {
  SpaceWork work = SpaceWork::kNone;
  size_t blobs = 0;  // How many of the oldest to move.
  // The temporary space that the step needs.
  uint64_t needed_bytes = 0;
};

SpacePlan PlanSpace(const SpaceView& view);

}  // namespace holdfast::raft
