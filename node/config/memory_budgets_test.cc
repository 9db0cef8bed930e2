#include "node/config/memory_budgets.h"

#include <gtest/gtest.h>

#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

ConfigResult<NodeSettings> ReadWithMemory(uint64_t mebibytes, std::string_view text = "") {
  auto result = ReadNodeConfig(text, {.check_files = false, .memory_limit_bytes = mebibytes << 20});
  EXPECT_EQ(result.ProblemText("f"), "");
  return result;
}

TEST(MemoryBudgetsTest, ALargeOrUnknownLimitKeepsTheDefaults) {
  for (const uint64_t limit : {0, 3072, 1 << 20}) {
    const NodeSettings settings = ReadWithMemory(limit).settings;
    EXPECT_EQ(settings.storage.body_memtable_bytes, StorageSettings().body_memtable_bytes);
    EXPECT_EQ(ScaledBudget(settings, 100, 1), 100u);
  }
}

TEST(MemoryBudgetsTest, DefaultsFitDownToTheMinimum) {
  for (const uint64_t limit : {256, 300, 512, 1024, 2048}) {
    const auto read = ReadWithMemory(limit, "api { address: '127.0.0.1:8025' }");
    const NodeSettings& settings = read.settings;
    EXPECT_EQ(ProblemLines(read.warnings, "f"), "");
    EXPECT_LT(5 * settings.storage.body_memtable_bytes + settings.storage.cache_bytes +
                  settings.sessions.memory_bytes_max + settings.attempts.memory_bytes_max +
                  settings.api->memory_bytes_max,
              (limit << 20) * 2 / 3);
    EXPECT_GE(settings.api->memory_bytes_max, 32u << 20);
  }
  EXPECT_EQ(ReadWithMemory(255).warnings.size(), 1u);
}

TEST(MemoryBudgetsTest, AnExplicitSettingStaysAndIsReportedIfItCannotFit) {
  constexpr char kText[] = "\nsessions { memory_bytes_max: 536870912 }";
  const auto fits = ReadWithMemory(1024, kText);
  EXPECT_TRUE(fits.warnings.empty());
  EXPECT_LT(fits.settings.storage.cache_bytes, ReadWithMemory(1024).settings.storage.cache_bytes);
  const auto too_large = ReadWithMemory(512, kText);
  EXPECT_EQ(too_large.settings.sessions.memory_bytes_max, 512u << 20);
  ASSERT_EQ(too_large.warnings.size(), 1u);
  EXPECT_EQ(too_large.warnings[0].line, 2);
  EXPECT_TRUE(too_large.warnings[0].text.starts_with("sessions.memory_bytes_max does not fit"));
}

TEST(MemoryBudgetsTest, AnExplicitSettingDoesNotStarveTheOthers) {
  const auto read = ReadWithMemory(4096, "storage { body_memtable_bytes: 800000000 }");
  EXPECT_EQ(read.settings.sessions.memory_bytes_max, 64u << 20);
  EXPECT_EQ(read.warnings.size(), 1u);
}

}  // namespace
}  // namespace holdfast::node
