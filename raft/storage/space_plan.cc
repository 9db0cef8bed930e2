#include "raft/storage/space_plan.h"

#include <algorithm>

namespace holdfast::raft {
namespace {

constexpr absl::Duration kPause = absl::Seconds(15);
constexpr absl::Duration kPauseWhenShort = absl::Seconds(2);
// A sweep writes all tables of a family. This average rate, in bytes per second, is harmless.
constexpr double kSweptPerSecond = 2 << 20;
// A draining backlog needs no new space, and each sweep rewrites the keys of all that remains.
constexpr double kSweptPerSecondWhenDraining = 256 << 10;
constexpr double kSweptPerSecondWhenShort = 32 << 20;
// Moving is expensive: it copies a live body for every one or few dead ones. It idles three times
// as long as it works.
constexpr int kIdlePerMove = 3;
// A move is worthwhile once dead blob bytes reach this fraction of the live ones.
constexpr uint64_t kDeadPart = 7;
constexpr uint64_t kDeadPartWhenShort = 50;
// One move copies at most this fraction of all blobs, or one blob.
constexpr uint64_t kMovedPart = 16;
constexpr uint64_t kMovedBytesMax = uint64_t{512} << 20;

absl::Duration SweepInterval(const SpaceView& view, const FamilySpace& family, double rate) {
  const absl::Duration by_size = absl::Seconds(static_cast<double>(family.table_bytes) / rate);
  return std::max(view.is_short ? kPauseWhenShort : kPause, by_size);
}

// A move would then copy bodies that are about to be deleted. Only sweeps show what has gone.
bool IsDraining(const SpaceView& view) {
  return !view.is_quiet &&
         view.since_shrinking < 2 * SweepInterval(view, view.bodies, kSweptPerSecondWhenDraining);
}

bool SweepIsDue(const SpaceView& view, const FamilySpace& family) {
  double rate = IsDraining(view) ? kSweptPerSecondWhenDraining : kSweptPerSecond;
  if (view.is_short) rate = kSweptPerSecondWhenShort;
  return family.since_sweep >= SweepInterval(view, family, rate);
}

// A sweep or a move may use at most half of the free space.
bool Fits(const SpaceView& view, uint64_t bytes) { return bytes <= view.free_bytes / 2; }

BlobSpace Sum(const std::vector<BlobSpace>& blobs) {
  BlobSpace sum;
  for (const BlobSpace& blob : blobs) {
    sum.bytes += blob.bytes;
    sum.dead += blob.dead;
  }
  return sum;
}

bool SweepBodies(const SpaceView& view) {
  const FamilySpace& bodies = view.bodies;
  if (bodies.ended == 0 || !SweepIsDue(view, bodies) || !Fits(view, bodies.table_bytes))
    return false;
  const BlobSpace all = Sum(view.blobs);
  const uint64_t row_bytes =
      (all.bytes - all.dead + bodies.table_bytes) / std::max<uint64_t>(bodies.rows, 1);
  const uint64_t ended_bytes = std::min(bodies.ended, bodies.rows) * row_bytes;
  if (view.is_short || view.is_quiet) return ended_bytes >= view.step_bytes / 16;
  // A sweep flushes first, and so writes bodies that would have been deleted in memory.
  const uint64_t price = std::min(view.unflushed_body_bytes, view.last_flush_bytes);
  return ended_bytes >= std::max(view.step_bytes, 2 * price);
}

SpacePlan MoveBodies(const SpaceView& view) {
  const BlobSpace all = Sum(view.blobs);
  const uint64_t part = (all.bytes - all.dead) / (view.is_short ? kDeadPartWhenShort : kDeadPart);
  const uint64_t least = view.is_short ? view.step_bytes / 4 : view.step_bytes;
  if (all.dead < std::max(part, least)) return {};
  if (!view.is_short && (IsDraining(view) || view.since_move < kIdlePerMove * view.last_move))
    return {};
  const uint64_t room =
      view.free_bytes / 2 - std::min(view.free_bytes / 2, view.bodies.table_bytes);
  const uint64_t copied_max = std::min({all.bytes / kMovedPart, kMovedBytesMax, room});
  SpacePlan plan{SpaceWork::kMoveBodies, 0, 0};
  for (const BlobSpace& blob : view.blobs) {
    const uint64_t live = blob.bytes - blob.dead;
    if (plan.blobs > 0 && plan.needed_bytes + live > copied_max) break;
    plan.needed_bytes += live;
    ++plan.blobs;
  }
  return plan.needed_bytes <= room ? plan : SpacePlan{};
}

bool SweepRows(const SpaceView& view, const FamilySpace& rows) {
  if (!view.is_short && !view.is_quiet) return false;  // Ordinary compactions follow the writes.
  return rows.ended > 0 && rows.ended >= rows.rows / 8 && rows.table_bytes >= view.step_bytes / 4 &&
         SweepIsDue(view, rows) && Fits(view, rows.table_bytes);
}

bool FlushAll(const SpaceView& view) {
  if (!view.is_short && !view.is_quiet) return false;
  return view.unflushed_bytes >= view.step_bytes &&
         view.since_flush >= (view.is_short ? kPauseWhenShort : kPause);
}

}  // namespace

SpacePlan PlanSpace(const SpaceView& view) {
  if (view.log_is_held) return {SpaceWork::kFlushRest, 0, 0};
  if (SweepBodies(view)) return {SpaceWork::kSweepBodies, 0, view.bodies.table_bytes};
  if (FlushAll(view)) return {SpaceWork::kFlushAll, 0, 0};
  if (SweepRows(view, view.state)) return {SpaceWork::kSweepState, 0, view.state.table_bytes};
  if (SweepRows(view, view.log)) return {SpaceWork::kSweepLog, 0, view.log.table_bytes};
  if (view.bodies_stay) return {SpaceWork::kFlushBodies, 0, 0};
  return MoveBodies(view);
}

}  // namespace holdfast::raft
