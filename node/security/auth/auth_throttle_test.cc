#include "node/security/auth/auth_throttle.h"

#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::node {
namespace {

class AuthThrottleTest : public testing::Test {
 protected:
  static AuthThrottle::Try Of(std::string_view client, const std::string& user,
                              uint64_t version = 1) {
    return {smtp::IpAddress::Parse(client).value(), false, user, version};
  }
  // Tries a wrong password whenever the throttle allows it.
  int Guesses(const AuthThrottle::Try& one, absl::Duration how_long) {
    int guesses = 0;
    for (const absl::Time end = now_ + how_long; now_ < end; now_ += absl::Seconds(1)) {
      if (throttle_.WaitOf(one, now_) > absl::ZeroDuration()) continue;
      throttle_.OnFailure(one, now_);
      ++guesses;
    }
    return guesses;
  }

  AuthThrottle throttle_;
  absl::Time now_ = absl::FromUnixSeconds(1'700'000'000);
};

TEST_F(AuthThrottleTest, GuessingGetsSlower) {
  const auto guesser = Of("192.0.2.1", "billing");
  for (int i = 0; i < 5; ++i) {
    EXPECT_EQ(throttle_.WaitOf(guesser, now_), absl::ZeroDuration());
    throttle_.OnFailure(guesser, now_);
  }
  EXPECT_EQ(throttle_.WaitOf(guesser, now_), absl::Minutes(1));
  EXPECT_EQ(throttle_.WaitOf(Of("192.0.2.2", "billing"), now_), absl::ZeroDuration());
  EXPECT_LT(Guesses(guesser, absl::Hours(24 * 7)), 20);
  EXPECT_GT(throttle_.WaitOf(guesser, now_), absl::ZeroDuration());
  EXPECT_LE(throttle_.WaitOf(guesser, now_), absl::Hours(24));
}

TEST_F(AuthThrottleTest, WhoTriesManyUsersIsStoppedForAll) {
  for (int i = 0; i < 10; ++i) throttle_.OnFailure(Of("2001:db8::1", format("user{}", i)), now_);
  EXPECT_EQ(throttle_.WaitOf(Of("2001:db8::2", "billing"), now_), absl::Minutes(1));
  EXPECT_EQ(throttle_.WaitOf(Of("2001:db8:0:1::1", "billing"), now_), absl::ZeroDuration());
}

TEST_F(AuthThrottleTest, TheOwnerIsNeverLockedOut) {
  const auto owner = Of("192.0.2.1", "billing");
  throttle_.OnSuccess(owner, now_);
  Guesses(owner, absl::Hours(1));
  EXPECT_EQ(throttle_.WaitOf(owner, now_), absl::ZeroDuration());
}

TEST_F(AuthThrottleTest, WhoIsForgivenMayNotGuessForEver) {
  const auto one = Of("192.0.2.1", "page");
  for (int i = 0; i < 4; ++i) throttle_.OnFailure(one, now_);
  throttle_.Forgive(one, now_);
  for (int i = 0; i < 5; ++i) {
    EXPECT_EQ(throttle_.WaitOf(one, now_), absl::ZeroDuration()) << i;
    throttle_.OnFailure(one, now_);
  }
  EXPECT_EQ(throttle_.WaitOf(one, now_), absl::Minutes(1));
}

TEST_F(AuthThrottleTest, AProxyWithOneGoodClientIsOpenForOthers) {
  throttle_.OnSuccess(Of("192.0.2.1", "billing"), now_);
  for (int i = 0; i < 100; ++i) throttle_.OnFailure(Of("192.0.2.1", format("user{}", i)), now_);
  EXPECT_EQ(throttle_.WaitOf(Of("192.0.2.1", "shop"), now_), absl::ZeroDuration());
  Guesses(Of("192.0.2.1", "scanner"), absl::Hours(1));
  EXPECT_GT(throttle_.WaitOf(Of("192.0.2.1", "scanner"), now_), absl::ZeroDuration());
}

TEST_F(AuthThrottleTest, ADeviceWithAnOldPasswordStopsNobodyAndANewOneHelpsAtOnce) {
  Guesses(Of("192.0.2.1", "scanner"), absl::Hours(12));
  EXPECT_GT(throttle_.WaitOf(Of("192.0.2.1", "scanner"), now_), absl::ZeroDuration());
  EXPECT_EQ(throttle_.WaitOf(Of("192.0.2.1", "billing"), now_), absl::ZeroDuration());
  EXPECT_EQ(throttle_.WaitOf(Of("192.0.2.1", "scanner", 2), now_), absl::ZeroDuration());
}

TEST_F(AuthThrottleTest, AnAttackFromEverywhereForgetsNoOwner) {
  const auto owner = Of("192.0.2.1", "billing");
  throttle_.OnSuccess(owner, now_);
  for (size_t i = 0; i < kThrottleEntriesMax; ++i) {
    throttle_.OnFailure(Of(format("10.{}.{}.{}", i >> 16, (i >> 8) & 255, i & 255), "root"), now_);
  }
  Guesses(owner, absl::Minutes(10));
  EXPECT_EQ(throttle_.WaitOf(owner, now_), absl::ZeroDuration());
}

TEST_F(AuthThrottleTest, ANetworkThatGuessesForDaysWaitsForADay) {
  int users = 0;
  for (const absl::Time end = now_ + absl::Hours(24 * 7); now_ < end; now_ += absl::Seconds(10)) {
    const auto guess = Of("192.0.2.1", format("user{}", users));
    if (throttle_.WaitOf(guess, now_) > absl::ZeroDuration()) continue;
    throttle_.OnFailure(guess, now_);
    ++users;
  }
  EXPECT_LT(users, 30);
  EXPECT_GT(throttle_.WaitOf(Of("192.0.2.1", "billing"), now_), absl::Hours(1));
}

TEST_F(AuthThrottleTest, ALoadBalancerIsNeverStoppedForItsClients) {
  AuthThrottle::Try guess = Of("192.0.2.1", "billing");
  guess.unnamed = true;
  for (int i = 0; i < 100; ++i) {
    guess.user = format("user{}", i);
    for (int j = 0; j < 5; ++j) throttle_.OnFailure(guess, now_);
  }
  EXPECT_GT(throttle_.WaitOf(guess, now_), absl::ZeroDuration());
  guess.user = "billing";
  EXPECT_EQ(throttle_.WaitOf(guess, now_), absl::ZeroDuration());
  EXPECT_EQ(throttle_.WaitOf(Of("192.0.2.1", "billing"), now_), absl::ZeroDuration());
}

TEST_F(AuthThrottleTest, BlocksAreListedAndCleared) {
  for (int i = 0; i < 5; ++i) {
    throttle_.OnFailure(Of("192.0.2.1", "billing"), now_);
    throttle_.OnFailure(Of("2001:db8::5", "shop"), now_);
  }
  const std::vector<AuthThrottle::Block> blocks = throttle_.Blocks(now_);
  ASSERT_EQ(blocks.size(), 2U);
  EXPECT_EQ(blocks[0].network, "192.0.2.1");
  EXPECT_EQ(blocks[0].user, "billing");
  EXPECT_EQ(blocks[0].until, now_ + absl::Minutes(1));
  EXPECT_EQ(blocks[1].network, "2001:db8::/64");
  EXPECT_EQ(throttle_.Clear(Network::Parse("198.51.100.0/24"), now_), 0U);
  EXPECT_EQ(throttle_.Clear(Network::Parse("192.0.2.0/24"), now_), 1U);
  EXPECT_EQ(throttle_.Clear(Network::Parse("2001:db8::5"), now_), 1U);
  EXPECT_TRUE(throttle_.Blocks(now_).empty());
  throttle_.OnFailure(Of("192.0.2.1", "billing"), now_);
  EXPECT_TRUE(throttle_.Blocks(now_).empty()) << "it begins anew";
}

// Gossip between two throttles stops once both have the same state.
TEST_F(AuthThrottleTest, GuardsAgree) {
  AuthThrottle other;
  uint64_t told = 0;
  uint64_t heard = 0;
  const auto talk = [&] {
    size_t updates = 0;
    for (const auto& one : throttle_.Updates(&told, 100)) ++updates, other.Learn(one);
    for (const auto& one : other.Updates(&heard, 100)) ++updates, throttle_.Learn(one);
    return updates;
  };
  const auto guesser = Of("192.0.2.1", "billing");
  for (int i = 0; i < 5; ++i) throttle_.OnFailure(guesser, now_);
  EXPECT_GT(talk(), 0U);
  EXPECT_EQ(other.WaitOf(guesser, now_), absl::Minutes(1));
  other.OnFailure(Of("192.0.2.1", "billing", 2), now_);  // There is a new password.
  other.OnSuccess(Of("198.51.100.1", "billing"), now_);
  for (int i = 0; i < 3; ++i) talk();
  EXPECT_EQ(talk(), 0U);
  EXPECT_EQ(throttle_.WaitOf(guesser, now_), absl::ZeroDuration());
  for (int i = 0; i < 9; ++i) throttle_.OnFailure(Of("198.51.100.1", "billing"), now_);
  EXPECT_EQ(throttle_.WaitOf(Of("198.51.100.1", "billing"), now_), absl::ZeroDuration());
}

}  // namespace
}  // namespace holdfast::node
