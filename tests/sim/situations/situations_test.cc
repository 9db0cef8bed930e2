// The benchmark is right in its bounds, receivers and verdicts, and delivery meets its targets.
#include <gtest/gtest.h>

#include <algorithm>

#include "base/log.h"
#include "base/random.h"
#include "tests/sim/situations/targets.h"

namespace holdfast::raft_test {
namespace {

Situation NamedSituation(const std::string& name) {
  const std::vector<Situation> all = Situation::Named();
  return all.at(std::ranges::find(all, name, &Situation::name) - all.begin());
}

double BoundOf(const std::string& name, size_t flow = 0) {
  return TargetsOf(NamedSituation(name)).at(flow).bound;
}

TEST(SituationBoundTest, EqualsTheTimeByHand) {
  // Of the message at 95 %, less the time at which it is submitted.
  EXPECT_NEAR(BoundOf("ceiling"), 3800 * 0.56 / 20 - 7.6, 1);
  EXPECT_NEAR(BoundOf("throttled-sender"), 950 - 10 - 1.9, 1);
  EXPECT_NEAR(BoundOf("throttled-sender", 2), 0.45, 0.1);
  EXPECT_NEAR(BoundOf("account"), (81 - 30) / 0.5, 1);
  EXPECT_NEAR(BoundOf("quota"), 150 + (1045 - 600) * 0.36 / 60 - 2.1, 1);
  EXPECT_NEAR(BoundOf("greylisting"), 300 + 380 * 0.36 / 60 - 0.8, 1);
}

TEST(SituationBoundTest, IsFiniteForDrawnSituations) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    for (const FlowTarget& target : TargetsOf(Situation::Draw(seed))) {
      EXPECT_LT(target.bound, 1200) << Situation::Draw(seed).Describe();
    }
  }
}

TEST(SituationVerdictTest, TheBestSenderMeetsTheTargetsAndALateOneDoesNot) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    const Situation situation = Situation::Draw(seed);
    const std::vector<FlowTarget> targets = TargetsOf(situation);
    SituationRun run{.arrivals = BestArrivals(situation), .seconds = 5000};
    EXPECT_LT(Compare(situation, targets, run).time_ratio, 1) << situation.Describe();
    for (double& arrival : run.arrivals.back()) arrival += targets.back().allowed;
    EXPECT_GT(Compare(situation, targets, run).time_ratio, 1) << situation.Describe();
    std::ranges::fill(run.arrivals.back(), INFINITY);
    EXPECT_GT(Compare(situation, targets, run).time_ratio, 1) << situation.Describe();
  }
}

TEST(SituationVerdictTest, RefusalsCountOnceTheFirstCouldBeKnown) {
  const Situation situation = NamedSituation("quota");
  SituationRun run{.arrivals = BestArrivals(situation), .refusals = {{{1, std::vector(60, 5.0)}}}};
  EXPECT_EQ(Compare(situation, TargetsOf(situation), run).reply_ratio, 0);
  run.refusals[0][1].resize(120, 6.0);
  EXPECT_GT(Compare(situation, TargetsOf(situation), run).reply_ratio, 1);
}

SituationVerdict Judge(const Situation& situation) {
  SetLogLevel(LogLevel::kError);
  const std::vector<FlowTarget> targets = TargetsOf(situation);
  const SituationRun run = RunSituation(situation, SecondsToRun(situation, targets));
  EXPECT_EQ(run.error, "") << situation.name;
  SituationVerdict verdict = Compare(situation, targets, run);
  verdict.text = situation.Describe() + verdict.text;
  for (size_t flow = 0; flow < targets.size(); ++flow) {
    const double seconds = TimeOfFlow(situation.flows[flow], run.arrivals[flow]);
    if (!targets[flow].is_limited && !situation.flows[flow].is_bulk) {
      EXPECT_LE(seconds, targets[flow].allowed) << verdict.text;
    }
    // The receivers enforce their limits, so a flow alone beats its bound at most by the rounding.
    if (targets.size() == 1 && targets[flow].is_limited && situation.nodes > 1) {
      EXPECT_GT(seconds, targets[flow].bound - 1) << verdict.text;
    }
  }
  return verdict;
}

TEST(SituationRunTest, NamedSituationsMeetTheirTargets) {
  for (const char* name : {"deferred-bulk", "failing-dkim", "ending-rate", "quota", "account",
                           "start-50", "greylisting"}) {
    const SituationVerdict verdict = Judge(NamedSituation(name));
    EXPECT_LE(verdict.time_ratio, 1) << verdict.text;
    EXPECT_LE(verdict.reply_ratio, 1) << verdict.text;
  }
}

TEST(SituationRunTest, TwoLimitedSendersDelayNoThird) {
  const SituationVerdict verdict = Judge(NamedSituation("two-senders"));
  EXPECT_LE(verdict.time_ratio, 1) << verdict.text;
}

// Several limits with one reply look like a limit of the address, which must not be held for long.
TEST(SituationRunTest, SendersWithLimitsOfTheirOwnDelayAnotherMailingBriefly) {
  SetLogLevel(LogLevel::kError);
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    Random random(seed);
    Situation situation{.name = "limited senders", .seed = seed};
    const size_t senders = random.Between(3, 7);
    situation.flows.push_back(
        {.sender = senders, .is_bulk = true, .messages = 500, .start = 15 + 25 * random.Unit()});
    for (size_t sender = 0; sender < senders; ++sender) {
      situation.flows.push_back({.sender = sender,
                                 .domain = random.Below(2),
                                 .is_bulk = true,
                                 .messages = 200,
                                 .start = 3 * random.Unit()});
      situation.limits.push_back({.scope = ReceiverLimit::Scope::kSenderDomain,
                                  .subject = sender,
                                  .reply = "421 4.7.28 Unusual rate of mail from your DKIM domain",
                                  .rate = 0.5 + 3 * random.Unit(),
                                  .burst = 5 + 15 * random.Unit()});
    }
    const SituationRun run = RunSituation(situation, /*seconds_max=*/130);
    EXPECT_LE(TimeOfFlow(situation.flows[0], run.arrivals[0]), 30)
        << "seed " << seed << ", " << senders << " senders";
  }
}

// Replies meet their target less often than times: see tests/sim/README.md.
TEST(SituationRunTest, MostDrawnSituationsMeetTheirTargets) {
  int in_time = 0;
  int in_replies = 0;
  std::string missed;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    const SituationVerdict verdict = Judge(Situation::Draw(seed));
    in_time += verdict.time_ratio <= 1 ? 1 : 0;
    in_replies += verdict.reply_ratio <= 1 ? 1 : 0;
    if (std::max(verdict.time_ratio, verdict.reply_ratio) > 1) missed += verdict.text;
  }
  EXPECT_GE(in_time, 18) << missed;
  EXPECT_GE(in_replies, 15) << missed;
}

}  // namespace
}  // namespace holdfast::raft_test
