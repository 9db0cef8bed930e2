#include "queue/state/kept_copies.h"

#include <gtest/gtest.h>

#include "queue/state/invariants.h"
#include "queue/state/row_bodies.h"
#include "queue/state/rows.h"
#include "queue/testing/test_queue.h"

namespace holdfast::queue {
namespace {

class KeptCopiesTest : public ::testing::Test {
 protected:
  static constexpr uint32_t kJob = 900;

  void Raise() {
    command::Command raise;
    raise.mutable_raise_state_version()->set_version(kKeptStateVersion);
    ASSERT_TRUE(queue_.Apply(raise).verdict.ok());
  }
  ApplyResult End(const testing::AttemptSpec& spec, uint32_t keep_seconds = 60) {
    command::Command command = testing::MakeOutcome(spec);
    for (auto& one : *command.mutable_outcomes()->mutable_attempts(0)->mutable_recipients()) {
      one.set_keep_seconds(keep_seconds);
    }
    return queue_.Apply(command);
  }
  static CopyKey Copy(uint32_t id, int64_t second, const std::string& address = "b@one.test") {
    return {address.substr(address.find('@') + 1), second * 1'000'000, testing::TestId(id),
            address};
  }
  ApplyResult Drop(const CopyKey& key,
                   command::DropCopies::Cause cause = command::DropCopies::PURGED) {
    return queue_.Apply(DropCommand(cause, {key}));
  }
  ApplyResult Begin(uint32_t job = kJob) {
    command::Command command;
    command.mutable_kept_copies()->mutable_begin()->set_job(testing::TestId(job).ToString());
    return queue_.Apply(command);
  }
  static command::Command Again(uint32_t id, const CopyKey& source, bool waiting = false) {
    command::Command command;
    command::Redeliver& redeliver = *command.mutable_kept_copies()->mutable_redeliver();
    redeliver.set_job(testing::TestId(kJob).ToString());
    redeliver.set_cursor("next");
    command::Enqueue& enqueue = *redeliver.add_messages();
    enqueue = testing::EnqueueOf({.id = id, .bodies = 0});
    command::Redelivery& redelivery = *enqueue.mutable_envelope()->mutable_redelivery();
    *redelivery.mutable_source() = ToCommand(source);
    redelivery.set_waiting(waiting);
    redelivery.set_redirected(waiting);
    return command;
  }
  // Message 1 was delivered at second 1, and a job has begun.
  void KeepOne(command::Result result = command::RESULT_DELIVERED) {
    Raise();
    queue_.Enqueue({.bodies = 2});
    ASSERT_TRUE(End({.results = {result}}).ended_bodies.empty());
    ASSERT_TRUE(Begin().verdict.ok());
  }
  size_t LiveBodies() {
    size_t count = 0;
    EXPECT_TRUE(VisitRowBodies(queue_.tables(), [&](const BodyRef&) { return ++count > 0; }).ok());
    return count;
  }
  bool Has(const CopyKey& key) { return ReadCopy(queue_.tables(), key).ok(); }

