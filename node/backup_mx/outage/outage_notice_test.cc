#include "node/backup_mx/outage/outage_notice.h"

#include <gtest/gtest.h>

#include <set>

#include "base/text.h"

namespace holdfast::node {
namespace {

OutageNotice DownNotice(std::string detail = "") {
  const absl::Time at = absl::FromUnixSeconds(1'800'000'000);
  return {OutageNotice::Kind::kDown, at, at - absl::Minutes(15), {}, std::move(detail)};
}

TEST(OutageNoticeTest, ListsABoundedNumberOfDomainsAndKeepsTheDetailInTheBody) {
  std::vector<NoticeDomain> domains;
  for (int i = 0; i < 2000; ++i) domains.push_back({format("d{}.test", i), 7, std::nullopt});
  const OutageMessage message =
      WriteOutageNotice(DownNotice("no\r\n.\r\nBcc: 499 <x@y.test>"),
                        {"[mail.test]", "admin@else.test", "relay.test", ""}, domains);
  const std::string header = message.bytes.substr(0, message.bytes.find("\r\n\r\n") + 4);
  EXPECT_NE(header.find("Subject: Mail server down: mail for 2000 domains"), std::string::npos);
  EXPECT_NE(header.find("Auto-Submitted: auto-generated\r\n"), std::string::npos);
  EXPECT_NE(message.bytes.find("  d99.test: 7 queued messages\r\n  and 1900 more\r\n"),
            std::string::npos);
  EXPECT_TRUE(message.bytes.ends_with("  no . Bcc: 499 (cause: other)\r\n"));
}

TEST(OutageNoticeTest, EachContactHasItsOwnQueueId) {
  std::set<queue::QueueId> ids;
  for (int i = 0; i < 10'000; ++i) {
    ids.insert(OutageNoticeId(DownNotice(), {"[mail.test]", format("c{}@else.test", i), "", ""}));
  }
  EXPECT_EQ(ids.size(), 10'000U);
}

}  // namespace
}  // namespace holdfast::node
