// Dead letters, their redelivery and their digests, on the rows of a real queue group.
#include <gtest/gtest.h>

#include "base/text.h"
#include "node/backup_mx/kept/digest.h"
#include "node/backup_mx/kept/redelivery.h"
#include "node/config/config_reader.h"
#include "queue/state/rows.h"
#include "queue/testing/test_queue.h"

namespace holdfast::node {
namespace {

using queue::testing::TestId;

class DeadLettersTest : public ::testing::Test {
 protected:
  using Lines = std::vector<std::string>;
  static constexpr uint32_t kDay = 86400;

  DeadLettersTest() {
    const auto read = ReadPolicy(R"(postmaster_address: "pm@ops.test")");
    const auto hosted = HostedDomains().With(
        {{"one.test", HostedSettings{"[primary.test]", "default", "one@ops.test"}},
         {"two.test", HostedSettings{"[primary.test]", "default", "two@ops.test"}}},
        read.settings);
    policy_ = std::make_shared<PolicySnapshot>(1, read.settings, nullptr, hosted);
    command::Command raise;
    raise.mutable_raise_state_version()->set_version(queue::kDeadLetterStateVersion);
    raise.mutable_raise_state_version()->set_stamped_us(absl::ToUnixMicros(Now()));
    rows_.Apply(raise);
  }

  absl::Time Now() const { return queue::testing::AtSecond(second_); }

  struct Ending {
    command::Result result = command::RESULT_BOUNCED;
    uint32_t dsn = 0;
    bool spam = false;
    bool never_known = false;
    uint32_t keep_seconds = 7 * kDay;
    std::string text = "no such user";
  };
  void End(uint32_t id, const Ending& ending) {
    queue::testing::AttemptSpec spec{
        .id = id, .at = ++second_, .next = second_, .results = {ending.result}};
    if (ending.dsn != 0) {
      spec.notices = {{.id = ending.dsn, .sender = "", .to = {"a@sender.test"}, .is_notice = true}};
    }
    command::Command command = queue::testing::MakeOutcome(spec);
    auto& said = *command.mutable_outcomes()->mutable_attempts(0)->mutable_recipients(0);
    said.set_keep_seconds(ending.keep_seconds);
    said.set_text(ending.text);
    said.mutable_failure()->set_spam(ending.spam);
    said.mutable_failure()->set_never_known(ending.never_known);
    ASSERT_TRUE(rows_.Apply(command, ending.dsn == 0 ? 0 : 1).verdict.ok());
  }
  void Fail(uint32_t id, const Ending& ending, const std::string& to = "b@one.test") {
    rows_.Enqueue({.id = id, .to = {to}, .at = second_});
    End(id, ending);
  }
  void Deliver(uint32_t id) { End(id, {.result = command::RESULT_DELIVERED, .keep_seconds = 0}); }
  absl::Status Remove(uint32_t id, bool quarantine_expired = false, bool purge = false) {
    command::Command command;
    command.mutable_remove()->add_queue_ids(TestId(id).ToString());
    command.mutable_remove()->set_keep_seconds(purge ? 0 : kDay);
    command.mutable_remove()->set_purge(purge);
    command.mutable_remove()->set_quarantine_expired(quarantine_expired);
    return rows_.Apply(command).verdict;
  }
  void Hold(uint32_t id) {
    command::Command command;
    command.mutable_hold()->add_queue_ids(TestId(id).ToString());
    command.mutable_hold()->set_actor("ann");
    rows_.Apply(command);
  }

  // The outcome and the DSN of each copy.
  Lines Copies() {
    MailSelection all;
    all.kind = MailSelection::Kind::kKept;
    all.removed = all.quarantined = true;
    Lines lines;
    const MailPage page = *SelectMail(rows_.tables(), all, "");
    for (const SelectedMail& mail : page.mail) {
      const admin::KeptCopy copy = *DescribeCopy(rows_.tables(), all, mail.source);
      lines.push_back(format("{}/{}", copy.outcome(), copy.dsn()));
    }
    return lines;
  }

  // Its messages get the ids that follow `id`.
  command::Command BeginJob(uint32_t id) {
    job_.set_job(TestId(id).ToString());
    command::Command begin;
    begin.mutable_kept_copies()->mutable_begin()->set_job(job_.job());
    rows_.Apply(begin);
    return **NextRedelivery(rows_.tables(), *PlanRedelivery(job_, *policy_, Now()), *policy_, Now(),
                            [&id] { return TestId(++id).ToString(); });
  }
  queue::rows::RedeliveryJobRow Job(uint32_t id) {
    return *queue::ReadRedeliveryJob(rows_.tables(), TestId(id));
  }
  uint64_t Redeliver(uint32_t id) {
    rows_.Apply(BeginJob(id));
    return Job(id).messages();
  }

