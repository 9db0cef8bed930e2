// A share of seeds is clean, with faults that did happen. That they find bugs: host_bugs_test.
#include <gtest/gtest.h>

#include "base/log.h"
#include "tests/sim/host_sim.h"

namespace holdfast::raft_test {
namespace {

TEST(HostSimTest, EqualSeedsGiveEqualRuns) {
  SetLogLevel(LogLevel::kError);
  HostSimOptions options;
  uint64_t last_hash = 0;
  for (options.seed = 1; options.seed <= 5; ++options.seed) {
    const HostSimResult first = RunHostSim(options);
    const HostSimResult second = RunHostSim(options);
    EXPECT_EQ(first.error, "");
    EXPECT_EQ(first.hash, second.hash);
    EXPECT_NE(first.hash, last_hash);
    last_hash = first.hash;
  }
}

TEST(HostSimTest, EqualSeedsGiveEqualRunsWithAimToo) {
  SetLogLevel(LogLevel::kError);
  HostSimOptions options;
  options.aim = HostSimOptions::Aim::kAlways;
  for (options.seed = 1; options.seed <= 3; ++options.seed) {
    EXPECT_EQ(RunHostSim(options).hash, RunHostSim(options).hash);
  }
}

// Fresh seeds of CI have such faults now and then; the seeds before have none.
TEST(HostSimTest, SomeSeedsAim) {
  SetLogLevel(LogLevel::kError);
  HostSimOptions options;
  options.seconds = 12;
  int aimed = 0;
  constexpr int kSeeds = 12;
  const uint64_t first = HostSimOptions::kMembersFromSeed;
  for (options.seed = first; options.seed < first + kSeeds; ++options.seed) {
    aimed += RunHostSim(options).aimed > 0;
  }
  EXPECT_GT(aimed, 0);
  EXPECT_LT(aimed, kSeeds);
}

TEST(HostSimTest, KeepsItsPromisesUnderFaults) {
  SetLogLevel(LogLevel::kError);
  HostSimOptions options;
  HostSimResult sum;
  for (options.seed = 1; options.seed <= 40; ++options.seed) {
    const HostSimResult result = RunHostSim(options);
    EXPECT_EQ(result.error, "") << "ops/dev sim --floor host --seed " << options.seed;
    sum.elected += result.elected;
    sum.crashes += result.crashes;
    sum.elided += result.elided;
    sum.installed += result.installed;
    sum.acknowledged += result.acknowledged;
    sum.reads += result.reads;
  }
  // The faults did happen, and so did the work.
  EXPECT_GT(sum.elected, 100u);
  EXPECT_GT(sum.crashes, 100u);
  EXPECT_GT(sum.elided, 100u);
  EXPECT_GT(sum.installed, 10u);
  EXPECT_GT(sum.acknowledged, 10'000u);
  EXPECT_GT(sum.reads, 1000u);
}

TEST(HostSimTest, KeepsItsPromisesUnderFaultsThatAim) {
  SetLogLevel(LogLevel::kError);
  HostSimOptions options;
  options.aim = HostSimOptions::Aim::kAlways;
  HostSimResult sum;
  for (options.seed = 1; options.seed <= 20; ++options.seed) {
    const HostSimResult result = RunHostSim(options);
    EXPECT_EQ(result.error, "") << "ops/dev sim --floor host --aim 1 --seed " << options.seed;
    sum.aimed += result.aimed;
    sum.found_out += result.found_out;
  }
  EXPECT_GT(sum.aimed, 20u);
  EXPECT_GT(sum.found_out, 5u);
}

TEST(HostSimTest, KeepsItsPromisesWhenLostLeadersAreLeft) {
  SetLogLevel(LogLevel::kError);
  HostSimOptions options;
  options.leaves = HostSimOptions::Leaves::kAlways;
  uint64_t left = 0;
  for (options.seed = 1; options.seed <= 20; ++options.seed) {
    const HostSimResult result = RunHostSim(options);
    EXPECT_EQ(result.error, "") << "ops/dev sim --floor host --leaves 1 --seed " << options.seed;
    left += result.left;
  }
  EXPECT_GT(left, 100u);
}

TEST(HostSimTest, LeasesAndReadsAreSafeWhenALiveLeadersConnectionsAreReset) {
  SetLogLevel(LogLevel::kError);
  HostSimOptions options;
  options.resets = true;
  options.leaves = HostSimOptions::Leaves::kAlways;
  uint64_t overlaps = 0;
  for (options.seed = 1; options.seed <= 15; ++options.seed) {
    const HostSimResult result = RunHostSim(options);
    EXPECT_EQ(result.error, "") << "ops/dev sim --floor host --resets 1 --leaves 1 --seed "
                                << options.seed;
    overlaps += result.overlaps;
  }
  EXPECT_GT(overlaps, 5u);
}

TEST(HostSimTest, KeepsItsPromisesWhileMembersChange) {
  SetLogLevel(LogLevel::kError);
  HostSimOptions options;
  options.members = HostSimOptions::Members::kChange;
  HostSimResult sum;
  for (options.seed = 1; options.seed <= 30; ++options.seed) {
    const HostSimResult result = RunHostSim(options);
    EXPECT_EQ(result.error, "") << "ops/dev sim --floor host --members 1 --seed " << options.seed;
    sum.changes += result.changes;
    sum.installed += result.installed;
    sum.acknowledged += result.acknowledged;
  }
  EXPECT_GT(sum.changes, 150u);
  EXPECT_GT(sum.installed, 100u);
  EXPECT_GT(sum.acknowledged, 5'000u);
}

}  // namespace
}  // namespace holdfast::raft_test
