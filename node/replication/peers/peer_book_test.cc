#include "node/replication/peers/peer_book.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

constexpr NodeId kSelf{2};

class PeerBookTest : public testing::Test {
 protected:
  PeerBook book_{kSelf, {{NodeId{1}, "one:1"}, {NodeId{3}, "three:1"}}};
};

TEST_F(PeerBookTest, TheListChangesTheFile) {
  book_.SetNodes({{NodeId{1}, true, ""}, {kSelf, false, "two:1"}, {NodeId{4}, false, "four:1"}});
  const PeerBook::Addresses expected{{NodeId{3}, "three:1"}, {NodeId{4}, "four:1"}};
  EXPECT_EQ(book_.peers(), expected);
  EXPECT_EQ(book_.removed(), std::set<NodeId>{NodeId{1}});
  book_.SetNodes({});
  EXPECT_TRUE(book_.peers().contains(NodeId{1}));
}

// This node was away while the others were replaced, one after the other.
TEST_F(PeerBookTest, ANodeThatSpeaksIsAnsweredThoughNoListHasIt) {
  EXPECT_TRUE(book_.OnTold(NodeId{5}, "five:1"));
  EXPECT_FALSE(book_.OnTold(NodeId{5}, "five:2"));
  book_.SetNodes({{NodeId{4}, false, "four:1"}});  // An old list.
  EXPECT_EQ(book_.peers().at(NodeId{5}), "five:1");
  book_.SetNodes({{NodeId{5}, false, "five:3"}});
  EXPECT_EQ(book_.peers().at(NodeId{5}), "five:3");
  book_.SetNodes({{NodeId{5}, true, ""}});
  EXPECT_FALSE(book_.peers().contains(NodeId{5}));
  EXPECT_FALSE(book_.OnTold(NodeId{5}, "five:1"));
}

TEST_F(PeerBookTest, NobodyMakesItForgetOrGrow) {
  EXPECT_FALSE(book_.OnTold(NodeId{1}, "elsewhere:1"));
  EXPECT_FALSE(book_.OnTold(kSelf, "elsewhere:1"));
  EXPECT_FALSE(book_.OnTold(NodeId{9}, ""));
  for (uint64_t node = 10; node < 10 + 2 * PeerBook::kToldMax; ++node) {
    (void)book_.OnTold(NodeId{node}, "somewhere:1");
  }
  EXPECT_EQ(book_.peers().size(), 2 + PeerBook::kToldMax);
  EXPECT_EQ(book_.peers().at(NodeId{1}), "one:1");
}

TEST_F(PeerBookTest, TheFileOverridesTheAddressOfAnAddedNode) {
  book_.SetNodes({{NodeId{3}, false, "old:1"}});
  EXPECT_EQ(book_.peers().at(NodeId{3}), "three:1");
  EXPECT_EQ(book_.Configured(NodeId{3}), (std::vector<std::string>{"three:1", "old:1"}));
}

TEST_F(PeerBookTest, AMoveSurvivesARestartUnlessTheFileEntryChanged) {
  const std::vector<PeerChange> list = {{NodeId{4}, false, "four:1"}};
  book_.SetNodes(list);
  for (const uint64_t node : {1, 3, 4}) book_.Move(NodeId{node}, "moved:1");
  PeerBook next{kSelf, {{NodeId{1}, "one:1"}, {NodeId{3}, "edited:1"}}};
  next.LoadMoves(book_.SaveMoves(), /*loopback_only=*/false);
  next.SetNodes(list);
  const PeerBook::Addresses expected{
      {NodeId{1}, "moved:1"}, {NodeId{3}, "edited:1"}, {NodeId{4}, "moved:1"}};
  EXPECT_EQ(next.peers(), expected);
}

TEST_F(PeerBookTest, UnusableSavedMovesAreSkipped) {
  book_.LoadMoves("x\n1 a one:1\n1 a:1 one:1\n9 127.0.0.1:9 -\n3 127.0.0.1:3 three:1\n",
                  /*loopback_only=*/true);
  const PeerBook::Addresses expected{{NodeId{1}, "one:1"}, {NodeId{3}, "127.0.0.1:3"}};
  EXPECT_EQ(book_.peers(), expected);
}

}  // namespace
}  // namespace holdfast::node
