#include "ops/cli/output/overview_print.h"

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <sstream>
#include <string>

namespace holdfast::cli {
namespace {

TEST(OverviewPrintTest, SaysWhatToDoFirst) {
  admin::OverviewResponse overview;
  ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(R"(
      name: "mail.test" node_id: 2 at { seconds: 1800000000 } mood: TROUBLE
      headline: "All 3 nodes accept mail."
      waiting { messages: 9802 recipients: 12431 oldest { seconds: 1799988480 } }
      rate { accepted: 1180 delivered: 1240.4 deferred: 20 bounced: 0.2 window_seconds: 310 }
      concerns { mood: TROUBLE subject: "yahoo.com" text: "9,802 recipients wait: 421 \033[31m4.7.0"
                 advice: "send less" command: "holdfast explain yahoo.com" }
      concerns { mood: ATTENTION subject: "node 3" text: "no heartbeat for 12 s" }
      nodes { node_id: 2 hostname: "b.test" state: "accepts mail" groups_led: 6 load_permille: 120
              disk_free_bytes: 53687091200 accepted: 590 delivered: 3 version: "0.2.0"
              answers: true }
      destinations { destination: "yahoo.com" waiting: 9802 oldest { seconds: 1799988480 }
                     deferred: 40 last_answer: "421 4.7.0" })",
                                                            &overview));
  std::ostringstream out;
  PrintOverview(overview, out);
  EXPECT_EQ(out.str(),
            R"(mail.test  All 3 nodes accept mail.  2027-01-15 08:00:00Z
Queued: 9,802 messages for 12,431 recipients, the oldest for 3 h 12 min
Per minute (last 5 min): 1,180 accepted, 1,240 delivered, 20 deferred, 0.2 bounced

NEEDS ATTENTION
! yahoo.com  9,802 recipients wait: 421 ?[31m4.7.0
             send less
             holdfast explain yahoo.com
  node 3     no heartbeat for 12 s

NODE  HOSTNAME  STATE         LEADS  LOAD  DISK FREE  IN/MIN  OUT/MIN  VERSION
2 *   b.test    accepts mail      6  12 %     50 GiB     590      3.0  0.2.0

Destinations (delivered, deferred and bounced in the last hour):
DESTINATION  QUEUED      OLDEST  DELIVERED  DEFERRED  BOUNCED  REASON
yahoo.com     9,802  3 h 12 min          0        40        0  421 4.7.0
)");
}

TEST(OverviewPrintTest, ListsHostedDomainsByPrimary) {
  admin::OverviewResponse overview;
  ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(R"(
      nodes { node_id: 1 }
      hosted { domains: 2001 primaries_total: 3 primaries_down: 1
        primaries { primary: "[a.test]" state: "down" domains: 2000 domains_over_quota: 1
                    reason: "421 \033[31m" down_since { seconds: 1799988480 }
                    waiting_messages: 9802 waiting_bytes: 53687091200
                    first_expiry { seconds: 1800000000 } first_expiry_domain: "x.test" }
        primaries { primary: "[b.test]" state: "up" domains: 1 } })",
                                                            &overview));
  std::ostringstream out;
  PrintOverview(overview, out);
  for (const char* const line :
       {"\nDomains with a primary: 2,001. Primaries: 3, 1 down (the first 2):\n",
        "\n[a.test]  down     2,000  2027-01-15 04:48:00Z     9,802  50 GiB  "
        "2027-01-15 08:00:00Z x.test  1 domain over quota; 421 ?[31m\n",
        "\n[b.test]  up           1  -  "}) {
    EXPECT_NE(out.str().find(line), std::string::npos) << line << out.str();
  }
  overview.mutable_hosted()->mutable_primaries(1)->set_state("unreachable");
  PrintOverview(overview, out);
  EXPECT_NE(out.str().find("Primaries: 3, 1 down, 1 unreachable (the"), std::string::npos);
}

}  // namespace
}  // namespace holdfast::cli
