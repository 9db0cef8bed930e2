#include "raft/host/body_budget.h"

#include <gtest/gtest.h>

namespace holdfast::raft {
namespace {

// 'b': an entry with a body of 100 bytes; 'e': with an elided one; '-': with none.
Message AppendWithBodies(std::string_view kinds) {
  Message message{.type = MessageType::kAppend, .to = NodeId(2), .index = 10};
  for (const char kind : kinds) {
    Entry& entry = message.entries.emplace_back();
    entry.index = message.index + message.entries.size();
    if (kind == '-') continue;
    entry.bodies.emplace_back().size = 100;
    if (kind == 'b') entry.bodies[0].bytes = std::make_shared<const std::string>(100, 'x');
  }
  return message;
}

TEST(BodyBudgetTest, AnAppendEndsBeforeTheFirstBodyWithoutRoom) {
  BodyBudget budget;
  budget.Set(150, {});
  Message message = AppendWithBodies("bb-eb-");
  EXPECT_TRUE(budget.Admit(message));
  EXPECT_EQ(message.entries.size(), 4);
  EXPECT_FALSE(budget.Admit(message));
}

TEST(BodyBudgetTest, AFullPeerGetsItsNextBodyRarelyAndFromTheStore) {
  BodyBudget budget;
  budget.Set(1000, {NodeId(2)});
  Message message = AppendWithBodies("bb");
  EXPECT_TRUE(budget.PrepareForFullPeer(GroupId(1), 11, absl::Seconds(0), message));
  ASSERT_EQ(message.entries.size(), 2);
  EXPECT_EQ(message.entries[0].bodies[0].bytes, nullptr);
  EXPECT_NE(message.entries[1].bodies[0].bytes, nullptr) << "it may not be stored yet";
  EXPECT_FALSE(budget.PrepareForFullPeer(GroupId(1), 11, absl::Seconds(1), message));
  EXPECT_TRUE(budget.PrepareForFullPeer(GroupId(1), 11, BodyBudget::kRepeatInterval, message));
  EXPECT_EQ(message.entries.size(), 1);
}

}  // namespace
}  // namespace holdfast::raft
