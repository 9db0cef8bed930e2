#include "node/admin/overview/series_query.h"

#include <gtest/gtest.h>

#include <limits>

#include "base/text.h"
#include "proto/traffic_stats.pb.h"

namespace holdfast::node {
namespace {

class SeriesQueryTest : public ::testing::Test {
 protected:
  void Deliver(absl::Duration ago, const std::string& destination, int count = 1,
               absl::Duration delay = absl::Seconds(1)) {
    for (int i = 0; i < count; ++i) {
      series_.Count({TrafficSeries::kDelivered, now_ - ago, {destination, "shop", ""}, delay});
    }
  }
  // Through the saved form, so that every test covers that too.
  admin::SeriesResponse Last(absl::Duration period) {
    figures::SavedSeries saved;
    series_.Save(&saved);
    request_.mutable_since()->set_seconds(absl::ToUnixSeconds(now_ - period));
    admin::SeriesResponse response;
    EXPECT_TRUE(QuerySeries(TrafficSeries(saved), request_, now_, &response).ok());
    return response;
  }

  const absl::Time now_ = absl::FromUnixSeconds(1'800'000'000);  // A full hour.
  TrafficSeries series_{now_ - absl::Hours(40 * 24)};
  admin::SeriesRequest request_;
};

TEST_F(SeriesQueryTest, ADayIsByMinuteAndALongerPeriodByHour) {
  for (int minutes = 40 * 24 * 60; minutes >= 0; --minutes)
    Deliver(absl::Minutes(minutes), "a.test");
  const admin::SeriesResponse day = Last(absl::Hours(24));
  EXPECT_EQ(day.step_seconds(), 60U);
  EXPECT_EQ(day.total().counts().delivered(), 1441U);
  EXPECT_TRUE(day.notes().empty());
  const admin::SeriesResponse year = Last(absl::Hours(365 * 24));
  EXPECT_EQ(year.points_size(), 721);
  EXPECT_EQ(year.total().counts().delivered(), 720U * 60 + 1);
  EXPECT_EQ(year.notes_size(), 1);
  EXPECT_EQ(series_.hours().intervals.size(), series_.hours().intervals_max);
}

TEST_F(SeriesQueryTest, UnknownIsAGapAndQuietIsZero) {
  series_ = TrafficSeries(now_ - absl::Minutes(3));
  series_.NoteQueued(now_ - absl::Minutes(3), 0);
  series_.NoteQueued(now_, 0);
  series_.Miss(now_ - absl::Minutes(1), now_);
  Deliver(absl::ZeroDuration(), "a.test");
  const admin::SeriesResponse response = Last(absl::Minutes(4));
  std::string shown;
  for (const admin::SeriesPoint& one : response.points()) {
    shown += format("{}{}{} ", one.has_counts() ? format("{}", one.counts().delivered()) : "-",
                    one.incomplete() ? "*" : "", one.has_queued() ? "q" : "");
  }
  EXPECT_EQ(shown, "-* 0q 0 -* 1*q ");
}

TEST_F(SeriesQueryTest, ANodeThatIsCutOffDoesNotReportZeros) {
  series_.NoteQueued(now_ - absl::Minutes(5), 0);
  EXPECT_TRUE(Last(absl::Minutes(6)).points(0).has_counts());
  EXPECT_FALSE(Last(absl::Minutes(4)).total().has_counts());
}

TEST_F(SeriesQueryTest, TheLargestRowsAreKeptAndTheRestIsOther) {
  Deliver(absl::Hours(3), "large.test", 7);
  for (int i = 0; i < 5000; ++i) Deliver(absl::Hours(3), format("{}.test", i));
  Deliver(absl::ZeroDuration(), "large.test");
  request_.set_by(admin::SeriesRequest::DESTINATION);
  request_.set_rows_max(1000);
  const admin::SeriesResponse response = Last(absl::Hours(3));
  ASSERT_EQ(response.rows_size(), 50);
  EXPECT_EQ(response.rows(0).name(), "large.test");
  EXPECT_EQ(response.rows(0).counts().delivered(), 8U);
  EXPECT_EQ(response.other().delivered(), 5000U - 49);
  request_.set_name("large.test");
  EXPECT_EQ(Last(absl::Hours(3)).points(0).counts().delivered(), 7U);
  request_.set_name("4999.test");
  EXPECT_FALSE(Last(absl::Hours(3)).points(0).has_counts());
}

TEST_F(SeriesQueryTest, TimesToDeliveryAreWithinAFifth) {
  Deliver(absl::Minutes(1), "a.test", 88, absl::Seconds(2));
  Deliver(absl::Minutes(2), "a.test", 10, absl::Hours(1));
  Deliver(absl::Minutes(2), "a.test", 1, absl::Seconds(-5));
  Deliver(absl::Minutes(2), "a.test", 1, absl::InfiniteDuration());
  const admin::SeriesPoint total = Last(absl::Hours(1)).total();
  EXPECT_NEAR(total.delivery_seconds_median(), 2, 0.4);
  EXPECT_NEAR(total.delivery_seconds_p95(), 3600, 720);
}

TEST_F(SeriesQueryTest, RefusesInvalidRequests) {
  std::array<admin::SeriesRequest, 5> requests;
  requests[0].set_step_seconds(61);
  requests[1].set_name("shop");
  requests[2].set_rows_max(1001);
  requests[3].mutable_since()->set_seconds(std::numeric_limits<int64_t>::max());
  requests[4].mutable_until()->set_seconds(std::numeric_limits<int64_t>::min());
  for (const admin::SeriesRequest& one : requests) {
    admin::SeriesResponse response;
    EXPECT_EQ(QuerySeries(series_, one, now_, &response).code(),
              absl::StatusCode::kInvalidArgument);
  }
}

}  // namespace
}  // namespace holdfast::node
