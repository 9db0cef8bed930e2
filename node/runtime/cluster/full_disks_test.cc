#include "node/runtime/cluster/full_disks.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(FullDisksTest, TheFloorIsUsedOnlyForAQuorumOrToFreeMore) {
  DiskBudget disk(1600);
  disk.EndLook(1100, 0);
  const FloorState roomy{.queue_bytes = 9000};
  const FloorState full{.below_floor = true};
  EXPECT_EQ(BodyRoom(disk, 8000, 3, {roomy, roomy}), 0);
  EXPECT_EQ(BodyRoom(disk, 8000, 5, {roomy, roomy, roomy, full}), 0);
  EXPECT_EQ(BodyRoom(disk, 8000, 3, {roomy, full}), 400);
  EXPECT_EQ(BodyRoom(disk, 8000, 3, {roomy}), 400);
  EXPECT_EQ(BodyRoom(disk, 20'000, 3, {roomy, roomy}), 400);
}

}  // namespace
}  // namespace holdfast::node
