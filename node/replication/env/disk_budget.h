// node/replication/env/disk_budget.h
// DiskBudget says how much mail the disk still has room for, between two looks at it as well: what
// was promised since the last look is subtracted, so that input passes the reserve at no speed.
//
// A byte accepted costs two: one in the WAL at once, one more when its memtable is flushed, which
// can be before the WAL is deleted. A look sees the first (the disk's free bytes) and the second
// (the store's unflushed bytes). The reserve is for the rest: compaction, outcomes, the log. What
// the store has borrowed of it, to give more back, counts as free, or the end of a full disk would
// be taken back again and again.
//
// The second byte returns with the flush. So a reservation only needs the room that there will be
// afterwards, and its holder writes nothing while AwaitsFlush().
//
// Threads:  thread-safe. Pure: whoever looks at the disk passes in what it saw.
// Lifetime: outlives its reservations.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "base/mutex.h"

namespace holdfast::node {

// WAL and flush.
inline constexpr uint64_t kDiskBytesPerByte = 2;
// The store does not flush less than this (raft::SpaceView::step_bytes).
inline constexpr uint64_t kFlushBytesMin = uint64_t{16} << 20;

class DiskBudget {
 public:
  // A promise to store bytes; settled when it is destroyed, stored or not.
  class Reservation {
   public:
    Reservation(Reservation&& other) noexcept
        : budget_(std::exchange(other.budget_, nullptr)), bytes_(other.bytes_) {}
    Reservation& operator=(Reservation&&) = delete;
    ~Reservation() {
      if (budget_ != nullptr) budget_->Settle(bytes_);
    }

    // It was less than expected. More than was reserved stays what was reserved.
    void LowerTo(uint64_t bytes) {
      if (budget_ == nullptr || bytes >= bytes_) return;
      budget_->Release(bytes_ - bytes);
      bytes_ = bytes;
    }

   private:
    friend class DiskBudget;
    Reservation(DiskBudget& budget, uint64_t bytes) : budget_(&budget), bytes_(bytes) {}

    DiskBudget* budget_;
    uint64_t bytes_;
  };

  explicit DiskBudget(uint64_t reserve_bytes) : reserve_bytes_(reserve_bytes) {}

  // Around each look at the disk: what settles in between may or may not have been seen, and counts
  // until the next look. A look that failed has no EndLook(). One thread.
  void BeginLook();
  void EndLook(uint64_t free_bytes, uint64_t unflushed_bytes);

  // nullopt: no room. Before the first look there is room for everything.
  std::optional<Reservation> TryReserve(uint64_t bytes);
  // Message bytes that could be reserved now.
  uint64_t Room() const;
  // The part of Room() that could be written without a flush.
  uint64_t RoomBeforeFlush() const;
  // Whether what is reserved does not fit before the next flush.
  bool AwaitsFlush() const;
  // Bytes of bodies from any source that fit above `floor_bytes`, by the last look.
  uint64_t RoomAbove(uint64_t floor_bytes) const;

  // As last seen.
  uint64_t free_bytes() const;
  uint64_t reserve_bytes() const { return reserve_bytes_; }

 private:
  void Settle(uint64_t bytes);
  void Release(uint64_t bytes);
  // For all reservations together, if at most `unflushed_max` bytes are still to be flushed.
  uint64_t Capacity(uint64_t unflushed_max) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  uint64_t RoomLocked(uint64_t unflushed_max = kFlushBytesMin) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const uint64_t reserve_bytes_;
  mutable Mutex mutex_;
  // In bytes of messages, but for the first two.
  uint64_t free_bytes_ ABSL_GUARDED_BY(mutex_) = ~uint64_t{0};
  uint64_t unflushed_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t promised_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t settled_ ABSL_GUARDED_BY(mutex_) = 0;         // Since the last look ended, or longer.
  uint64_t settled_before_ ABSL_GUARDED_BY(mutex_) = 0;  // Of those, before BeginLook().
};

}  // namespace holdfast::node
