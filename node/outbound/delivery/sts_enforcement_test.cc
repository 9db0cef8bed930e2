#include "node/outbound/delivery/sts_enforcement.h"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <memory>
#include <utility>

namespace holdfast::node {
namespace {

using smtp::HostDemand;

class StsEnforcementTest : public testing::Test {
 protected:
  StsEnforcementTest() {
    const smtp::MtaStsPolicy rules{
        smtp::MtaStsPolicy::kEnforce, {"mx1.big.test"}, absl::Hours(24 * 30)};
    book_.OnFetched("big.test", "1", /*for_mail=*/true, rules, clock_.Now());
  }

  StsEnforcement Policy() { return {&desk_, settings_, route_, "big.test", clock_}; }
  // The TLS requirements of two MX hosts; the second already has a DANE requirement.
  std::vector<std::shared_ptr<const HostDemand>> Demands() {
    smtp::RoutePlan plan;
    plan.mx_secure = true;
    std::vector<smtp::NextHop>& hops = plan.hops;
    hops.resize(3);
    hops[0].host = "mx1.big.test";
    hops[1].host = "mx2.big.test";
    hops[2].host = "mx3.big.test";
    hops[2].demand = dane_;
    Policy().Demand(&plan);
    return {hops[0].demand, hops[1].demand, hops[2].demand};
  }

  ManualClock clock_{absl::FromUnixSeconds(1'798'000'000)};
  StsPolicyCache book_;
  boost::asio::io_context io_;
  StsPolicyFetcher desk_{{book_, clock_, nullptr}, io_.get_executor(), nullptr};
  PolicySettings settings_;
  RouteSettings route_;
  const std::shared_ptr<const HostDemand> dane_ = std::make_shared<HostDemand>(
      HostDemand{HostDemand::Kind::kDane, "mx3.big.test", "DANE", {}, {}, ""});
};

TEST_F(StsEnforcementTest, EachHostIsHeldToItButForThoseWithDane) {
  const auto demands = Demands();
  ASSERT_TRUE(demands[0] != nullptr && demands[1] != nullptr);
  EXPECT_EQ(demands[0]->kind, HostDemand::Kind::kCertificate);
  EXPECT_EQ(demands[1]->kind, HostDemand::Kind::kNothingWillDo);
  EXPECT_EQ(demands[2], dane_);
  EXPECT_TRUE(Policy().Accepts("mx1.big.test"));
  EXPECT_FALSE(Policy().Accepts("mx2.big.test"));
  EXPECT_NE(Policy().InWords().find("30 days left"), std::string::npos) << Policy().InWords();
}

TEST_F(StsEnforcementTest, AConnectionOnWhichDaneReplacedThePolicyIsNotShared) {
  const auto demands = Demands();
  EXPECT_FALSE(Policy().IsReplacedByDane(demands[0].get()));
  EXPECT_TRUE(Policy().IsReplacedByDane(demands[2].get()));
  const StsEnforcement without_policy(&desk_, settings_, route_, "other.test", clock_);
  EXPECT_FALSE(without_policy.IsReplacedByDane(dane_.get()));
}

TEST_F(StsEnforcementTest, AnExceptionHoldsUntilItsEndAndIsOneFromAllDemands) {
  const std::string key = Policy().Key();
  settings_.tls_exceptions["big.test"] = clock_.Now() + absl::Hours(24);
  EXPECT_EQ(Demands(), (std::vector<std::shared_ptr<const HostDemand>>(3)));
  EXPECT_EQ(Policy().InWords(),
            "ignored until 2026-12-24 04:26 UTC, by tls_exceptions of the policy");
  EXPECT_NE(Policy().Key(), key) << "mail of before must not find connections of after";
  clock_.Advance(absl::Hours(24));
  EXPECT_NE(Demands()[0], nullptr);
  EXPECT_EQ(Policy().Key(), key);
}

TEST_F(StsEnforcementTest, WhoNamesTheNextHopKnowsIt) {
  route_.kind = NextHopKind::kHost;
  EXPECT_EQ(Demands()[0], nullptr);
  EXPECT_EQ(Policy().Key(), "");
  settings_.tls_exceptions["big.test"] = clock_.Now() + absl::Hours(24);
  EXPECT_EQ(Policy().InWords(), "");
  EXPECT_EQ(Demands()[2], dane_);
}

TEST_F(StsEnforcementTest, ARouteWithItsOwnTlsIsNoException) {
  route_.pattern = "big.test";
  route_.tls_given = true;
  EXPECT_NE(Demands()[0], nullptr);
}

}  // namespace
}  // namespace holdfast::node
