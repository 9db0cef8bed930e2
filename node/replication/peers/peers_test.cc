#include "node/replication/peers/peers.h"

#include <gtest/gtest.h>

#include <thread>

#include "node/replication/peers/fake_peers.h"

namespace holdfast::node {
namespace {

class CallAllTest : public ::testing::Test {
 protected:
  NodeCalls CallAll(const std::vector<NodeId>& nodes, absl::Duration timeout) {
    return peers_.CallAll(nodes, {}, timeout, clock_, NodeId(1),
                          [](const PeerAnswer& done) { done(absl::AbortedError("here")); });
  }

  ManualClock clock_{absl::UnixEpoch()};
  FakePeers peers_{{NodeId(2), NodeId(3), NodeId(4)}};
};

TEST_F(CallAllTest, ASilentNodeIsNotWaitedForAndAnUnknownOneIsAsked) {
  peers_.beat_table.Put(NodeId(3), {}, clock_.SinceBoot());
  clock_.Advance(Peers::kSilentAfter + absl::Seconds(1));
  peers_.beat_table.Put(NodeId(2), {}, clock_.SinceBoot());
  const NodeCalls calls = CallAll({NodeId(1), NodeId(2), NodeId(3), NodeId(4)}, absl::Hours(1));
  ASSERT_EQ(peers_.calls.size(), 2U);
  std::thread others([this] {
    peers_.Answer(peer_call::Answer());
    peers_.Answer(absl::UnimplementedError("older"));
  });
  const auto answers = calls.Wait();
  others.join();
  EXPECT_TRUE(absl::IsAborted(answers.at(NodeId(1)).status()));
  EXPECT_TRUE(answers.at(NodeId(2)).ok());
  EXPECT_TRUE(absl::IsUnavailable(answers.at(NodeId(3)).status()));
  EXPECT_TRUE(absl::IsUnimplemented(answers.at(NodeId(4)).status()));
}

TEST_F(CallAllTest, AMissingAnswerEndsWithTheTimeoutOrOnRequest) {
  for (const auto& answers : {CallAll({NodeId(2)}, absl::Milliseconds(1)).Wait(),
                              CallAll({NodeId(2)}, absl::Hours(1)).Wait([] { return true; })}) {
    ASSERT_EQ(answers.size(), 1U);
    EXPECT_TRUE(absl::IsDeadlineExceeded(answers.at(NodeId(2)).status()));
  }
  peers_.Answer(peer_call::Answer());
}

}  // namespace
}  // namespace holdfast::node
