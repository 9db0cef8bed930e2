#include "node/replication/peers/reset_watch.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(ResetWatchTest, OnlyAPeerThatCameBackAtOnceGetsTimeToReconnect) {
  const NodeId peer(2);
  const auto at = [](double seconds) { return absl::Seconds(seconds); };
  ResetWatch watch;
  watch.OnConnected(peer, 7, at(0));
  EXPECT_TRUE(watch.OnClosed(peer, at(1)));
  watch.OnConnected(peer, 8, at(1.1));
  EXPECT_TRUE(watch.OnClosed(peer, at(2))) << "after a restart";
  watch.OnConnected(peer, 8, at(30));
  EXPECT_TRUE(watch.OnClosed(peer, at(31))) << "after a partition";
  watch.OnConnected(peer, 8, at(31.1));
  EXPECT_FALSE(watch.OnClosed(peer, at(34)));
  watch.OnConnected(peer, 8, at(34.1));
  EXPECT_TRUE(watch.TakeDue(at(35)).empty());
  EXPECT_FALSE(watch.OnClosed(peer, at(37)));
  EXPECT_EQ(watch.TakeDue(at(37.5)), std::vector{peer});
}

}  // namespace
}  // namespace holdfast::node
