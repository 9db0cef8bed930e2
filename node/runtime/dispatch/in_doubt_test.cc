#include "node/runtime/dispatch/in_doubt.h"

#include <gtest/gtest.h>

#include <cstdio>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "node/config/config_reader.h"
#include "node/replication/env/test_env.h"
#include "node/replication/groups/fake_groups.h"
#include "node/replication/peers/fake_peers.h"
#include "queue/state/command_codec.h"
#include "queue/testing/test_queue.h"

namespace holdfast::node {
namespace {

using queue::testing::AttemptSpec;
using queue::testing::MessageSpec;

constexpr uint64_t kBoot = 70;
constexpr absl::Duration kElectionMin = absl::Seconds(3);
constexpr absl::Duration kWait = absl::Seconds(30);  // The policy's in_doubt_wait.

// Node 1 leads a group in which node 2 has recorded an intent, for attempt 5 of its incarnation 9.
class InDoubtTest : public testing::Test {
 protected:
  InDoubtTest()
      : recorder_(std::make_shared<Recorder>(kGroup, groups_, apply_, policy_)),
        notes_(OpenNotes()),
        notices_([](const auto&) { return std::make_shared<const std::string>("Subject: x\r\n"); },
                 "mx.relay.test", [] { return queue::testing::TestId(90).ToString(); }),
        outcomes_(notices_, next_hops_),
        holds_(kGroup, NodeId{1}, *notes_, *recorder_, clock_),
        in_doubt_(kGroup, {1, kBoot},
                  {TestEnv(peers_, apply_, clock_, policy_), *recorder_, outcomes_, *notes_, holds_,
                   under_way_},
                  kElectionMin) {
    SetPolicy("");
    EXPECT_TRUE(queue_.Enqueue(MessageSpec()).verdict.ok());
    recorder_->OnLeaderChange(true);
    in_doubt_.OnLeaderChange();
  }

  // The process before this one crashed while it attempted the message.
  static std::unique_ptr<AttemptNotes> OpenNotes() {
    std::remove(NotesPath().c_str());
    ReadNotes()->Begin(kUnit);
    return ReadNotes();
  }
  static std::string NotesPath() { return testing::TempDir() + "/in_doubt_notes"; }
  // Reads the notes as the next process would.
  static std::unique_ptr<AttemptNotes> ReadNotes() {
    auto notes = AttemptNotes::Open(NotesPath(), {});
    HOLDFAST_CHECK(notes.ok()) << notes.status();
    return *std::move(notes);
  }
  void SetPolicy(const std::string& text) {
    auto policy = ReadPolicy(text);
    ASSERT_TRUE(policy.ok()) << policy.ProblemText("policy");
    policy_.Publish(std::make_shared<const PolicySnapshot>(1, std::move(policy.settings)));
  }
  void MakeIntent(uint64_t node, uint64_t boot) {
    AttemptSpec spec;
    spec.attempt = 5;
    spec.node = node;
    spec.boot = boot;
    spec.at = absl::ToUnixSeconds(clock_.Now());
    EXPECT_TRUE(queue_.Intent(spec).verdict.ok());
  }
  // Sweeps twice a second; node 2 answers each question with `under_way`.
  void Pass(absl::Duration time, bool under_way) {
    for (const absl::Duration end = clock_.SinceBoot() + time; clock_.SinceBoot() < end;) {
      clock_.Advance(absl::Milliseconds(500));
      in_doubt_.Sweep(queue_.tables());
      while (!peers_.calls.empty()) {
        peer_call::Answer answer;
        if (under_way) {
          *answer.mutable_under_way() = peers_.calls.front().request.under_way();
        } else {
          answer.mutable_under_way();
        }
        peers_.Answer(std::move(answer));
      }
      apply_.RunAll();
    }
  }
  command::Command Proposed() {
    const auto command = queue::DecodeCommand(groups_.proposals.front().proposal.command);
    HOLDFAST_CHECK(command.ok()) << command.status();
    return *command;
  }

