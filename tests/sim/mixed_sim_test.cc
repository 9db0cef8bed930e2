// Whole nodes against servers with mixed behaviour: the checks hold.
#include "tests/sim/mixed_sim.h"

#include <gtest/gtest.h>

#include "base/log.h"

namespace holdfast::raft_test {
namespace {

class MixedSimTest : public testing::Test {
 protected:
  MixedSimTest() { SetLogLevel(LogLevel::kError); }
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

}  // namespace
}  // namespace holdfast::raft_test
