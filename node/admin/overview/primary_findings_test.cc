#include "node/admin/overview/primary_findings.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "node/admin/overview/destination_findings.h"

namespace holdfast::node {
namespace {

class PrimaryFindingsTest : public testing::Test {
 protected:
  PrimarySummary& Add(std::string_view state) {
    PrimarySummary& one = primaries_.emplace_back();
    one.primary = format("[mx{}.test]:25", primaries_.size());
    one.state = state;
    one.domains = 3;
    if (state == "up") return one;
    one.down_since = now_ - absl::Hours(3);
    one.last_error = "connection refused";
    one.waiting.messages = 1200;
    one.first_expiry = now_ + absl::Hours(24 * 29);
    return one;
  }
  admin::OverviewResponse Summarize(bool suspects_network = false) const {
    admin::OverviewResponse response;
    SummarizePrimaries(primaries_, suspects_network, now_, &response);
    return response;
  }

  const absl::Time now_ = absl::FromUnixSeconds(1'800'000'000);
  std::vector<PrimarySummary> primaries_;
};

TEST_F(PrimaryFindingsTest, PrimariesThatAreUpNeedNoAttention) {
  EXPECT_FALSE(Summarize().has_hosted());
  Add("up");
  const admin::OverviewResponse response = Summarize();
  EXPECT_EQ(response.hosted().primaries(0).mood(), admin::WELL);
  EXPECT_TRUE(response.concerns().empty());
  EXPECT_EQ(Summarize(/*suspects_network=*/true).concerns(0).mood(), admin::TROUBLE);
}

TEST_F(PrimaryFindingsTest, AnOutageIsCriticalWhenMailExpiresSoon) {
  Add("down");
  Add("down").first_expiry = now_ + absl::Minutes(90);
  const admin::OverviewResponse response = Summarize();
  ASSERT_EQ(response.concerns_size(), 2);
  EXPECT_EQ(response.concerns(0).mood(), admin::TROUBLE);
  EXPECT_EQ(response.concerns(0).subject(), "[mx2.test]:25");
  EXPECT_EQ(response.concerns(0).text(),
            "the primary of 3 domains is down; 1,200 messages queued; the first expires in 1 h 30 "
            "min: connection refused");
  EXPECT_EQ(response.concerns(1).mood(), admin::ATTENTION);
  EXPECT_EQ(response.hosted().primaries(0).down_since().seconds(), 1'800'000'000 - 3 * 3600);
}

TEST_F(PrimaryFindingsTest, APausedPrimaryComesWithItsResumeCommand) {
  PrimarySummary& paused = Add("paused");
  paused.paused_reason = "it refused 20 of 20 known recipients";
  paused.resume = {"destination resume", {}, {{"next-hop", "mx1.test"}}};
  const admin::OverviewResponse response = Summarize();
  EXPECT_EQ(response.concerns(0).mood(), admin::TROUBLE);
  EXPECT_EQ(response.concerns(0).command(), "holdfast destination resume --next-hop mx1.test");
  EXPECT_EQ(response.hosted().primaries(0).reason(), paused.paused_reason);
}

TEST_F(PrimaryFindingsTest, ManyPrimariesAreCountedButNotAllListed) {
  for (int i = 0; i < 30; ++i) Add(i < 8 ? "down" : "up");
  const admin::OverviewResponse response = Summarize();
  EXPECT_EQ(response.hosted().domains(), 90u);
  EXPECT_EQ(response.hosted().primaries_total(), 30u);
  EXPECT_EQ(response.hosted().primaries_down(), 8u);
  EXPECT_EQ(response.hosted().primaries_size(), 20);
  ASSERT_EQ(response.concerns_size(), 6);
  EXPECT_EQ(response.concerns(5).text(), "3 more accept no mail; 3,600 messages queued");
}

TEST_F(PrimaryFindingsTest, TheDomainsOfAPrimaryThatIsDownHaveNoConcernsOfTheirOwn) {
  std::vector<DestinationFacts> domains(2);
  for (const bool is_down : {false, true}) {
    for (DestinationFacts& one : domains) {
      one.name = &one == &domains.front() ? "a.test" : "b.test";
      one.waiting = 500;
      one.oldest = now_ - absl::Hours(3);
      one.next_hop = "mx1.test";
      one.deferral.kind = Deferral::Kind::kUnreachable;
      one.deferral.text = "connection refused";
      one.deferral.at = now_;
      one.primary_is_down = is_down;
    }
    admin::OverviewResponse response;
    SummarizeDestinations(domains, now_, 20, &response);
    EXPECT_EQ(response.concerns().empty(), is_down);
    EXPECT_NE(response.destinations(0).mood(), admin::WELL);
  }
}

}  // namespace
}  // namespace holdfast::node
