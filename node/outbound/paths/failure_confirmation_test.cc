#include "node/outbound/paths/failure_confirmation.h"

#include <gtest/gtest.h>

#include "node/outbound/delivery/attempt_finding.h"
#include "node/replication/env/test_env.h"
#include "smtp/dns/mx_plan.h"

namespace holdfast::node {
namespace {

// Node 1 has found that a domain does not exist.
class FailureConfirmationTest : public testing::Test {
 protected:
  enum Peer { kAgrees, kFindsHost, kHasNoDns, kTimesOut, kIsDown };

  // What follows for two concurrent attempts, if the other nodes answer in this way.
  std::string Ask(std::initializer_list<Peer> answers) {
    for (const NodeId peer : peers_.peers()) peers_.beat_table.Put(peer, {}, clock_.SinceBoot());
    AttemptTask task;
    task.destination = "far.test";
    task.policy = env_.policy.Current();
    AttemptReport report;
    report.outcomes.push_back({smtp::OutcomeClass::kPermanent, smtp::Phase::kRoute, {}});
    int ended = 0;
    for (int i = 0; i < 2; ++i) confirmation_.Await(task, report, [&] { ++ended; });
    if (peers_.calls.size() != answers.size()) return "other calls than expected";
    for (const Peer peer : answers) {
      EXPECT_EQ(ended, 0);
      absl::StatusOr<peer_call::Answer> answer = peer_call::Answer();
      answer->mutable_probe()->set_permanent(peer == kAgrees);
      answer->mutable_probe()->set_phase(peer == kFindsHost ? 1 : 0);
      if (peer == kTimesOut) answer = absl::DeadlineExceededError("");
      if (peer == kIsDown) answer = absl::UnavailableError("");
      peers_.Answer(answer);
    }
    EXPECT_EQ(ended, 2);
    const auto doubt =
        confirmation_.Of(task, *PathFailureOf(report.outcomes[0], 0), is_known_domain_);
    if (!doubt) return "stands";
    clock_.Advance(doubt->wait);
    return doubt->is_refuted ? "refuted" : "open";
  }
  int64_t MinutesUntilItStands(std::initializer_list<Peer> answers) {
    const absl::Time start = clock_.Now();
    while (Ask(answers) == "open" && clock_.Now() < start + absl::Hours(9)) continue;
    return absl::ToInt64Minutes(clock_.Now() - start);
  }

  bool is_known_domain_ = false;
  FakePeers peers_{{NodeId{2}, NodeId{3}}};
  ManualClock clock_{absl::UnixEpoch()};
  const NodeEnv env_ = TestEnv(peers_, clock_);
  ConnectFaultMonitor probes_{NodeId{1}, {env_, [](const auto&, const auto&) {}}};
  FailureConfirmation confirmation_{env_, probes_};
};

TEST_F(FailureConfirmationTest, OneConfirmationServesAllMailOfTheDestination) {
  EXPECT_EQ(Ask({kTimesOut, kAgrees}), "stands");
  EXPECT_EQ(Ask({}), "stands");
}

TEST_F(FailureConfirmationTest, ANodeThatFindsAHostOutweighsOneThatAgreesOnlyForAKnownDomain) {
  for (int i = 0; i < 20; ++i) ASSERT_EQ(Ask({kIsDown, kFindsHost}), "refuted");
  EXPECT_EQ(Ask({kIsDown, kIsDown}), "open");
  EXPECT_EQ(MinutesUntilItStands({kAgrees, kFindsHost}), 50);
  is_known_domain_ = true;
  EXPECT_EQ(Ask({}), "refuted");
}

TEST_F(FailureConfirmationTest, MailDoesNotWaitForAConfirmationForever) {
  EXPECT_EQ(MinutesUntilItStands({kIsDown, kIsDown}), 1);
  clock_.Advance(absl::Hours(1));
  EXPECT_EQ(MinutesUntilItStands({kHasNoDns, kTimesOut}), 60);
}

// In these two tests, a new value without a case does not compile.

TEST(FailureTypesTest, EveryDnsFailureIsComparedWithOtherNodes) {
  const auto is_failure = [](smtp::DnsStatus status) {
    switch (status) {
      using enum smtp::DnsStatus;
      case kNxDomain:
      case kNoData:
      case kFailed:
      case kBogus:
        return true;
      case kOk:
        break;
    }
    return false;
  };
  for (int number = 1; is_failure(static_cast<smtp::DnsStatus>(number)); ++number) {
    smtp::MxAnswer mx;
    smtp::AddressAnswer addresses;
    mx.status = addresses.status = static_cast<smtp::DnsStatus>(number);
    smtp::Route route;
    route.host = "far.test";
    smtp::MxPlan plan(route, {}, 1);
    plan.OnMx(mx);
    while (plan.NextHost()) plan.OnAddresses(addresses, addresses);
    const bool permanent = plan.Finish().failure.value().permanent;
    const auto failure =
        PathFailureOf({permanent ? smtp::OutcomeClass::kPermanent : smtp::OutcomeClass::kTemporary,
                       smtp::Phase::kRoute,
                       {}},
                      0);
    ASSERT_TRUE(failure) << ToString(mx.status);
    EXPECT_TRUE(Overcomes({smtp::Phase::kMail}, *failure));
    EXPECT_FALSE(Overcomes(*failure, *failure));
    EXPECT_FALSE(Overcomes(*failure, {smtp::Phase::kConnect}))
        << "no mail moves to a wrong resolver";
  }
}

TEST(FailureTypesTest, AFailureInEveryPhaseIsComparedWithOtherNodes) {
  for (int number = 0; number <= static_cast<int>(smtp::Phase::kFinalDot); ++number) {
    AttemptReport report;
    report.outcomes.push_back(
        {smtp::OutcomeClass::kTemporary, static_cast<smtp::Phase>(number), {}});
    switch (report.outcomes[0].phase) {
      using enum smtp::Phase;
      case kRoute:
      case kConnect:
      case kGreeting:
      case kEhlo:
      case kStartTls: {
        const PathResult failure = PathFailureOf(report.outcomes[0], 0).value();
        EXPECT_TRUE(Overcomes({kMail}, failure) && !Overcomes(failure, failure)) << number;
        break;
      }
      case kAuth:
      case kMail:
      case kRcpt:
      case kData:
      case kContent:
      case kFinalDot:
        EXPECT_NE(FindUnanswered(report), nullptr) << "StallMonitor repeats these stages";
    }
  }
}

}  // namespace
}  // namespace holdfast::node
