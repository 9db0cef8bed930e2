#include "node/outbound/outcomes/refusals_fixture.h"

namespace holdfast::node {
namespace {

constexpr char kSpamReply[] = "Rejected as spam";

class PathEvidenceTest : public WideRefusalsTest {
 protected:
  PathEvidenceTest() {
    phase_ = smtp::Phase::kFinalDot;
    SetPolicy(R"(routes { destination: "*" next_hop: "[mx.test]" })");
  }
  void SetPolicy(const std::string& text) {
    settings_ = ReadPolicy(text).settings;
    Commit();
  }
  void AddNodes() {
    path_.addresses = {"192.0.2.1", "192.0.2.2"};
    path_.holders = {NodeId(1), NodeId(2)};
    path_.own = path_.used = "192.0.2.1";
  }
  std::string AttemptAtNode2(const Task& task, const std::string& text) {
    task->source->ip = smtp::IpAddress::Parse(path_.used = "192.0.2.2");
    task->source->holder = NodeId(2);
    std::string result = Attempt(task, text);
    path_.used = path_.own;
    return result;
  }
  void Pass(absl::Duration time) {
    clock_.Advance(time);
    evidence_.Tick();
    Commit();
  }
  // What happens when the mail comes due.
  std::string Due(const Task& task, const queue::rows::UnitRow& unit = {}) {
    task->source->trial.clear();
    task->policy = policy_.Current();
    const auto instead = unproven_.Prepare(*task, unit, /*is_expired=*/false);
    if (instead) return instead->is_replayed ? "bounces" : "waits";
    return task->source->trial == "192.0.2.2" ? "node 2" : "attempt";
  }
  std::vector<Task> RefuseAtOneMxHost(int messages, const char* text = kSpamReply) {
    SetPolicy("");
    AddNodes();
    std::vector<Task> tasks;
    for (int i = 0; i < messages; ++i)
      EXPECT_EQ(Attempt(tasks.emplace_back(Mail()), text), "deferred");
    Pass(absl::Seconds(10));
    return tasks;
  }
  // One message each for three unrelated receivers.
  std::vector<Task> RefuseAtMxHosts() {
    SetPolicy("");
    AddNodes();
    std::vector<Task> tasks;
    for (const char* domain : {"a.test", "b.test", "c.test"}) {
      path_.hop = format("mx.{}", domain);
      EXPECT_EQ(Attempt(tasks.emplace_back(Mail(domain)), kSpamReply), "deferred");
    }
    Pass(absl::Seconds(10));
    return tasks;
  }
};

TEST_F(PathEvidenceTest, ThreeMailboxesPauseASmarthostWhateverTheWordsAndTheStage) {
  for (const char* text : {"Your account has been suspended", "Over quota", "Poor reputation",
                           "Sender address rejected", kSpamReply, kForeignReply}) {
    for (const auto phase : {smtp::Phase::kMail, smtp::Phase::kRcpt, smtp::Phase::kFinalDot}) {
      phase_ = phase;
      for (const char* local : {"a", "a", "b", "c"}) {
        ASSERT_EQ(InForce(), "") << text;
        ASSERT_EQ(Attempt(Mail("a.test", local), text), "deferred") << text;
        Pass(absl::Seconds(10));
      }
      ASSERT_EQ(InForce(), "[next hop mx.test]") << text;
      Pass(absl::Hours(5));
    }
  }
}

TEST_F(PathEvidenceTest, DeliveriesUnderWayGetTimeUnlessTheSeriesIsLong) {
  path_.pooled = true;
  Refuse(19, "a.test", kSpamReply);
  Pass(absl::Seconds(9));
  Attempt(Mail(), "");
  Pass(absl::Minutes(1));
  EXPECT_EQ(InForce(), "");
  Refuse(20, "a.test", kSpamReply);
  Pass(absl::ZeroDuration());
  EXPECT_EQ(InForce(), "[next hop mx.test]");
}

TEST_F(PathEvidenceTest, RefusedContentIsRepeatedOnceAfterADeliveryOrAnHour) {
  const Task refuted = Mail(), idle = Mail();
  EXPECT_EQ(Attempt(refuted, kSpamReply), "deferred");
  Attempt(Mail("a.test", "postmaster"), "");
  EXPECT_EQ(Due(refuted), "waits");
  Attempt(Mail("b.test"), "");
  EXPECT_EQ(Due(refuted), "attempt");
  EXPECT_EQ(Attempt(refuted, kSpamReply), "final");
  EXPECT_EQ(Attempt(idle, kSpamReply), "deferred");
  EXPECT_FALSE(unproven_.TakeDelayDsn(*idle));
  for (int minute = 1; minute < 60; ++minute) {
    Pass(absl::Minutes(1));
    ASSERT_EQ(Due(idle), "waits");
    ASSERT_TRUE(unproven_.TakeDelayDsn(*idle));
  }
  Pass(absl::Minutes(1));
  EXPECT_EQ(Due(idle), "attempt");
  EXPECT_EQ(Attempt(idle, kSpamReply), "final");
}

TEST_F(PathEvidenceTest, ANewLeaderGoesOnWaitingAndANewRouteDoesNot) {
  const Task task = Mail();
  task->attempts_before = 1;
  task->last_rule = RuleName(OutcomeRule::kUnprovenPath);
  queue::rows::UnitRow unit;
  unit.set_last_remote(remote_);
  unit.add_recipients()->set_rule(task->last_rule);
  unit.mutable_recipients(0)->set_final_after_us(
      absl::ToUnixMicros(clock_.Now() + absl::Minutes(50)));
  EXPECT_EQ(Due(task, unit), "waits");
  SetPolicy(R"(routes { destination: "*" next_hop: "[other.test]" })");
  EXPECT_EQ(Due(task, unit), "attempt");
}

TEST_F(PathEvidenceTest, AQuotaThatLetsOneMessageThroughBouncesNoOther) {
  const Task first = Mail(), second = Mail();
  for (const Task& task : {first, second, Mail()}) Attempt(task, kSpamReply);
  Pass(absl::Seconds(10));
  Attempt(first, "");
  ASSERT_EQ(InForce(), "");
  EXPECT_EQ(Attempt(second, kSpamReply), "deferred");
  Attempt(Mail(), "");
  EXPECT_EQ(Attempt(second, kSpamReply), "final");
}

TEST_F(PathEvidenceTest, AQuotaWithRoomForSomeNewMailBouncesNoOther) {
  for (const int room : {1, 2, 5}) {
    const Task waiting = Mail();
    for (const Task& task : {waiting, Mail(), Mail()}) Attempt(task, kSpamReply);
    Pass(absl::Seconds(10));
    for (int i = 0; i < room; ++i) Attempt(Mail(), "");
    if (room > 1) Refuse(3, "a.test", kSpamReply);
    EXPECT_EQ(Due(waiting), "waits") << room;
    EXPECT_EQ(Attempt(waiting, kSpamReply), "deferred") << room;
    Pass(absl::Hours(5));
  }
}

TEST_F(PathEvidenceTest, OneMessageForSeveralDomainsPausesNothing) {
  for (uint32_t unit = 0; unit < 5; ++unit) {
    const Task task = Mail(format("d{}.test", unit));
    task->queue_id = "same";
    task->unit = unit;
    Attempt(task, kSpamReply);
  }
  Pass(absl::Minutes(1));
  EXPECT_EQ(InForce(), "");
}

TEST_F(PathEvidenceTest, NeitherThePostmasterNorAnUnknownRecipientHidesARefusal) {
  phase_ = smtp::Phase::kRcpt;
  for (int i = 0; i < 3; ++i) {
    const Task task = Mail("a.test", "postmaster");
    task->recipients.push_back(Mail("a.test", "gone")->recipients[0]);
    task->recipients.push_back(Mail()->recipients[0]);
    EXPECT_EQ(AttemptEach(task, {"", "User unknown", kForeignReply}), "deferred");
  }
  Pass(absl::Seconds(10));
  EXPECT_EQ(InForce(), "[next hop mx.test]");
}

TEST_F(PathEvidenceTest, MailInDoubtIsNotTriedFromASecondNode) {
  const std::vector<Task> tasks = RefuseAtMxHosts();
  AttemptReport report;
  report.outcomes.emplace_back().outcome = smtp::OutcomeClass::kInDoubt;
  const AttemptFacts facts(report);
  evidence_.OnVerdict(*tasks[0], facts, Decide(facts));
  EXPECT_EQ(evidence_.TakeWitness(*tasks[0]), "");
  EXPECT_EQ(evidence_.TakeWitness(*tasks[1]), "192.0.2.2");
}

TEST_F(PathEvidenceTest, ARouteForOneSenderIsPausedAlone) {
  SetPolicy(R"(routes { destination: "*" next_hop: "[mx.test]" }
      routes { destination: "*" sender: "@shop.test" next_hop: "[mx.test]" })");
  for (int i = 0; i < 3; ++i) {
    const Task other = Mail();
    other->mailer.sender = "ann@other.test";
    Attempt(other, "");
    ASSERT_EQ(Attempt(Mail(), kForeignReply), "deferred");
  }
  Pass(absl::Seconds(10));
  ASSERT_EQ(InForce(), "[sender @shop.test]");
  clock_.Advance(absl::Minutes(1));
  const Task trial = Mail();
  ASSERT_TRUE(BecomesTrial(trial));
  Attempt(trial, "");
  EXPECT_EQ(InForce(), "");
}

TEST_F(PathEvidenceTest, NeitherOneSenderNorUnknownRecipientsStartTheFallback) {
  SetPolicy(
      R"(routes { destination: "*" next_hop: "[mx.test]" fallback { next_hop: "[b.test]" } })");
  phase_ = smtp::Phase::kRcpt;
  for (int i = 0; i < 5; ++i) {
    const Task other = Mail();
    other->mailer.sender = "ann@other.test";
    Attempt(other, "");
    Refuse(30, "a.test", "Sender address rejected");
    Pass(absl::Minutes(1));
  }
  Attempt(Mail(), "");
  for (int i = 1; i <= 25; ++i)
    ASSERT_EQ(Attempt(Mail(format("d{}.test", i)), "User unknown"), i <= 20 ? "final" : "deferred");
  Pass(absl::Seconds(10));
  EXPECT_EQ(InForce(), "[next hop mx.test]");
  EXPECT_EQ(diversions_, 0);
  Pass(absl::Hours(5));
  code_ = 451;
  Refuse(3, "a.test", kForeignReply);
  Pass(absl::Seconds(10));
  EXPECT_EQ(diversions_, 1);
}

TEST_F(PathEvidenceTest, AnMxRefusalIsFinalWithoutARepeatAfterADelivery) {
  SetPolicy("");
  EXPECT_EQ(Attempt(Mail(), kSpamReply), "final") << "there is no other node";
  AddNodes();
  const Task task = Mail();
  Attempt(task, kSpamReply);
  AttemptAtNode2(Mail(), "");
  ASSERT_EQ(Due(task), "waits");
  Attempt(Mail("b.test"), "");
  EXPECT_EQ(Due(task), "bounces");
}

TEST_F(PathEvidenceTest, ASecondNodeSettlesARefusalAfterTenSeconds) {
  AddNodes();
  for (const char* policy : {"", R"(routes { destination: "a.test" next_hop: "[mx.test]" })"}) {
    SetPolicy(policy);
    const Task task = Mail();
    Attempt(task, kSpamReply);
    Pass(absl::Seconds(9));
    EXPECT_EQ(Due(task), "waits");
    Pass(absl::Seconds(1));
    ASSERT_EQ(Due(task), "node 2");
    EXPECT_EQ(AttemptAtNode2(task, kSpamReply), "final");
  }
}

TEST_F(PathEvidenceTest, ANodeIsPausedIfItStillFailsAfterAnotherHasDelivered) {
  const std::vector<Task> tasks = RefuseAtMxHosts();
  ASSERT_EQ(Due(tasks[0]), "node 2");
  EXPECT_EQ(Due(tasks[1]), "waits");
  AttemptAtNode2(tasks[0], "");
  Pass(absl::Seconds(1));
  EXPECT_EQ(InForce(), "");
  Attempt(Mail(), kSpamReply);
  Pass(absl::Seconds(1));
  EXPECT_EQ(InForce(), "[address 192.0.2.1 at next hop *]");
}

TEST_F(PathEvidenceTest, MailMovesOneMessageAtATimeUntilThreeAreDelivered) {
  const std::vector<Task> tasks = RefuseAtOneMxHost(4);
  for (size_t i = 0; i < 3; ++i) {
    ASSERT_EQ(InForce(), "");
    ASSERT_EQ(Due(tasks[i]), "node 2");
    EXPECT_EQ(Due(tasks[i + 1]), "waits");
    AttemptAtNode2(tasks[i], "");
    Pass(absl::Seconds(1));
  }
  EXPECT_EQ(InForce(), "[address 192.0.2.1 at next hop *]");
  EXPECT_EQ(Attempt(Mail(), kForeignReply), "moves");
}

TEST_F(PathEvidenceTest, ARefusalOfTheSecondNodeEndsTheMove) {
  for (const Task& task : RefuseAtOneMxHost(4)) {
    ASSERT_EQ(Due(task), "node 2");
    EXPECT_EQ(AttemptAtNode2(task, task->queue_id == "3" ? kSpamReply : ""), "final");
    Pass(absl::Seconds(1));
  }
  EXPECT_EQ(InForce(), "");
}

TEST_F(PathEvidenceTest, ADeliveryOfTheFirstNodeEndsTheMove) {
  for (const Task& task : RefuseAtOneMxHost(2)) {
    ASSERT_EQ(Due(task), "node 2");
    AttemptAtNode2(task, "");
  }
  Attempt(Mail(), "");
  const Task task = RefuseAtOneMxHost(1).front();
  ASSERT_EQ(Due(task), "node 2");
  AttemptAtNode2(task, "");
  Pass(absl::Seconds(1));
  EXPECT_EQ(InForce(), "");
}

TEST_F(PathEvidenceTest, OneNodesReputationBouncesNothing) {
  EXPECT_EQ(Due(RefuseAtOneMxHost(1, "Poor reputation").front()), "node 2");
}

TEST_F(PathEvidenceTest, ADeliveredDsnSettlesNoRefusalOfAnMxHost) {
  const Task task = RefuseAtOneMxHost(1).front();
  const Task dsn = Mail("shop.test");
  dsn->mailer.sender.clear();
  Attempt(dsn, "");
  EXPECT_EQ(Due(task), "node 2");
}

TEST_F(PathEvidenceTest, ADeferredRecipientDoesNotRepeatRefusedContent) {
  SetPolicy("");
  const Task task = Mail();
  task->recipients.emplace_back().recipient.mailbox = "other@a.test";
  ASSERT_EQ(AttemptEach(task, {kFullReply, "Rejected per DMARC policy"}), "deferred");
  Pass(absl::Minutes(5));
  unproven_.Prepare(*task, {}, /*is_expired=*/false, clock_.Now() + absl::Minutes(55));
  EXPECT_TRUE(task->postponed_until.has_value());
}

TEST_F(PathEvidenceTest, ANewLeaderIsTheSecondNode) {
  SetPolicy("");
  AddNodes();
  for (const uint64_t last_leader : {1U, 2U}) {
    const Task task = Mail();
    task->attempts_before = 1;
    unit_.set_last_node_id(last_leader);
    queue::rows::RecipientRow& row = *unit_.add_recipients();
    row.set_rule(std::string(RuleName(OutcomeRule::kUnprovenPath)));
    row.set_final_after_us(absl::ToUnixMicros(clock_.Now() + UnprovenMail::kWaitMax));
    EXPECT_EQ(Attempt(task, kSpamReply), last_leader == 1 ? "deferred" : "final");
  }
}

TEST_F(PathEvidenceTest, MailThatWasInDoubtGetsNoSecondNode) {
  const Task task = RefuseAtOneMxHost(1).front();
  queue::rows::UnitRow unit;
  unit.set_in_doubt_count(1);
  EXPECT_EQ(Due(task, unit), "waits");
  Pass(absl::Seconds(50));
  EXPECT_EQ(Due(task, unit), "bounces");
}

TEST_F(PathEvidenceTest, MailThatHasMovedAfterA5xxNeedsNoThirdAttempt) {
  SetPolicy("");
  AddNodes();
  phase_ = smtp::Phase::kRcpt;
  for (const int first : {450, 550}) {
    const Task task = Mail();
    code_ = first;
    ASSERT_EQ(Attempt(task, kListedReply), "moves");
    code_ = 550;
    ASSERT_EQ(AttemptAtNode2(task, kSpamReply), "deferred");
    Pass(absl::Seconds(10));
    EXPECT_EQ(Due(task), first == 550 ? "bounces" : "attempt");
  }
}

TEST_F(PathEvidenceTest, ASecondNodeThatGreylistsIsAskedAgain) {
  const Task task = RefuseAtOneMxHost(1).front();
  ASSERT_EQ(Due(task), "node 2");
  code_ = 451;
  EXPECT_EQ(AttemptAtNode2(task, "Greylisted"), "deferred");
  Pass(absl::Minutes(5));
  EXPECT_EQ(Due(task), "node 2");
  Pass(absl::Hours(1));
  EXPECT_EQ(Due(task), "bounces");
}

TEST_F(PathEvidenceTest, MailBouncesAfterAMinuteIfTheSecondNodeGetsNoSession) {
  const Task task = RefuseAtOneMxHost(1).front();
  ASSERT_EQ(Due(task), "node 2");
  phase_ = smtp::Phase::kGreeting;
  EXPECT_EQ(AttemptAtNode2(task, kForeignReply), "deferred");
  EXPECT_EQ(Due(task), "waits");
  Pass(absl::Seconds(50));
  EXPECT_EQ(Due(task), "bounces");
}

TEST_F(PathEvidenceTest, MailWaitsOnceThreeReceiversHaveRefusedTwoNodes) {
  for (const Task& task : RefuseAtMxHosts()) {
    path_.hop = "mx." + task->destination;
    ASSERT_EQ(Due(task), "node 2");
    ASSERT_EQ(AttemptAtNode2(task, kSpamReply), "final");
  }
  const Task overdue = Mail(), repaired = Mail();
  Attempt(overdue, kSpamReply);
  Pass(absl::Minutes(59));
  EXPECT_EQ(InForce(), "[next hop *]");
  EXPECT_EQ(Due(overdue), "waits");
  Attempt(repaired, kSpamReply);
  Pass(absl::Minutes(1));
  EXPECT_EQ(Due(repaired), "waits");
  ASSERT_EQ(Due(overdue), "node 2");
  EXPECT_EQ(AttemptAtNode2(overdue, kSpamReply), "final");
  Attempt(Mail("d.test"), "");
  Pass(absl::Seconds(1));
  EXPECT_EQ(InForce(), "");
  EXPECT_EQ(Due(repaired), "node 2");
}

TEST_F(PathEvidenceTest, AnUnknownUserNeedsASecondNodeIfAnotherHasJustDeliveredToIt) {
  SetPolicy("");
  AddNodes();
  phase_ = smtp::Phase::kRcpt;
  queue::AttemptRecorded attempt;
  attempt.attempt.node_id = 2;
  attempt.ended = clock_.Now();
  queue::RecipientFinal delivered, bounced;
  delivered.address = "Anna@a.test";
  delivered.end = queue::RecipientEnd::kDelivered;
  bounced.address = "other@a.test";
  bounced.end = queue::RecipientEnd::kBounced;
  evidence_.NoteMailboxes({attempt, bounced, delivered});
  EXPECT_EQ(Attempt(Mail("a.test", "other"), "User unknown"), "final");
  const Task task = Mail("a.test", "anna");
  ASSERT_EQ(Attempt(task, "User unknown"), "deferred");
  Attempt(Mail(), "");
  ASSERT_EQ(Due(task), "node 2");
  EXPECT_EQ(AttemptAtNode2(task, "User unknown"), "final");
  Pass(absl::Hours(1));
  EXPECT_EQ(Attempt(Mail("a.test", "anna"), "User unknown"), "final");
}

}  // namespace
}  // namespace holdfast::node
