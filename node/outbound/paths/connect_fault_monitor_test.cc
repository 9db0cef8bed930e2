#include "node/outbound/paths/connect_fault_monitor.h"

#include <gtest/gtest.h>

#include "node/replication/env/test_env.h"
#include "node/replication/peers/fake_peers.h"

namespace holdfast::node {
namespace {

// Node 1 has failed to connect for mail that is past its expiry, and has asked node 2 for a probe.
class ConnectFaultMonitorTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_FALSE(FailsAndMayExpire());
    monitor_.Tick();
    ASSERT_EQ(peers_.calls.size(), 1U);
  }
  bool FailsAndMayExpire() {
    AttemptTask task;
    task.destination = "far.test";
    task.policy = policy_.Current();
    AttemptReport report;
    report.destination_failed = true;
    report.hosts.emplace_back();
    smtp::RecipientOutcome& outcome = report.outcomes.emplace_back();
    outcome.outcome = smtp::OutcomeClass::kTemporary;
    outcome.phase = smtp::Phase::kConnect;
    return monitor_.OnAttempt(task, report, nullptr, [] { return true; }) == absl::ZeroDuration();
  }
  void ReceiveHeartbeat() { peers_.beat_table.Put(NodeId{2}, {}, clock_.SinceBoot()); }

  FakePeers peers_{{NodeId{2}}};
  PolicyHolder policy_;
  ManualClock clock_{absl::UnixEpoch()};
  ConnectFaultMonitor monitor_{NodeId{1},
                               {TestEnv(peers_, policy_, clock_), [](const auto&, const auto&) {}}};
};

TEST_F(ConnectFaultMonitorTest, ABrokenCallSaysNothingAboutTheNextHop) {
  ReceiveHeartbeat();
  peers_.Answer(absl::DeadlineExceededError("the connection broke"));
  EXPECT_FALSE(FailsAndMayExpire());
}

TEST_F(ConnectFaultMonitorTest, APeerThatHasFallenSilentSaysNothingAboutTheNextHop) {
  ReceiveHeartbeat();
  clock_.Advance(absl::Minutes(1));
  peers_.Answer(absl::DeadlineExceededError("no answer in time"));
  EXPECT_FALSE(FailsAndMayExpire());
}

TEST_F(ConnectFaultMonitorTest, ARunningPeerWhoseProbeTakesTooLongHasNotReachedIt) {
  clock_.Advance(absl::Minutes(1));
  ReceiveHeartbeat();
  peers_.Answer(absl::DeadlineExceededError("no answer in time"));
  EXPECT_TRUE(FailsAndMayExpire());
}

}  // namespace
}  // namespace holdfast::node
