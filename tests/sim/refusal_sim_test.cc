// Whole nodes against servers that refuse in any words: the checks hold.
#include "tests/sim/refusal_sim.h"

#include <gtest/gtest.h>

#include "base/log.h"

namespace holdfast::raft_test {
namespace {

class RefusalSimTest : public testing::Test {
 protected:
  RefusalSimTest() { SetLogLevel(LogLevel::kError); }
};

TEST_F(RefusalSimTest, EvidenceDecidesWhetherMailBounces) {
  for (uint64_t seed = 1; seed <= 22; ++seed) {
    EXPECT_EQ(RunRefusalSim(DrawRefusalScenario(seed)).error, "")
        << "ops/dev sim --floor refusals --seed " << seed;
  }
}

}  // namespace
}  // namespace holdfast::raft_test
