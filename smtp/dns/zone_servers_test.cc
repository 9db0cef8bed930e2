// UnboundZoneServers against name servers of the test's own.
#include "smtp/dns/zone_servers.h"

#include <gtest/gtest.h>

#include "smtp/dns/unbound_resolver.h"
#include "tests/testing/await.h"
#include "tests/testing/dns_server.h"

namespace holdfast::smtp {
namespace {

using testing::Await;
using testing::DnsServer;

constexpr uint16_t kTypeNs = 2;
constexpr std::string_view kName = "s._domainkey.news.shop.test";

class ZoneServersTest : public ::testing::Test {
 protected:
  ZoneServersTest() {
    first_.SetAuthoritative();
    second_.SetAuthoritative();
    for (const int i : {1, 2}) {
      const std::string host = "ns" + std::to_string(i) + ".shop.test";
      resolving_.AddRaw("shop.test", kTypeNs, DnsServer::NameToWire(host));
      resolving_.AddA(host, "192.0.2." + std::to_string(i));
    }
    resolving_.AddName("news.shop.test");
    UnboundResolverOptions options;
    options.forwarders = {EndpointOf(resolving_)};
    resolver_ = UnboundResolver::Create(io_.get_executor(), options).value();
  }

  static Endpoint EndpointOf(const DnsServer& server) {
    return {*IpAddress::Parse("127.0.0.1"), server.port()};
  }

  // "yes no": what each says.
  std::string Ask() {
    UnboundZoneServersOptions options;
    options.timeout = absl::Seconds(1);
    options.endpoint_of = [this](const IpAddress& address) {
      return EndpointOf(address.ToString() == "192.0.2.1" ? first_ : second_);
    };
    UnboundZoneServers servers(io_.get_executor(), *resolver_, options);
    std::string said;
    for (const TextAnswer& answer : Await(io_, servers.LookupTxt(std::string(kName)))) {
      said += said.empty() ? "" : " ";
      said += answer.status == DnsStatus::kOk       ? answer.records.front()
              : answer.status == DnsStatus::kFailed ? "?"
                                                    : "no";
    }
    return said;
  }

  DnsServer resolving_;
  DnsServer first_;
  DnsServer second_;
  boost::asio::io_context io_;
  std::unique_ptr<UnboundResolver> resolver_;
};

TEST_F(ZoneServersTest, EachServerIsQueriedWithoutCaching) {
  first_.AddTxt(kName, {"yes"});
  EXPECT_EQ(Ask(), "yes no");
  second_.AddTxt(kName, {"yes"});
  EXPECT_EQ(Ask(), "yes yes");
}

TEST_F(ZoneServersTest, OneThatIsSilentIsTold) {
  first_.AddTxt(kName, {"yes"});
  second_.SetManner(kName, 0, DnsServer::Manner::kSilent);
  EXPECT_EQ(Ask(), "yes ?");
}

TEST_F(ZoneServersTest, WithoutNameServersThereIsNobodyToAsk) {
  resolving_.SetManner("shop.test", kTypeNs, DnsServer::Manner::kServFail);
  EXPECT_EQ(Ask(), "");
}

}  // namespace
}  // namespace holdfast::smtp
