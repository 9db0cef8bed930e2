#include "node/inbound/replay/lost_groups.h"

#include <gtest/gtest.h>

#include "base/check.h"
#include "node/replication/groups/fake_groups.h"
#include "proto/command.pb.h"
#include "queue/state/command_codec.h"

namespace holdfast::node {
namespace {

constexpr GroupId kLostGroup{1};
constexpr raft::LogIndex kApplied = 5;

std::string LostHash(char c) { return std::string(32, c); }

raft::Entry EntryWith(raft::LogIndex index, const std::string& sha256) {
  command::Command command;
  command.mutable_enqueue()->mutable_fingerprint()->set_sha256(sha256);
  absl::StatusOr<std::string> bytes = queue::EncodeCommand(std::move(command));
  HOLDFAST_CHECK(bytes.ok()) << bytes.status();
  return {.index = index, .term = 1, .command = *std::move(bytes)};
}

// The rows hold entries up to 5, the log one more.
class LostGroupsTest : public testing::Test {
 protected:
  LostGroupsTest() {
    raft::GroupStatus& status = groups_.statuses[kLostGroup];
    status.lost_leader = true;
    status.voters = voters_;
    groups_.left[kLostGroup] = {2, kApplied, 6, voters_, {}};
    groups_.logs[kLostGroup] = {EntryWith(6, LostHash('l'))};
  }

  // Asks about the fingerprints 'r', 'l' and 'n'.
  std::optional<peer_call::LeftGroup> Ask(bool leave) {
    auto question = std::make_shared<peer_call::DidYouSee>();
    for (const char c : {'r', 'l', 'n'}) question->add_sha256(LostHash(c));
    peer_call::LostGroup asked;
    asked.set_group(kLostGroup.value());
    asked.set_leave(leave);
    std::optional<peer_call::LeftGroup> answer;
    int answers = 0;
    lost_.Ask(asked, question, [&](std::optional<peer_call::LeftGroup> said) {
      answer = std::move(said);
      ++answers;
    });
    while (apply_.RunOne()) {
    }
    EXPECT_EQ(answers, 1);
    return answer;
  }

  const std::vector<NodeId> voters_{NodeId{1}, NodeId{2}, NodeId{3}};
  FakeGroups groups_;
  ManualContext apply_;
  std::string in_rows_ = LostHash('r');
  LostGroups lost_{
      {groups_, apply_,
       [this](GroupId, std::string_view sha256) -> absl::StatusOr<std::optional<queue::QueueId>> {
         if (sha256 != in_rows_) return std::optional<queue::QueueId>();
         return queue::QueueId::FromParts(1, 1, 1);
       }}};
};

TEST_F(LostGroupsTest, WhoHearsTheLeaderSaysNothing) {
  groups_.statuses[kLostGroup].lost_leader = false;
  EXPECT_EQ(Ask(false), std::nullopt);
  EXPECT_EQ(Ask(true), std::nullopt);
}

TEST_F(LostGroupsTest, TheTermIsLeftOnlyWhenAskedTo) {
  const auto said = Ask(false);
  ASSERT_TRUE(said);
  EXPECT_FALSE(said->left());
  EXPECT_EQ(said->voters_size(), 3);
  EXPECT_FALSE(groups_.statuses[kLostGroup].left_term);
  EXPECT_TRUE(Ask(true)->left());
  // From then on the term is reported as left, even without a request to leave it.
  EXPECT_TRUE(Ask(false)->left());
}

TEST_F(LostGroupsTest, RowsAndLogAreLookedAt) {
  const auto said = Ask(true);
  ASSERT_TRUE(said);
  ASSERT_EQ(said->held_size(), 2);
  EXPECT_EQ(said->held(0), 0u);
  EXPECT_EQ(said->held(1), 1u);
}

TEST_F(LostGroupsTest, TheLogIsReadOnceForEachTerm) {
  EXPECT_EQ(Ask(true)->held_size(), 2);
  groups_.logs.clear();
  EXPECT_EQ(Ask(true)->held_size(), 2);
  groups_.left[kLostGroup].term = 3;
  EXPECT_EQ(Ask(true), std::nullopt);
}

TEST_F(LostGroupsTest, NothingIsSaidWhereMembersMayHaveChanged) {
  groups_.left[kLostGroup].last = 7;
  groups_.logs[kLostGroup].push_back(
      {.index = 7, .term = 1, .type = raft::EntryType::kConfChange, .command = "x"});
  EXPECT_EQ(Ask(true), std::nullopt);
}

TEST_F(LostGroupsTest, NothingIsSaidOfALongTail) {
  groups_.left[kLostGroup].last = kApplied + LostGroups::kTailEntriesMax + 1;
  EXPECT_EQ(Ask(true), std::nullopt);
}

}  // namespace
}  // namespace holdfast::node
