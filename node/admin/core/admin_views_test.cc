#include "node/admin/core/admin_views.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "node/config/config_reader.h"
#include "queue/testing/test_queue.h"

namespace holdfast::node {
namespace {

using queue::testing::AtSecond;
using queue::testing::TestId;
using queue::testing::TestQueue;

constexpr GroupId kGroup{3};

PolicySnapshot Policy(const std::string& text) {
  auto policy = ReadPolicy(text);
  EXPECT_TRUE(policy.ok()) << policy.ProblemText("policy");
  return {7, std::move(policy.settings)};
}

// Node 1 is queried. It heard from node 2 a second ago; node 2 started at second 0 and leads.
AttemptMakers TwoNodes() {
  AttemptMakers makers;
  makers.self = NodeId{1};
  makers.boot_id = 11;
  makers.now = absl::Seconds(100);
  makers.leaders[kGroup] = NodeId{2};
  HeardBeat& two = makers.heard[NodeId{2}];
  two.heard = absl::Seconds(99);
  two.beat.set_started_us(absl::ToUnixMicros(AtSecond(0)));
  two.beat.add_groups()->set_group(kGroup.value());
  return makers;
}

admin::QueueShowResponse Show(const TestQueue& queue, const AttemptMakers& makers,
                              const PolicySnapshot& policy, double at = 10) {
  const auto view = queue::ShowMessage(const_cast<TestQueue&>(queue).tables(), TestId(1),
                                       AtSecond(at), makers.Runs(kGroup));
  EXPECT_TRUE(view.ok()) << view.status();
  admin::QueueShowResponse response;
  if (view.ok()) FillShow(*view, kGroup, makers, policy, &response);
  return response;
}

TEST(AdminViewsTest, WhatWaitsIsListedWithItsOwnAnswer) {
  TestQueue queue;
  queue.Enqueue({.to = {"a@one.test", "b@two.test", "c@two.test"}});
  queue.Outcome({.unit = 1,
                 .attempt = 1,
                 .at = 1,
                 .next = 300,
                 .first_recipient = 1,
                 .results = {command::RESULT_DEFERRED, command::RESULT_DELIVERED}});
  queue.Outcome({.unit = 0, .attempt = 2, .at = 2, .results = {command::RESULT_DELIVERED}});
  const admin::QueueShowResponse shown = Show(queue, TwoNodes(), Policy(""));
  EXPECT_EQ(shown.message().destination(), "two.test");
  EXPECT_EQ(shown.message().last_status(), "451 try later");
  EXPECT_EQ(shown.recipients(0).last_status(), "250 taken");
  EXPECT_EQ(shown.recipients(1).last_status(), "451 try later");
  EXPECT_EQ(shown.recipients(2).last_status(), "250 taken");
}

TEST(AdminViewsTest, ARemoteIsNamedOnlyWhereItIsTheRecipientsOwn) {
  TestQueue queue;
  queue.Enqueue({.to = {"a@one.test", "b@one.test"}});
  queue.Outcome(
      {.attempt = 1, .next = 2, .results = {command::RESULT_DELIVERED, command::RESULT_DEFERRED}});
  EXPECT_EQ(Show(queue, TwoNodes(), Policy("")).recipients(0).remote(), "mx.test [192.0.2.1]:25");
  queue.Outcome({.attempt = 2,
                 .at = 3,
                 .next = 9,
                 .first_recipient = 1,
                 .results = {command::RESULT_DEFERRED}});
  const admin::QueueShowResponse shown = Show(queue, TwoNodes(), Policy(""));
  EXPECT_EQ(shown.recipients(0).remote(), "");
  EXPECT_FALSE(shown.recipients(0).has_last_attempt());
  EXPECT_EQ(shown.recipients(1).remote(), "mx.test [192.0.2.1]:25");
}

TEST(AdminViewsTest, ExpiryIsThatOfThePolicyOfTheMoment) {
  TestQueue queue;
  queue.Enqueue({.to = {"a@one.test", "b@two.test"}, .expires = 60});
  const admin::QueueShowResponse shown =
      Show(queue, TwoNodes(),
           Policy("retry { expiry: '2h' }"
                  "destinations { destination: 'one.test' retry { expiry: '1h' } }"));
  const int64_t accepted = shown.message().accepted().seconds();
  EXPECT_EQ(shown.recipients(0).expires().seconds() - accepted, 3600);
  EXPECT_EQ(shown.recipients(1).expires().seconds() - accepted, 7200);
  EXPECT_EQ(shown.expires().seconds() - accepted, 7200);
}

TEST(AdminViewsTest, AnAttemptThatRunsIsNotInDoubt) {
  TestQueue queue;
  queue.Enqueue({});
  queue.Intent({.node = 2, .boot = 22, .at = 5});
  const PolicySnapshot policy = Policy("");
  const admin::QueueShowResponse runs = Show(queue, TwoNodes(), policy);
  EXPECT_EQ(runs.message().state(), admin::ACTIVE);
  EXPECT_EQ(runs.message().state_reason(), "node 2 is sending it");
  EXPECT_EQ(runs.recipients(0).outcome(), "open");

  AttemptMakers silent = TwoNodes();
  silent.now = absl::Seconds(110);
  AttemptMakers restarted = TwoNodes();
  restarted.heard[NodeId{2}].beat.set_started_us(absl::ToUnixMicros(AtSecond(6)));
  AttemptMakers cut_off = TwoNodes();
  cut_off.leaders[kGroup] = NodeId{3};
  const std::pair<const AttemptMakers&, const char*> doubts[] = {
      {silent, "node 2 was sending it and is unreachable"},
      {restarted, "node 2 was sending it and has restarted since"},
      {cut_off, "node 2 was sending it and is no longer the leader"},
  };
  for (const auto& [makers, why] : doubts) {
    const admin::QueueShowResponse shown = Show(queue, makers, policy);
    EXPECT_EQ(shown.message().state(), admin::IN_DOUBT);
    EXPECT_EQ(shown.message().state_reason(), why);
    EXPECT_EQ(shown.recipients(0).outcome(), "in doubt");
  }
  // After an orderly leadership transfer, the former leader finishes attempts that have sent their
  // final dot.
  cut_off.heard[NodeId{2}].beat.clear_groups();
  cut_off.heard[NodeId{2}].beat.set_wall_time_us(absl::ToUnixMicros(AtSecond(6)));
  EXPECT_EQ(Show(queue, cut_off, policy).message().state(), admin::ACTIVE);
  // It became the leader, began the attempt and stopped, all after its last heartbeat.
  cut_off.heard[NodeId{2}].beat.set_wall_time_us(absl::ToUnixMicros(AtSecond(4)));
  EXPECT_EQ(Show(queue, cut_off, policy).message().state(), admin::IN_DOUBT);
}

TEST(AdminViewsTest, WhatMailWaitsForIsAQuestionToTheLeader) {
  TestQueue queue;
  queue.Enqueue({});
  AttemptMakers makers = TwoNodes();
  EXPECT_EQ(Show(queue, makers, Policy("")).message().state_reason(),
            "node 2 leads its group; `holdfast queue why` shows why it waits");
  makers.leaders[kGroup] = NodeId{1};
  EXPECT_EQ(Show(queue, makers, Policy("")).message().state_reason(), "");
  makers.leaders[kGroup] = NodeId{2};
  queue.Outcome({.at = 1, .next = 300, .results = {command::RESULT_DEFERRED}});
  EXPECT_EQ(Show(queue, makers, Policy("")).message().state_reason(), "") << "for its time";
}

TEST(AdminViewsTest, ThisNodesAttemptsAreThoseOfItsLife) {
  TestQueue queue;
  queue.Enqueue({});
  queue.Intent({.node = 1, .boot = 11, .at = 5});
  EXPECT_EQ(Show(queue, TwoNodes(), Policy("")).message().state(), admin::ACTIVE);
  AttemptMakers later = TwoNodes();
  later.boot_id = 12;
  EXPECT_EQ(Show(queue, later, Policy("")).message().state(), admin::IN_DOUBT);
}

TEST(AdminViewsTest, DoubtsAreCountedAndSummedAlike) {
  TestQueue queue;
  queue.Enqueue({.id = 1, .to = {"a@one.test", "b@one.test"}});
  queue.Enqueue({.id = 2, .to = {"c@two.test"}});
  queue.Enqueue({.id = 3, .to = {"d@two.test"}, .held = true});
  queue.Intent({.id = 1, .node = 1, .boot = 10});
  queue.Intent({.id = 2, .node = 1, .boot = 11});
  const queue::AttemptRuns runs = TwoNodes().Runs(kGroup);
  const queue::DoubtCounts counts = *queue::CountInDoubt(queue.tables(), runs);
  EXPECT_EQ(counts.units, 1u);
  EXPECT_EQ(counts.recipients, 2u);
  const auto summary = [&](queue::MessageState state) {
    const queue::QueueSummary all =
        *queue::SummariseByState(queue.tables(), state, false, AtSecond(9), 10, runs);
    return std::pair(all.rows.size() == 1 ? all.rows[0].destination : "", all.total.recipients);
  };
  EXPECT_EQ(summary(queue::MessageState::kInDoubt),
            std::pair(std::string("one.test"), uint64_t{2}));
  EXPECT_EQ(summary(queue::MessageState::kActive), std::pair(std::string("two.test"), uint64_t{1}));
  EXPECT_EQ(summary(queue::MessageState::kHeld), std::pair(std::string("two.test"), uint64_t{1}));
  EXPECT_EQ(summary(queue::MessageState::kDeferred), std::pair(std::string(), uint64_t{0}));
}

TEST(AdminViewsTest, WhoEndedAMessageIsRemembered) {
  TestQueue queue;
  queue.Enqueue({});
  command::Command command = queue::testing::MakeOutcome({.results = {command::RESULT_SUPPRESSED}});
  command.mutable_outcomes()->mutable_attempts(0)->mutable_recipients(0)->set_text("by policy");
  ASSERT_TRUE(queue.Apply(command).verdict.ok());
  const auto audit = queue::EndInAudit(queue.tables(), TestId(1));
  ASSERT_TRUE(audit.ok() && audit->has_value());
  EXPECT_EQ((*audit)->reason(), "by policy");
  EXPECT_EQ((*audit)->recipients(), "b@one.test");
  EXPECT_FALSE(queue::EndInAudit(queue.tables(), TestId(2))->has_value());
}

}  // namespace
}  // namespace holdfast::node
