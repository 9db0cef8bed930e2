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
  GroupServiceTest() { ServeGroups(groups_, gate_); }

  absl::Status Propose(uint32_t group, std::string command) {
    const raft::Proposal proposal{std::move(command), {}};
    absl::Status status = absl::UnknownError("not answered");
    gate_.OnCall(
        NodeId{2}, EncodeRequest(ProposeRequest(GroupId{group}, proposal)),
        [&status](const absl::StatusOr<std::string>& answer) { status = answer.status(); });
    return status;
  }
  static std::string Encoded(const command::Command& command) {
    return *queue::EncodeCommand(command);
  }

  const TimingSettings timing_;
  ManualClock clock_{absl::UnixEpoch()};
  FeatureLevel level_{kBuildLevels, [](const absl::Status&) {}};
  PeerGate gate_{timing_, level_, clock_};
  FakeGroups groups_;
};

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

}  // namespace
}  // namespace holdfast::node