  static constexpr GroupId kGroup{3};
  static inline const queue::UnitKey kUnit{queue::testing::TestId(1), 0};
  FakeGroups groups_;
  FakePeers peers_{{NodeId{2}}};
  ManualContext apply_;
  ManualClock clock_{absl::FromUnixSeconds(1000)};
  PolicyHolder policy_;
  queue::testing::TestQueue queue_;
  AttemptsUnderWay under_way_;
  std::shared_ptr<Recorder> recorder_;
  std::unique_ptr<AttemptNotes> notes_;
  NoticeWriter notices_;
  const NextHops next_hops_;
  OutcomeWriter outcomes_;
  MessageHolds holds_;
  InDoubt in_doubt_;
};

TEST_F(InDoubtTest, WhatItsMakerAnswersForIsLeftAlone) {
  MakeIntent(2, 9);
  Pass(absl::Seconds(1), true);
  Pass(10 * kWait, true);
  EXPECT_TRUE(groups_.proposals.empty());
  // Node 2's last answer stays valid for a while; then the wait begins.
  Pass(kWait - absl::Seconds(2), false);
  EXPECT_TRUE(groups_.proposals.empty());
  Pass(absl::Seconds(12), false);
  ASSERT_EQ(groups_.proposals.size(), 1u);
  const command::AttemptOutcome outcome = Proposed().outcomes().attempts(0);
  EXPECT_TRUE(outcome.in_doubt());
  EXPECT_EQ(outcome.attempt_id(), 5u);
  EXPECT_EQ(outcome.recipients(0).result(), command::RESULT_DEFERRED);
}

TEST_F(InDoubtTest, NothingIsSettledWhileThePreviousLeaseMayHold) {
  SetPolicy("in_doubt { wait: \"0s\" }");
  MakeIntent(2, 9);
  Pass(kElectionMin - absl::Milliseconds(500), false);
  EXPECT_TRUE(groups_.proposals.empty());
  Pass(absl::Milliseconds(500), false);
  EXPECT_EQ(groups_.proposals.size(), 1u);
}

TEST_F(InDoubtTest, AQuestionNamesTheAttemptsAndTheLifeOfTheirMaker) {
  MakeIntent(2, 9);
  in_doubt_.Sweep(queue_.tables());
  ASSERT_EQ(peers_.calls.size(), 1u);
  EXPECT_EQ(peers_.calls.front().to, NodeId{2});
  const peer_call::UnderWay& asked = peers_.calls.front().request.under_way();
  EXPECT_EQ(asked.group(), 3u);
  EXPECT_EQ(asked.boot_id(), 9u);
  ASSERT_EQ(asked.attempt_ids_size(), 1);
  EXPECT_EQ(asked.attempt_ids(0), 5u);
}

TEST_F(InDoubtTest, AnUnknownOutcomeIsOfferedOnceUntilItIsSettled) {
  MakeIntent(2, 9);
  Pass(2 * kWait, false);
  ASSERT_EQ(groups_.proposals.size(), 1u);
  groups_.Answer(absl::OkStatus(), 12);
  apply_.RunAll();
  EXPECT_TRUE(groups_.proposals.empty()) << "made once, however many sweeps there were";
  // The rows still show the intent although the outcome was settled, so it is proposed again.
  Pass(absl::Seconds(1), false);
  EXPECT_EQ(groups_.proposals.size(), 1u);
}

// Otherwise a message that crashes every process that attempts it would never be held.
TEST_F(InDoubtTest, CrashesStayCountedWhenTheOutcomeIsSettled) {
  EXPECT_EQ(notes_->CrashesOf(kUnit), 1u);
  MakeIntent(2, 9);
  Pass(2 * kWait, false);
  ASSERT_EQ(groups_.proposals.size(), 1u);
  groups_.Answer(absl::OkStatus(), 12);
  apply_.RunAll();
  EXPECT_EQ(notes_->CrashesOf(kUnit), 1u);
}

TEST_F(InDoubtTest, ACrashWhileTheOutcomeIsRecordedIsNotThisMessagesDoing) {
  MakeIntent(2, 9);
  Pass(2 * kWait, false);
  ASSERT_EQ(groups_.proposals.size(), 1u);
  EXPECT_EQ(ReadNotes()->CrashesOf(kUnit), 1u);
}

TEST_F(InDoubtTest, TheNextAttemptMayBeginBeforeTheAnswerIsHeard) {
  MakeIntent(2, 9);
  Pass(2 * kWait, false);
  ASSERT_EQ(groups_.proposals.size(), 1u);
  under_way_.Add(6, kUnit);
  notes_->Begin(kUnit);
  groups_.Answer(absl::OkStatus(), 12);
  apply_.RunAll();
  EXPECT_EQ(ReadNotes()->CrashesOf(kUnit), 2u) << "a crash now is counted";
}

TEST_F(InDoubtTest, UnderAPolicyOfHoldsTheHoldComesFirst) {
  SetPolicy("in_doubt { then: IN_DOUBT_HOLD }");
  MakeIntent(2, 9);
  Pass(kWait + absl::Seconds(1), false);
  ASSERT_FALSE(groups_.proposals.empty());
  EXPECT_EQ(Proposed().hold().actor(), "policy");
  EXPECT_TRUE(queue_.Apply(Proposed()).verdict.ok());
  groups_.proposals.clear();
  Pass(absl::Seconds(1), false);
  ASSERT_EQ(groups_.proposals.size(), 1u);
  EXPECT_TRUE(Proposed().outcomes().attempts(0).in_doubt());
}

TEST_F(InDoubtTest, UnderAPolicyOfBouncesTheSenderIsTold) {
  SetPolicy("in_doubt { then: IN_DOUBT_BOUNCE }");
  MakeIntent(2, 9);
  Pass(2 * kWait, false);
  ASSERT_EQ(groups_.proposals.size(), 1u);
  const command::AttemptOutcome outcome = Proposed().outcomes().attempts(0);
  EXPECT_EQ(outcome.recipients(0).result(), command::RESULT_BOUNCED);
  EXPECT_EQ(outcome.notices_size(), 1);
}

TEST_F(InDoubtTest, AnAttemptOfThisLifeSpeaksForItself) {
  MakeIntent(1, kBoot);
  under_way_.Add(5, {queue::testing::TestId(1), 0});
  Pass(10 * kWait, false);
  EXPECT_TRUE(groups_.proposals.empty());
  under_way_.Remove(5);
  Pass(absl::Seconds(1), false);
  EXPECT_EQ(groups_.proposals.size(), 1u);
}

// Such an answer may be stale, because another node led the group meanwhile.
TEST_F(InDoubtTest, AnswersToAnEarlierLeadershipDoNotCount) {
  MakeIntent(2, 9);
  in_doubt_.Sweep(queue_.tables());
  ASSERT_EQ(peers_.calls.size(), 1u);
  in_doubt_.OnLeaderChange();
  in_doubt_.OnLeaderChange();
  peers_.Answer(absl::UnavailableError("not reached"));
  apply_.RunAll();
  clock_.Advance(10 * kWait);
  in_doubt_.Sweep(queue_.tables());
  // The node is asked again. The intent is not settled until that node answers or proves
  // unreachable.
  EXPECT_EQ(peers_.calls.size(), 1u);
  EXPECT_TRUE(groups_.proposals.empty());
}

}  // namespace
}  // namespace holdfast::node
