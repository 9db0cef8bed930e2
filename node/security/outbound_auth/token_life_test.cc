#include "node/security/outbound_auth/token_life.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

using enum TokenLife::Step::Answer;

class TokenLifeTest : public testing::Test {
 protected:
  // "use", "wait" or "why not", with a "!" if it is to be fetched.
  std::string Want(const TokenLife::Want& want = {}) {
    const TokenLife::Step step = life_.OnWanted(now_, want);
    const char* const answer = step.answer == kUse    ? "use"
                               : step.answer == kWait ? "wait"
                                                      : "why not";
    return answer + std::string(step.fetch ? "!" : "");
  }
  void After(absl::Duration time) { now_ += time; }

  TokenLife life_;
  absl::Duration now_ = absl::Hours(5);
};

TEST_F(TokenLifeTest, OneFetchesAndTheOthersWait) {
  EXPECT_EQ(Want(), "wait!");
  EXPECT_EQ(Want(), "wait");
  life_.OnFetched(now_, absl::Hours(1));
  EXPECT_EQ(Want(), "use");
  EXPECT_EQ(life_.Number(now_), 1u);
}

TEST_F(TokenLifeTest, ItIsRenewedBeforeItsEndWhileLoginsGoOn) {
  Want();
  life_.OnFetched(now_, absl::Hours(1));
  After(absl::Minutes(44));
  EXPECT_EQ(Want(), "use");
  After(absl::Minutes(2));
  EXPECT_EQ(Want(), "use!");
  EXPECT_EQ(Want(), "use");
  life_.OnNotFetched(now_, 1);
  After(absl::Seconds(59));
  EXPECT_EQ(Want(), "use") << "not more than once a minute";
  After(absl::Seconds(1));
  EXPECT_EQ(Want(), "use!");
  life_.OnFetched(now_, absl::Hours(1));
  EXPECT_EQ(life_.Number(now_), 2u);
}

TEST_F(TokenLifeTest, WithoutOneTheClusterAsksOnceAMinute) {
  Want();
  life_.OnNotFetched(now_, 3);
  EXPECT_EQ(Want(), "why not");
  After(absl::Minutes(3) - absl::Seconds(1));
  EXPECT_EQ(Want(), "why not");
  After(absl::Seconds(1));
  EXPECT_EQ(Want(), "wait!");
}

TEST_F(TokenLifeTest, NewSecretsAndOperatorTestsSkipTheBackoff) {
  Want({.secrets = "1"});
  life_.OnNotFetched(now_, 1);
  EXPECT_EQ(Want({.secrets = "1"}), "why not");
  EXPECT_EQ(Want({.secrets = "2"}), "wait!");
  life_.OnNotFetched(now_, 1);
  EXPECT_EQ(Want({.secrets = "2", .by_person = true}), "wait!");
  life_.OnFetched(now_, absl::Hours(1));
  EXPECT_EQ(Want({.secrets = "2", .by_person = true}), "wait!") << "who asks wants to see it";
  EXPECT_EQ(Want({.secrets = "2"}), "use");
}

TEST_F(TokenLifeTest, ARefreshTokenThatAnotherNodeReplacedIsNoReasonToAsk) {
  Want({.secrets = "1"});
  life_.OnFetched(now_, absl::Hours(1));
  EXPECT_EQ(Want({.secrets = "2"}), "use");
}

TEST_F(TokenLifeTest, ARefusedTokenIsReplacedOnceIfItIsNotFresh) {
  Want();
  life_.OnFetched(now_, absl::Hours(1));
  EXPECT_FALSE(life_.IsOld(now_, 1)) << "a fresh one: it isn't the token";
  EXPECT_EQ(Want({.refused = 1}), "use");
  After(absl::Minutes(10));
  EXPECT_TRUE(life_.IsOld(now_, 1));
  EXPECT_EQ(Want({.refused = 1}), "wait!");
  EXPECT_EQ(Want(), "use") << "others were not refused";
  life_.OnFetched(now_, absl::Hours(1));
  EXPECT_EQ(Want({.refused = 1}), "use");
  EXPECT_FALSE(life_.IsOld(now_, 2));
}

TEST_F(TokenLifeTest, ATokenThatEndedDuringTheLoginIsNoRefusalOfTheUser) {
  Want();
  life_.OnFetched(now_, absl::Seconds(20));
  EXPECT_FALSE(life_.IsOld(now_, 1));
  After(absl::Seconds(20));
  EXPECT_TRUE(life_.IsOld(now_, 1));
  EXPECT_EQ(Want({.refused = 1}), "wait!");
}

TEST_F(TokenLifeTest, NoLoginBeginsWithATokenThatIsAboutToEnd) {
  Want();
  life_.OnFetched(now_, absl::Seconds(20));
  After(absl::Seconds(19));
  EXPECT_EQ(life_.Number(now_), 0u);
  EXPECT_EQ(Want(), "wait!");
}

}  // namespace
}  // namespace holdfast::node
