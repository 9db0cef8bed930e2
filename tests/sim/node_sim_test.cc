// Whole nodes from seeds: a share of them is clean, with faults and mail that did happen, and equal
// seeds give equal runs.
#include <gtest/gtest.h>

#include <string>

#include "base/log.h"
#include "tests/sim/node_sim.h"

namespace holdfast::raft_test {
namespace {

// What must have happened, or the runs say little.
struct Happens {
  const char* what;
  uint64_t NodeSimResult::*count;
  uint64_t more_than;
};
constexpr Happens kHappens[] = {
    {"elected", &NodeSimResult::elected, 100},
    {"crashes", &NodeSimResult::crashes, 50},
    {"acknowledged", &NodeSimResult::acknowledged, 500},
    {"delivered", &NodeSimResult::delivered, 500},
    {"failed", &NodeSimResult::failed, 50},
    {"doubts", &NodeSimResult::doubts, 20},
    {"repeats", &NodeSimResult::repeats, 5},
    {"offered_again", &NodeSimResult::offered_again, 50},
    {"changes", &NodeSimResult::changes, 20},
    {"lost_disks", &NodeSimResult::lost_disks, 4},
    {"wiped", &NodeSimResult::wiped, 3},
    {"put_back", &NodeSimResult::put_back, 0},
    {"empty", &NodeSimResult::empty, 20},
    {"largest", &NodeSimResult::largest, 0},
    {"flipped_bodies", &NodeSimResult::flipped_bodies, 10},
    {"failed_syncs", &NodeSimResult::failed_syncs, 5},
    {"damaged_stores", &NodeSimResult::damaged_stores, 0},
    {"dead_disks", &NodeSimResult::dead_disks, 0},
    {"drifting", &NodeSimResult::drifting, 5},
    {"installs", &NodeSimResult::installs, 10},
    {"raises", &NodeSimResult::raises, 0},
    {"raises_refused", &NodeSimResult::raises_refused, 10},
};

// Any change of a node deals the luck anew: what is rare may then need more seeds than the first.
TEST(NodeSimTest, KeepsItsPromisesUnderFaults) {
  constexpr uint64_t kSeeds = 20;
  constexpr uint64_t kSeedsMax = 60;
  SetLogLevel(LogLevel::kError);
  NodeSimOptions options;
  NodeSimResult sum;
  const auto missing = [&sum] {
    std::string names;
    for (const Happens& one : kHappens) {
      if (sum.*one.count <= one.more_than) names += std::string(" ") + one.what;
    }
    return names;
  };
  for (options.seed = 1; options.seed <= kSeeds || !missing().empty(); ++options.seed) {
    ASSERT_LE(options.seed, kSeedsMax) << "too seldom:" << missing();
    // Lost disks are the rarest faults, and five nodes can lose more of them.
    if (options.seed > kSeeds) options.nodes = 5;
    const NodeSimResult result = RunNodeSim(options);
    ASSERT_EQ(result.error, "") << "ops/dev sim --floor node --seed " << options.seed << " --nodes "
                                << options.nodes;
    for (const Happens& one : kHappens) sum.*one.count += result.*one.count;
  }
}

TEST(NodeSimTest, RebuildsLostStores) {
  SetLogLevel(LogLevel::kError);
  NodeSimOptions options;
  uint64_t rebuilds = 0;
  for (uint64_t number = 0; number < 4; ++number) {
    options.seed = NodeSimOptions::kRebuildsFromSeed + 5 * number;
    const NodeSimResult result = RunNodeSim(options);
    ASSERT_EQ(result.error, "") << "ops/dev sim --floor node --seed " << options.seed;
    rebuilds += result.rebuilds;
  }
  EXPECT_GE(rebuilds, 4);
}

TEST(NodeSimTest, KeepsWorkingDuringPartialFailures) {
  SetLogLevel(LogLevel::kError);
  NodeSimOptions options;
  for (uint64_t kind = 1; kind <= kPartialKinds; ++kind) {
    options.partial = static_cast<PartialKind>(kind);
    for (options.seed = 1; options.seed <= 3; ++options.seed) {
      EXPECT_EQ(RunNodeSim(options).error, "")
          << "ops/dev sim --floor node --seed " << options.seed << " --partial " << kind;
    }
  }
}

TEST(NodeSimTest, PolicyReachesTwoSitesOfTwoNodes) {
  SetLogLevel(LogLevel::kError);
  NodeSimOptions options;
  options.nodes = 5;
  options.partial = PartialKind::kPolicyBehindLink;
  for (options.seed = 1; options.seed <= 4; ++options.seed)
    EXPECT_EQ(RunNodeSim(options).error, "") << "seed " << options.seed;
}

TEST(NodeSimTest, TablesStayWholeAndEqualUnderFaults) {
  SetLogLevel(LogLevel::kError);
  NodeSimOptions options;
  options.tables = NodeSimOptions::Tables::kUse;
  options.light_load = true;
  MailTables::Counts sum;
  // From 11 on members change, and disks may be bad.
  for (options.seed = 8; options.seed <= 15; ++options.seed) {
    const NodeSimResult result = RunNodeSim(options);
    ASSERT_EQ(result.error, "") << "seed " << options.seed;
    sum.loads += result.tables.loads;
    sum.abandoned += result.tables.abandoned;
    sum.snapshots += result.tables.snapshots;
    sum.increments += result.tables.increments;
    sum.conflicts += result.tables.conflicts;
    sum.current_reads += result.tables.current_reads;
  }
  EXPECT_GT(sum.loads, 100u);
  EXPECT_GT(sum.abandoned, 20u);
  EXPECT_GT(sum.snapshots, 5u);
  EXPECT_GT(sum.increments, 100u);
  EXPECT_GT(sum.conflicts, 20u);
  EXPECT_GT(sum.current_reads, 100u);
}

TEST(NodeSimTest, AnEmptyPrimaryCausesNoBounceAndNoRefusal) {
  SetLogLevel(LogLevel::kError);
  NodeSimOptions options;
  options.tables = NodeSimOptions::Tables::kHost;
  options.light_load = true;
  options.seconds = 60;
  MailHosted::Counts sum;
  for (options.seed = 8; options.seed <= 13; ++options.seed) {
    const NodeSimResult result = RunNodeSim(options);
    ASSERT_EQ(result.error, "") << "seed " << options.seed;
    sum.outages += result.hosted.outages;
    sum.empty_refusals += result.hosted.empty_refusals;
    sum.pauses_lifted += result.hosted.pauses_lifted;
    sum.accepted += result.hosted.accepted;
    sum.refused += result.hosted.refused;
    sum.deferred += result.hosted.deferred;
  }
  EXPECT_GT(sum.outages, 2u);
  EXPECT_GT(sum.empty_refusals, 20u);
  EXPECT_GT(sum.pauses_lifted, 0u);
  EXPECT_GT(sum.accepted, 100u);
  EXPECT_GT(sum.refused, 0u);
  EXPECT_GT(sum.deferred, 0u);
}

TEST(NodeSimTest, TunnelsRepeatOnlyMailInDoubt) {
  SetLogLevel(LogLevel::kError);
  NodeSimOptions options;
  options.pools = true;
  options.light_load = true;
  NodeSimResult sum;
  for (options.seed = 1; options.seed <= 8; ++options.seed) {
    const NodeSimResult result = RunNodeSim(options);
    ASSERT_EQ(result.error, "") << "seed " << options.seed;
    sum.tunnels += result.tunnels;
    sum.delivered += result.delivered;
    sum.doubts += result.doubts;
  }
  EXPECT_GT(sum.tunnels, 100u);
  EXPECT_GT(sum.delivered, 200u);
  EXPECT_GT(sum.doubts, 5u);
}

TEST(NodeSimTest, SuppressionsAndRemovalsSurviveFaults) {
  SetLogLevel(LogLevel::kError);
  NodeSimOptions options;
  options.suppression = NodeSimOptions::Suppression::kUse;
  options.nodes = 3;
  MailSuppression::Counts sum;
  for (options.seed = 1; options.seed <= 5; ++options.seed) {
    const NodeSimResult result = RunNodeSim(options);
    ASSERT_EQ(result.error, "") << "seed " << options.seed;
    sum.suppressed += result.suppression.suppressed;
    sum.bounced += result.suppression.bounced;
    sum.removed += result.suppression.removed;
  }
  EXPECT_GT(sum.suppressed, 20u);
  EXPECT_GT(sum.bounced, 10u);
  EXPECT_GT(sum.removed, 2u);
}

TEST(NodeSimTest, AReplacedLeaderSendsDotsOnlyWhileTheirIntentsAreOpen) {
  SetLogLevel(LogLevel::kError);
  NodeSimOptions options;
  options.only_resets = true;
  uint64_t overlaps = 0;
  for (options.seed = 1; options.seed <= 20 && overlaps < 5; ++options.seed) {
    const NodeSimResult result = RunNodeSim(options);
    EXPECT_EQ(result.error, "") << "ops/dev sim --floor node --resets 2 --seed " << options.seed;
    overlaps += result.overlaps;
  }
  EXPECT_GE(overlaps, 5u);
}

TEST(NodeSimTest, EarlyElectionsAndNotesAreSafeUnderAllFaults) {
  SetLogLevel(LogLevel::kError);
  NodeSimOptions options;
  options.resets = true;
  for (options.seed = 1; options.seed <= 3; ++options.seed) {
    EXPECT_EQ(RunNodeSim(options).error, "")
        << "ops/dev sim --floor node --resets 1 --seed " << options.seed;
  }
}

TEST(NodeSimTest, EqualSeedsGiveEqualRuns) {
  SetLogLevel(LogLevel::kError);
  NodeSimOptions options;
  uint64_t last_hash = 0;
  // From 11 on disks and clocks may be bad, members change, and mail is large.
  for (const uint64_t seed : {1, 2, 16, 18, 19}) {
    options.seed = seed;
    const NodeSimResult first = RunNodeSim(options);
    const NodeSimResult second = RunNodeSim(options);
    EXPECT_EQ(first.hash, second.hash);
    EXPECT_EQ(first.events, second.events);
    EXPECT_NE(first.hash, last_hash);
    last_hash = first.hash;
  }
}

}  // namespace
}  // namespace holdfast::raft_test
