#include "node/admin/overview/rejection_series.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "node/admin/overview/series_query.h"
#include "proto/traffic_stats.pb.h"

namespace holdfast::node {
namespace {

class RejectionSeriesTest : public ::testing::Test {
 protected:
  // Node 1 answers from the saved form of `counts_`, and node 2 with `second`, or else the same.
  admin::SeriesResponse Last(absl::Duration period, uint32_t step_seconds,
                             const absl::Status& second = absl::OkStatus()) {
    admin::SeriesRequest request;
    request.mutable_since()->set_seconds(absl::ToUnixSeconds(now_ - period));
    request.set_step_seconds(step_seconds);
    admin::SeriesResponse response;
    EXPECT_TRUE(
        QuerySeries(TrafficSeries(now_ - absl::Hours(1000)), request, now_, &response).ok());
    figures::SavedRejections saved, sum;
    counts_.Save(&saved);
    RejectionCounts loaded(now_);
    loaded.Load(saved);
    loaded.Sum(response.total().begins().seconds(), response.step_seconds(),
               static_cast<uint32_t>(response.points_size()), &sum);
    peer_call::Answer answer;
    answer.mutable_rejection_series()->set_counts(sum.SerializeAsString());
    std::map<NodeId, absl::StatusOr<peer_call::Answer>> answers{{NodeId{1}, answer},
                                                                {NodeId{2}, answer}};
    if (!second.ok()) answers[NodeId{2}] = second;
    AddRejections(answers, now_, &response);
    return response;
  }

  static std::string Points(const admin::SeriesResponse& response) {
    std::string text;
    for (const admin::SeriesPoint& one : response.points()) {
      text += one.has_rejected() ? format("{} ", one.rejected()) : "- ";
    }
    return text;
  }

  const absl::Time now_ = absl::FromUnixSeconds(1'800'000'000);  // A full hour.
  RejectionCounts counts_{now_ - absl::Hours(2)};
};

TEST_F(RejectionSeriesTest, AddsTheNodesByStepAndByReason) {
  counts_.Count(now_ - absl::Minutes(11), "loop", false);
  counts_.Count(now_ - absl::Minutes(10), "blocklist", false);
  counts_.Count(now_ - absl::Minutes(6), "unknown_recipient", false);
  counts_.Count(now_, "unknown_recipient", true);
  const admin::SeriesResponse response = Last(absl::Minutes(10), 300);
  EXPECT_EQ(Points(response), "4 0 2 ");
  EXPECT_EQ(response.total().rejected(), 6U);
  ASSERT_EQ(response.rejections_size(), 2);
  EXPECT_EQ(
      response.rejections(0).ShortDebugString(),
      R"(reason: "unknown_recipient" description: "Unknown recipient" count: 4 temporary: 2)");
  EXPECT_FALSE(response.rejections_incomplete());
}

TEST_F(RejectionSeriesTest, TheTimeBeforeCountingBeganIsUnknown) {
  const admin::SeriesResponse response = Last(absl::Hours(4), 3600);
  EXPECT_EQ(Points(response), "- - 0 0 0 ");
  EXPECT_TRUE(response.rejections_incomplete());
}

TEST_F(RejectionSeriesTest, KeepsThirtyDaysInBoundedSpace) {
  for (int minutes = 40 * 24 * 60; minutes >= 0; minutes -= 10) {
    counts_.Count(now_ - absl::Minutes(minutes), "loop", false);
  }
  EXPECT_EQ(Last(absl::Hours(30 * 24), 3600).total().rejected(), 2U * (30 * 24 * 6 + 1));
  figures::SavedRejections saved;
  counts_.Save(&saved);
  EXPECT_EQ(saved.minutes_size() + saved.hours_size(), 25 * 60 + 31 * 24 + 1);
}

}  // namespace
}  // namespace holdfast::node
