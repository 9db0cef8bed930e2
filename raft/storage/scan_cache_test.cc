#include "raft/storage/scan_cache.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "base/random.h"
#include "base/text.h"

namespace holdfast::raft {
namespace {

class ScanCacheTest : public testing::Test {
 protected:
  ScanEnd ScanRows(std::string_view from, std::string_view to, const StateReader::Visitor& visit) {
    ScanEnd end;
    for (auto row = rows_.lower_bound(from); row != rows_.end() && row->first < to; ++row) {
      ++end.rows;
      if (!visit(row->first, row->second)) return end;
    }
    return {end.rows, true};
  }
  // Up to `count` rows, and how the scan ended.
  std::string Read(const std::string& from, const std::string& to, uint64_t count, bool cached) {
    std::string text;
    const auto visit = [&](std::string_view key, std::string_view value) {
      text += holdfast::format("{}={} ", key, value);
      return --count > 0;
    };
    const auto store = [&](std::string_view start, const StateReader::Visitor& visitor) {
      ++seeks_;
      return ScanRows(start, to, visitor);
    };
    const ScanEnd end =
        cached ? *cache_.Scan(from, to, store, visit, kBytesMax) : ScanRows(from, to, visit);
    return holdfast::format("{}{} {}", text, end.rows, end.complete);
  }

  static constexpr uint64_t kBytesMax = 2000;
  std::map<std::string, std::string, std::less<>> rows_;
  ScanCache cache_;
  int seeks_ = 0;
};

TEST_F(ScanCacheTest, AListThatIsConsumedFromItsFrontNeedsFewSeeks) {
  for (int i = 100; i < 190; ++i) rows_[std::to_string(i)] = "v";
  for (int i = 100; i < 190; ++i) {
    const std::string key = std::to_string(i);
    EXPECT_EQ(Read(key, "2", 1, true), key + "=v 1 false");
    rows_.erase(key);
    cache_.OnChange(key, /*is_deleted=*/true);
  }
  EXPECT_EQ(seeks_, 10);
  EXPECT_EQ(cache_.bytes(), 0u);
}

TEST_F(ScanCacheTest, AlwaysShowsWhatTheStoreHas) {
  Random rng(5);
  const auto any_key = [&rng] { return std::to_string(rng.Below(200)); };
  for (int step = 0; step < 10'000; ++step) {
    const std::string key = any_key();
    if (rng.OneIn(4)) {
      const bool deletes = rng.OneIn(2);
      rows_[key] = rng.OneIn(30) ? std::string(300, 'x') : std::to_string(step);
      if (deletes) rows_.erase(key);
      cache_.OnChange(key, deletes);
    }
    if (rng.OneIn(50)) cache_.Trim(kBytesMax);
    const std::string from = any_key();
    const std::string to = any_key();
    const uint64_t count = 1 + rng.Below(6);
    ASSERT_EQ(Read(from, to, count, true), Read(from, to, count, false)) << step;
    ASSERT_LT(cache_.bytes(), 2 * kBytesMax);
  }
}

}  // namespace
}  // namespace holdfast::raft
