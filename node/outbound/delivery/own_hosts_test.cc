#include "node/outbound/delivery/own_hosts.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "node/outbound/delivery/route_options.h"

namespace holdfast::node {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::UnorderedElementsAre;

smtp::IpAddress Ip(const char* text) { return smtp::IpAddress::Parse(text).value(); }

class OwnHostsTest : public ::testing::Test {
 protected:
  void Listen(const std::string& ip, uint16_t port = 25) {
    ListenerSettings listener;
    listener.address = {ip, port};
    settings_.listeners.push_back(listener);
  }
  OwnHostRegistry Registry() {
    settings_.hostname = "MX2.Example.com";
    return OwnHostRegistry(
        settings_, clock_, [this] { return members_; }, [this] { return interfaces_; });
  }

  NodeSettings settings_;
  ManualClock clock_{absl::UnixEpoch()};
  std::vector<std::string> members_;
  absl::StatusOr<std::vector<smtp::IpAddress>> interfaces_{
      std::vector<smtp::IpAddress>{Ip("127.0.0.1"), Ip("10.0.0.2"), Ip("2001:db8::2")}};
};

TEST_F(OwnHostsTest, AreTheHostnameAndWhereThisNodeListens) {
  Listen("10.0.0.2");
  Listen("127.0.0.1", 2525);
  OwnHostRegistry book = Registry();
  const auto own = book.Current();
  EXPECT_THAT(own->names, ElementsAre("mx2.example.com"));
  EXPECT_THAT(own->addresses, UnorderedElementsAre(Ip("10.0.0.2"), Ip("127.0.0.1")));
  EXPECT_THAT(own->listeners, UnorderedElementsAre(smtp::Endpoint{Ip("10.0.0.2"), 25},
                                                   smtp::Endpoint{Ip("127.0.0.1"), 2525}));
}

TEST_F(OwnHostsTest, AreAllInterfacesOfWhoListensOnAllAndFollowThem) {
  Listen("0.0.0.0");
  OwnHostRegistry book = Registry();
  EXPECT_THAT(book.Current()->addresses,
              UnorderedElementsAre(Ip("127.0.0.1"), Ip("10.0.0.2"), Ip("2001:db8::2")));
  EXPECT_THAT(book.Current()->listeners, UnorderedElementsAre(smtp::Endpoint{Ip("127.0.0.1"), 25},
                                                              smtp::Endpoint{Ip("10.0.0.2"), 25}));
  interfaces_->push_back(Ip("10.0.0.99"));  // A shared address that moved here.
  clock_.Advance(OwnHostRegistry::kReadInterval);
  EXPECT_EQ(book.Current()->addresses.count(Ip("10.0.0.99")), 1u);
}

TEST_F(OwnHostsTest, WhoMayNotReadItsInterfacesSaysSoAndGoesByTheRest) {
  Listen("0.0.0.0");
  interfaces_ = absl::UnavailableError("getifaddrs: Address family not supported by protocol");
  OwnHostRegistry book = Registry();
  EXPECT_THAT(book.Current()->names, ElementsAre("mx2.example.com"));
  EXPECT_THAT(book.Current()->addresses, IsEmpty());
  EXPECT_THAT(book.warning(), HasSubstr("own_hosts"));
  EXPECT_THAT(book.warning(), HasSubstr("AF_NETLINK"));
  interfaces_ = std::vector<smtp::IpAddress>{Ip("10.0.0.2")};
  clock_.Advance(OwnHostRegistry::kReadInterval);
  EXPECT_THAT(book.Current()->addresses, ElementsAre(Ip("10.0.0.2")));
  EXPECT_EQ(book.warning(), "");
}

TEST_F(OwnHostsTest, OtherNodesCountAsOurselves) {
  Listen("10.0.0.2");
  members_ = {"MX1.example.com", "10.0.0.1", ""};
  OwnHostRegistry book = Registry();
  EXPECT_THAT(book.Current()->names, ElementsAre("mx1.example.com", "mx2.example.com"));
  EXPECT_EQ(book.Current()->addresses.count(Ip("10.0.0.1")), 1u);
}

TEST_F(OwnHostsTest, AnotherNodesNameCountsWithItsFirstHeartbeat) {
  OwnHostRegistry registry = Registry();
  EXPECT_THAT(registry.Current()->addresses, IsEmpty());
  members_ = {"10.0.0.1", ""};
  EXPECT_THAT(registry.Current()->addresses, ElementsAre(Ip("10.0.0.1")));
  members_.back() = "mx1.example.com";
  EXPECT_THAT(registry.Current()->names, ElementsAre("mx1.example.com", "mx2.example.com"));
}

TEST_F(OwnHostsTest, ThePolicysComeOnTopInThePlansOptions) {
  Listen("10.0.0.2");
  OwnHostRegistry book = Registry();
  PolicySettings policy;
  policy.own_names = {"backup.example.org"};
  policy.own_addresses = {"192.0.2.7", "2001:DB8:0::7"};
  policy.addresses_per_attempt_max = 3;
  AttemptSettings attempts;
  attempts.use_ipv6 = false;
  const smtp::MxPlanOptions options = MakeRouteOptions(policy, attempts, *book.Current());
  EXPECT_THAT(options.own_names, ElementsAre("backup.example.org", "mx2.example.com"));
  EXPECT_THAT(options.own_addresses,
              UnorderedElementsAre(Ip("10.0.0.2"), Ip("192.0.2.7"), Ip("2001:db8::7")));
  EXPECT_EQ(options.addresses_max, 3u);
  EXPECT_TRUE(options.use_ipv4);
  EXPECT_FALSE(options.use_ipv6);
}

}  // namespace
}  // namespace holdfast::node
