#include "node/replication/env/disk_budget.h"

#include <algorithm>

namespace holdfast::node {

void DiskBudget::BeginLook() {
  MutexLock lock(mutex_);
  settled_before_ = settled_;
}

void DiskBudget::EndLook(uint64_t free_bytes, uint64_t unflushed_bytes) {
  MutexLock lock(mutex_);
  free_bytes_ = free_bytes;
  unflushed_bytes_ = unflushed_bytes;
  settled_ -= std::exchange(settled_before_, 0);
}

uint64_t DiskBudget::Capacity(uint64_t unflushed_max) const {
  if (free_bytes_ == ~uint64_t{0}) return free_bytes_;
  const uint64_t kept =
      reserve_bytes_ + settled_ + std::min(unflushed_bytes_ + settled_, unflushed_max);
  return (free_bytes_ - std::min(free_bytes_, kept)) / kDiskBytesPerByte;
}

uint64_t DiskBudget::RoomLocked(uint64_t unflushed_max) const {
  const uint64_t capacity = Capacity(unflushed_max);
  return capacity - std::min(capacity, promised_);
}

uint64_t DiskBudget::Room() const {
  MutexLock lock(mutex_);
  return RoomLocked();
}

uint64_t DiskBudget::RoomBeforeFlush() const {
  MutexLock lock(mutex_);
  return RoomLocked(~uint64_t{0});
}

bool DiskBudget::AwaitsFlush() const {
  MutexLock lock(mutex_);
  return unflushed_bytes_ + settled_ > kFlushBytesMin && Capacity(~uint64_t{0}) < promised_;
}

uint64_t DiskBudget::RoomAbove(uint64_t floor_bytes) const {
  MutexLock lock(mutex_);
  return (free_bytes_ - std::min(free_bytes_, floor_bytes + unflushed_bytes_)) / kDiskBytesPerByte;
}

std::optional<DiskBudget::Reservation> DiskBudget::TryReserve(uint64_t bytes) {
  MutexLock lock(mutex_);
  if (RoomLocked() < bytes) return std::nullopt;
  promised_ += bytes;
  return Reservation(*this, bytes);
}

void DiskBudget::Settle(uint64_t bytes) {
  MutexLock lock(mutex_);
  promised_ -= bytes;
  settled_ += bytes;
}

void DiskBudget::Release(uint64_t bytes) {
  MutexLock lock(mutex_);
  promised_ -= bytes;
}

uint64_t DiskBudget::free_bytes() const {
  MutexLock lock(mutex_);
  return free_bytes_;
}

}  // namespace holdfast::node
