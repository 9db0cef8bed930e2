#include "smtp/dns/server_order.h"

#include <gtest/gtest.h>

#include <optional>

namespace holdfast::smtp {
namespace {

using Verdict = ServerOrder::Verdict;

constexpr std::optional<size_t> kNobody = std::nullopt;

absl::Duration At(double seconds) { return absl::Seconds(seconds); }

// Names of the house are known to the first server only: the second must not deny them.
TEST(ServerOrderTest, NoSuchNameIsAnAnswer) {
  ServerOrder order({false, false}, {});
  EXPECT_EQ(order.Next(At(0)), 0u);
  EXPECT_EQ(order.Next(At(0)), kNobody);
  EXPECT_EQ(order.Decided(At(0)), kNobody);
  order.OnAnswer(0, Verdict::kNothing);
  EXPECT_EQ(order.Decided(At(0.1)), 0u);
  EXPECT_EQ(order.Next(At(60)), kNobody);
}

TEST(ServerOrderTest, AServerThatFailsIsFollowedByTheNextAtOnce) {
  ServerOrder order({false, false}, {});
  EXPECT_EQ(order.Next(At(0)), 0u);
  order.OnAnswer(0, Verdict::kUnable);
  EXPECT_EQ(order.Next(At(0.1)), 1u);
  EXPECT_EQ(order.Decided(At(0.1)), kNobody);
  order.OnAnswer(1, Verdict::kNothing);
  EXPECT_EQ(order.Decided(At(0.2)), 1u);
}

TEST(ServerOrderTest, ASilentServerHasItsTurnFirst) {
  ServerOrder order({false, false, false}, {});
  EXPECT_EQ(order.Next(At(0)), 0u);
  EXPECT_EQ(order.NextCheck(At(0)), At(5));
  EXPECT_EQ(order.Next(At(4.9)), kNobody);
  EXPECT_FALSE(order.Missed(0, At(4.9)));
  EXPECT_EQ(order.Next(At(5)), 1u);
  EXPECT_TRUE(order.Missed(0, At(5)));
  EXPECT_EQ(order.Next(At(9)), kNobody);
  // What it says later still counts.
  order.OnAnswer(0, Verdict::kRecords);
  EXPECT_EQ(order.Decided(At(9)), 0u);
}

TEST(ServerOrderTest, WhenAllFailTheLastOneSaysSo) {
  ServerOrder order({false, false}, {});
  EXPECT_EQ(order.Next(At(0)), 0u);
  EXPECT_EQ(order.Next(At(5)), 1u);
  order.OnAnswer(1, Verdict::kUnable);
  EXPECT_EQ(order.Decided(At(6)), kNobody);  // The first may still come round.
  EXPECT_EQ(order.NextCheck(At(6)), absl::InfiniteDuration());
  order.OnAnswer(0, Verdict::kUnable);
  EXPECT_EQ(order.Decided(At(10)), 1u);
}

TEST(ServerOrderTest, AServerThatAnswersNobodyCostsLittle) {
  ServerOrder order({true, false}, {});
  EXPECT_EQ(order.Next(At(0)), 0u);
  EXPECT_EQ(order.NextCheck(At(0)), At(0.3));
  EXPECT_EQ(order.Next(At(0.3)), 1u);
  order.OnAnswer(1, Verdict::kRecords);
  EXPECT_EQ(order.Decided(At(0.4)), 1u);
}

// It may have come back just now, and know the name.
TEST(ServerOrderTest, OnlyAWholeTurnOfSilenceLetsTheNextOneDenyAName) {
  ServerOrder order({true, false}, {});
  EXPECT_EQ(order.Next(At(0)), 0u);
  EXPECT_EQ(order.Next(At(0.3)), 1u);
  order.OnAnswer(1, Verdict::kNothing);
  EXPECT_EQ(order.Decided(At(0.4)), kNobody);
  EXPECT_EQ(order.NextCheck(At(0.4)), At(5));
  ServerOrder back = order;
  back.OnAnswer(0, Verdict::kRecords);
  EXPECT_EQ(back.Decided(At(0.5)), 0u);
  EXPECT_EQ(order.Decided(At(5)), 1u);
}

TEST(ServerOrderTest, OneServerIsWaitedForToTheEnd) {
  ServerOrder order({true}, {});
  EXPECT_EQ(order.Next(At(0)), 0u);
  EXPECT_EQ(order.Next(At(7)), kNobody);
  EXPECT_EQ(order.Decided(At(7)), kNobody);
  order.OnAnswer(0, Verdict::kNothing);
  EXPECT_EQ(order.Decided(At(8)), 0u);
}

}  // namespace
}  // namespace holdfast::smtp
