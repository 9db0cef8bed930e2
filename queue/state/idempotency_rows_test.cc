#include "queue/state/idempotency_rows.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "proto/queue_rows.pb.h"
#include "queue/state/invariants.h"
#include "queue/state/memory_tables.h"
#include "queue/state/queue_state.h"
#include "queue/state/rows.h"

namespace holdfast::queue {
namespace {

class IdempotencyRowsTest : public ::testing::Test {
 protected:
  static std::string KeyOf(int number) { return format("{:016}", number); }

  ApplyResult Apply(const command::Command& command) {
    ++index_;
    std::vector<BodyRef> bodies;
    if (command.has_enqueue()) bodies.push_back({index_, 1, 0, 100, 0});
    return QueueState().Apply(index_, 1, command, bodies, tables_);
  }
  void Raise() {
    command::Command command;
    command.mutable_raise_state_version()->set_version(kIdempotencyStateVersion);
    ASSERT_TRUE(Apply(command).verdict.ok());
  }
  // Its key expires 100 microseconds later.
  ApplyResult Submit(int key, int64_t now_us, const char* recipient = "anna@people.test") {
    command::Command command;
    command::Enqueue& enqueue = *command.mutable_enqueue();
    enqueue.set_queue_id(QueueId::FromParts(index_ + 1, 0, 0).ToString());
    enqueue.set_body_count(1);
    enqueue.mutable_envelope()->add_recipients()->set_address(recipient);
    enqueue.mutable_envelope()->mutable_recipients(0)->set_destination("people.test");
    command::Idempotency& claim = *command.mutable_idempotency();
    claim.set_key(KeyOf(key));
    claim.set_digest(KeyOf(0));
    claim.set_answer(format("at {}", now_us));
    claim.set_stamped_us(now_us);
    claim.set_expires_us(now_us + 100);
    return Apply(command);
  }
  void Expire(int64_t now_us) {
    command::Command command;
    command.mutable_expire_idempotency_keys()->set_stamped_us(now_us);
    ASSERT_TRUE(Apply(command).verdict.ok());
  }
  std::string AnswerOf(int key) {
    return ReadIdempotencyKey(tables_, KeyOf(key))->value_or(command::Idempotency()).answer();
  }
  void TearDown() override { EXPECT_EQ(CheckInvariants(tables_), std::vector<std::string>()); }

  MemoryTables tables_;
  uint64_t index_ = 0;
};

TEST_F(IdempotencyRowsTest, AKnownKeyRefusesTheCommandUntilItExpires) {
  EXPECT_TRUE(absl::IsUnavailable(Submit(1, 0).verdict));
  Raise();
  ASSERT_TRUE(Submit(1, 1000).verdict.ok());
  const ApplyResult repeat = Submit(1, 1099);
  EXPECT_TRUE(absl::IsAlreadyExists(repeat.verdict));
  EXPECT_EQ(repeat.ended_bodies.size(), 1u);
  EXPECT_EQ(AnswerOf(1), "at 1000");
  EXPECT_EQ(ReadTotals(tables_)->messages(), 1u);
  ASSERT_TRUE(Submit(1, 1100).verdict.ok());
  Expire(1150);
  EXPECT_EQ(AnswerOf(1), "at 1100");
}

TEST_F(IdempotencyRowsTest, ARefusedCommandLeavesItsKeyUnused) {
  Raise();
  EXPECT_TRUE(absl::IsInvalidArgument(Submit(1, 0, "").verdict));
  EXPECT_TRUE(Submit(1, 1).verdict.ok());
}

TEST_F(IdempotencyRowsTest, KeysExpireInBoundedSteps) {
  Raise();
  const int count = kKeysExpiredPerCommandMax + 10;
  for (int key = 0; key < count; ++key) ASSERT_TRUE(Submit(key, key).verdict.ok());
  Expire(100 + count - 1);
  EXPECT_EQ(FirstIdempotencyExpiry(tables_, 0), 100 + int64_t{kKeysExpiredPerCommandMax});
  Expire(100 + count - 1);
  EXPECT_EQ(AnswerOf(count - 2), "");
  EXPECT_NE(AnswerOf(count - 1), "");
}

}  // namespace
}  // namespace holdfast::queue
