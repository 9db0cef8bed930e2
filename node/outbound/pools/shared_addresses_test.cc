#include "node/outbound/pools/shared_addresses.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(SharedAddressesTest, NamesEachNodeThatCanSendFromASharedAddress) {
  AddressClaims claims;
  claims.own[smtp::IpAddress::V4({172, 17, 0, 2})] = {
      {NodeId{1}, "a.test"}, {NodeId{2}, "b.test", /*draining=*/true}, {NodeId{3}, "c.test"}};
  claims.own[smtp::IpAddress::V4({192, 0, 2, 4})] = {{NodeId{4}, "d.test"}};
  claims.own[smtp::IpAddress::V4({127, 0, 0, 1})] = {{NodeId{5}, "e.test"}, {NodeId{6}, "f.test"}};
  const std::vector<SharedAddress> shared = SharedAddresses(claims);
  ASSERT_EQ(shared.size(), 2U);
  EXPECT_EQ(SharedName(shared[0].ip, shared[0].holder.node), "172.17.0.2@1");
  EXPECT_EQ(SharedName(shared[1].ip, shared[1].holder.node), "172.17.0.2@3");
}

TEST(SharedAddressesTest, ReadsBothKindsOfName) {
  EXPECT_TRUE(IsSharedName("fd00::2@3"));
  EXPECT_FALSE(IsSharedName("fd00::2"));
  EXPECT_EQ(WithoutNode("fd00::2@3"), "fd00::2");
  EXPECT_EQ(WithoutNode("fd00::2"), "fd00::2");
}

}  // namespace
}  // namespace holdfast::node
