#include "node/inbound/checks/blocklists.h"

#include <gtest/gtest.h>

#include "tests/testing/dns_zone.h"

namespace holdfast::node {
namespace {

class BlocklistAnswerTest : public ::testing::Test {
 protected:
  BlocklistAnswer Ask(std::string_view client) const {
    Blocklist list;
    list.codes = {{smtp::IpAddress::V4({127, 0, 0, 2}), smtp::IpAddress::V4({127, 0, 0, 11})}};
    return zone_.Ask([&](smtp::DnsNotes& dns) {
      return AskBlocklist(list, "bl.test", smtp::IpAddress::Parse(client).value(), dns);
    });
  }
  holdfast::testing::DnsZone zone_;
};

TEST_F(BlocklistAnswerTest, OnlyConfiguredCodesListAClient) {
  EXPECT_EQ(Ask("192.0.2.7"), BlocklistAnswer::kNotListed);
  zone_.Add("7.2.0.192.bl.test", "A", "127.255.255.254");
  zone_.Add("7.2.0.192.bl.test", "A", "127.0.0.12");
  EXPECT_EQ(Ask("192.0.2.7"), BlocklistAnswer::kIgnoredCode);
  zone_.Add("7.2.0.192.bl.test", "A", "127.0.0.11");
  EXPECT_EQ(Ask("192.0.2.7"), BlocklistAnswer::kListed);
}

// The example of RFC 5782 2.4.
TEST_F(BlocklistAnswerTest, AnIpv6ClientIsLookedUpByNibbles) {
  zone_.Add("b.a.9.8.7.6.5.0.4.0.0.0.3.0.0.0.2.0.0.0.1.0.0.0.8.b.d.0.1.0.0.2.bl.test", "A",
            "127.0.0.2");
  EXPECT_EQ(Ask("2001:db8:1:2:3:4:567:89ab"), BlocklistAnswer::kListed);
}

TEST_F(BlocklistAnswerTest, AListingCountsOnlyIfTheListPassesTheLoopbackTest) {
  zone_.Add("7.2.0.192.bl.test", "A", "127.0.0.2");
  zone_.Add("1.0.0.127.bl.test", "A", "127.0.0.2");
  EXPECT_EQ(Ask("192.0.2.7"), BlocklistAnswer::kListsEveryone);
  zone_.Break("1.0.0.127.bl.test");
  EXPECT_EQ(Ask("192.0.2.7"), BlocklistAnswer::kNoAnswer);
}

}  // namespace
}  // namespace holdfast::node
