#include "node/runtime/dispatch/outcome_writer.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "node/config/config_reader.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/control/pauses.h"

namespace holdfast::node {
namespace {

constexpr char kContent[] = "From: a@sender.test\r\nSubject: Hello\r\n\r\nBody\r\n";

absl::Time AtHour(double hours) {
  return absl::FromUnixSeconds(1'700'000'000) + absl::Hours(1) * hours;
}

PolicySnapshot Policy(const std::string& text) {
  auto policy = ReadPolicy(text);
  EXPECT_TRUE(policy.ok()) << policy.ProblemText("policy");
  return {7, std::move(policy.settings)};
}

// A message of one recipient at each of `domains`, accepted at hour 0 under a policy that gave it
// five days.
queue::MessageView Message(const std::string& sender, const std::vector<std::string>& domains) {
  queue::MessageView message;
  message.queue_id = queue::QueueId::FromParts(1'700'000'000'000, 1, 1);
  message.row.set_accepted_us(absl::ToUnixMicros(AtHour(0)));
  message.row.set_expires_us(absl::ToUnixMicros(AtHour(120)));
  message.row.mutable_envelope()->set_sender(sender);
  message.row.add_bodies();
  for (uint32_t i = 0; i < domains.size(); ++i) {
    command::Recipient& recipient = *message.row.mutable_envelope()->add_recipients();
    recipient.set_address("user@" + domains[i]);
    recipient.set_destination(domains[i]);
    queue::UnitView& unit = message.units.emplace_back();
    unit.key = {message.queue_id, i};
    unit.row.set_destination(domains[i]);
    unit.row.add_recipients()->set_recipient(i);
    unit.row.set_recipients_open(1);
  }
  return message;
}

class OutcomeWriterTest : public testing::Test {
 protected:
  OutcomeWriterTest()
      : notices_(
            [](const auto&) { return std::make_shared<const std::string>(kContent); },
            "mx.relay.test",
            [this] { return queue::QueueId::FromParts(1'700'000'000'000, 2, ++ids_).ToString(); }),
        outcomes_(notices_, next_hops_) {}

  // An attempt of the first unit that ends `hours` after the message was accepted.
  MadeOutcome Fail(const queue::MessageView& message, double hours, const PolicySnapshot& policy,
                   smtp::OutcomeClass outcome = smtp::OutcomeClass::kTemporary) {
    AttemptReport report;
    report.started = report.ended = AtHour(hours);
    report.host = {"mx1.one.test [192.0.2.1]:25", "TLSv1.3 x", "192.0.2.9"};
    report.dkim = "hf._domainkey.sender.test";
    report.postpones_expiry = postpones_expiry_;
    smtp::RecipientOutcome& one = report.outcomes.emplace_back();
    one.outcome = outcome;
    one.answer.code = outcome == smtp::OutcomeClass::kPermanent ? 550 : 451;
    one.answer.from_remote = true;
    one.answer.lines = {refusal_};
    return outcomes_.Make(message, 0, {1, 1, 1}, {{0, {}}}, report, policy, 0);
  }

  static command::Result ResultOf(const MadeOutcome& made) {
    return made.outcome.recipients(0).result();
  }

  std::string refusal_ = "no";
  uint32_t ids_ = 0;
  bool postpones_expiry_ = false;
  NoticeWriter notices_;
  const NextHops next_hops_;
  OutcomeWriter outcomes_;
};

TEST_F(OutcomeWriterTest, AReportCanPostponeExpiry) {
  const queue::MessageView message = Message("a@sender.test", {"one.test"});
  postpones_expiry_ = true;
  const MadeOutcome made = Fail(message, 121, Policy(""));
  EXPECT_EQ(ResultOf(made), command::RESULT_DEFERRED);
  EXPECT_GT(made.outcome.next_due_us(), absl::ToUnixMicros(AtHour(121)));
}

TEST_F(OutcomeWriterTest, OtherUnitsAreNeededOnlyForADelayNoticeThatIsDueAndWanted) {
  queue::MessageView message = Message("a@sender.test", {"one.test", "two.test"});
  const auto needed = [&](double hours, smtp::OutcomeClass outcome) {
    AttemptReport report;
    report.ended = AtHour(hours);
    report.outcomes.emplace_back().outcome = outcome;
    return outcomes_.MayReportDelay(message, 0, report, Policy(""));
  };
  EXPECT_FALSE(needed(5, smtp::OutcomeClass::kTemporary));
  message.row.mutable_envelope()->mutable_recipients(1)->set_notify(queue::kNotifyDelay);
  EXPECT_TRUE(needed(5, smtp::OutcomeClass::kTemporary));
  EXPECT_FALSE(needed(3, smtp::OutcomeClass::kTemporary));
  EXPECT_FALSE(needed(5, smtp::OutcomeClass::kDelivered));
  message.row.mutable_envelope()->set_release_us(absl::ToUnixMicros(AtHour(2)));
  EXPECT_FALSE(needed(5, smtp::OutcomeClass::kTemporary));
  EXPECT_TRUE(needed(7, smtp::OutcomeClass::kTemporary));
  message.row.mutable_envelope()->clear_release_us();
  message.row.set_warned_us(1);
  EXPECT_FALSE(needed(5, smtp::OutcomeClass::kTemporary));
}

TEST_F(OutcomeWriterTest, ALongerExpiryHoldsForWhatIsQueued) {
  const queue::MessageView message = Message("a@sender.test", {"one.test"});
  const PolicySnapshot longer = Policy("retry { expiry: '240h' }");
  EXPECT_EQ(ResultOf(Fail(message, 121, longer)), command::RESULT_DEFERRED);
  EXPECT_EQ(ResultOf(Fail(message, 241, longer)), command::RESULT_EXPIRED);
  EXPECT_EQ(ResultOf(Fail(message, 121, Policy(""))), command::RESULT_EXPIRED);
}

TEST_F(OutcomeWriterTest, SoDoesAShorterOne) {
  const MadeOutcome made =
      Fail(Message("a@sender.test", {"one.test"}), 3, Policy("retry { expiry: '2h' }"));
  EXPECT_EQ(ResultOf(made), command::RESULT_EXPIRED);
  ASSERT_EQ(made.notices.size(), 1u);
  EXPECT_NE(made.notices[0].body->find("Delivery was attempted for 3 hours without success"),
            std::string::npos);
}

TEST_F(OutcomeWriterTest, ABounceIsSummarizedByTheReplyTable) {
  refusal_ = "5.1.1 Client host blocked using zen.spamhaus.org";
  const MadeOutcome made =
      Fail(Message("a@sender.test", {"one.test"}), 1, Policy(""), smtp::OutcomeClass::kPermanent);
  ASSERT_EQ(made.notices.size(), 1u);
  EXPECT_NE(made.notices[0].body->find("one.test does not accept mail from the IP address"),
            std::string::npos)
      << *made.notices[0].body;
}

// Pauses of the message's destination, and of the host that its route names, count. Other pauses do
// not.
TEST_F(OutcomeWriterTest, TimeStandsStillInAPause) {
  const queue::MessageView message = Message("a@sender.test", {"one.test"});
  const auto judged = [&](PausedKind kind, const char* place, double hours) {
    const Pause pause{{kind, place}, AtHour(1), AtHour(11), "full", "anna", {}};
    const PolicySnapshot paused(
        2,
        Policy("routes { destination: '*' next_hop: '[mx.test]' } retry { expiry: '5h' }")
            .settings(),
        std::make_shared<const Pauses>(std::vector<Pause>{pause}));
    return ResultOf(Fail(message, hours, paused));
  };
  EXPECT_EQ(judged(PausedKind::kDestination, "one.test", 14), command::RESULT_DEFERRED);
  EXPECT_EQ(judged(PausedKind::kDestination, "one.test", 16), command::RESULT_EXPIRED);
  EXPECT_EQ(judged(PausedKind::kDestination, ".test", 14), command::RESULT_DEFERRED);
  EXPECT_EQ(judged(PausedKind::kNextHop, "mx.test", 14), command::RESULT_DEFERRED);
  EXPECT_EQ(judged(PausedKind::kNextHop, "one.test", 14), command::RESULT_EXPIRED);
  EXPECT_EQ(judged(PausedKind::kDestination, "two.test", 14), command::RESULT_EXPIRED);
}

TEST_F(OutcomeWriterTest, SaysFromWhereAndSignedByWhomUnlessTheGroupIsOfTheFirstVersion) {
  MadeOutcome made = Fail(Message("a@sender.test", {"one.test"}), 1, Policy(""));
  EXPECT_EQ(made.outcome.local(), "192.0.2.9");
  EXPECT_EQ(made.outcome.dkim(), "hf._domainkey.sender.test");
  EXPECT_EQ(made.outcome.tls(), "TLSv1.3 x");
}

TEST_F(OutcomeWriterTest, WhatWasNeverTriedIsDueAsItWas) {
  queue::MessageView message = Message("a@sender.test", {"one.test"});
  message.units[0].row.set_due_us(absl::ToUnixMicros(AtHour(1)));
  message.units[0].row.set_last_remote("mx1.one.test [192.0.2.1]:25");
  const MadeOutcome made = outcomes_.MakeUntried(message, 0, {5, 1, 1}, {{0, {}}}, AtHour(130));
  EXPECT_EQ(ResultOf(made), command::RESULT_NOT_SENT);
  EXPECT_EQ(made.outcome.attempt_id(), 5u);
  EXPECT_EQ(made.outcome.next_due_us(), message.units[0].row.due_us());
  EXPECT_EQ(made.outcome.remote(), message.units[0].row.last_remote());
  EXPECT_EQ(made.outcome.started_us(), made.outcome.ended_us());
}

TEST_F(OutcomeWriterTest, ADestinationsOwnExpiryIsItsOwn) {
  const PolicySnapshot policy = Policy(
      "retry { expiry: '5d' null_sender_expiry: '1h' }"
      "destinations { destination: 'one.test' retry { expiry: '1d' null_sender_expiry: '2h' } }");
  const auto result_at = [&](const char* sender, const char* domain, double hours) {
    return ResultOf(Fail(Message(sender, {domain}), hours, policy));
  };
  EXPECT_EQ(result_at("a@sender.test", "one.test", 25), command::RESULT_EXPIRED);
  EXPECT_EQ(result_at("a@sender.test", "two.test", 25), command::RESULT_DEFERRED);
  EXPECT_EQ(result_at("", "one.test", 1.5), command::RESULT_DEFERRED);
  EXPECT_EQ(result_at("", "two.test", 1.5), command::RESULT_EXPIRED);
}

TEST_F(OutcomeWriterTest, ADelayIsToldWhenPolicyWantsItAndOfAllWhoWait) {
  queue::MessageView message = Message("a@sender.test", {"one.test", "two.test", "new.test"});
  queue::rows::UnitRow& other = message.units[1].row;
  other.set_attempts(1);
  other.set_last_remote("mx.two.test [192.0.2.2]:25");
  other.mutable_recipients(0)->set_code(452);
  other.mutable_recipients(0)->set_text("full");
  EXPECT_TRUE(Fail(message, 5, Policy("")).delay_notices.empty()) << "nobody asked for one";
  const PolicySnapshot always = Policy(
      "retry { delay_notice_always: true delay_notice_after: '2h' }"
      "destinations { destination: 'two.test' retry { expiry: '2d' } }");
  EXPECT_TRUE(Fail(message, 1, always).delay_notices.empty());
  const MadeOutcome made = Fail(message, 3, always);
  ASSERT_EQ(made.delay_notices.size(), 1u);
  const std::string& text = *made.delay_notices[0].body;
  EXPECT_NE(text.find("Final-Recipient: rfc822; user@one.test\r\n"), std::string::npos);
  EXPECT_NE(text.find("Will-Retry-Until: Sun, 19 Nov 2023 22:13:20 +0000\r\n"), std::string::npos);
  EXPECT_NE(text.find("Final-Recipient: rfc822; user@two.test\r\n"), std::string::npos);
  EXPECT_NE(text.find("Will-Retry-Until: Thu, 16 Nov 2023 22:13:20 +0000\r\n"), std::string::npos);
  EXPECT_EQ(text.find("new.test"), std::string::npos) << "not attempted yet";
  message.row.set_warned_us(1);
  EXPECT_TRUE(Fail(message, 6, always).delay_notices.empty()) << "once";
}

TEST_F(OutcomeWriterTest, ASenderWhoseAddressHasAnAsciiFormIsToldInAscii) {
  const auto notice = [this](const std::string& sender) {
    return Fail(Message(sender, {"one.test"}), 1, Policy(""), smtp::OutcomeClass::kPermanent)
        .notices.at(0);
  };
  const MadeNotice ascii = notice(
      "a@b\xC3\xBC"
      "cher.test");
  EXPECT_EQ(ascii.enqueue.envelope().recipients(0).address(), "a@xn--bcher-kva.test");
  EXPECT_FALSE(ascii.enqueue.envelope().smtputf8());
  EXPECT_NE(ascii.body->find("To: <a@xn--bcher-kva.test>\r\n"), std::string::npos);
  EXPECT_TRUE(notice("\xC3\xBC@b.test").enqueue.envelope().smtputf8());
}

TEST_F(OutcomeWriterTest, WhatNobodySentIsReportedOnlyIfPolicySaysSo) {
  const std::string postmaster = "postmaster_address: 'ops@relay.test' ";
  for (const bool ours : {false, true}) {
    queue::MessageView message = Message("", {"one.test"});
    message.row.mutable_envelope()->set_is_notice(ours);
    const auto notices = [&](const std::string& text) {
      return Fail(message, 1, Policy(text), smtp::OutcomeClass::kPermanent).notices;
    };
    EXPECT_TRUE(notices(postmaster).empty());
    const std::vector<MadeNotice> made = notices(postmaster + "notices { report_lost: true }");
    ASSERT_EQ(made.size(), 1u);
    EXPECT_EQ(made[0].enqueue.envelope().recipients(0).address(), "ops@relay.test");
  }
}

constexpr char kSuppressions[] = "suppressions { address: 'user@one.test' reason: 'complained' }";

TEST_F(OutcomeWriterTest, ASuppressedRecipientEndsWithoutANotice) {
  const queue::MessageView message = Message("a@sender.test", {"one.test"});
  const PolicySnapshot policy = Policy(kSuppressions);
  // The same holds after its expiry.
  for (const MadeOutcome& made :
       {Fail(message, 1, policy), Fail(message, 121, policy),
        outcomes_.MakeSuppressed(message, 0, {0, 1, 1}, policy, AtHour(1))}) {
    ASSERT_EQ(made.outcome.recipients_size(), 1);
    EXPECT_EQ(ResultOf(made), command::RESULT_SUPPRESSED);
    EXPECT_EQ(made.outcome.recipients(0).text(), "Suppressed by policy: complained");
    EXPECT_TRUE(made.notices.empty());
  }
  EXPECT_EQ(ResultOf(Fail(message, 1, policy, smtp::OutcomeClass::kDelivered)),
            command::RESULT_DELIVERED);
  EXPECT_EQ(outcomes_.MakeSuppressed(message, 0, {0, 1, 1}, Policy(""), AtHour(1))
                .outcome.recipients_size(),
            0);
}

TEST_F(OutcomeWriterTest, TheOthersOfItsUnitGoOn) {
  queue::MessageView message = Message("a@sender.test", {"one.test"});
  command::Recipient& other = *message.row.mutable_envelope()->add_recipients();
  other.set_address("other@one.test");
  other.set_destination("one.test");
  queue::rows::UnitRow& unit = message.units[0].row;
  unit.add_recipients()->set_recipient(1);
  unit.set_recipients_open(2);
  unit.set_due_us(absl::ToUnixMicros(AtHour(4)));
  AttemptReport report;
  report.started = report.ended = AtHour(1);
  report.outcomes.resize(1);
  report.outcomes[0].outcome = smtp::OutcomeClass::kTemporary;
  const PolicySnapshot policy = Policy(kSuppressions);
  const command::AttemptOutcome attempted =
      outcomes_.Make(message, 0, {1, 1, 1}, {{1, {}}}, report, policy, 0).outcome;
  ASSERT_EQ(attempted.recipients_size(), 2);
  EXPECT_EQ(attempted.recipients(0).recipient(), 1u);
  EXPECT_EQ(attempted.recipients(0).result(), command::RESULT_DEFERRED);
  EXPECT_EQ(attempted.recipients(1).recipient(), 0u);
  EXPECT_EQ(attempted.recipients(1).result(), command::RESULT_SUPPRESSED);
  const command::AttemptOutcome swept =
      outcomes_.MakeSuppressed(message, 0, {0, 1, 1}, policy, AtHour(1)).outcome;
  ASSERT_EQ(swept.recipients_size(), 1);
  EXPECT_EQ(swept.next_due_us(), unit.due_us());
}

TEST_F(OutcomeWriterTest, AnUnknownOutcomeOfASuppressedRecipientIsNotReturned) {
  const queue::MessageView message = Message("a@sender.test", {"one.test"});
  queue::InDoubtUnit unit;
  unit.key = message.units[0].key;
  const PolicySnapshot policy =
      Policy(std::string(kSuppressions) + "in_doubt { then: IN_DOUBT_BOUNCE }");
  const MadeOutcome made = outcomes_.MakeUnknown(message, unit, policy, AtHour(2));
  EXPECT_EQ(ResultOf(made), command::RESULT_SUPPRESSED);
  EXPECT_TRUE(made.notices.empty());
}

TEST_F(OutcomeWriterTest, HostedMailThatBouncesInDoubtIsKept) {
  const queue::MessageView message = Message("a@sender.test", {"one.test"});
  queue::InDoubtUnit unit;
  unit.key = message.units[0].key;
  const PolicySnapshot plain = Policy(R"(in_doubt { then: IN_DOUBT_BOUNCE }
                                         domain_profiles { name: "net" keep_delivered: "1d" })");
  const HostedDomains::Change hosted("one.test", HostedSettings{"[192.0.2.1]", "net", ""});
  const PolicySnapshot policy(7, plain.settings(), nullptr,
                              HostedDomains().With({hosted}, plain.settings()));
  const MadeOutcome made = outcomes_.MakeUnknown(message, unit, policy, AtHour(2));
  EXPECT_EQ(ResultOf(made), command::RESULT_BOUNCED);
  EXPECT_EQ(made.outcome.recipients(0).keep_seconds(), 86'400u);
}

TEST_F(OutcomeWriterTest, AnUnknownOutcomeIsReturnedAsSuch) {
  const queue::MessageView message = Message("a@sender.test", {"one.test"});
  queue::InDoubtUnit unit;
  unit.key = message.units[0].key;
  unit.since = AtHour(1);
  const MadeOutcome made =
      outcomes_.MakeUnknown(message, unit, Policy("in_doubt { then: IN_DOUBT_BOUNCE }"), AtHour(2));
  EXPECT_EQ(ResultOf(made), command::RESULT_BOUNCED);
  ASSERT_EQ(made.notices.size(), 1u);
  EXPECT_NE(made.notices[0].body->find("It is not known whether your message has reached"),
            std::string::npos);
}

}  // namespace
}  // namespace holdfast::node
