#include "node/outbound/outcomes/user_auto_suspend.h"

#include <gtest/gtest.h>

#include "node/config/config_reader.h"
#include "node/replication/env/test_env.h"
#include "node/replication/groups/fake_groups.h"
#include "node/replication/peers/fake_peers.h"
#include "proto/command.pb.h"
#include "proto/record.pb.h"

namespace holdfast::node {
namespace {

class UserAutoSuspendTest : public ::testing::Test {
 protected:
  UserAutoSuspendTest() {
    Apply("inbound { unknown_recipients_percent_max: 20 }");
    record::Value value;
    value.set_open(record::User().SerializeAsString());
    value.set_sealed("keys");
    RecordRow row;
    row.kind = "user";
    row.name = "billing";
    row.value = value.SerializeAsString();
    row.version = 7;
    records_.Publish(std::make_shared<const RecordSnapshot>(std::vector<RecordRow>{row}));
  }

  void Apply(const std::string& policy) {
    policy_.Publish(std::make_shared<const PolicySnapshot>(1, ReadPolicy(policy).settings));
  }
  // `unknown` of every ten recipients do not exist.
  void Send(const std::string& user, int tens, int unknown) {
    for (int i = 0; i < tens * 10; ++i) {
      AttemptReport report;
      smtp::RecipientOutcome& one = report.outcomes.emplace_back();
      one.outcome = smtp::OutcomeClass::kDelivered;
      if (i % 10 < unknown) {
        one.outcome = smtp::OutcomeClass::kPermanent;
        one.answer.meaning.cause = smtp::ReplyCause::kNoSuchRecipient;
      }
      AttemptTask task;
      task.mailer.user = user;
      task.recipients.resize(1);
      user_auto_suspend_.Hear(task, report);
    }
  }

  FakeGroups groups_;
  FakePeers peers_{{NodeId{1}, NodeId{2}}};  // Each watches 100 answers.
  ManualContext apply_;
  PolicyHolder policy_;
  RecordHolder records_;
  ManualClock clock_{absl::FromUnixSeconds(1'700'000'000)};
  UserAutoSuspend user_auto_suspend_{TestEnv(groups_, peers_, apply_, policy_, records_, clock_)};
};

TEST_F(UserAutoSuspendTest, AUserWithABadListIsStopped) {
  Send("billing", 9, 3);
  EXPECT_TRUE(groups_.proposals.empty()) << "too few answers";
  Send("billing", 10, 3);
  ASSERT_EQ(groups_.proposals.size(), 1U) << "asked for once";
  command::Command command;
  ASSERT_TRUE(command.ParseFromString(groups_.proposals[0].proposal.command));
  const command::RecordChange& change = command.set_records().changes(0);
  EXPECT_EQ(change.expected_version(), 7U);
  record::Value value;
  record::User user;
  ASSERT_TRUE(value.ParseFromString(change.value()) && user.ParseFromString(value.open()));
  EXPECT_EQ(value.sealed(), "keys") << "its password stays";
  EXPECT_TRUE(user.stopped() && user.stopped_by_itself());
  EXPECT_EQ(user.stopped_reason(), "30 of its last 100 recipients do not exist");
}

TEST_F(UserAutoSuspendTest, RepliesFromBeforeAResumptionDoNotCount) {
  Send("billing", 9, 9);
  RecordRow resumed = *records_.Current()->Find("user", "billing");
  resumed.version += 2;
  records_.Publish(std::make_shared<const RecordSnapshot>(std::vector<RecordRow>{resumed}));
  Send("billing", 20, 0);
  EXPECT_TRUE(groups_.proposals.empty());
}

TEST_F(UserAutoSuspendTest, AFewAreNoReason) {
  Send("billing", 100, 2);
  Send("", 100, 9);
  Send("removed", 100, 9);
  EXPECT_TRUE(groups_.proposals.empty());
}

TEST_F(UserAutoSuspendTest, NobodyUnlessThePolicySaysSo) {
  Apply("");
  Send("billing", 100, 9);
  EXPECT_TRUE(groups_.proposals.empty());
}

}  // namespace
}  // namespace holdfast::node
