// Whole nodes against servers with mixed behaviour: the checks hold, and each of them can fail.
#include "tests/sim/mixed_sim.h"

#include <gtest/gtest.h>

#include "base/log.h"

namespace holdfast::raft_test {
namespace {

class MixedSimTest : public testing::Test {
 protected:
  MixedSimTest() { SetLogLevel(LogLevel::kError); }

  static void ExpectError(const MixedSimOptions& options, const char* part) {
    EXPECT_PRED_FORMAT2(testing::IsSubstring, part, RunMixedSim(options).error);
  }
};

TEST_F(MixedSimTest, NoMailIsLostOrHeldUp) {
  MixedCounts sum;
  for (const uint64_t seed : {1, 2, 3, 4, 5, 8, 19, 23, 27}) {
    const ClusterSimResult result = RunMixedSim({.seed = seed});
    EXPECT_EQ(result.error, "") << "ops/dev sim --floor mixed --seed " << seed;
    for (const auto& [what, count] : result.counts) sum[what] += count;
  }
  for (const char* what :
       {"bounced", "expired", "expired quarantines", "delivered after the repair",
        "moved to another node", "listed in a digest", "counted in a digest",
        "pauses ended by a trial", "crashes", "snapshots of the control group",
        "snapshots of a queue group", "steps at a second host", "steps of a refused sender"}) {
    EXPECT_GT(sum[what], 0u) << what;
  }
}

TEST_F(MixedSimTest, AMassFailurePausesBulkMailAndSuppressesNobody) {
  ClusterSimResult result = RunMixedSim({.seed = 6});
  EXPECT_EQ(result.error, "");
  for (const char* what :
       {"delivered after a mass failure", "crashes", "snapshots of the control group"}) {
    EXPECT_GT(result.counts[what], 0u) << what;
  }
}

TEST_F(MixedSimTest, MailThatExpiresJustAfterADigestIsInTheNext) {
  const char* const policy = R"(domain_profiles { name: "default" expiry: "12h" })";
  EXPECT_EQ(RunMixedSim({.seed = 17, .more_policy = policy}).error, "");
}

TEST_F(MixedSimTest, FindsAMassFailureWithoutAPause) {
  ExpectError({.seed = 6, .level = 3, .checks = {.reported = false}}, "is not paused in time");
}

TEST_F(MixedSimTest, FindsAQuarantineThatEndsEarly) {
  ExpectError({.seed = 2, .more_policy = "dead_letters { quarantine_expiry: \"1m\" }"},
              "leaves the quarantine early");
}

TEST_F(MixedSimTest, FindsMailThatIsNotKept) {
  ExpectError({.more_policy = "dead_letters { keep_failed: \"0s\" }"},
              "neither a DSN nor a dead letter");
}

TEST_F(MixedSimTest, FindsAMissingDigest) {
  ExpectError({.more_policy = "dead_letters { digest: false }"}, "is in no digest");
}

TEST_F(MixedSimTest, FindsMailThatWaitsOnABlockedNode) {
  ExpectError({.level = 3, .checks = {.reported = false, .repair = false}},
              "is delayed by more than a minute");
}

TEST_F(MixedSimTest, FindsBouncesAtAMisconfiguredPrimary) {
  ExpectError({.level = 3, .checks = {.reported = false, .delay = false}},
              "fails instead of waiting");
}

// At level 3, the pause of a primary that has refused a known recipient does not test itself.
TEST_F(MixedSimTest, FindsAPauseThatOutlastsTheRepair) {
  MixedSimOptions options{.level = 3, .checks = {.reported = false, .delay = false}};
  std::string error;
  // In these seeds, the primary restarts and knows no recipient of one domain.
  for (options.seed = 36; options.seed < 400 && error.empty(); options.seed += 40) {
    error = RunMixedSim(options).error;
  }
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "still waits after the repair", error);
}

}  // namespace
}  // namespace holdfast::raft_test
