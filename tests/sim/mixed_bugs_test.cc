// Each check of the simulation of servers with mixed behaviour can fail.
#include <gtest/gtest.h>

#include "base/log.h"
#include "tests/sim/mixed_sim.h"

namespace holdfast::raft_test {
namespace {

using enum node::NodeMutation;

class MixedBugsTest : public testing::Test {
 protected:
  MixedBugsTest() { SetLogLevel(LogLevel::kError); }

  static void ExpectError(const MixedSimOptions& options, const char* part) {
    EXPECT_PRED_FORMAT2(testing::IsSubstring, part, RunMixedSim(options).error);
  }
};

TEST_F(MixedBugsTest, FindsAMassFailureWithoutAPause) {
  ExpectError({.seed = 6, .mutation = kNoMassFailureWatch, .checks = {.reported = false}},
              "is not paused in time");
}

TEST_F(MixedBugsTest, FindsAQuarantineThatEndsEarly) {
  ExpectError({.seed = 2, .more_policy = "dead_letters { quarantine_expiry: \"1m\" }"},
              "leaves the quarantine early");
}

TEST_F(MixedBugsTest, FindsMailThatIsNotKept) {
  ExpectError({.more_policy = "dead_letters { keep_failed: \"0s\" }"},
              "neither a DSN nor a dead letter");
}

TEST_F(MixedBugsTest, FindsAMissingDigest) {
  ExpectError({.more_policy = "dead_letters { digest: false }"}, "is in no digest");
}

TEST_F(MixedBugsTest, FindsMailThatWaitsOnABlockedNode) {
  ExpectError({.pause_when_refused = false, .checks = {.reported = false, .repair = false}},
              "is delayed by more than a minute");
}

TEST_F(MixedBugsTest, FindsBouncesAtAMisconfiguredPrimary) {
  ExpectError({.mutation = kNoRefusalGuard, .checks = {.reported = false, .delay = false}},
              "fails instead of waiting");
}

TEST_F(MixedBugsTest, FindsAPauseThatOutlastsTheRepair) {
  MixedSimOptions options{.mutation = kNoPauseTrials,
                          .checks = {.reported = false, .delay = false}};
  std::string error;
  // In these seeds, the primary restarts and knows no recipient of one domain.
  for (options.seed = 36; options.seed < 400 && error.empty(); options.seed += 40) {
    error = RunMixedSim(options).error;
  }
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "still waits after the repair", error);
}

}  // namespace
}  // namespace holdfast::raft_test
