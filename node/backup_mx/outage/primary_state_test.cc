#include "node/backup_mx/outage/primary_state.h"

#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::node {
namespace {

TEST(PrimaryStateTest, EveryFieldSurvivesItsRow) {
  const auto at = [](int second) { return absl::FromUnixSeconds(second); };
  const PrimaryState state{PrimaryPhase::kReturning,
                           at(1),
                           at(2),
                           at(3),
                           at(4),
                           at(5),
                           at(6),
                           true,
                           {7},
                           {{"a.test", {at(8), at(9), "reason"}}},
                           "error",
                           true,
                           {10},
                           {11},
                           {{OutageNotice::Kind::kPaused, at(12), at(13), {14}, "detail"}},
                           {{"b.test", {at(15), "fault", 16}}},
                           {{17, at(18)}},
                           {19, false},
                           at(20)};
  EXPECT_EQ(DecodePrimaryState(EncodePrimaryState(state)), state);
  EXPECT_EQ(DecodePrimaryState(EncodePrimaryState({})), PrimaryState());
  EXPECT_FALSE(DecodePrimaryState("\xFF\xFF"));
  EXPECT_EQ(NameHash("a"), 0xAF63DC4C8601EC8CU);
}

TEST(PrimaryStateTest, ClassifiesDeferrals) {
  const auto kind_of = [](uint32_t code, std::string_view enhanced, std::string_view text) {
    return ClassifyDeferral(smtp::RecordedReply(code, enhanced, text), {}).kind;
  };
  EXPECT_EQ(kind_of(450, "4.1.8", "Sender address rejected"), DeferralKind::kMailbox);
  EXPECT_EQ(kind_of(454, "4.7.1", "Relay access denied"), DeferralKind::kRelay);
  const std::string remarked = format("no such user / {}", kGuardRemark);
  EXPECT_EQ(kind_of(0, "4.4.1", "refused"), DeferralKind::kUnreachable);
  EXPECT_EQ(kind_of(421, "4.7.0", "closing"), DeferralKind::kUnreachable);
  EXPECT_EQ(kind_of(451, "4.3.0", "lookup failure"), DeferralKind::kBroken);
  EXPECT_EQ(kind_of(452, "4.2.2", "full"), DeferralKind::kMailbox);
  EXPECT_EQ(kind_of(550, "4.1.1", remarked), DeferralKind::kRefused);
  EXPECT_EQ(kind_of(550, "4.1.1", "deferred by a reply rule"), DeferralKind::kOther);
  EXPECT_EQ(kind_of(450, "4.1.1", remarked), DeferralKind::kOther);
}

TEST(PrimaryStateTest, TheRampStartsWithTwoConnectionsAndDoubles) {
  const absl::Time from = absl::FromUnixSeconds(1000);
  const auto after = [from](int seconds) {
    return RampConnections(from, from + absl::Seconds(seconds), absl::Seconds(10));
  };
  EXPECT_EQ(after(-30), 2U);
  EXPECT_EQ(after(9), 2U);
  EXPECT_EQ(after(10), 4U);
  EXPECT_EQ(after(35), 16U);
  EXPECT_EQ(after(90), std::nullopt);
  EXPECT_EQ(RampConnections(kNotYet, from, absl::Seconds(10)), std::nullopt);
}

}  // namespace
}  // namespace holdfast::node
