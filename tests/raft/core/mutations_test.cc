// Puts known bugs back into the core, one at a time (RaftOptions::mutation), and shows that the
// tests would find each: a story whose output changes, an invariant that ends the process, or a
// simulation that breaks a promise.
#include <gtest/gtest.h>

#include <string>

#include "raft/core/raft_options.h"
#include "tests/raft/core/group_sim.h"
#include "tests/raft/core/script_handlers.h"

namespace holdfast::raft_test {
namespace {

using raft::Mutation;

struct Proof {
  Mutation mutation;
  const char* story;
  // A part of what must differ or be said.
  const char* evidence;
};

class MutationTest : public testing::TestWithParam<Proof> {};

TEST_P(MutationTest, IsFoundByItsStory) {
  const Proof& proof = GetParam();
  const std::string path = std::string("tests/raft/core/data/") + proof.story + ".txt";
  EXPECT_EQ(RunScriptFileApart(path, /*strip_logs=*/false), "");
  const std::string found = RunScriptFileApart(path, /*strip_logs=*/false, proof.mutation);
  EXPECT_NE(found.find(proof.evidence), std::string::npos) << found;
}

INSTANTIATE_TEST_SUITE_P(
    Bugs, MutationTest,
    testing::Values(
        // logcabin#44, canonical/raft#220; thesis figure 3.7.
        Proof{Mutation::kCommitEarlierTermByCounting, "earlier_terms_are_not_committed_by_counting",
              "HardState Term:4 Vote:2 Commit:12"},
        // etcd#4765, qdrant#1172.
        Proof{Mutation::kAcknowledgeBeforeDurable, "overlapping_writes_do_not_settle_old_entries",
              "MsgAppResp"},
        // etcd#14370, #10508: a group of one acknowledged before its fsync.
        Proof{Mutation::kLeaderCountsItselfAtOnce, "single_voter_commits_after_its_own_write",
              "which no append task has carried"},
        // openraft#1960, ra#637.
        Proof{Mutation::kIgnoreTermOfStoredAppend, "answers_of_old_writes_are_not_believed",
              "CommittedEntries"},
        // redpanda#3055.
        Proof{Mutation::kJointNeedsIncomingOnly, "joint_configuration_needs_both_majorities",
              "Commit:13"},
        // Thesis 3.6.1.
        Proof{Mutation::kVoteForStaleLog, "forgotten_leader_frees_the_vote", "MsgPreVoteResp"},
        // An election counted in a configuration that the others have left.
        Proof{Mutation::kCampaignWithPendingConfChange, "no_campaign_over_unapplied_changes",
              "StateCandidate"},
        // Found here by the simulation: a term led twice.
        Proof{Mutation::kLeadBeforeOwnVoteIsDurable, "own_vote_must_be_durable_to_lead",
              "+ 1: StateLeader"}),
    [](const testing::TestParamInfo<Proof>& proof) {
      return std::string(proof.param.story) + "_" +
             std::to_string(static_cast<int>(proof.param.mutation));
    });

class SimulatedMutationTest : public testing::TestWithParam<Mutation> {};

TEST_P(SimulatedMutationTest, IsFoundByTheSimulation) {
  SimOptions options;
  options.mutation = GetParam();
  options.steps = 20'000;
  std::string error;
  for (options.seed = 1; options.seed <= 50 && error.empty(); ++options.seed) {
    error = RunSimApart(options).error;
  }
  EXPECT_NE(error, "") << "no seed found it";
}

INSTANTIATE_TEST_SUITE_P(Bugs, SimulatedMutationTest,
                         testing::Values(Mutation::kAcknowledgeBeforeDurable,
                                         Mutation::kLeaderCountsItselfAtOnce,
                                         Mutation::kJointNeedsIncomingOnly,
                                         Mutation::kVoteForStaleLog));

TEST(GroupSimTest, EqualSeedsGiveEqualRuns) {
  SimOptions options;
  options.steps = 10'000;
  for (options.seed = 1; options.seed <= 5; ++options.seed) {
    const SimResult first = RunSim(options);
    const SimResult second = RunSim(options);
    EXPECT_EQ(first.hash, second.hash);
    EXPECT_EQ(first.error, "");
    EXPECT_GT(first.committed, 1u);
  }
  options.seed = 1;
  const uint64_t one = RunSim(options).hash;
  options.seed = 2;
  EXPECT_NE(one, RunSim(options).hash);
}

TEST(GroupSimTest, KeepsItsPromisesUnderFaults) {
  SimOptions options;
  options.steps = 15'000;
  uint64_t leaders = 0;
  uint64_t crashes = 0;
  uint64_t snapshots = 0;
  uint64_t conf_changes = 0;
  // 101, 325, 538, 582, 585: seeds that found something once (own vote; a checker that came late).
  for (uint64_t seed : {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 17, 20, 101, 192, 325, 538, 582, 585}) {
    options.seed = seed;
    const SimResult result = RunSim(options);
    EXPECT_EQ(result.error, "") << "bazel run --config=opt //tests/sim:raft_sim -- --seed " << seed
                                << " --steps " << options.steps;
    leaders += result.leaders;
    crashes += result.crashes;
    snapshots += result.snapshots;
    conf_changes += result.conf_changes;
  }
  // The faults did happen.
  EXPECT_GT(leaders, 30u);
  EXPECT_GT(crashes, 100u);
  EXPECT_GT(snapshots, 10u);
  EXPECT_GT(conf_changes, 10u);
}

}  // namespace
}  // namespace holdfast::raft_test
