#include "node/admin/overview/queue_samples.h"

#include <gtest/gtest.h>

#include <string>

#include "base/text.h"

namespace holdfast::node {
namespace {

const absl::Time kSampleTime = absl::FromUnixSeconds(1'800'000'000);

double ValueOf(const std::vector<MetricSample>& samples, const std::string& name) {
  for (const MetricSample& one : samples) {
    if (one.labels.front().second == name) return one.value;
  }
  return -1;
}

TEST(QueueSamplesTest, NamesTheLargestOfTheClusterAndCountsWhatIsLedHere) {
  QueueByDestination look;
  look.taken = kSampleTime;
  for (uint64_t i = 1; i <= 60; ++i) {
    DestinationQueue& one = look.destinations[format("d{:02}.test", i)];
    one.recipients = 10 * i;
    one.led_recipients = i;
    one.led_oldest = kSampleTime - absl::Seconds(i);
  }
  // Large, and led by others.
  look.destinations["gmail.com"].recipients = 5000;
  const QueueSamples samples = SamplesOf(look, {{"d60.test", "mx.google.com [192.0.2.1]:25"}});
  EXPECT_EQ(samples.destination_recipients.size(), QueueSamples::kDestinationsMax + 1);
  EXPECT_EQ(ValueOf(samples.destination_recipients, "gmail.com"), 0);
  EXPECT_EQ(ValueOf(samples.destination_oldest, "gmail.com"), 0);
  EXPECT_EQ(ValueOf(samples.destination_recipients, "d60.test"), 60);
  EXPECT_EQ(ValueOf(samples.destination_oldest, "d60.test"), 60);
  EXPECT_EQ(ValueOf(samples.destination_recipients, "d11.test"), -1);
  EXPECT_EQ(ValueOf(samples.destination_recipients, "other"), 11 * 12 / 2);
  EXPECT_EQ(ValueOf(samples.provider_recipients, "google"), 60);
  EXPECT_EQ(ValueOf(samples.provider_recipients, "other"), 59 * 60 / 2);
}

}  // namespace
}  // namespace holdfast::node
