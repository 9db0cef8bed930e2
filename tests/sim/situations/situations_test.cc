// The benchmark itself is right: its bounds, its receivers and its verdicts.
#include <gtest/gtest.h>

#include <algorithm>

#include "base/log.h"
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

// The receivers enforce their limits, so no run beats the bound by more than the rounding.
TEST(SituationRunTest, NoLimitedFlowBeatsItsBound) {
  SetLogLevel(LogLevel::kError);
  for (const char* name : {"account", "quota", "start-50"}) {
    const Situation situation = NamedSituation(name);
    const SituationRun run = RunSituation(situation, 3600);
    EXPECT_EQ(run.error, "") << name;
    const double seconds = TimeOfFlow(situation.flows[0], run.arrivals[0]);
    EXPECT_TRUE(std::isfinite(seconds)) << name;
    EXPECT_GT(seconds, BoundOf(name) - 1) << name;
  }
}

}  // namespace
}  // namespace holdfast::raft_test
