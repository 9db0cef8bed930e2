#include "queue/state/feedback.h"

#include <gtest/gtest.h>

#include "queue/state/keys.h"
#include "queue/state/pending_suppressions.h"
#include "queue/testing/test_queue.h"

namespace holdfast::queue {
namespace {

class LateFeedbackTest : public ::testing::Test {
 protected:
  void Raise(uint32_t version = kFeedbackStateVersion) {
    command::Command raise;
    raise.mutable_raise_state_version()->set_version(version);
    ASSERT_TRUE(queue_.Apply(raise).verdict.ok());
  }
  ApplyResult Report(command::Feedback::Kind kind, uint32_t id, char recipient = 'a', int day = 0) {
    command::Command command;
    command::Feedback& feedback = *command.mutable_feedback();
    feedback.set_kind(kind);
    feedback.set_queue_id(testing::TestId(id).ToString());
    feedback.set_address_hash(std::string(12, recipient));
    feedback.set_stream("news");
    feedback.set_suppress(!IsOpenOrClick(feedback));
    feedback.set_stamped_us(absl::ToInt64Microseconds(absl::Hours(24 * day + 1)));
    return queue_.Apply(command);
  }
  // Returns how many suppressions were pending, and acknowledges them.
  size_t TakePending() {
    command::AcknowledgeSuppressions done;
    const size_t count = ReadPendingSuppressions(queue_.tables(), 100, &done)->size();
    if (count > 0) {
      EXPECT_TRUE(AcknowledgeSuppressions(done, queue_.tables()).ok());
    }
    return count;
  }
  size_t Rows() {
    const KeyRange range = PrefixRange(FamilyPrefix(KeyFamily::kFeedback));
    return queue_.tables().Scan(range.from, range.to, 100, [](auto, auto) { return true; }).rows;
  }
  absl::Status SetCursor(uint64_t version, const std::string& position, bool remove = false) {
    command::Command command;
    command.mutable_webhook_cursor()->set_name("crm");
    command.mutable_webhook_cursor()->set_version(version);
    command.mutable_webhook_cursor()->set_cursor(position);
    command.mutable_webhook_cursor()->set_remove(remove);
    return queue_.Apply(command).verdict;
  }

  testing::TestQueue queue_;
};

TEST_F(LateFeedbackTest, NeedsStateVersionThree) {
  EXPECT_TRUE(absl::IsFailedPrecondition(Report(command::Feedback::BOUNCE, 1).verdict));
  EXPECT_TRUE(absl::IsFailedPrecondition(SetCursor(1, "a")));
  EXPECT_EQ(Rows(), 0);
}

TEST_F(LateFeedbackTest, CountsOncePerMessageRecipientAndKind) {
  Raise();
  EXPECT_EQ(Report(command::Feedback::BOUNCE, 1).events.size(), 1);
  EXPECT_EQ(TakePending(), 1);
  const ApplyResult repeat = Report(command::Feedback::BOUNCE, 1);
  EXPECT_TRUE(absl::IsAlreadyExists(repeat.verdict));
  EXPECT_TRUE(repeat.events.empty());
  EXPECT_EQ(TakePending(), 0);
  EXPECT_EQ(Report(command::Feedback::BOUNCE, 1, 'b').events.size(), 1);
  EXPECT_EQ(Report(command::Feedback::BOUNCE, 2).events.size(), 1);
  EXPECT_EQ(Report(command::Feedback::COMPLAINT, 1).events.size(), 1);
}

TEST_F(LateFeedbackTest, OpensAndClicksNeedStateVersionSixAndCountOnce) {
  Raise(kTrackingStateVersion - 1);
  EXPECT_TRUE(absl::IsFailedPrecondition(Report(command::Feedback::OPEN, 1).verdict));
  EXPECT_TRUE(absl::IsFailedPrecondition(Report(command::Feedback::CLICK, 1).verdict));
  Raise(kTrackingStateVersion);
  for (const command::Feedback::Kind kind : {command::Feedback::OPEN, command::Feedback::CLICK}) {
    EXPECT_EQ(Report(kind, 1).events.size(), 1u);
    EXPECT_TRUE(absl::IsAlreadyExists(Report(kind, 1).verdict));
  }
  EXPECT_EQ(TakePending(), 0u);
}

TEST_F(LateFeedbackTest, ARepeatedUnsubscribeSuppressesAgainWithoutAnEvent) {
  Raise();
  ASSERT_TRUE(Report(command::Feedback::UNSUBSCRIBE, 1).verdict.ok());
  EXPECT_EQ(TakePending(), 1);
  EXPECT_TRUE(Report(command::Feedback::UNSUBSCRIBE, 1, 'a', 1).events.empty());
  EXPECT_EQ(TakePending(), 1);
}

TEST_F(LateFeedbackTest, IsForgottenOnlyAfterTheReturnPathHasExpired) {
  Raise();
  for (uint32_t id = 1; id <= 3; ++id)
    ASSERT_TRUE(Report(command::Feedback::BOUNCE, id).verdict.ok());
  EXPECT_TRUE(absl::IsAlreadyExists(Report(command::Feedback::BOUNCE, 1, 'a', 34).verdict));
  EXPECT_EQ(Rows(), 6);
  ASSERT_TRUE(Report(command::Feedback::BOUNCE, 4, 'a', 36).verdict.ok());
  EXPECT_EQ(Rows(), 2);
}

TEST_F(LateFeedbackTest, AFormerLeaderCannotMoveAWebhooksCursor) {
  Raise();
  ASSERT_TRUE(SetCursor(1, "first").ok());
  ASSERT_TRUE(SetCursor(2, "second").ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(SetCursor(2, "stale")));
  EXPECT_EQ(ReadWebhookCursor(queue_.tables(), "crm")->cursor(), "second");
  ASSERT_TRUE(SetCursor(3, "", /*remove=*/true).ok());
  EXPECT_EQ(Rows(), 0);
}

}  // namespace
}  // namespace holdfast::queue
