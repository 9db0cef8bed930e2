#include "node/admin/overview/standing_concerns.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(StandingConcernsTest, AWarningGivesItsCommandAndSubject) {
  const admin::Concern dkim = ConcernOf(
      "the DKIM record a._domainkey.shop.test is gone (no record): receivers refuse mail of this "
      "domain. See `holdfast dkim check shop.test`",
      "DKIM", admin::TROUBLE);
  EXPECT_EQ(dkim.subject(), "shop.test");
  EXPECT_EQ(dkim.command(), "holdfast dkim check shop.test");
  EXPECT_EQ(dkim.text(),
            "the DKIM record a._domainkey.shop.test is gone (no record): receivers refuse mail of "
            "this domain");
  const admin::Concern user =
      ConcernOf("anna is stopped: too many; `holdfast user start anna` lets it send again", "user",
                admin::ATTENTION);
  EXPECT_EQ(user.subject(), "anna");
  EXPECT_EQ(user.command(), "holdfast user start anna");
  const admin::Concern many =
      ConcernOf("receivers refuse mail of a, b: see `holdfast domain check --all`", "domains",
                admin::TROUBLE);
  EXPECT_EQ(many.subject(), "domains");
  EXPECT_EQ(ConcernOf("the secret x ends in 3 days", "secret", admin::ATTENTION).command(), "");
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
  *response.add_concerns() = ConcernOf("no SPF record", "shop.test", admin::ATTENTION);
  *response.add_concerns() = ConcernOf("unreachable", "relay.test", admin::TROUBLE);
  RankConcerns(&response);
  EXPECT_EQ(response.mood(), admin::TROUBLE);
  EXPECT_EQ(response.headline(),
            "All 3 nodes accept mail. Needs attention: relay.test and 1 more.");
}

TEST(StandingConcernsTest, AWarningOfAnotherNodeNamesThatNode) {
  admin::ClusterStatusResponse cluster;
  cluster.set_node_id(1);
  cluster.add_nodes()->set_node_id(2);
  cluster.mutable_nodes(0)->add_warnings("the certificate expires. See `holdfast cert renew x`");
  admin::OverviewResponse response;
  SummarizePeerWarnings(cluster, &response);
  ASSERT_EQ(response.concerns_size(), 1);
  EXPECT_EQ(response.concerns(0).subject(), "node 2");
}

TEST(StandingConcernsTest, AWarningHasATarget) {
  const auto target = [](const char* warning, const char* subject) {
    return ConcernOf(warning, subject, admin::ATTENTION).target().ShortDebugString();
  };
  EXPECT_EQ(target("run `holdfast user start anna` now", "user"), R"(kind: USER name: "anna")");
  EXPECT_EQ(target("see `holdfast domain check --all`", "domains"), "kind: SENDING_DOMAIN");
  EXPECT_EQ(target("see `holdfast kept list --unreported`", "mail"), "kind: DEAD_LETTERS");
  EXPECT_EQ(target("see `holdfast action list`", "node 1"), "kind: AUTOMATIC_ACTION");
  EXPECT_EQ(target("its clock is wrong", "node 2"), R"(kind: NODE name: "2")");
  EXPECT_EQ(target("the link is broken", "nodes 1 and 2"), "kind: CLUSTER");
}

}  // namespace
}  // namespace holdfast::node
