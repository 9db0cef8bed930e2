#include "raft/storage/space_plan.h"

#include <gtest/gtest.h>

namespace holdfast::raft {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;

// A backlog of 100 blobs with 640 bodies each, 6.25 GiB, on a disk with room.
SpaceView Backlog() {
  SpaceView view;
  view.free_bytes = 100'000 * kMiB;
  view.bodies.table_bytes = 6 * kMiB;
  view.bodies.rows = 64'000;
  view.blobs.assign(100, BlobSpace{64 * kMiB, 0});
  return view;
}

TEST(SpacePlanTest, ABacklogThatStaysIsLeftAlone) {
  EXPECT_EQ(PlanSpace(SpaceView{}).work, SpaceWork::kNone);
  EXPECT_EQ(PlanSpace(Backlog()).work, SpaceWork::kNone);
  SpaceView view = Backlog();
  view.is_short = view.is_quiet = true;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kNone);
}

TEST(SpacePlanTest, WhatLeftIsSweptOutOnceItIsWorthTheFlush) {
  SpaceView view = Backlog();
  view.unflushed_body_bytes = 200 * kMiB;
  view.last_flush_bytes = 300 * kMiB;
  view.bodies.ended = 2000;  // 200 MiB: half of what a flush would now write needlessly.
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kNone);
  view.bodies.ended = 4100;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kSweepBodies);
  view.bodies.ended = 100;  // 10 MiB.
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kNone);
  view.is_quiet = true;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kSweepBodies);
  view.is_quiet = false;
  view.is_short = true;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kSweepBodies);
}

TEST(SpacePlanTest, SweepsRestTheLongerTheMoreTheyWrite) {
  SpaceView view = Backlog();
  view.bodies.ended = 32'000;
  view.bodies.since_sweep = absl::Seconds(14);
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kNone);
  view.bodies.since_sweep = absl::Seconds(15);
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kSweepBodies);
  view.bodies.table_bytes = 200 * kMiB;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kNone);
  view.is_short = true;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kSweepBodies);
}

TEST(SpacePlanTest, BlobsMoveInSmallPartsOnceEnoughIsDead) {
  SpaceView view = Backlog();
  for (BlobSpace& blob : view.blobs) blob.dead = 7 * kMiB;  // An eighth of the live bytes.
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kNone);
  for (BlobSpace& blob : view.blobs) blob.dead = 14 * kMiB;
  const SpacePlan plan = PlanSpace(view);
  EXPECT_EQ(plan.work, SpaceWork::kMoveBodies);
  EXPECT_EQ(plan.blobs, 8u);
  EXPECT_EQ(plan.needed_bytes, 8 * 50 * kMiB);  // A sixteenth of all.
  view.last_move = absl::Seconds(10);
  view.since_move = absl::Seconds(29);
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kNone);
  view.since_move = absl::Seconds(30);
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kMoveBodies);
}

TEST(SpacePlanTest, ADrainingBacklogIsMovedOnlyIfSpaceIsShort) {
  SpaceView view = Backlog();
  for (BlobSpace& blob : view.blobs) blob.dead = 14 * kMiB;
  view.since_shrinking = absl::ZeroDuration();
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kNone);
  view.is_short = true;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kMoveBodies);
  view.is_short = false;
  view.since_shrinking = absl::Hours(1);
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kMoveBodies);
}

TEST(SpacePlanTest, ALargeDrainingBacklogIsSweptLessOftenUnlessSpaceIsShort) {
  SpaceView view = Backlog();
  view.bodies.table_bytes = 30 * kMiB;
  view.bodies.ended = 10'000;
  view.bodies.since_sweep = absl::Seconds(20);
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kSweepBodies);
  view.since_shrinking = view.bodies.since_sweep;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kNone);
  view.is_short = true;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kSweepBodies);
  view.is_short = false;
  view.since_shrinking = view.bodies.since_sweep = absl::Minutes(2);
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kSweepBodies);
}

TEST(SpacePlanTest, AFullDiskMovesForLessAndOnlyIntoSpaceThatIsThere) {
  SpaceView view = Backlog();
  view.is_short = true;
  for (BlobSpace& blob : view.blobs) blob.dead = 2 * kMiB;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kMoveBodies);
  view.free_bytes = 100 * kMiB;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kNone);
  view.free_bytes = 200 * kMiB;
  const SpacePlan fits = PlanSpace(view);
  EXPECT_EQ(fits.work, SpaceWork::kMoveBodies);
  EXPECT_EQ(fits.blobs, 1u);
}

TEST(SpacePlanTest, MemoryGoesToTheDiskWhenItIsQuietOrTheLogIsInTheWay) {
  SpaceView view = Backlog();
  view.unflushed_bytes = 100 * kMiB;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kNone);
  view.is_quiet = true;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kFlushAll);
  view.since_flush = absl::Seconds(1);
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kNone);
  view.bodies_stay = true;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kFlushBodies);
  view.log_is_held = true;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kFlushRest);
}

TEST(SpacePlanTest, RowsAreSweptWhenNoWritesDoIt) {
  SpaceView view = Backlog();
  view.state.table_bytes = 20 * kMiB;
  view.state.rows = 100'000;
  view.state.ended = 90'000;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kNone);
  view.is_quiet = true;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kSweepState);
  view.state.ended = 1000;
  EXPECT_EQ(PlanSpace(view).work, SpaceWork::kNone);
}

}  // namespace
}  // namespace holdfast::raft
