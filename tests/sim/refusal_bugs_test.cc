// Each check of the simulation of servers that refuse mail can fail.
#include <gtest/gtest.h>

#include "base/log.h"
#include "tests/sim/refusal_sim.h"

namespace holdfast::raft_test {
namespace {

class RefusalBugsTest : public testing::Test {
 protected:
  using Refused = RefusalScenario::Refused;
  using Route = RefusalScenario::Route;
  static constexpr RemoteStep::Stage kDot = RemoteStep::Stage::kDot;
  static constexpr char kSpam[] = "550 5.7.1 Message rejected as spam";

  RefusalBugsTest() { SetLogLevel(LogLevel::kError); }

  static void ExpectErrorOnlyWith(const RefusalSimOptions& options, const RefusalScenario& scenario,
                                  const char* part) {
    EXPECT_EQ(RunRefusalSim(scenario).error, "");
    EXPECT_PRED_FORMAT2(testing::IsSubstring, part, RunRefusalSim(scenario, options).error);
  }
};

TEST_F(RefusalBugsTest, FindsBouncesAtABlockedAccount) {
  ExpectErrorOnlyWith({.pause_when_refused = false},
                      {.reply = "550 User has exceeded outgoing email quota"},
                      "bounces without evidence");
}

TEST_F(RefusalBugsTest, FindsBouncesOfAnInterceptedNode) {
  ExpectErrorOnlyWith(
      {.pause_when_refused = false},
      {.refused = Refused::kOneNode, .route = Route::kMx, .stage = kDot, .reply = kSpam},
      "bounces without evidence");
}

TEST_F(RefusalBugsTest, FindsBouncesOfAQuietInterceptedNode) {
  ExpectErrorOnlyWith({.pause_when_refused = false},
                      {.refused = Refused::kOneNode,
                       .route = Route::kMx,
                       .reply = "550 5.1.1 User unknown",
                       .gap = absl::Minutes(6),
                       .receivers = 1},
                      "bounces without evidence");
}

TEST_F(RefusalBugsTest, FindsAnEndlessSeriesOfUnknownRecipients) {
  ExpectErrorOnlyWith({.pause_when_refused = false},
                      {.reply = "550 5.1.1 User unknown", .gap = absl::Seconds(1)},
                      "a series of bounces");
}

TEST_F(RefusalBugsTest, FindsACauseThatNothingNames) {
  ExpectErrorOnlyWith({.pause_when_refused = false}, {.reply = "450 Zukalo"},
                      "no record or problem");
}

TEST_F(RefusalBugsTest, FindsAMissingDelayDsn) {
  ExpectErrorOnlyWith(
      {.pause_when_refused = false},
      {.refused = Refused::kOneMessage, .stage = kDot, .reply = kSpam, .is_quiet = true},
      "one delay DSN");
}

TEST_F(RefusalBugsTest, FindsALateBounce) {
  ExpectErrorOnlyWith(
      {.more_policy = R"(reply_rules { match: "unknown" wait: "10m" })"},
      {.refused = Refused::kOneUser, .reply = "550 5.1.1 User unknown", .is_quiet = true},
      "no bounce within");
}

TEST_F(RefusalBugsTest, FindsARecordWithAWrongCause) {
  ExpectErrorOnlyWith(
      {.more_policy = R"(reply_rules { match: "zukalo" cause: "relaying" })"},
      {.refused = Refused::kOneMessage, .stage = kDot, .reply = "550 Zukalo", .is_quiet = true},
      "a wrong cause");
}

}  // namespace
}  // namespace holdfast::raft_test
