#include "node/backup_mx/verify/verified_rows.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(VerifiedRowsTest, TheStoredFormatIsFixed) {
  const absl::Time at = absl::FromUnixSeconds(1800000000);
  EXPECT_EQ((ConfirmedAddress{at, "ann"}.Encode("ann")), "1800000000");
  EXPECT_EQ((ConfirmedAddress{at, "\"A b\""}.Encode("a b")), "1800000000 \"A b\"");
  EXPECT_EQ(ConfirmedAddress::Decode("ann", "1800000000")->spelling, "ann");
  EXPECT_EQ(ConfirmedAddress::Decode("a b", "1800000000 \"A b\"")->spelling, "\"A b\"");
  EXPECT_EQ(ConfirmedAddress::Decode("ann", "1800000000")->at, at);
  EXPECT_EQ((CatchAllCheck{at, true, "[p]"}.Encode()), "1800000000 1 [p]");
  EXPECT_TRUE(CatchAllCheck::Decode("1800000000 1 [p]")->accepts_all);
  EXPECT_EQ(CatchAllCheck::Decode("1800000000 0 [p]")->primary, "[p]");
  for (const char* const damaged : {"", "x", "12x", "99999999999999999999999"}) {
    EXPECT_FALSE(ConfirmedAddress::Decode("ann", damaged)) << damaged;
  }
  EXPECT_FALSE(CatchAllCheck::Decode("1800000000 2 [p]"));
}

TEST(VerifiedRowsTest, UnwrittenRowsAreBoundedAndSurviveAFailedWrite) {
  const auto key = [](const char* name) { return VerifiedRowKey{kVerifiedTable, "d", name}; };
  UnwrittenRows rows(2);
  rows.Add({{key("a"), "1"}, {key("b"), "1"}, {key("c"), "1"}});
  EXPECT_EQ(rows.Find(key("c")), nullptr);
  EXPECT_EQ(rows.TakeBatch(10).size(), 2U);
  EXPECT_EQ(*rows.Find(key("a")), "1");
  rows.Add({{key("a"), std::nullopt}});
  rows.RetryBatch();
  EXPECT_EQ(rows.TakeBatch(10), (VerifiedRowChanges{{key("a"), std::nullopt}, {key("b"), "1"}}));
  EXPECT_TRUE(rows.TakeBatch(10).empty());
  EXPECT_EQ(rows.Find(key("b")), nullptr);
}

}  // namespace
}  // namespace holdfast::node
