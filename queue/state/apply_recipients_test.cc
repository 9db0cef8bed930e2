#include <gtest/gtest.h>

#include <initializer_list>

#include "proto/queue_rows.pb.h"
#include "queue/state/rows.h"
#include "queue/testing/test_queue.h"

namespace holdfast::queue {
namespace {

// Unit 0 has the recipients 0 and 1, and unit 1 the recipient 2.
class NamedRecipientsTest : public ::testing::Test {
 protected:
  NamedRecipientsTest() {
    command::Command raise;
    raise.mutable_raise_state_version()->set_version(8);
    queue_.Apply(raise);
    queue_.Enqueue({.to = {"a@one.test", "b@one.test", "c@two.test"}, .due = 100});
  }

  template <typename Verb>
  absl::Status Apply(Verb* (command::Command::*kind)(),
                     std::initializer_list<uint32_t> recipients) {
    command::Command command;
    Verb& verb = *(command.*kind)();
    verb.add_queue_ids(testing::TestId(1).ToString());
    verb.mutable_recipients()->Add(recipients.begin(), recipients.end());
    verb.set_actor("olivia");
    verb.set_stamped_us(1'000'000);
    return queue_.Apply(command).verdict;
  }

  rows::UnitRow UnitOf(uint32_t recipient) {
    for (uint32_t unit = 0;; ++unit) {
      const rows::UnitRow row = ReadUnit(queue_.tables(), {testing::TestId(1), unit}).value();
      for (const rows::RecipientRow& one : row.recipients()) {
        if (one.recipient() == recipient) return row;
      }
    }
  }

  uint64_t HeldMessages() { return ReadTotals(queue_.tables())->held_messages(); }

  testing::TestQueue queue_;
};

TEST_F(NamedRecipientsTest, RetryLeavesOthersAtTheirDueTime) {
  ASSERT_TRUE(Apply(&command::Command::mutable_retry, {1}).ok());
  EXPECT_EQ(UnitOf(0).due_us(), 100'000'000);
  EXPECT_EQ(UnitOf(1).due_us(), 1'000'000);
  EXPECT_EQ(UnitOf(2).due_us(), 100'000'000);
}

TEST_F(NamedRecipientsTest, AnAttemptThatBeganBeforeARemovalGetsNoIntent) {
  ASSERT_TRUE(Apply(&command::Command::mutable_remove, {0}).ok());
  EXPECT_FALSE(queue_.Intent({.unit = 0}).verdict.ok());
  EXPECT_EQ(UnitOf(0).recipients(0).end(), rows::RecipientRow::REMOVED);
  EXPECT_EQ(UnitOf(1).recipients_open(), 1u);
}

TEST_F(NamedRecipientsTest, AUnitWithAnIntentIsNotSplit) {
  ASSERT_TRUE(queue_.Intent({.unit = 0}).verdict.ok());
  const rows::UnitRow before = UnitOf(2);
  EXPECT_TRUE(absl::IsFailedPrecondition(Apply(&command::Command::mutable_remove, {0, 2})));
  EXPECT_EQ(UnitOf(2).SerializeAsString(), before.SerializeAsString());
  EXPECT_TRUE(Apply(&command::Command::mutable_remove, {2}).ok());
}

TEST_F(NamedRecipientsTest, AHoldEndsWithItsLastRecipient) {
  ASSERT_TRUE(queue_.Intent({.unit = 1}).verdict.ok());
  ASSERT_TRUE(Apply(&command::Command::mutable_hold, {}).ok());
  ASSERT_TRUE(Apply(&command::Command::mutable_release, {0}).ok());
  ASSERT_TRUE(Apply(&command::Command::mutable_remove, {1}).ok());
  EXPECT_FALSE(UnitOf(0).held());
  EXPECT_EQ(HeldMessages(), 1u);
  ASSERT_TRUE(queue_.Outcome({.unit = 1, .first_recipient = 2}).verdict.ok());
  EXPECT_EQ(HeldMessages(), 0u);
}

TEST_F(NamedRecipientsTest, TheMessageEndsWithItsLastRecipient) {
  for (const uint32_t one : {1, 2})
    ASSERT_TRUE(Apply(&command::Command::mutable_remove, {one}).ok());
  EXPECT_TRUE(absl::IsNotFound(Apply(&command::Command::mutable_remove, {1, 99})));
  ASSERT_TRUE(Apply(&command::Command::mutable_remove, {0}).ok());
  EXPECT_EQ(ReadTotals(queue_.tables())->messages(), 0u);
}

TEST_F(NamedRecipientsTest, AQuarantineExpiresOnlyForThoseStillInIt) {
  queue_.Enqueue({.id = 2, .to = {"a@one.test", "b@two.test"}, .held = true});
  command::Command release;
  release.mutable_release()->add_queue_ids(testing::TestId(2).ToString());
  release.mutable_release()->add_recipients(0);
  ASSERT_TRUE(queue_.Apply(release).verdict.ok());
  command::Command expire;
  expire.mutable_remove()->add_queue_ids(testing::TestId(2).ToString());
  expire.mutable_remove()->set_quarantine_expired(true);
  ASSERT_TRUE(queue_.Apply(expire).verdict.ok());
  EXPECT_EQ(ReadUnit(queue_.tables(), {testing::TestId(2), 0})->recipients_open(), 1u);
  EXPECT_EQ(ReadUnit(queue_.tables(), {testing::TestId(2), 1})->recipients_open(), 0u);
}

}  // namespace
}  // namespace holdfast::queue
