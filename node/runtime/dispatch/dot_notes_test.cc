// What a process notes of an attempt, and what the next one records from it (NotedAttempts).
#include "node/runtime/dispatch/dot_notes.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "node/config/config_reader.h"
#include "node/replication/env/test_env.h"
#include "node/replication/groups/fake_groups.h"
#include "node/replication/peers/fake_peers.h"
#include "node/runtime/dispatch/noted_attempts.h"
#include "queue/state/command_codec.h"
#include "queue/testing/test_queue.h"

namespace holdfast::node {
namespace {

// An attempt with two recipients has an open intent.
class DotNotesTest : public testing::Test {
 protected:
  DotNotesTest() {
    SetPolicy("");
    queue::testing::MessageSpec message;
    message.to = {"a@one.test", "b@one.test"};
    message.at = 1;
    EXPECT_TRUE(queue_.Enqueue(message).verdict.ok());
    EXPECT_TRUE(queue_.Intent(spec_).verdict.ok());
    task_.group = kGroup;
    task_.queue_id = queue::testing::TestId(1).ToString();
    task_.recipients.resize(2);
    task_.recipients[1].index = 1;
    groups_.leader = {NodeId{1}, true};
    Begin();
  }

  void SetPolicy(const std::string& text) {
    policy_.Publish(std::make_shared<const PolicySnapshot>(1, ReadPolicy(text).settings));
  }
  void Begin() {
    std::filesystem::remove(path_);
    notes_ = DotNotes::Open(path_, options_);
    witness_ = notes_->Begin(task_, {spec_.attempt, spec_.node, spec_.boot});
  }
  void Send(size_t position, smtp::OutcomeClass outcome) {
    witness_->BeforeDot();
    smtp::TransactionResult result;
    result.recipients.emplace_back().outcome = outcome;
    result.recipients.back().answer = {250, {2, 0, 0}, {"queued as 17"}, true};
    witness_->AfterTransaction(task_, {position}, result, {"mx.one.test", "", ""}, clock_.Now());
  }

  // The results that the next process records.
  std::string Restart() {
    witness_ = nullptr;
    const auto recorder = std::make_shared<Recorder>(kGroup, groups_, apply_, policy_);
    NotedAttempts noted(kGroup, DotNotes::Open(path_, options_),
                        {TestEnv(groups_, peers_, clock_, apply_, policy_), *recorder, outcomes_});
    groups_.statuses[kGroup].applied = 6;
    noted.Tick(queue_.tables());
    if (!groups_.reads.empty()) groups_.AnswerRead(raft::ReadPoint{7, {}});
    apply_.RunAll();
    noted.Tick(queue_.tables());
    EXPECT_TRUE(groups_.proposals.empty()) << "the replica has not caught up";
    groups_.statuses[kGroup].applied = 7;
    noted.Tick(queue_.tables());
    if (groups_.proposals.empty()) return "nothing";
    const auto command = *queue::DecodeCommand(groups_.proposals.front().proposal.command);
    EXPECT_TRUE(queue_.Apply(command).verdict.ok());
    outcome_ = command.outcomes().attempts(0);
    std::string results = outcome_.in_doubt() ? "in doubt:" : "certain:";
    for (const auto& one : outcome_.recipients()) results += " " + Result_Name(one.result());
    return results;
  }