  // The digests that a new leader creates after that time, by contact. It proposes each twice.
  std::map<std::string, std::string> DigestsAfter(uint32_t seconds) {
    second_ += seconds;
    const SurveyedGroups groups{&rows_.tables()};
    MailSurvey survey(groups, {policy_, Now(), {"one.test", "two.test"}});
    while (!survey.done()) lapsed_.merge(survey.Step(groups)[0]);
    const DigestInput input{groups,
                            survey,
                            Now(),
                            "mx.test",
                            [this] { return TestId(++last_digest_).ToString(); },
                            [](const HostedDomain&) { return false; }};
    std::map<std::string, std::string> digests;
    for (const DigestAudience& audience : DigestAudiences(survey)) {
      const auto rival = NextDigest(input, audience);
      const auto next = NextDigest(input, audience);
      if (!next) continue;
      EXPECT_TRUE(rows_.Apply(next->command, 1).verdict.ok());
      EXPECT_FALSE(rows_.Apply(rival->command, 1).verdict.ok());
      if (!next->body.empty()) digests[audience.contact] = next->body;
    }
    return digests;
  }
  std::map<std::string, std::string> NextDigests(uint32_t seconds = 0) {
    EXPECT_TRUE(DigestsAfter(seconds).empty());
    return DigestsAfter(600);
  }
  static bool Has(const std::string& text, std::string_view part) {
    return text.find(part) != text.npos;
  }

