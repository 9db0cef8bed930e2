#include "node/outbound/delivery/unresponsive_hosts.h"

#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::node {
namespace {

class UnresponsiveHostsTest : public ::testing::Test {
 protected:
  using Plan = std::vector<smtp::NextHop>;

  static smtp::NextHop Hop(const std::string& host, const std::string& address) {
    return {host, {*smtp::IpAddress::Parse(address), 25}};
  }
  // Each plan has new addresses.
  Plan Rotating(const std::string& provider) {
    const std::string host = format("mx{}.{}", ++plans_, provider);
    return {Hop(host, format("2001:db8::{}", plans_)), Hop(host, format("192.0.2.{}", plans_))};
  }
  // Returns the timeouts of an attempt.
  int Connect(Plan plan, bool v6_works = false, bool v4_works = true) {
    std::set<smtp::Endpoint> asked;
    while (asked.size() < plan.size()) {
      hosts_.PutLast("", now_, &plan);
      size_t next = 0;
      while (asked.contains(plan[next].endpoint)) ++next;
      const smtp::Endpoint to = plan[next].endpoint;
      if (to.address.is_v4() ? v4_works : v6_works) {
        hosts_.OnSession("", to, now_);
        break;
      }
      hosts_.OnTimeout("", to, now_);
      asked.insert(to);
    }
    return static_cast<int>(asked.size());
  }
  std::string Order(const std::string& source = "") {
    Plan plan = three_;
    hosts_.PutLast(source, now_, &plan);
    return plan.at(0).host + plan.at(1).host + plan.at(2).host;
  }
  void LoseIpv6() {
    for (const char* provider : {"a.test", "b.test", "a.test"}) Connect(Rotating(provider));
  }
  std::string ProblemText() const { return hosts_.FamilyProblem(now_).text; }

  const Plan three_ = {Hop("a", "198.51.100.1"), Hop("b", "198.51.100.2"),
                       Hop("c", "198.51.100.3")};
  UnresponsiveHosts hosts_;
  absl::Duration now_ = absl::Hours(1);
  int plans_ = 0;
};

TEST_F(UnresponsiveHostsTest, AnAddressGoesLastUntilOneConnectionHasTestedIt) {
  hosts_.OnTimeout("", three_[0].endpoint, now_);
  EXPECT_EQ(Order(), "bca");
  EXPECT_EQ(Order("203.0.113.1"), "abc");
  now_ += UnresponsiveHosts::kTestInterval;
  EXPECT_EQ(Order(), "abc");
  EXPECT_EQ(Order(), "bca");
  hosts_.OnSession("", three_[0].endpoint, now_);
  EXPECT_EQ(Order(), "abc");
}

TEST_F(UnresponsiveHostsTest, ABusyHostGoesBeforeASilentOne) {
  hosts_.OnTimeout("", three_[0].endpoint, now_);
  hosts_.OnBusy("", three_[1].endpoint, now_);
  EXPECT_EQ(Order(), "cba");
}

TEST_F(UnresponsiveHostsTest, DeadAaaaRecordsOfOneProviderConcernOnlyIt) {
  int timeouts = 0;
  for (int i = 0; i < 20; ++i) timeouts += Connect(Rotating("a.test"));
  EXPECT_EQ(timeouts, 3);
  EXPECT_EQ(ProblemText(), "");
  EXPECT_EQ(Connect(Rotating("b.test")), 1);
}

TEST_F(UnresponsiveHostsTest, AFamilyGoesLastEverywhereUntilATestSucceeds) {
  LoseIpv6();
  EXPECT_EQ(ProblemText(),
            "IPv6 connections from this node time out at a.test and b.test, where IPv4 works");
  EXPECT_EQ(Connect(Rotating("c.test")), 0);
  now_ += UnresponsiveHosts::kTestInterval;
  EXPECT_EQ(Connect(Rotating("c.test")), 1);
  EXPECT_EQ(Connect(Rotating("c.test")), 0);
  now_ += UnresponsiveHosts::kTestInterval;
  Connect(Rotating("c.test"), /*v6_works=*/true);
  EXPECT_EQ(ProblemText(), "");
}

TEST_F(UnresponsiveHostsTest, TheProblemEndsWithoutMail) {
  LoseIpv6();
  now_ += UnresponsiveHosts::kLifetime;
  EXPECT_EQ(ProblemText(), "");
}

TEST_F(UnresponsiveHostsTest, HostsThatAreDownSayNothingAboutAFamily) {
  for (const char* provider : {"a.test", "b.test", "c.test"}) {
    Connect(Rotating(provider), /*v6_works=*/false, /*v4_works=*/false);
    Connect(three_);
  }
  EXPECT_EQ(ProblemText(), "");
}

TEST_F(UnresponsiveHostsTest, AFullTableForgetsItsOldestAddress) {
  hosts_.OnTimeout("", three_[0].endpoint, now_ - absl::Seconds(1));
  for (size_t i = 0; i < UnresponsiveHosts::kEntriesMax; ++i)
    hosts_.OnBusy(std::to_string(i), three_[0].endpoint, now_);
  EXPECT_EQ(Order(), "abc");
  EXPECT_EQ(Order("0"), "bca");
}

}  // namespace
}  // namespace holdfast::node
