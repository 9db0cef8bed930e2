#include "node/replication/groups/group_service.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "base/clock.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/groups/fake_groups.h"
#include "node/replication/peers/peer_calls.h"
#include "proto/command.pb.h"
#include "queue/state/command_codec.h"

namespace holdfast::node {
namespace {

// Once committed, a command that cannot be applied would crash every node.
class GroupServiceTest : public testing::Test {
 protected:
  GroupServiceTest() { ServeGroups(groups_, guard_, beats_, gate_); }

  absl::Status Propose(uint32_t group, std::string command) {
    const raft::Proposal proposal{std::move(command), {}};
    absl::Status status = absl::UnknownError("not answered");
    gate_.OnCall(
        NodeId{2}, EncodeRequest(ProposeRequest(GroupId{group}, proposal)),
        [&status](const absl::StatusOr<std::string>& answer) { status = answer.status(); });
    return status;
  }
  // Whether it reaches the group.
  bool Passes(uint32_t group, const command::Command& command,
              std::optional<uint64_t> account_version = std::nullopt) {
    peer_call::Request request = ProposeRequest(GroupId{group}, {Encoded(command), {}});
    if (account_version) request.mutable_propose()->set_account_version(*account_version);
    const size_t before = groups_.proposals.size();
    gate_.OnCall(NodeId{2}, EncodeRequest(std::move(request)), [](const auto&) {});
    return groups_.proposals.size() > before;
  }
  void Publish(std::string_view kind, uint64_t version) {
    records_.Publish(std::make_shared<const RecordSnapshot>(
        std::vector<RecordRow>{{std::string(kind), "anna", version, 0, "", ""}}));
  }
  static command::Command HoldBy(const std::string& actor) {
    command::Command command;
    command.mutable_hold()->set_actor(actor);
    return command;
  }
  static std::string Encoded(const command::Command& command) {
    return *queue::EncodeCommand(command);
  }

  const TimingSettings timing_;
  ManualClock clock_{absl::UnixEpoch()};
  FeatureLevel level_{kBuildLevels, [](const absl::Status&) {}};
  RecordHolder records_;
  ProposalGuard guard_{records_};
  PeerGate gate_{timing_, level_, clock_};
  FakeGroups groups_;
  BeatTable beats_;
};

TEST_F(GroupServiceTest, OnlyMailFromBehindABrokenLinkIsPassedOn) {
  groups_.leader = {NodeId{3}, false};
  command::Command mail;
  mail.mutable_confirm();
  const auto is_passed_on = [this](const command::Command& command) {
    return Passes(1, command) && !groups_.proposals.back().here;
  };
  EXPECT_FALSE(is_passed_on(mail));
  peer_call::Beat beat;
  beat.mutable_fitness()->add_unreachable(3);
  beats_.Put(NodeId{2}, beat, clock_.SinceBoot());
  EXPECT_TRUE(is_passed_on(mail));
  EXPECT_FALSE(is_passed_on(HoldBy("local:root")));
}

TEST_F(GroupServiceTest, OnlyACommandOfThisKindOfGroupIsProposed) {
  command::Command mail;
  mail.mutable_retry()->add_queue_ids("01AAAAAAAAAAAAA1");
  command::Command policy;
  policy.mutable_set_policy()->set_policy_text("x");
  EXPECT_TRUE(absl::IsInvalidArgument(Propose(0, Encoded(mail))));
  EXPECT_TRUE(absl::IsInvalidArgument(Propose(3, Encoded(policy))));
  EXPECT_FALSE(Propose(3, "no command at all").ok());
  EXPECT_TRUE(groups_.proposals.empty());
  (void)Propose(3, Encoded(mail));
  (void)Propose(0, Encoded(policy));
  ASSERT_EQ(groups_.proposals.size(), 2u);
  EXPECT_TRUE(groups_.proposals[0].here);
}

TEST_F(GroupServiceTest, ARemovedNodeReportsOutcomesUntilItHasLeftAllGroups) {
  command::Command outcomes;
  outcomes.mutable_outcomes();
  command::Command policy;
  policy.mutable_set_policy()->set_policy_text("x");
  guard_.SetRemoved({NodeId{2}});
  EXPECT_FALSE(Passes(0, policy));
  EXPECT_FALSE(Passes(3, HoldBy("local:root")));
  EXPECT_TRUE(Passes(3, outcomes));
  gate_.SetRemoved({NodeId{2}});
  EXPECT_FALSE(Passes(3, outcomes));
}

TEST_F(GroupServiceTest, ARemovedNodeAsksNoQuestionsForAdministrators) {
  int served = 0;
  gate_.Serve(peer_call::Request::kRejections, [&served](auto...) { ++served; });
  peer_call::Request request;
  request.mutable_rejections();
  gate_.OnCall(NodeId{2}, EncodeRequest(request), [](const auto&) {});
  guard_.SetRemoved({NodeId{2}});
  gate_.OnCall(NodeId{2}, EncodeRequest(request), [](const auto&) {});
  EXPECT_EQ(served, 1);
}

TEST_F(GroupServiceTest, TheLeaderRefusesARevokedCertificate) {
  EXPECT_TRUE(Passes(3, HoldBy("tls:Anna")));
  Publish(kRevocationKind, 7);
  EXPECT_FALSE(Passes(3, HoldBy("tls:Anna")));
  command::Command tables;
  tables.mutable_change_tables()->mutable_audit()->set_actor("tls:anna");
  EXPECT_FALSE(Passes(0, tables));
  EXPECT_TRUE(Passes(3, HoldBy("local:anna uid=0(root)")));
}

TEST_F(GroupServiceTest, TheLeaderRefusesAnAccountThatChangedBehindTheProposer) {
  groups_.statuses[kControlGroup].applied = 10;
  Publish(kAccountKind, 9);
  EXPECT_TRUE(Passes(3, HoldBy("web:anna"), 9));
  EXPECT_FALSE(Passes(3, HoldBy("web:anna"), 4)) << "changed";
  EXPECT_FALSE(Passes(3, HoldBy("sso:ben"), 4)) << "removed";
  EXPECT_TRUE(Passes(3, HoldBy("web:ben"), 0)) << "a login link";
  EXPECT_TRUE(Passes(3, HoldBy("web:anna"), 11)) << "the leader lags";
  EXPECT_TRUE(Passes(3, HoldBy("web:anna"))) << "an older node";
}

}  // namespace
}  // namespace holdfast::node