  testing::TestQueue queue_;
};

TEST_F(KeptCopiesTest, NothingIsKeptBelowStateVersionThree) {
  queue_.Enqueue({});
  EXPECT_EQ(End({}).ended_bodies.size(), 1u);
  EXPECT_FALSE(queue_.tables().Get(KeptTotalsKey()).has_value());
  EXPECT_TRUE(absl::IsFailedPrecondition(Begin().verdict));
}

TEST_F(KeptCopiesTest, ACopyKeepsTheBodiesButIsNotCountedAsQueued) {
  KeepOne();
  EXPECT_EQ(ReadTotals(queue_.tables())->messages(), 0u);
  EXPECT_EQ(ReadTotals(queue_.tables())->content_bytes(), 0u);
  EXPECT_EQ(ReadKeptTotals(queue_.tables())->content_bytes(), 2000u);
  EXPECT_EQ(LiveBodies(), 2u);
  EXPECT_EQ(Drop(Copy(1, 1)).ended_bodies.size(), 2u);
  EXPECT_EQ(LiveBodies(), 0u);
  EXPECT_TRUE(absl::IsNotFound(Drop(Copy(1, 1)).verdict));
}

TEST_F(KeptCopiesTest, BodiesEndWithTheLastCopyOrTheMessage) {
  Raise();
  queue_.Enqueue({.to = {"a@one.test", "a@one.test", "b@one.test", "c@two.test"}});
  End({.next = 9,
       .results = {command::RESULT_DELIVERED, command::RESULT_DELIVERED,
                   command::RESULT_DEFERRED}});
  EXPECT_EQ(ReadKeptDestination(queue_.tables(), "one.test")->copies(), 1u);
  End({.attempt = 2, .at = 9, .first_recipient = 2});
  EXPECT_EQ(LiveBodies(), 1u);
  EXPECT_TRUE(Drop(Copy(1, 1, "a@one.test")).ended_bodies.empty());
  EXPECT_TRUE(Drop(Copy(1, 9)).ended_bodies.empty());
  EXPECT_EQ(End({.unit = 1, .first_recipient = 3}, 0).ended_bodies.size(), 1u);
}

TEST_F(KeptCopiesTest, AnOperatorsBounceKeepsWhatItNames) {
  Raise();
  queue_.Enqueue({.to = {"a@one.test", "b@one.test"}});
  command::Command command;
  command::Bounce& bounce = *command.mutable_bounce();
  bounce.set_queue_id(testing::TestId(1).ToString());
  for (const uint32_t recipient : {1u, 0u}) {
    bounce.add_recipients(recipient);
    bounce.add_keep_seconds(60 * recipient);
  }
  EXPECT_TRUE(queue_.Apply(command).ended_bodies.empty());
  EXPECT_TRUE(ReadCopy(queue_.tables(), Copy(1, 0))->failed());
  EXPECT_FALSE(Has(Copy(1, 0, "a@one.test")));
}

TEST_F(KeptCopiesTest, OnlyExpiryAndEvictionLeaveAGap) {
  Raise();
  for (uint32_t id = 1; id <= 3; ++id) {
    queue_.Enqueue({.id = id});
    End({.id = id, .at = static_cast<double>(id)});
  }
  Drop(Copy(1, 1), command::DropCopies::EVICTED);
  Drop(Copy(2, 2));
  EXPECT_EQ(ReadKeptDestination(queue_.tables(), "one.test")->delivered_dropped_us(), 1'000'000);
  EXPECT_EQ(ReadKeptTotals(queue_.tables())->evicted_bytes(), 1000u);
  EXPECT_EQ(ReadKeptTotals(queue_.tables())->periods(0).oldest_us(), 3'000'000);
}

TEST_F(KeptCopiesTest, APartOfAJobIsQueuedOnce) {
  KeepOne();
  EXPECT_TRUE(queue_.Apply(Again(2, Copy(1, 1))).verdict.ok());
  EXPECT_TRUE(absl::IsAlreadyExists(queue_.Apply(Again(3, Copy(1, 1))).verdict));
  EXPECT_EQ(ReadTotals(queue_.tables())->messages(), 1u);
  EXPECT_EQ(ReadMessage(queue_.tables(), testing::TestId(2))->bodies_size(), 2);
  EXPECT_EQ(LiveBodies(), 2u);
}

TEST_F(KeptCopiesTest, ARedeliveryOutlivesItsCopy) {
  KeepOne();
  queue_.Apply(Again(2, Copy(1, 1)));
  EXPECT_TRUE(Drop(Copy(1, 1)).ended_bodies.empty());
  EXPECT_EQ(End({.id = 2}, 0).ended_bodies.size(), 2u);
}

TEST_F(KeptCopiesTest, ACopyThatIsGoneIsSkipped) {
  KeepOne();
  Drop(Copy(1, 1));
  EXPECT_TRUE(queue_.Apply(Again(2, Copy(1, 1))).verdict.ok());
  EXPECT_EQ(ReadTotals(queue_.tables())->messages(), 0u);
}

TEST_F(KeptCopiesTest, ADeliveredRedeliveryReplacesItsSource) {
  KeepOne(command::RESULT_BOUNCED);
  queue_.Apply(Again(2, Copy(1, 1)));
  EXPECT_TRUE(End({.id = 2, .at = 5}).ended_bodies.empty());
  EXPECT_FALSE(Has(Copy(1, 1)));
  EXPECT_FALSE(ReadCopy(queue_.tables(), Copy(2, 5))->failed());
}

TEST_F(KeptCopiesTest, AFailedRedeliveryLeavesItsSource) {
  KeepOne();
  queue_.Apply(Again(2, Copy(1, 1)));
  End({.id = 2, .at = 5, .results = {command::RESULT_BOUNCED}});
  EXPECT_TRUE(Has(Copy(1, 1)));
  EXPECT_FALSE(Has(Copy(2, 5)));
}

TEST_F(KeptCopiesTest, WaitingMailSharesItsContent) {
  Raise();
  queue_.Enqueue({});
  Begin();
  EXPECT_TRUE(queue_.Apply(Again(2, Copy(1, 0), /*waiting=*/true)).verdict.ok());
  EXPECT_EQ(LiveBodies(), 1u);
  EXPECT_TRUE(End({}, 0).ended_bodies.empty());
  EXPECT_EQ(End({.id = 2}, 0).ended_bodies.size(), 1u);
}

TEST_F(KeptCopiesTest, ContradictoryCommandsChangeNothing) {
  KeepOne();
  const auto before = queue_.tables().rows();
  command::Command twice = Again(2, Copy(1, 1));
  command::Redeliver& redeliver = *twice.mutable_kept_copies()->mutable_redeliver();
  command::Command plain;
  *plain.mutable_enqueue() = redeliver.messages(0);
  plain.mutable_enqueue()->set_body_count(1);
  *redeliver.add_messages() = redeliver.messages(0);
  EXPECT_FALSE(queue_.Apply(twice).verdict.ok());
  EXPECT_FALSE(queue_.Apply(plain, 1).verdict.ok());
  EXPECT_FALSE(queue_.Apply(Again(1, Copy(1, 1))).verdict.ok());
  EXPECT_EQ(queue_.tables().rows(), before);
}

TEST_F(KeptCopiesTest, TheOldestJobIsForgotten) {
  KeepOne();
  for (uint32_t job = 1; job <= kRedeliveryJobsMax; ++job) Begin(kJob + job);
  EXPECT_EQ(ListRedeliveryJobs(queue_.tables()).front(), testing::TestId(kJob + 1));
  EXPECT_TRUE(absl::IsNotFound(queue_.Apply(Again(2, Copy(1, 1))).verdict));
}

TEST_F(KeptCopiesTest, TheInvariantsFindALostCopy) {
  KeepOne();
  queue_.tables().Delete(EncodeCopyKey(Copy(1, 1)));
  EXPECT_EQ(CheckInvariants(queue_.tables()).size(), 4u);
}

}  // namespace
}  // namespace holdfast::queue