  double second_ = 100 * kDay;
  uint32_t last_digest_ = 5000;
  std::shared_ptr<const PolicySnapshot> policy_;
  queue::testing::TestQueue rows_;
  admin::RedeliveryJob job_;
  admin::KeptSelection& selection_ = *job_.mutable_selection();
  std::set<queue::QueueId> lapsed_;
};

TEST_F(DeadLettersTest, TheReasonHasOnlyTheStatusThatWasReceived) {
  Fail(1, {.text = "4.7.9 5.7.9 blocked"});
  MailSelection all;
  all.kind = MailSelection::Kind::kKept;
  const MailPage page = *SelectMail(rows_.tables(), all, "");
  EXPECT_EQ(page.mail.at(0).copies.at(0).letter().reason(), "550 4.7.9 5.7.9 blocked");
  EXPECT_EQ(DescribeCopy(rows_.tables(), all, page.mail[0].source)->reason(), "550 5.7.9 blocked");
}

TEST_F(DeadLettersTest, ALetterFollowsItsDsn) {
  for (uint32_t id = 1; id <= 4; ++id) Fail(id, {.dsn = id + 10});
  Deliver(11);
  End(12, {});
  ASSERT_TRUE(Remove(13).ok());
  EXPECT_EQ(Copies(), (Lines{"bounced/delivered", "bounced/failed", "bounced/failed",
                             "bounced/pending", "removed/none", "bounced/declined"}));
}

TEST_F(DeadLettersTest, AFailedDsnIsUnreportedIfItsLetterIsGone) {
  Fail(1, {.dsn = 2, .keep_seconds = 0});
  End(2, {});
  EXPECT_EQ(Copies(), Lines{"bounced/impossible"});
}

TEST_F(DeadLettersTest, NotifyDeclinesADsnAndAReportToThePostmasterIsNone) {
  command::Command never = queue::testing::MakeEnqueue({});
  never.mutable_enqueue()->mutable_envelope()->mutable_recipients(0)->set_notify(
      command::NOTIFY_NEVER);
  rows_.Apply(never, 1);
  End(1, {});
  rows_.Enqueue({.id = 2, .sender = ""});
  End(2, {.result = command::RESULT_EXPIRED, .dsn = 3});
  EXPECT_EQ(Copies(), (Lines{"bounced/declined", "expired/impossible"}));
}

TEST_F(DeadLettersTest, AcrossDomainsDsnsSpamAndToldMailAreSkippedUnlessAsked) {
  Fail(1, {.dsn = 11});
  End(11, {});
  Fail(2, {.dsn = 12});
  Fail(3, {.spam = true});
  selection_.set_all(true);
  selection_.set_failed(true);
  EXPECT_EQ(Redeliver(100), 1u);
  EXPECT_EQ(Job(100).skipped(), 3u);
  uint32_t job = 100;
  for (const char* kind : {"told", "spam", "dsn"}) {
    selection_.add_include(kind);
    EXPECT_EQ(Redeliver(job += 100), 1u) << kind;
  }
}

TEST_F(DeadLettersTest, AJobTakesPostdatedMailButNoneThatFailedAfterItBegan) {
  second_ += 30 * kDay;
  Fail(1, {});
  second_ -= 30 * kDay;
  selection_.set_unreported(true);
  job_.mutable_begun()->set_seconds(absl::ToUnixSeconds(Now()));
  Fail(2, {});
  selection_.mutable_until()->set_seconds(job_.begun().seconds() + kDay);
  EXPECT_EQ(Redeliver(100), 0u);
  *selection_.mutable_until() = job_.begun();
  EXPECT_EQ(Redeliver(200), 1u);
}

TEST_F(DeadLettersTest, APostdatedDigestDoesNotHoldUpTheNext) {
  Fail(1, {});
  EXPECT_EQ(NextDigests(30 * kDay).size(), 2u);
  second_ -= 30 * kDay;
  Fail(2, {});
  EXPECT_EQ(NextDigests().size(), 2u);
}

TEST_F(DeadLettersTest, ConcurrentJobsQueueACopyOnce) {
  Fail(1, {});
  selection_.set_unreported(true);
  const command::Command slow = BeginJob(100);
  EXPECT_EQ(Redeliver(200), 1u);
  EXPECT_TRUE(rows_.Apply(slow).verdict.ok());
  EXPECT_EQ(Job(100).messages(), 0u);
  Deliver(201);
  EXPECT_EQ(Job(200).delivered(), 1u);
  EXPECT_EQ(Copies(), Lines());
  EXPECT_FALSE(rows_.tables().Get(queue::KeptDestinationKey("one.test")));
}

TEST_F(DeadLettersTest, ARefusedRedeliveryLeavesOneLetterBesideTheDeliveredCopy) {
  Fail(1, {.result = command::RESULT_DELIVERED});
  selection_.add_domains("one.test");
  selection_.mutable_since();
  for (const uint32_t job : {100, 200}) {
    EXPECT_EQ(Redeliver(job), 1u);
    End(job + 1, {});
    EXPECT_EQ(Job(job).failed(), 1u);
    EXPECT_EQ(Copies(), (Lines{"delivered/", "bounced/withheld"}));
  }
  selection_.set_job(TestId(200).ToString());
  EXPECT_EQ(Redeliver(300), 1u);
  selection_.clear_job();
  EXPECT_EQ(Redeliver(400), 0u);
  End(301, {.result = command::RESULT_DELIVERED});
  EXPECT_EQ(Copies(), Lines{"delivered/"});
}

TEST_F(DeadLettersTest, RemovedMailReturnsWithItsHoldAndAPurgeErasesIt) {
  rows_.Enqueue({});
  Hold(1);
  ASSERT_TRUE(Remove(1).ok());
  selection_.add_queue_ids(TestId(1).ToString());
  EXPECT_EQ(Redeliver(100), 0u);
  selection_.set_removed(true);
  EXPECT_EQ(Redeliver(200), 1u);
  EXPECT_EQ(queue::ReadMessage(rows_.tables(), TestId(201))->held_by(), "ann");
  ASSERT_TRUE(Remove(201, /*quarantine_expired=*/false, /*purge=*/true).ok());
  EXPECT_EQ(Copies(), Lines());
}

TEST_F(DeadLettersTest, OnlyAQuarantineExpiresAndNotBeforeThirtyDaysAtLevelFour) {
  rows_.Enqueue({.id = 1, .held = true});
  rows_.Enqueue({.id = 2});
  Hold(2);
  EXPECT_TRUE(Has(NextDigests()["one@ops.test"], "In quarantine: 1 recipient"));
  EXPECT_TRUE(NextDigests(29 * kDay).empty());
  EXPECT_TRUE(lapsed_.empty());
  DigestsAfter(kDay);
  EXPECT_EQ(lapsed_, std::set{TestId(1)});
  EXPECT_TRUE(Remove(1, /*quarantine_expired=*/true).ok());
  EXPECT_FALSE(Remove(2, /*quarantine_expired=*/true).ok());
  EXPECT_EQ(Copies(), Lines{"quarantined/withheld"});
}

TEST_F(DeadLettersTest, EachAddressGetsOneDigestADayOfItsOwnMail) {
  EXPECT_TRUE(NextDigests().empty());
  Fail(1, {.text = "no\r\nBcc: x\x1b"});
  Fail(2, {.spam = true});
  auto digests = NextDigests();
  ASSERT_EQ(digests.size(), 2u);
  EXPECT_TRUE(Has(digests[""], "unreported=1 spam=1") && Has(digests[""], "550 no Bcc: x\r\n"));
  EXPECT_FALSE(Has(digests[""], TestId(2).text()));
  Fail(3, {}, "b@two.test");
  digests = NextDigests();
  ASSERT_EQ(digests.size(), 1u);
  EXPECT_TRUE(Has(digests["two@ops.test"], TestId(3).text()));
  EXPECT_FALSE(Has(digests["two@ops.test"], "one.test"));
  EXPECT_TRUE(DigestsAfter(kDay - 700).empty());
  EXPECT_TRUE(Has(DigestsAfter(100)[""], TestId(3).text()));
  End(last_digest_, {});
  EXPECT_TRUE(NextDigests(2 * kDay).empty());
}

TEST_F(DeadLettersTest, ADigestOfSpamNamesItsDomainAndTheCommand) {
  Fail(1, {.spam = true});
  EXPECT_TRUE(Has(NextDigests()["one@ops.test"], "--cause content --domain one.test"));
}

TEST_F(DeadLettersTest, AFloodAndUnkeptMailAreCounted) {
  for (uint32_t id = 1; id <= 110; ++id) Fail(id, {});
  Fail(111, {.keep_seconds = 0});
  const std::string digest = NextDigests()[""];
  EXPECT_TRUE(Has(digest, "and 10 more") && Has(digest, "more than a day: 1 recipient")) << digest;
}

TEST_F(DeadLettersTest, HostedMailIsReportedTwoDaysBeforeItExpires) {
  rows_.Enqueue({.at = second_});
  EXPECT_TRUE(NextDigests(27 * kDay).empty());
  EXPECT_TRUE(Has(NextDigests(kDay)["one@ops.test"], TestId(1).text()));
}

TEST_F(DeadLettersTest, AFullHostedMailboxIsReportedDailyWhileItsMailWaits) {
  const Ending full{.result = command::RESULT_DEFERRED,
                    .text = "Quota exceeded (mailbox for user is full)"};
  Fail(1, {.result = command::RESULT_DEFERRED, .text = "Try later"}, "busy@two.test");
  Fail(2, full, "b@far.test");
  EXPECT_TRUE(NextDigests().empty());
  Fail(3, full);
  Fail(4, full);
  auto digests = NextDigests();
  ASSERT_EQ(digests.size(), 2u);
  for (const auto& [contact, text] : digests) {
    EXPECT_TRUE(Has(text, "<b@one.test>: 2 queued") && Has(text, "retry --destination one.test"))
        << text;
  }
  EXPECT_TRUE(NextDigests().empty());
  EXPECT_EQ(DigestsAfter(kDay).size(), 2u);
  for (const uint32_t id : {3, 4}) rows_.Outcome({.id = id, .attempt = 2, .at = second_});
  EXPECT_TRUE(NextDigests(kDay).empty());
}

TEST_F(DeadLettersTest, TheDigestsCommandSkipsGuessedAddressesAndSaysSo) {
  Fail(1, {});
  Fail(2, {.never_known = true}, "guess@one.test");
  EXPECT_TRUE(Has(NextDigests()["one@ops.test"], "The redelivery skips 1 recipient"));
  selection_.set_unreported(true);
  selection_.add_domains("one.test");
  EXPECT_EQ(Redeliver(100), 1u);
  selection_.add_include("never-known");
  EXPECT_EQ(Redeliver(200), 1u);
  EXPECT_EQ(queue::ReadMessage(rows_.tables(), TestId(201))->envelope().recipients(0).address(),
            "guess@one.test");
}

TEST_F(DeadLettersTest, MailThatWasRemovedDuringItsFinalDotIsRedeliveredOnlyOnRequest) {
  Fail(1, {});
  selection_.set_all(true);
  selection_.set_failed(true);
  EXPECT_EQ(Redeliver(100), 1u);
  rows_.Enqueue({.id = 2});
  rows_.Enqueue({.id = 3});
  for (const uint32_t id : {2, 101}) ASSERT_TRUE(rows_.Intent({.id = id}).verdict.ok());
  for (const uint32_t id : {2, 3, 101}) ASSERT_TRUE(Remove(id).ok());
  selection_.set_removed(true);
  EXPECT_EQ(Redeliver(200), 1u);
  selection_.add_include("in-doubt");
  EXPECT_EQ(Redeliver(300), 2u);
}

TEST_F(DeadLettersTest, ALetterThatAnotherMailboxHasReceivedStaysButIsNotUnreported) {
  Fail(1, {});
  selection_.set_unreported(true);
  job_.set_to("successor@two.test");
  EXPECT_EQ(Redeliver(100), 1u);
  End(101, {});
  EXPECT_EQ(Redeliver(200), 1u);
  Deliver(201);
  EXPECT_EQ(Redeliver(300), 0u);
  EXPECT_TRUE(NextDigests().empty());
  EXPECT_EQ(Copies(), Lines{"bounced/impossible"});
}

TEST(DeadLetterPolicyTest, NeedsValidDurations) {
  const char* const off = R"(dead_letters { keep_failed: "0s" })";
  EXPECT_EQ(ReadPolicy(off).settings.dead_letters.failed_seconds(), 0u);
  EXPECT_FALSE(ReadPolicy(R"(dead_letters { digest_delay: "2h" })").ok());
}

}  // namespace
}  // namespace holdfast::node
