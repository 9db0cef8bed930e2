#include "node/admin/core/wait_views.h"

#include <gtest/gtest.h>

#include "node/admin/core/admin_views.h"
#include "node/config/config_reader.h"
#include "queue/testing/test_queue.h"

namespace holdfast::node {
namespace {

using queue::testing::AtSecond;
using queue::testing::TestId;
using queue::testing::TestQueue;

constexpr GroupId kWaitGroup{3};

// one.test is in backoff until second 60.
MessageWaits OneInBackoff() {
  TestQueue queue;
  queue.Enqueue({});
  const auto view = queue::ShowMessage(queue.tables(), TestId(1), AtSecond(10));
  MessageWaits known;
  known.messages.insert(TestId(1));
  known.waits[WaitName(view.value(), "one.test", /*by_mailer=*/false)] = {
      "waits for one.test until then", "one.test", AtSecond(60)};
  return known;
}

// Shows the message at second 10.
admin::QueueShowResponse ShowWaits(TestQueue& queue, const MessageWaits& known) {
  const auto view = queue::ShowMessage(queue.tables(), TestId(1), AtSecond(10));
  EXPECT_TRUE(view.ok()) << view.status();
  admin::QueueShowResponse response;
  if (!view.ok()) return response;
  FillShow(*view, kWaitGroup, {}, PolicySnapshot(1, ReadPolicy("").settings), &response);
  TellWait(*view, known, AtSecond(10), &response);
  return response;
}

int64_t SecondOf(const google::protobuf::Timestamp& time) {
  return time.seconds() - absl::ToUnixSeconds(AtSecond(0));
}

TEST(WaitViewsTest, AMessageThatIsDueWaitsForItsDestination) {
  TestQueue queue;
  queue.Enqueue({});
  const admin::QueueShowResponse shown = ShowWaits(queue, OneInBackoff());
  EXPECT_EQ(shown.message().state(), admin::ACTIVE) << "as ever";
  EXPECT_EQ(shown.message().state_reason(), "waits for one.test until then");
  EXPECT_EQ(SecondOf(shown.message().next_attempt()), 60);
  EXPECT_EQ(SecondOf(shown.recipients(0).next_attempt()), 60);
}

TEST(WaitViewsTest, EachDestinationWaitsForItself) {
  TestQueue queue;
  queue.Enqueue({.to = {"a@one.test", "b@two.test"}});
  queue.Outcome({.unit = 1,
                 .at = 1,
                 .next = 30,
                 .first_recipient = 1,
                 .results = {command::RESULT_DEFERRED}});
  const admin::QueueShowResponse shown = ShowWaits(queue, OneInBackoff());
  EXPECT_EQ(shown.message().state_reason(), "waits for one.test until then");
  EXPECT_EQ(SecondOf(shown.message().next_attempt()), 30);
  EXPECT_EQ(SecondOf(shown.recipients(0).next_attempt()), 60);
  EXPECT_EQ(SecondOf(shown.recipients(1).next_attempt()), 30);
}

TEST(WaitViewsTest, WhoseTimeComesLaterWaitsForThat) {
  TestQueue queue;
  queue.Enqueue({});
  queue.Outcome({.at = 1, .next = 300, .results = {command::RESULT_DEFERRED}});
  const admin::QueueShowResponse shown = ShowWaits(queue, OneInBackoff());
  EXPECT_EQ(shown.message().state(), admin::DEFERRED);
  EXPECT_EQ(shown.message().state_reason(), "");
  EXPECT_EQ(SecondOf(shown.message().next_attempt()), 300);
}

TEST(WaitViewsTest, NothingIsSaidOfMessagesThatOthersAttempt) {
  TestQueue queue;
  queue.Enqueue({});
  MessageWaits known = OneInBackoff();
  known.messages.clear();
  const admin::QueueShowResponse shown = ShowWaits(queue, known);
  EXPECT_EQ(shown.message().state_reason(), "");
  EXPECT_EQ(SecondOf(shown.message().next_attempt()), 0);
  EXPECT_EQ(SecondOf(shown.recipients(0).next_attempt()), 0);
}

TEST(WaitViewsTest, ADestinationsRowHasReasonAndTime) {
  admin::QueueSummaryRow row;
  TellWait(OneInBackoff().waits.begin()->second, &row);
  EXPECT_EQ(row.waits_for(), "one.test");
  EXPECT_EQ(SecondOf(row.waits_until()), 60);
  admin::DestinationUse usage;
  TellWait({"waits for the connection limit", "the connection limit", std::nullopt}, &usage);
  EXPECT_EQ(usage.waits_for(), "the connection limit");
  EXPECT_FALSE(usage.has_waits_until());
}

}  // namespace
}  // namespace holdfast::node