  static constexpr GroupId kGroup{3};
  const std::string path_ = testing::TempDir() + "/dot_notes";
  DotNotes::Options options_{2, "first boot", [] { return absl::InfiniteFuture(); }};
  FakeGroups groups_;
  FakePeers peers_{{NodeId{2}}};
  ManualContext apply_;
  ManualClock clock_{absl::FromUnixSeconds(1000)};
  PolicyHolder policy_;
  queue::testing::TestQueue queue_;
  queue::testing::AttemptSpec spec_;
  NoticeWriter notices_{[](const auto&) { return std::make_shared<const std::string>(); },
                        "mx.test", [] { return queue::testing::TestId(90).ToString(); }};
  const NextHops next_hops_;
  OutcomeWriter outcomes_{notices_, next_hops_};
  AttemptTask task_;
  std::shared_ptr<DotNotes> notes_;
  std::shared_ptr<DotWitness> witness_;
  command::AttemptOutcome outcome_;
};

TEST_F(DotNotesTest, AnAttemptWithoutADotWasNotSent) {
  DotNotes::Open(path_, options_);  // A process that ends before it has a quorum.
  EXPECT_EQ(Restart(), "certain: RESULT_NOT_SENT RESULT_NOT_SENT");
}

TEST_F(DotNotesTest, ADotWithoutAReplyStaysInDoubt) {
  witness_->BeforeDot();
  EXPECT_EQ(Restart(), "nothing");
}

TEST_F(DotNotesTest, ALaterReplyDoesNotAnswerAnEarlierDot) {
  Send(0, smtp::OutcomeClass::kInDoubt);
  Send(1, smtp::OutcomeClass::kTemporary);
  EXPECT_EQ(Restart(), "nothing");
}

TEST_F(DotNotesTest, EachRecipientHasItsOwnResult) {
  Send(0, smtp::OutcomeClass::kPermanent);
  Send(1, smtp::OutcomeClass::kDelivered);
  ASSERT_EQ(Restart(), "certain: RESULT_NOT_SENT RESULT_DELIVERED");
  EXPECT_EQ(outcome_.recipients(1).text(), "queued as 17");
  EXPECT_EQ(outcome_.remote(), "mx.one.test");
}

TEST_F(DotNotesTest, ADeliveryCountsAlthoughTheNextDotHasNoReply) {
  Send(0, smtp::OutcomeClass::kDelivered);
  witness_->BeforeDot();
  EXPECT_EQ(Restart(), "in doubt: RESULT_DELIVERED RESULT_DEFERRED");
}

TEST_F(DotNotesTest, APolicyOfHoldsIsNotBypassed) {
  SetPolicy("in_doubt { then: IN_DOUBT_HOLD }");
  Send(0, smtp::OutcomeClass::kDelivered);
  witness_->BeforeDot();
  EXPECT_EQ(Restart(), "nothing");
}

TEST_F(DotNotesTest, ADeliveryCountsAfterTheLeaderHasGivenUp) {
  Send(0, smtp::OutcomeClass::kDelivered);
  command::Command unknown;
  *unknown.mutable_outcomes()->add_attempts() =
      outcomes_
          .MakeUnknown(
              *queue::ShowMessage(queue_.tables(), queue::testing::TestId(1), clock_.Now()),
              queue::ListInDoubt(queue_.tables(), 1)->units.at(0), *policy_.Current(), clock_.Now())
          .outcome;
  ASSERT_TRUE(queue_.Apply(unknown).verdict.ok());
  EXPECT_EQ(Restart(), "certain: RESULT_DELIVERED RESULT_NOT_SENT");
}

TEST_F(DotNotesTest, ADeliveryThatDoesNotFitStaysInDoubt) {
  task_.recipients[1].index = DotNote::kRecipientsMax;
  Send(1, smtp::OutcomeClass::kDelivered);
  EXPECT_EQ(Restart(), "nothing");
}

TEST_F(DotNotesTest, TheNoteOfAnotherAttemptSettlesNothing) {
  ++spec_.boot;
  Begin();
  EXPECT_EQ(Restart(), "nothing");
}

TEST_F(DotNotesTest, NotesOfAnotherBootAreDiscarded) {
  options_.kernel_boot_id = "second boot";
  EXPECT_EQ(Restart(), "nothing");
  EXPECT_EQ(Restart(), "nothing");
}

TEST_F(DotNotesTest, SealedNotesSurviveAReboot) {
  Send(0, smtp::OutcomeClass::kDelivered);
  notes_->Seal();
  options_.kernel_boot_id = "second boot";
  EXPECT_EQ(Restart(), "certain: RESULT_DELIVERED RESULT_NOT_SENT");
}

TEST_F(DotNotesTest, AStartRemovesTheSeal) {
  notes_->Seal();
  EXPECT_TRUE(DotNotes::Open(path_, options_)->HasInherited(kGroup));
  options_.kernel_boot_id = "second boot";
  EXPECT_EQ(Restart(), "nothing");
}

// As by a release that does not know the seal.
TEST_F(DotNotesTest, ALaterNoteBreaksTheSeal) {
  notes_->Seal();
  Send(0, smtp::OutcomeClass::kDelivered);
  options_.kernel_boot_id = "second boot";
  EXPECT_EQ(Restart(), "nothing");
}

TEST_F(DotNotesTest, TheSealRestoresADeletedFile) {
  std::filesystem::remove(path_);
  Send(0, smtp::OutcomeClass::kDelivered);
  notes_->Seal();
  EXPECT_EQ(Restart(), "certain: RESULT_DELIVERED RESULT_NOT_SENT");
}

TEST_F(DotNotesTest, AStopBeforeTheRecoveredOutcomeIsCommittedKeepsTheNote) {
  Send(0, smtp::OutcomeClass::kDelivered);
  notes_ = DotNotes::Open(path_, options_);
  EXPECT_EQ(notes_->TakeInherited(kGroup).size(), 1U);
  notes_->Seal();
  options_.kernel_boot_id = "second boot";
  EXPECT_EQ(Restart(), "certain: RESULT_DELIVERED RESULT_NOT_SENT");
}

TEST_F(DotNotesTest, WithoutABootIdNoNoteIsTrusted) {
  options_.kernel_boot_id = "";
  Begin();
  EXPECT_EQ(Restart(), "nothing");
}

TEST_F(DotNotesTest, ACopyOfTheFileIsDiscarded) {
  std::filesystem::copy_file(path_, path_ + ".copy");
  witness_->BeforeDot();
  std::filesystem::rename(path_ + ".copy", path_);
  EXPECT_EQ(Restart(), "nothing");
}

TEST_F(DotNotesTest, AFileThatChangedAfterItsLastNoteIsDiscarded) {
  options_.now = [] { return absl::Now() - absl::Minutes(1); };
  Begin();
  EXPECT_EQ(Restart(), "nothing");
}

TEST_F(DotNotesTest, ATornNoteIsDiscarded) {
  witness_->BeforeDot();
  std::fstream(path_).seekp(512 + offsetof(DotNote, uncertain)).put(0);
  EXPECT_EQ(Restart(), "nothing");
}

TEST_F(DotNotesTest, NotesInUseAreNotOverwritten) {
  const std::shared_ptr<DotNotes> notes = DotNotes::Open(path_, options_);
  witness_ = notes->Begin(task_, {});
  EXPECT_EQ(notes->Begin(task_, {}), nullptr);
  witness_ = nullptr;
  EXPECT_NE(notes->Begin(task_, {}), nullptr);
}

}  // namespace
}  // namespace holdfast::node
