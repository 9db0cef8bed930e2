#include "ops/cli/formats/relay_conversion.h"

#include <gtest/gtest.h>

namespace holdfast::cli {
namespace {

TEST(RelayConversionTest, TheRestOfThePolicyKeepsItsText) {
  const auto plan = PlanRelayConversion(
      "# Customers\n\trelay_domains {\n  domain: 'A.example'\n  recipients: ['Ann', 'bo']\n}  # "
      "Old\n"
      "relay_domains { domain: 'b.example' }\troutes { destination: 'a.example' next_hop: "
      "'[mx.a.example]:26' }\n",
      {"a.example"}, "default");
  ASSERT_TRUE(plan.ok()) << plan.status();
  EXPECT_EQ(plan->policy, "# Customers\nrelay_domains { domain: 'b.example' }\t\n");
  EXPECT_EQ(plan->domains.at(0).primary, "[mx.a.example]:26");
  EXPECT_EQ(plan->domains.at(0).recipients, (std::set<std::string>{"ann", "bo"}));
  EXPECT_TRUE(plan->losses.empty());
}

TEST(RelayConversionTest, AFallbackBecomesTheSecondHost) {
  const auto plan = PlanRelayConversion(
      "relay_domains { domain: 'a.example' } routes { destination: 'a.example' next_hop: "
      "'[one.example]' fallback { next_hop: '[two.example]' } }",
      {"a.example"}, "default");
  ASSERT_TRUE(plan.ok()) << plan.status();
  EXPECT_EQ(plan->domains.at(0).primary, "[one.example],[two.example]");
}

TEST(RelayConversionTest, OtherEntriesInTheSameBracketsStay) {
  const auto plan =
      PlanRelayConversion("relay_domains: [{ domain: 'a.example' }, { domain: 'b.example' }]",
                          {"a.example"}, "default");
  ASSERT_TRUE(plan.ok()) << plan.status();
  EXPECT_EQ(plan->policy, "relay_domains {\n  domain: \"b.example\"\n}\n");
  EXPECT_EQ(plan->domains.at(0).primary, "a.example");
}

TEST(RelayConversionTest, WhatAnInheritedRouteWouldLoseIsNamed) {
  const auto plan = PlanRelayConversion(
      "relay_domains { domain: 'a.example' }\n"
      "routes { destination: '.example' next_hop: '[gw.test]' tls: TLS_VERIFY ehlo_name: 'x.test' "
      "}\n"
      "routes { destination: '*' sender: '<>' next_hop: 'mx' }\n",
      {"a.example"}, "default");
  ASSERT_TRUE(plan.ok()) << plan.status();
  EXPECT_EQ(plan->domains.at(0).primary, "[gw.test]");
  EXPECT_EQ(plan->losses.size(), 2u);
}

TEST(RelayConversionTest, WhatCouldNotBeCompletedIsNotBegun) {
  for (const char* const policy : {"", "relay_domains { domain: 'a.example' recipients: '*' }",
                                   "relay_domains { domain: 'a.example' } relay_domains { domain: "
                                   "'.example' recipients: 'x' }"}) {
    EXPECT_FALSE(PlanRelayConversion(policy, {"a.example"}, "default").ok()) << policy;
  }
}

}  // namespace
}  // namespace holdfast::cli
