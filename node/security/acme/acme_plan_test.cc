#include "node/security/acme/acme_plan.h"

#include <gtest/gtest.h>

#include "node/objects/acme_checks.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kDay = absl::Hours(24);
constexpr const char* kShared = "relay.example.com";

class AcmePlanTest : public ::testing::Test {
 protected:
  using Kind = AcmeStep::Kind;

  AcmePlanTest() {
    cluster_.now = absl::FromUnixSeconds(1'800'000'000);
    cluster_.account.set_enabled(true);
    cluster_.account.add_shared_names(kShared);
    Join(1);
  }

  AcmeMember& Join(uint64_t id) {
    cluster_.members.push_back({id, format("mx{}.example.com", id), true, true, false, true, true});
    return cluster_.members.back();
  }
  static void Kill(AcmeMember& member) { member.live = member.ready = member.answers = false; }
  // A wildcard counts as imported.
  CertificateFacts& Store(const std::string& name, absl::Duration lifetime) {
    CertificateFacts facts;
    facts.names = {name};
    facts.not_before = cluster_.now;
    facts.not_after = cluster_.now + lifetime;
    cluster_.certificates.push_back({name, name[0] == '*' ? "" : name, facts, cluster_.now});
    return cluster_.certificates.back().facts;
  }
  record::AcmeOrder& Order() { return cluster_.orders[kShared]; }
  void Step(Kind kind, uint64_t self = 1, absl::Time retry_after = absl::UnixEpoch()) {
    if (Order().url().empty()) Order() = BeforePlacing(Order(), cluster_);
    Order() = AfterStep(Order(), {kind, "text", retry_after}, cluster_, self);
  }
  void FailValidation() {
    Step(Kind::kPlaced);
    Step(Kind::kInvalid);
  }
  AcmeNamePlan Plan(const std::string& name = kShared) { return PlanAcme(cluster_).at(name); }
  absl::Duration Delay() { return Plan().next - cluster_.now; }
  bool Due() { return Delay() == absl::ZeroDuration(); }
  AcmeLeftovers Left() { return LeftoversOf(cluster_, PlanAcme(cluster_)); }

  AcmeCluster cluster_;
};

TEST_F(AcmePlanTest, RenewsWithAThirdOfTheLifetimeLeft) {
  EXPECT_TRUE(Due());
  Store(kShared, 90 * kDay);
  EXPECT_EQ(Delay(), 60 * kDay);
  EXPECT_FALSE(Plan().needed);
  cluster_.now += 60 * kDay;
  EXPECT_TRUE(Plan().needed && Due());
}

TEST_F(AcmePlanTest, ABackdatedCertificateIsNotDueOnArrival) {
  Store(kShared, 2 * kDay).not_before -= 30 * kDay;
  EXPECT_EQ(Delay(), kDay);
}

TEST_F(AcmePlanTest, AnImportCountsUntilItsLastWeekAndThenProvidesTheKey) {
  Store("*.example.com", 90 * kDay);
  cluster_.now += 82.5 * kDay;
  EXPECT_FALSE(Plan().needed);
  cluster_.now += kDay;
  EXPECT_TRUE(Due());
  EXPECT_EQ(Plan().certificate.value().record, "*.example.com");
}

TEST_F(AcmePlanTest, ASelfSignedImportDoesNotStopRenewal) {
  Store(kShared, 90 * kDay);
  Store("*.example.com", 900 * kDay).self_signed = true;
  EXPECT_EQ(Delay(), 60 * kDay);
}

TEST_F(AcmePlanTest, ADeadNodesNameWaitsForItsReplacement) {
  Kill(Join(2));
  EXPECT_EQ(Plan("mx2.example.com").obstacle, "node 2 is down");
  EXPECT_TRUE(Due());
  Join(3).hostname = "MX2.example.com";
  EXPECT_EQ(Plan("mx2.example.com").next, cluster_.now);
}

TEST_F(AcmePlanTest, NothingIsOrderedWithoutAListener) {
  cluster_.members[0].listens = false;
  EXPECT_EQ(Delay(), absl::InfiniteDuration());
}

TEST_F(AcmePlanTest, TheBackoffGrowsToFourHours) {
  for (const int minutes : {5, 15, 45, 135, 240, 240}) {
    FailValidation();
    EXPECT_EQ(Delay(), absl::Minutes(minutes));
    cluster_.now += Delay();
  }
}

TEST_F(AcmePlanTest, ANewNodeEndsTheBackoffAtMostFiveTimesAnHour) {
  for (uint64_t id = 2; id <= 6; ++id) {
    EXPECT_TRUE(Due());
    FailValidation();
    EXPECT_FALSE(Due());
    Join(id);
  }
  Order().clear_retry_us();  // As `acme renew` does.
  EXPECT_EQ(Delay(), absl::Hours(1));
}

TEST_F(AcmePlanTest, TheLastAttemptsOfAnHourAreKeptForTheCompleteCluster) {
  Kill(Join(2));
  for (int i = 0; i < 3; ++i) FailValidation();
  EXPECT_EQ(Order().problem(), "text; node 2 is down");
  Join(3);
  EXPECT_FALSE(Due());
  cluster_.members[1].answers = true;
  EXPECT_TRUE(Due());
}

TEST_F(AcmePlanTest, ANewNodeDoesNotRepeatARefusedOrder) {
  Step(Kind::kRefused);
  Join(2);
  EXPECT_FALSE(Due());
}

TEST_F(AcmePlanTest, AnOutageKeepsTheOrderAndRetryAfterOutranksTheOperator) {
  Step(Kind::kPlaced);
  Step(Kind::kDeferred, 1, cluster_.now + kDay);
  Order().clear_retry_us();
  EXPECT_EQ(Delay(), kDay);
  EXPECT_EQ(Order().url(), "text");
}

TEST_F(AcmePlanTest, ASlowOrderIsReportedButKeptForAWeek) {
  Step(Kind::kPlaced);
  cluster_.now += absl::Minutes(4);
  Step(Kind::kWaiting);
  EXPECT_EQ(Delay(), absl::Minutes(1));
  cluster_.now += kDay;
  Step(Kind::kWaiting);
  EXPECT_EQ(Order().failures(), 1u);
  EXPECT_EQ(Order().problem(), "the CA is slow to complete the order: text");
  EXPECT_EQ(Order().url(), "text");
  cluster_.now += 7 * kDay;
  Step(Kind::kWaiting);
  EXPECT_EQ(Order().url(), "");
}

TEST_F(AcmePlanTest, TheCaIsUnreachableOnlyOnceEveryLiveNodeHasTried) {
  Kill(Join(2));
  Join(3);
  Step(Kind::kUnreachable, 1);
  EXPECT_TRUE(Due());
  EXPECT_FALSE(IsOrderer(Order(), cluster_, 1, true));
  EXPECT_TRUE(IsOrderer(Order(), cluster_, 3, false));
  Step(Kind::kUnreachable, 3);
  EXPECT_FALSE(Due());
  EXPECT_TRUE(IsOrderer(Order(), cluster_, 1, true));
  Step(Kind::kUnreachable, 1);
  Kill(cluster_.members[2]);
  EXPECT_TRUE(IsOrderer(Order(), cluster_, 1, true));
}

TEST_F(AcmePlanTest, ARemovedNodesCertificateStaysUntilItExpires) {
  Store("mx9.example.com", kDay);
  EXPECT_TRUE(Left().certificates.empty());
  cluster_.now += kDay;
  EXPECT_EQ(Left().certificates.size(), 1u);
  Join(9).hostname = "";
  EXPECT_TRUE(Left().certificates.empty());
}

TEST(CertifiableNameTest, NormalizesOrRefuses) {
  EXPECT_EQ(CertifiableName("Bücher.Example.").value(), "xn--bcher-kva.example");
  for (const char* bad : {"", "mx", "*.a.example", "192.0.2.1", "[::1]", "a..b", "a_b.example",
                          "a.example,DNS:b.example"}) {
    EXPECT_FALSE(CertifiableName(bad).ok()) << bad;
  }
}

}  // namespace
}  // namespace holdfast::node
