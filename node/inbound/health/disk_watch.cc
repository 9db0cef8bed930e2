#include "node/inbound/health/disk_watch.h"

#include "base/log.h"

namespace holdfast::node {
namespace {

// Below this much usable space, the store reclaims all that it can.
constexpr uint64_t kShortBytes = uint64_t{256} << 20;

}  // namespace

void DiskWatch::Look() {
  DiskBudget& budget = health_.disk();
  budget.BeginLook();
  const absl::StatusOr<uint64_t> free_bytes = store_.FreeBytes();
  if (!free_bytes.ok()) return;
  const raft::StoreCounters counters = store_.Counters();
  budget.EndLook(*free_bytes + counters.borrowed_bytes, counters.unflushed_bytes);
  health_.SetDiskBehind(store_.BodiesWait());
  const uint64_t room = budget.Room();
  if (!tending_.exchange(true)) {
    space_.Post([this, is_short = budget.RoomBeforeFlush() < kShortBytes] { Tend(is_short); });
  }
  const bool low = room < kUndeclaredBytes;
  if (low == low_) return;
  low_ = low;
  Log(low ? LogLevel::kWarn : LogLevel::kInfo, low ? "disk_low" : "disk_ok",
      {{"free_bytes", *free_bytes}, {"reserve_bytes", budget.reserve_bytes()}});
}

void DiskWatch::Tend(bool is_short) {
  const absl::Status tended = store_.TendSpace(is_short);
  // After a failed write, the store ends the process itself.
  if (!tended.ok()) Log(LogLevel::kWarn, "space_not_back", {{"reason", Message(tended)}});
  tending_ = false;
}

void DiskWatch::Stop() {
  store_.StopTending();
  space_.Stop();
}

}  // namespace holdfast::node
