#include "node/runtime/store/free_space.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

constexpr uint64_t kUncounted = std::numeric_limits<uint64_t>::max();
constexpr uint64_t kPlenty = uint64_t{1} << 40;

TEST(FreeSpaceTest, ADiskHasSome) {
  const absl::StatusOr<FreeSpace> free = FreeSpaceOf("/proc/self");
  ASSERT_TRUE(free.ok()) << free.status();
  EXPECT_EQ(free->bytes, 0u);  // And it counts no files.
  EXPECT_EQ(free->files, kUncounted);
  EXPECT_TRUE(absl::IsUnavailable(FreeSpaceOf("/nowhere/at/all").status()));
}

TEST(FreeSpaceTest, OpeningTakesBytesAndFiles) {
  EXPECT_TRUE(CheckSpaceToOpen("d", {kPlenty, 1000}).ok());
  EXPECT_TRUE(CheckSpaceToOpen("d", {kPlenty, kUncounted}).ok());
  EXPECT_NE(Message(CheckSpaceToOpen("d", {kPlenty, 0})).find("inodes"), std::string::npos);
  EXPECT_NE(Message(CheckSpaceToOpen("d", {0, 1000})).find("64 MiB"), std::string::npos);
}

}  // namespace
}  // namespace holdfast::node
