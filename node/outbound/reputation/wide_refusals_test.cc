#include "node/outbound/reputation/wide_refusals.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "node/config/config_reader.h"
#include "node/outbound/limits/pause_lookup.h"
#include "node/outbound/pools/source.h"
#include "node/outbound/reputation/pause_evidence.h"
#include "node/outbound/reputation/pause_trials.h"
#include "node/replication/env/test_env.h"
#include "node/replication/groups/fake_groups.h"
#include "smtp/client/answer.h"
#include "smtp/client/refusal.h"

namespace holdfast::node {
namespace {

constexpr char kListedReply[] = "Client host blocked using zen.spamhaus.org";
constexpr char kForeignReply[] = "Zustellung nicht gestattet";

class WideRefusalsTest : public ::testing::Test {
 protected:
  using Task = std::shared_ptr<AttemptTask>;

  WideRefusalsTest() {
    level_.Agree(4);
    Commit();
  }

  // Applies the proposals as the control group would.
  void Commit() {
    while (!groups_.proposals.empty()) {
      command::Command command;
      ASSERT_TRUE(command.ParseFromString(groups_.proposals.front().proposal.command));
      const command::RecordChange& change = command.set_records().changes(0);
      RecordRow& row = rows_[change.name()];
      const bool fits = row.version == change.expected_version();
      if (fits) row = {"pause", change.name(), row.version + 1, 0, "holdfastd", change.value()};
      groups_.Answer(fits ? absl::OkStatus() : absl::AbortedError("changed"));
    }
    std::vector<RecordRow> rows;
    for (const auto& [name, row] : rows_) rows.push_back(row);
    policy_.Publish(
        std::make_shared<const PolicySnapshot>(1, settings_, ReadPauses(RecordSnapshot(rows))));
    apply_.RunAll();
  }
  Task Mail(const std::string& domain = "a.test", const std::string& local = "") {
    auto task = std::make_shared<AttemptTask>();
    task->attempt_id = ++messages_;
    task->queue_id = std::to_string(messages_);
    task->destination = domain;
    task->mailer.sender = "news@shop.test";
    task->recipients.emplace_back().recipient.mailbox =
        format("{}@{}", local.empty() ? task->queue_id : local, domain);
    task->source = std::make_shared<Source>();
    task->policy = policy_.Current();
    return task;
  }
  // `text` is that of a 550 in `phase_`; empty for a delivery.
  std::string Attempt(const Task& task, const std::string& text) {
    clock_.Advance(absl::Milliseconds(1));
    AttemptReport report;
    report.host.remote = remote_;
    report.started = report.ended = clock_.Now();
    smtp::RecipientOutcome& one = report.outcomes.emplace_back();
    one.outcome = smtp::OutcomeClass::kDelivered;
    if (!text.empty()) {
      smtp::ReceivedReply reply;
      reply.code = 550;
      reply.lines = {text};
      const smtp::Answer answer = smtp::RemoteRefusal(phase_, reply);
      const smtp::Refusal refusal = smtp::JudgeRefusal(phase_, answer, {});
      one = {refusal.outcome, phase_, answer, refusal.about, refusal.elsewhere};
    }
    trials_.OnDone(*task, report);
    AttemptFacts facts(report);
    facts.wide = refusals_.Observe(*task, report);
    const AttemptVerdict verdict = Decide(facts);
    Commit();
    ++task->attempts_before;
    if (!verdict.report.HasOutcome(smtp::OutcomeClass::kTemporary)) return "final";
    task->source->history = *verdict.history;
    return verdict.moves ? "moves" : "deferred";
  }
  void Refuse(int messages, const std::string& domain = "a.test", const char* text = kListedReply) {
    for (int i = 0; i < messages; ++i) Attempt(Mail(domain), text);
  }
  std::string InForce() const {
    std::string names;
    if (policy_.Current()->pauses() == nullptr) return names;
    for (const Pause& pause : policy_.Current()->pauses()->records()) {
      if (pause.Holds(clock_.Now())) names += format("[{}]", pause.TargetText());
    }
    return names;
  }
  const Pause& TheOnlyPause() const { return policy_.Current()->pauses()->records().at(0); }
  bool BecomesTrial(const Task& task) {
    trials_.Await(task, [] {});
    clock_.Advance(absl::Seconds(3));
    trials_.Tick();
    Commit();
    trials_.Tick();
    return trials_.IsTrial(task->attempt_id);
  }

