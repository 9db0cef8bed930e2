#include "node/admin/overview/standing_concerns.h"

#include <gtest/gtest.h>
#include "node/admin/core/problem_kinds.h"

namespace holdfast::node {
namespace {

admin::Concern ConcernOf(const Pause& pause, uint64_t waiting, absl::Time now) {
  admin::OverviewResponse response;
  AddPauseConcern(pause, waiting, now, &response);
  return response.concerns(0);
}

TEST(StandingConcernsTest, APauseSaysHowToEndIt) {
  const absl::Time now = absl::FromUnixSeconds(1'800'000'000);
  Pause pause;
  pause.mail.place = "big.test";
  pause.from = now - absl::Hours(1);
  pause.until = now + absl::Hours(4);
  pause.reason = "asked their postmaster";
  pause.actor = "local:anna";
  const admin::Concern one = ConcernOf(pause, 12431, now);
  EXPECT_EQ(one.subject(), "big.test");
  EXPECT_EQ(one.text().rfind("paused until 12:00 UTC: asked their postmaster", 0), 0U)
      << one.text();
  EXPECT_NE(one.text().find("12,431 recipients are queued"), std::string::npos);
  EXPECT_EQ(one.command(), "holdfast destination resume big.test");
  pause.mail.place = "*";
  EXPECT_EQ(ConcernOf(pause, 0, now).command(), "holdfast destination resume --all");
  pause.mail.sender = "@shop.test";
  EXPECT_EQ(ConcernOf(pause, 0, now).command(), "holdfast destination resume --sender @shop.test");
}

TEST(StandingConcernsTest, TheHeadlineNamesTheCauseOfItsMood) {
  admin::OverviewResponse response;
  response.set_headline("All 3 nodes accept mail.");
  response.set_mood(admin::WELL);
  RankConcerns(&response);
  EXPECT_EQ(response.headline(), "All 3 nodes accept mail.");
  AddConcern({Problem::kDomainCheck, "shop.test", "no SPF record"}, &response);
  AddConcern({Problem::kLoginRefused, "relay.test", "refused"}, &response);
  RankConcerns(&response);
  EXPECT_EQ(response.mood(), admin::TROUBLE);
  EXPECT_EQ(response.headline(),
            "All 3 nodes accept mail. Needs attention: the secret relay.test and 1 more.");
}

}  // namespace
}  // namespace holdfast::node
