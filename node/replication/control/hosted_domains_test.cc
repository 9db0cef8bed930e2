#include "node/replication/control/hosted_domains.h"

#include <gtest/gtest.h>

#include "node/replication/control/policy.h"

namespace holdfast::node {
namespace {

PolicySettings SettingsForHosting(std::string_view text) {
  const ConfigResult<PolicySettings> policy = ReadPolicy(text);
  EXPECT_TRUE(policy.ok()) << policy.ProblemText("policy");
  return policy.settings;
}

std::shared_ptr<const HostedDomains> HostOne(const PolicySettings& policy, std::string profile) {
  return HostedDomains().With(
      {{"shop.example", HostedSettings{"lmtp:[store.example]:24", std::move(profile), ""}}},
      policy);
}

TEST(HostedDomainsTest, ThePrimaryAndTheProfileOverrideWildcardsAndSenderRoutes) {
  const PolicySettings settings = SettingsForHosting(R"(
      routes { destination: ".example" next_hop: "[smarthost.example]" }
      routes { destination: "*" sender: "@news.example" next_hop: "[bulk.example]" }
      destinations { destination: "shop.example" connections_max: 3 retry { expiry: "1d" } }
      domain_profiles { name: "long" expiry: "60d" tls: TLS_VERIFY })");
  const PolicySnapshot policy(1, settings, nullptr, HostOne(settings, "long"));
  for (const RouteSettings* route :
       {&policy.RouteFor("shop.example"), &policy.RouteFor("shop.example", "a@news.example")}) {
    EXPECT_EQ(route->host, "store.example");
    EXPECT_TRUE(route->lmtp);
    EXPECT_EQ(route->tls, TlsPolicy::kVerify);
  }
  const DestinationSettings& destination = policy.DestinationFor("shop.example");
  EXPECT_EQ(destination.connections_max, 3u);
  EXPECT_EQ(destination.retry.expiry, absl::Hours(60 * 24));
  EXPECT_EQ(destination.retry.null_sender_expiry, absl::Hours(60 * 24));
  EXPECT_EQ(policy.RouteFor("sub.shop.example").host, "smarthost.example");
}

TEST(HostedDomainsTest, ANewPolicyChangesTheProfileButIsNoReroute) {
  const PolicySettings before = SettingsForHosting("");
  const auto hosted = HostOne(before, "backup");
  EXPECT_EQ(hosted->Find("shop.example")->profile->verify, RecipientVerification::kAskPrimary);
  const auto after =
      hosted->Under(SettingsForHosting(R"(domain_profiles { name: "backup" expiry: "2d" })"));
  EXPECT_EQ(after->Find("shop.example")->destination->retry.expiry, absl::Hours(48));
  EXPECT_EQ(after->reroutes(), 0u);
  const HostedSettings moved{"[192.0.2.1]", "backup", ""};
  EXPECT_EQ(hosted->With({{"new.example", moved}}, before)->reroutes(), 0u);
  EXPECT_EQ(hosted->With({{"shop.example", moved}}, before)->reroutes(), 1u);
}

TEST(HostedDomainsTest, APolicyMayNotNameAHostedDomainOrDropItsProfile) {
  const auto conflicts = [](std::string_view text, std::string profile = "default") {
    const PolicySettings policy = SettingsForHosting(text);
    return !HostedConflicts(policy, *HostOne(policy, std::move(profile))).empty();
  };
  EXPECT_TRUE(conflicts(R"(relay_domains { domain: "shop.example" })"));
  EXPECT_TRUE(conflicts(R"(relay_domains { domain: ".example" recipients: "a" })"));
  EXPECT_TRUE(conflicts(R"(routes { destination: "shop.example" })"));
  EXPECT_TRUE(conflicts(R"(routes { destination: "shop.example" sender: "<>" })"));
  EXPECT_TRUE(conflicts("", "dropped"));
  EXPECT_FALSE(conflicts(R"(relay_domains { domain: ".example" })"));
  EXPECT_FALSE(conflicts(R"(routes { destination: "shop.example.net" })"));
}

}  // namespace
}  // namespace holdfast::node
