#include "node/inbound/quota/sender_connections.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

smtp::Endpoint Client(uint16_t port) { return {smtp::IpAddress::Parse("192.0.2.1").value(), port}; }

TEST(SenderConnectionsTest, OneMoreIsRefusedUntilOneEnds) {
  SenderConnections connections;
  const absl::Duration now = absl::Seconds(100);
  EXPECT_TRUE(connections.Enter("user/a", Client(1), 2, now));
  EXPECT_TRUE(connections.Enter("user/a", Client(1), 2, now)) << "its next message";
  EXPECT_TRUE(connections.Enter("user/a", Client(2), 2, now));
  EXPECT_FALSE(connections.Enter("user/a", Client(3), 2, now));
  EXPECT_TRUE(connections.Enter("user/b", Client(3), 2, now));
  connections.Leave(Client(9));
  connections.Leave(Client(1));
  EXPECT_TRUE(connections.Enter("user/a", Client(4), 2, now));
  EXPECT_EQ(connections.Open("user/a", now), 2U);
}

TEST(SenderConnectionsTest, ThoseAtOtherNodesCountWhileTheyAreHeard) {
  SenderConnections here;
  SenderConnections there;
  const absl::Duration now = absl::Seconds(100);
  ASSERT_TRUE(there.Enter("user/a", Client(1), 2, now));
  ASSERT_TRUE(there.Enter("user/a", Client(2), 2, now));
  peer_call::TrustNews updates;
  there.Tell(&updates);
  here.Learn(NodeId{2}, updates, now);
  EXPECT_FALSE(here.Enter("user/a", Client(1), 2, now));
  EXPECT_TRUE(here.Enter("user/a", Client(1), 2, now + kConnectionsHeardFor));
  here.Learn(NodeId{2}, peer_call::TrustNews(), now);
  EXPECT_EQ(here.Open("user/a", now), 1U);
}

}  // namespace
}  // namespace holdfast::node
