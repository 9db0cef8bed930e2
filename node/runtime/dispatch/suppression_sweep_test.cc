#include "node/runtime/dispatch/suppression_sweep.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "node/config/config_reader.h"
#include "queue/testing/test_queue.h"

namespace holdfast::node {
namespace {

using queue::testing::MessageSpec;
using queue::testing::TestId;

std::shared_ptr<const PolicySnapshot> SweepPolicy(uint64_t version, const std::string& text) {
  auto policy = ReadPolicy(text);
  EXPECT_TRUE(policy.ok()) << policy.ProblemText("policy");
  return std::make_shared<const PolicySnapshot>(version, std::move(policy.settings));
}

void Enqueue(queue::testing::TestQueue& queue, uint32_t id, std::vector<std::string> to) {
  MessageSpec spec;
  spec.id = id;
  spec.to = std::move(to);
  EXPECT_TRUE(queue.Enqueue(spec).verdict.ok());
}

// Runs steps until no more units are found, and returns all results.
std::vector<std::string> Sweep(SuppressionSweep& sweep, queue::testing::TestQueue& queue,
                               const PolicySnapshot& policy, int steps = 20) {
  std::vector<std::string> found;
  for (int i = 0; i < steps; ++i) {
    for (const queue::UnitKey& unit : sweep.Step(queue.tables(), policy)) {
      found.push_back(unit.ToString());
    }
  }
  return found;
}

std::string UnitText(uint32_t id, uint32_t unit) {
  return queue::UnitKey{TestId(id), unit}.ToString();
}

TEST(SuppressionSweepTest, FindsAddressesAndDomainsWhateverTheirSpelling) {
  queue::testing::TestQueue queue;
  Enqueue(queue, 1, {"x@big.example", "y@big.example"});
  Enqueue(queue, 2, {"y@big.example"});
  Enqueue(queue, 3, {"a@other.example", "X@big.example"});
  Enqueue(queue, 4, {"any@gone.example"});
  Enqueue(queue, 5, {"any@sub.gone.example"});
  SuppressionSweep sweep;
  const auto policy = SweepPolicy(
      1, "suppressions { address: 'X@Big.Example' } suppressions { address: '@gone.example' }");
  EXPECT_EQ(Sweep(sweep, queue, *policy),
            (std::vector<std::string>{UnitText(1, 0), UnitText(3, 1), UnitText(4, 0)}));
}

TEST(SuppressionSweepTest, BeginsAnewOnlyForAnotherListOrAnotherLeader) {
  queue::testing::TestQueue queue;
  Enqueue(queue, 1, {"x@big.example"});
  SuppressionSweep sweep;
  const std::string list = "suppressions { address: 'x@big.example' }";
  EXPECT_EQ(Sweep(sweep, queue, *SweepPolicy(1, list)).size(), 1u);
  EXPECT_EQ(Sweep(sweep, queue, *SweepPolicy(2, list + " mail_name: 'relay.test'")).size(), 0u);
  EXPECT_EQ(
      Sweep(sweep, queue, *SweepPolicy(3, list + " suppressions { address: '@a.test' }")).size(),
      1u);
  sweep.Forget();
  EXPECT_EQ(Sweep(sweep, queue, *SweepPolicy(3, list)).size(), 1u);
}

TEST(SuppressionSweepTest, ReadsALongQueueInSteps) {
  queue::testing::TestQueue queue(/*check_invariants=*/false);
  constexpr uint32_t kMessages = SuppressionSweep::kRowsPerStep * 2 + 50;
  for (uint32_t id = 1; id <= kMessages; ++id) Enqueue(queue, id, {"any@gone.example"});
  SuppressionSweep sweep;
  const auto policy = SweepPolicy(1, "suppressions { address: '@gone.example' }");
  EXPECT_EQ(Sweep(sweep, queue, *policy, 1).size(), SuppressionSweep::kRowsPerStep);
  EXPECT_EQ(Sweep(sweep, queue, *policy).size(), kMessages - SuppressionSweep::kRowsPerStep);
}

TEST(SuppressionSweepTest, WhatIsSuppressedIsNoPartOfAnAttempt) {
  AttemptTask task;
  for (const char* address : {"x@big.example", "y@big.example", "Z@BIG.example"}) {
    task.recipients.push_back({static_cast<uint32_t>(task.recipients.size()), {address, {}, {}}});
  }
  task.policy = SweepPolicy(1,
                            "suppressions { address: 'x@big.example' }"
                            "suppressions { address: 'z@big.example' }");
  LeaveOutSuppressed(&task);
  ASSERT_EQ(task.recipients.size(), 1u);
  EXPECT_EQ(task.recipients[0].index, 1u);
}

}  // namespace
}  // namespace holdfast::node
