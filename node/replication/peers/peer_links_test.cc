#include "node/replication/peers/peer_links.h"

#include <gtest/gtest.h>

#include <set>
#include <utility>

namespace holdfast::node {
namespace {

// Three nodes that exchange heartbeats once a second, except over the links in `cut_`.
class PeerLinksTest : public ::testing::Test {
 protected:
  using Links = std::map<NodeId, BrokenLink>;

  Links LinksOf(uint64_t node) {
    std::vector<NodeId> peers = {NodeId{1}, NodeId{2}, NodeId{3}};
    std::erase(peers, NodeId{node});
    return FindBrokenLinks(NodeId{node}, peers, heard_[node], absl::ZeroDuration(), now_);
  }
  // Returns whether any node saw a broken link meanwhile.
  bool Exchange(int seconds) {
    bool any = false;
    for (int step = 0; step < 3 * seconds; ++step) {
      now_ += absl::Seconds(1) / 3;
      const uint64_t from = 1 + step % 3;
      peer_call::Beat beat;
      AddLastHeartbeats(heard_[from], now_, beat.mutable_fitness());
      for (const auto& [peer, link] : LinksOf(from)) {
        beat.mutable_fitness()->add_unreachable(peer.value());
        any = true;
      }
      for (const uint64_t to : {1, 2, 3}) {
        if (to != from && !cut_.contains({from, to})) heard_[to][NodeId{from}] = {beat, now_};
      }
    }
    return any;
  }

  std::map<uint64_t, std::map<NodeId, HeardBeat>> heard_;
  std::set<std::pair<uint64_t, uint64_t>> cut_;
  absl::Duration now_;
};

TEST_F(PeerLinksTest, ANodeThatDiesIsNoBrokenLink) {
  EXPECT_FALSE(Exchange(5));
  cut_ = {{2, 1}};  // Its last heartbeat reaches one node only.
  EXPECT_FALSE(Exchange(1));
  cut_ = {{2, 1}, {2, 3}, {1, 2}, {3, 2}};
  EXPECT_FALSE(Exchange(100));
}

TEST_F(PeerLinksTest, BothEndsFindTheThirdNode) {
  Exchange(5);
  cut_ = {{1, 2}, {2, 1}};
  for (const int seconds : {4, 2000}) {
    Exchange(seconds);
    EXPECT_EQ(LinksOf(1), (Links{{NodeId{2}, {NodeId{3}, true}}}));
    EXPECT_EQ(LinksOf(2), (Links{{NodeId{1}, {NodeId{3}, true}}}));
    EXPECT_EQ(LinksOf(3), Links());
  }
}

TEST_F(PeerLinksTest, BothEndsLearnOfAOneWayCutAndOfItsRepair) {
  Exchange(5);
  cut_ = {{2, 1}};
  Exchange(5);
  EXPECT_EQ(LinksOf(1), (Links{{NodeId{2}, {NodeId{3}, true}}}));
  EXPECT_EQ(LinksOf(2), (Links{{NodeId{1}, {NodeId{3}, false}}}));
  cut_.clear();
  Exchange(3);
  EXPECT_FALSE(Exchange(10));
}

TEST_F(PeerLinksTest, UnansweredHeartbeatsShowAOneWayCut) {
  Exchange(10);
  heard_[1][NodeId{2}].unanswered_since = now_ - absl::Seconds(4);
  EXPECT_EQ(LinksOf(1), (Links{{NodeId{2}, {NodeId{3}, false}}}));
  heard_[1][NodeId{3}].unanswered_since = now_ - absl::Seconds(4);
  EXPECT_EQ(LinksOf(1), Links());
}

}  // namespace
}  // namespace holdfast::node