  FakeGroups groups_;
  ManualContext apply_;
  PolicyHolder policy_;
  PolicySettings settings_ = ReadPolicy("").settings;
  FeatureLevel level_{kBuildLevels, [](const absl::Status&) {}};
  ManualClock clock_{absl::FromUnixSeconds(1'700'000'000)};
  std::map<std::string, RecordRow> rows_;
  std::string remote_ = "mx.test [192.0.2.25]:25";
  uint64_t messages_ = 0;
  smtp::Phase phase_ = smtp::Phase::kRcpt;
  NextHops next_hops_;
  MailPath path_{"", "mx.test"};
  const PathLookup path_of_ = [this](const AttemptTask& task) {
    path_.destination = task.destination;
    return path_;
  };
  const NodeEnv env_ = TestEnv(groups_, apply_, policy_, level_, clock_);
  RecentSuccesses successes_;
  WideRefusals refusals_{env_, path_of_, successes_};
  PauseTrials trials_{env_, next_hops_, path_of_};
};

TEST_F(WideRefusalsTest, ARefusalIsFinalAfterAnHourOrASuccessOfTheSameSender) {
  const Task idle = Mail("idle.test"), refuted = Mail(), other = Mail();
  EXPECT_EQ(Attempt(idle, kListedReply), "deferred");
  EXPECT_EQ(Attempt(refuted, kListedReply), "deferred");
  other->mailer.sender = "ann@other.test";
  Attempt(other, "");
  EXPECT_EQ(Attempt(refuted, kListedReply), "deferred");
  Attempt(Mail(), "");
  EXPECT_EQ(Attempt(refuted, kListedReply), "final");
  clock_.Advance(absl::Minutes(59));
  EXPECT_EQ(Attempt(idle, kListedReply), "deferred");
  clock_.Advance(absl::Minutes(1));
  EXPECT_EQ(Attempt(idle, kListedReply), "final");
  EXPECT_EQ(Attempt(Mail(), "Relay access denied"), "final") << "the host was found by MX";
}

TEST_F(WideRefusalsTest, EachWiderScopeNeedsIndependentEvidence) {
  for (int i = 0; i < 30; ++i) Attempt(Mail("a.test", "ann"), kListedReply);
  EXPECT_EQ(InForce(), "");
  Attempt(Mail(), "");
  Refuse(4);
  EXPECT_EQ(InForce(), "");
  Refuse(1);
  Refuse(1, "b.test");
  EXPECT_EQ(InForce(), "[a.test]");
  Refuse(1, "c.test");
  EXPECT_EQ(InForce(), "[a.test][next hop mx.test]");
}

TEST_F(WideRefusalsTest, UnrecognizedRefusalsCountOnlyForKnownRecipients) {
  for (const char* local : {"a", "b", "c", "d", "e"}) Attempt(Mail("a.test", local), "");
  Refuse(30, "a.test", kForeignReply);
  for (const char* local : {"a", "b", "c", "d"}) {
    EXPECT_EQ(Attempt(Mail("a.test", local), kForeignReply), "final");
  }
  EXPECT_EQ(Attempt(Mail("a.test", "e"), kForeignReply), "deferred");
  EXPECT_EQ(InForce(), "[sender @shop.test at a.test]");
}

TEST_F(WideRefusalsTest, TheReplyAtTheSecondNodeDecidesBetweenAddressAndSender) {
  path_.addresses = {"192.0.2.1", "192.0.2.2", "192.0.2.3"};
  path_.own = "192.0.2.1";
  for (int i = 0; i < 10; ++i) {
    const Task task = Mail(i < 5 ? "a.test" : "b.test");
    path_.used = path_.own;
    EXPECT_EQ(Attempt(task, kListedReply), "moves");
    path_.used = "192.0.2.2";
    EXPECT_EQ(Attempt(task, i < 5 ? "" : kListedReply), i < 5 ? "final" : "deferred");
  }
  EXPECT_EQ(InForce(), "[sender @shop.test at b.test][address 192.0.2.1 at a.test]");
}

TEST_F(WideRefusalsTest, TrialsGoOnWithoutBouncesAndWithoutExtendingExpiry) {
  Refuse(5);
  const absl::Time begun = clock_.Now();
  const Task task = Mail();
  clock_.Advance(absl::Seconds(59));
  EXPECT_FALSE(BecomesTrial(task));
  for (int i = 0; i < 40; ++i) {
    ASSERT_TRUE(BecomesTrial(task));
    ASSERT_EQ(Attempt(task, kListedReply), "deferred");
    ASSERT_FALSE(BecomesTrial(Mail()));
    clock_.Advance(absl::Minutes(14));
  }
  const auto paused = PausedTimesOf(*policy_.Current(), next_hops_, "a.test", {});
  EXPECT_EQ(paused->After(begun, absl::Hours(24)), begun + absl::Hours(28));
  ASSERT_TRUE(BecomesTrial(task));
  EXPECT_EQ(Attempt(task, "User unknown"), "final");
  EXPECT_EQ(TheOnlyPause().Opens(), clock_.Now() + PauseTrials::kRepeatAfter);
}

TEST_F(WideRefusalsTest, TheClusterMakesOneTrialAndPrefersUntriedMail) {
  Refuse(5);
  clock_.Advance(absl::Minutes(1));
  PauseTrials other_node(env_, next_hops_, path_of_);
  const Task tried = Mail(), untried = Mail(), elsewhere = Mail();
  tried->attempts_before = 1;
  int released = 0;
  for (const Task& task : {tried, untried}) trials_.Await(task, [&] { ++released; });
  other_node.Await(elsewhere, [&] { ++released; });
  for (int i = 0; i < 2; ++i) {
    clock_.Advance(absl::Seconds(1));
    trials_.Tick();
    other_node.Tick();
    Commit();
  }
  EXPECT_EQ(released, 3);
  EXPECT_TRUE(trials_.IsTrial(untried->attempt_id));
  EXPECT_FALSE(trials_.IsTrial(tried->attempt_id) || other_node.IsTrial(elsewhere->attempt_id));
}

TEST_F(WideRefusalsTest, AfterASuccessDeliveryRampsUpAndTheSameRefusalRestoresThePause) {
  const Task early = Mail(), first = Mail();
  Attempt(early, kListedReply);
  Refuse(4);
  Attempt(Mail(), "");
  EXPECT_EQ(InForce(), "");
  int started = 0;
  for (const Task& task : {first, early, Mail(), Mail()}) trials_.Await(task, [&] { ++started; });
  EXPECT_EQ(started, 1);
  Attempt(first, "");
  EXPECT_EQ(started, 3);
  EXPECT_EQ(Attempt(early, kListedReply), "deferred");
  EXPECT_EQ(InForce(), "[a.test]");
}

TEST_F(WideRefusalsTest, MailOutsideTheEvidenceIsTriedEachMinute) {
  level_.Agree(5);
  for (const char* local : {"a", "b", "c", "a", "b"}) Attempt(Mail("a.test", local), kListedReply);
  for (int minute = 0; minute < 20; ++minute) {
    clock_.Advance(absl::Minutes(1));
    const Task within = Mail("a.test", "c"), outside = Mail();
    if (minute > 0) {
      ASSERT_FALSE(BecomesTrial(within));
      ASSERT_TRUE(within->postponed_until) << "it would keep its place before other mail";
    }
    ASSERT_TRUE(BecomesTrial(outside)) << minute;
    Attempt(outside, kListedReply);
    ASSERT_FALSE(BecomesTrial(Mail()));
  }
}

// The pauses of hosted domains and mass failures begin without evidence.
TEST_F(WideRefusalsTest, ARefusedTrialDoesNotTakeTheNextOneToo) {
  level_.Agree(5);
  PauseStore(env_).Begin({.place = "a.test"}, absl::Hours(4), "",
                         PauseTest{.cause = smtp::ReplyCause::kNoSuchRecipient});
  Commit();
  const Task unknown = Mail();
  clock_.Advance(absl::Minutes(1));
  ASSERT_TRUE(BecomesTrial(unknown));
  EXPECT_EQ(Attempt(unknown, "Mailbox unavailable: Fach fehlt"), "deferred");
  clock_.Advance(absl::Minutes(1));
  EXPECT_FALSE(BecomesTrial(unknown));
  EXPECT_TRUE(BecomesTrial(Mail()));
}

TEST_F(WideRefusalsTest, MailboxesWithinTheEvidenceTakeTurns) {
  level_.Agree(5);
  for (const char* local : {"b", "c", "a", "b", "c"}) Attempt(Mail("a.test", local), kListedReply);
  for (const char* next : {"a", "b", "c", "a"}) {
    const auto turn = [&](const char* local) {
      return TurnOf(*Mail("a.test", local), *TheOnlyPause().test);
    };
    ASSERT_EQ((turn("a") > turn(next)) + (turn("b") > turn(next)) + (turn("c") > turn(next)), 2);
    clock_.Advance(turn(next) - clock_.Now());
    const Task task = Mail("a.test", next);
    ASSERT_TRUE(BecomesTrial(task));
    Attempt(task, kListedReply);
  }
}

TEST_F(WideRefusalsTest, RefusalsWithinTheEvidenceDoNotWidenANarrowedPause) {
  level_.Agree(5);
  for (const char* domain : {"a.test", "b.test", "c.test"}) Refuse(2, domain);
  ASSERT_EQ(InForce(), "[next hop mx.test]");
  Attempt(Mail("good.test"), "");
  for (const char* domain : {"a.test", "b.test", "c.test", "d.test"}) Refuse(3, domain);
  EXPECT_EQ(InForce(), "");
  Refuse(2);
  EXPECT_EQ(InForce(), "[a.test]");
  Refuse(1, "good.test");
  EXPECT_EQ(InForce(), "[a.test][next hop mx.test]");
}

TEST_F(WideRefusalsTest, ABackupMxPausesNoOtherHost) {
  remote_ = "backup.test [192.0.2.26]:25";
  for (const char* domain : {"a.test", "b.test", "c.test"}) Refuse(3, domain);
  EXPECT_EQ(InForce(), "");
}

TEST_F(WideRefusalsTest, MailForThePostmasterEndsNoPause) {
  Refuse(5);
  clock_.Advance(absl::Minutes(1));
  const Task task = Mail("a.test", "Postmaster");
  ASSERT_TRUE(BecomesTrial(task));
  Attempt(task, "");
  EXPECT_EQ(TheOnlyPause().Opens(), clock_.Now() + PauseTrials::kRepeatAfter);
}

TEST_F(WideRefusalsTest, AResumedPauseNeedsNewEvidence) {
  Refuse(9);
  PauseStore writer(env_);
  writer.End(TheOnlyPause(), "resumed");
  Commit();
  Refuse(4);
  EXPECT_EQ(InForce(), "");
  Refuse(1);
  EXPECT_EQ(InForce(), "[a.test]");
}

TEST_F(WideRefusalsTest, ALongSeriesOfRefusedContentPausesOnlyBulkMail) {
  constexpr char kLink[] = "Message rejected: URL example.com is listed in Spamhaus DBL";
  level_.Agree(5);
  phase_ = smtp::Phase::kFinalDot;
  Refuse(30, "a.test", kLink);
  for (int i = 1; i <= 40; ++i) {
    const Task task = Mail();
    task->mailer.subqueue.stream = "news";
    task->mailer.subqueue.bulk = true;
    ASSERT_EQ(Attempt(task, i == 20 ? "" : kLink), i < 40 ? "final" : "deferred") << i;
  }
  EXPECT_EQ(TheOnlyPause().mail.sender, "@shop.test");
  EXPECT_EQ(TheOnlyPause().mail.stream, "news");
}

class SmarthostRefusalsTest : public WideRefusalsTest {
 protected:
  SmarthostRefusalsTest() {
    level_.Agree(5);
    phase_ = smtp::Phase::kFinalDot;
    settings_ = ReadPolicy(R"(routes { destination: "*" next_hop: "[mx.test]" })").settings;
    Commit();
  }
};

TEST_F(SmarthostRefusalsTest, RefusalsInThreeDomainsPauseItWithoutABounce) {
  for (const char* text : {"Your account has been suspended due to non-payment", "Over quota",
                           "Your subscription has ended", "Poor reputation", kForeignReply}) {
    for (const char* domain :
         {"a.test", "a.test", "a.test", "a.test", "a.test", "b.test", "c.test"}) {
      ASSERT_EQ(InForce(), "") << text;
      ASSERT_EQ(Attempt(Mail(domain), text), "deferred") << text;
    }
    ASSERT_EQ(InForce(), "[next hop mx.test]") << text;
    clock_.Advance(absl::Hours(5));
  }
}

TEST_F(SmarthostRefusalsTest, MailInAPoolPausesItToo) {
  path_.pooled = true;
  for (int i = 0; i < 5; ++i)
    ASSERT_EQ(Attempt(Mail(format("d{}.test", i)), kForeignReply), "deferred");
  EXPECT_EQ(InForce(), "[next hop mx.test]");
}

TEST_F(SmarthostRefusalsTest, ARouteForOneSenderIsPausedAlone) {
  settings_ = ReadPolicy(R"(routes { destination: "*" next_hop: "[mx.test]" }
      routes { destination: "*" sender: "@shop.test" next_hop: "[mx.test]" })")
                  .settings;
  Commit();
  for (int i = 0; i < 5; ++i) {
    const Task other = Mail();
    other->mailer.sender = "ann@other.test";
    Attempt(other, "");
    ASSERT_EQ(Attempt(Mail(format("d{}.test", i)), kForeignReply), "deferred");
  }
  ASSERT_EQ(InForce(), "[sender @shop.test]");
  clock_.Advance(absl::Minutes(1));
  const Task trial = Mail();
  ASSERT_TRUE(BecomesTrial(trial));
  Attempt(trial, "");
  EXPECT_EQ(InForce(), "");
}

TEST_F(SmarthostRefusalsTest, OneRefusalIsFinalAfterADeliveryOrAnHour) {
  const Task refuted = Mail(), idle = Mail();
  EXPECT_EQ(Attempt(refuted, kForeignReply), "deferred");
  Attempt(Mail("b.test"), "");
  EXPECT_EQ(Attempt(refuted, kForeignReply), "final");
  EXPECT_EQ(Attempt(idle, kForeignReply), "deferred");
  clock_.Advance(absl::Hours(1));
  EXPECT_EQ(Attempt(idle, kForeignReply), "final");
}

TEST_F(SmarthostRefusalsTest, WordsAboutTheContentNeedFiveSenders) {
  for (int i = 0; i <= 20; ++i) {
    const Task task = Mail(format("d{}.test", i));
    task->mailer.sender = format("ann@s{}.test", i / 5);
    ASSERT_EQ(Attempt(task, "Rejected as spam"), i < 20 ? "final" : "deferred") << i;
  }
  EXPECT_EQ(InForce(), "[next hop mx.test]");
}

TEST_F(SmarthostRefusalsTest, RepliesToRcptNeedTenDomains) {
  phase_ = smtp::Phase::kRcpt;
  for (int i = 1; i <= 10; ++i)
    ASSERT_EQ(Attempt(Mail(format("d{}.test", i)), "Account suspended"),
              i < 10 ? "final" : "deferred");
  EXPECT_EQ(InForce(), "[next hop mx.test]");
}

}  // namespace
}  // namespace holdfast::node
