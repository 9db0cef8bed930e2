#include "node/admin/explain/wait_text.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

using Why = queue::PermitWait::Why;

const absl::Time kNow = absl::FromUnixSeconds(1'800'000'000);
constexpr absl::Duration kBoot = absl::Seconds(100);
const queue::LimitKey kA = queue::LimitKey::Destination("a.test");
const queue::LimitKey kHop = queue::LimitKey::NextHop("smtp.test:587");

WaitText Text(const queue::LimitKey& key, const queue::PermitWait& wait) {
  return TextOf(key, wait, kNow, kBoot);
}

TEST(WaitTextTest, SaysWhatForAndUntilWhen) {
  const WaitText rate = Text(kA, {Why::kRate, absl::Seconds(105), ""});
  EXPECT_EQ(rate.text, "waits for the rate limit of a.test until 2027-01-15T08:00:05Z");
  EXPECT_EQ(rate.waits_for, "the rate limit of a.test");
  EXPECT_EQ(rate.until, kNow + absl::Seconds(5));
  const WaitText rests = Text(kHop, {Why::kBackoff, absl::Seconds(160), "451 4.4.1 refused"});
  EXPECT_EQ(rests.text,
            "waits for next hop smtp.test:587 until 2027-01-15T08:01:00Z: 451 4.4.1 refused");
  EXPECT_EQ(rests.waits_for, "next hop smtp.test:587: 451 4.4.1 refused");
  EXPECT_EQ(rate.delay.kind(), admin::Delay::RATE_LIMIT);
  EXPECT_EQ(rests.delay.kind(), admin::Delay::BACKOFF);
  EXPECT_EQ(rests.delay.subject(), "next hop smtp.test:587");
  EXPECT_EQ(rests.delay.until().seconds(), 1'800'000'060);
  const WaitText full = Text(kHop, {Why::kConnections, kBoot, ""});
  EXPECT_EQ(full.text, "waits for the connection limit of next hop smtp.test:587");
  EXPECT_FALSE(full.until);
  EXPECT_EQ(Text(kHop, {Why::kConnections, kBoot, "421 too many"}).text,
            "waits for the connection limit of next hop smtp.test:587, which asked for fewer "
            "connections: 421 "
            "too many");
  EXPECT_EQ(Text(kA, {Why::kProbe, kBoot, "timed out"}).text,
            "waits for a.test, which is being retried: timed out");
  EXPECT_EQ(Text(kA, {}).text, "");
}

TEST(WaitTextTest, TheTimeIsNeverBeforeTheEnd) {
  const WaitText rate = Text(kA, {Why::kRate, kBoot + absl::Milliseconds(4001), ""});
  EXPECT_EQ(rate.text, "waits for the rate limit of a.test until 2027-01-15T08:00:05Z");
  EXPECT_EQ(rate.until, kNow + absl::Seconds(5));
}

TEST(WaitTextTest, MailWhoseOwnTimeComesLaterIsNotHeldUp) {
  const WaitText rate = Text(kA, {Why::kRate, absl::Seconds(105), ""});
  EXPECT_TRUE(rate.HoldsUp(kNow - absl::Hours(1), kNow));
  EXPECT_TRUE(rate.HoldsUp(kNow + absl::Seconds(4), kNow));
  EXPECT_FALSE(rate.HoldsUp(kNow + absl::Seconds(6), kNow));
  const WaitText full = Text(kA, {Why::kConnections, kBoot, ""});
  EXPECT_TRUE(full.HoldsUp(kNow, kNow));
  EXPECT_FALSE(full.HoldsUp(kNow + absl::Seconds(1), kNow));
  EXPECT_FALSE(Text(kA, {}).HoldsUp(kNow, kNow));
}

}  // namespace
}  // namespace holdfast::node
