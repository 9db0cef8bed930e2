#include "node/config/memory_limit.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "base/text.h"

namespace holdfast::node {
namespace {

class MemoryLimitTest : public testing::Test {
 protected:
  MemoryLimitTest() { Put("/proc/meminfo", "MemTotal:    1000 kB\nMemFree: 1 kB"); }
  ~MemoryLimitTest() override { std::filesystem::remove_all(root_); }

  void Put(const std::string& name, const std::string& text) const {
    const std::filesystem::path path(root_ + name);
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << text << "\n";
  }

  const std::string root_ = format("{}/memory-limit-{}", testing::TempDir(), getpid());
};

TEST_F(MemoryLimitTest, WithoutCgroupsItIsTheMachine) {
  EXPECT_EQ(ReadMemoryLimit(root_), 1'024'000u);
  EXPECT_EQ(ReadMemoryLimit(root_ + "/missing"), 0u);
}

TEST_F(MemoryLimitTest, TheLowestAncestorCountsInVersion2) {
  Put("/proc/self/cgroup", "0::/a/b");
  Put("/proc/self/mountinfo", "junk\n1 2 0:3 / /cg rw shared:4 - cgroup2 cgroup2 rw");
  Put("/cg/a/b/memory.max", "max");
  Put("/cg/other/memory.max", "1");
  EXPECT_EQ(ReadMemoryLimit(root_), 1'024'000u);
  Put("/cg/a/memory.max", "900");
  EXPECT_EQ(ReadMemoryLimit(root_), 900u);
  Put("/cg/a/b/memory.high", "800");
  EXPECT_EQ(ReadMemoryLimit(root_), 800u);
  Put("/cg/memory.max", "700");
  EXPECT_EQ(ReadMemoryLimit(root_), 700u);
}

TEST_F(MemoryLimitTest, AContainerSeesASubtreeOfVersion1) {
  Put("/proc/self/cgroup", "5:pids:/\n4:cpu,memory:/docker/x/y\n0::/");
  Put("/proc/self/mountinfo", "1 2 0:3 /docker/x /cg rw - cgroup cgroup rw,cpu,memory");
  Put("/cg/memory.limit_in_bytes", "9223372036854771712");
  EXPECT_EQ(ReadMemoryLimit(root_), 1'024'000u);
  Put("/cg/y/memory.limit_in_bytes", "900");
  EXPECT_EQ(ReadMemoryLimit(root_), 900u);
  Put("/cg/memory.stat", "rss 1\nhierarchical_memory_limit 800");
  EXPECT_EQ(ReadMemoryLimit(root_), 800u);
}

}  // namespace
}  // namespace holdfast::node
