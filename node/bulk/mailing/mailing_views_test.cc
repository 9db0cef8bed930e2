#include "node/bulk/mailing/mailing_views.h"

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::node {
namespace {

constexpr absl::Time kViewedAt = absl::FromUnixSeconds(2000);

queue::MailingStatus MailingStatusOf(const std::string& state, const std::string& stats) {
  queue::MailingStatus status;
  status.definition.set_template_chunks(1);
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(state, &status.state));
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(stats, &status.stats));
  return status;
}

TEST(MailingViewsTest, AMailingIsFinishedOnlyWhenNoGroupHasWaitingRecipients) {
  const char* const cases[][3] = {
      {"", "", "draft"},
      {"phase: RUNNING start_us: 3000000000", "counts { waiting: 1 }", "scheduled"},
      {"phase: RUNNING", "", "sending"},
      {"phase: RUNNING finished_us: 1", "counts { waiting: 1 }", "sending"},
      {"phase: RUNNING finished_us: 1", "", "finished"},
      {"phase: CANCELLED finished_us: 1", "", "cancelled"},
  };
  for (const auto& one : cases) {
    EXPECT_EQ(MailingSummary(MailingStatusOf(one[0], one[1]), kViewedAt).state(), one[2]) << one[0];
  }
}

TEST(MailingViewsTest, AnExampleHasOnlyTheRemotesStatus) {
  for (const char* stored : {"550 4.7.26 5.7.26 Unauthenticated", "550 5.7.26 Unauthenticated"}) {
    const auto status = MailingStatusOf("", format("reasons {{ example: '{}' }}", stored));
    EXPECT_EQ(MailingDetails(status, {}, kViewedAt).failure_reasons(0).example(),
              "550 5.7.26 Unauthenticated");
  }
}

TEST(MailingViewsTest, SmallReceiversAreAddedUp) {
  std::string stats = "receivers { counts { accepted: 5 delivered: 5 } }";
  for (int i = 0; i < kMailingReceiversShown + 2; ++i) {
    stats += format("receivers {{ domain: 'd{}' counts {{ accepted: 3 delivered: 1 }} }}", i);
  }
  const admin::Mailing mailing = MailingDetails(MailingStatusOf("", stats), {}, kViewedAt);
  ASSERT_EQ(mailing.receivers_size(), kMailingReceiversShown + 1);
  EXPECT_EQ(mailing.receivers(kMailingReceiversShown).ShortDebugString(), "delivered: 7 failed: 4");
}

TEST(MailingViewsTest, ProgressIsCumulativeAndLevelDuringAGap) {
  const queue::MailingStatus status =
      MailingStatusOf("phase: RUNNING",
                      "progress_bits: 2 progress { start_seconds: 100 delivered: 5 } "
                      "progress { start_seconds: 104 undelivered: 1 } progress { start_seconds: "
                      "200 delivered: 2 }");
  const admin::Mailing mailing = MailingDetails(status, {}, kViewedAt);
  std::string points;
  for (const admin::MailingProgress& point : mailing.progress()) {
    points += format("{}:{}+{} ", point.at().seconds(), point.delivered(), point.failed());
  }
  EXPECT_EQ(points, "100:0+0 104:5+0 108:5+1 200:5+1 204:7+1 ");
}

}  // namespace
}  // namespace holdfast::node
