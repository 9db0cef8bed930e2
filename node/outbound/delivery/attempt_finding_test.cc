#include "node/outbound/delivery/attempt_finding.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace holdfast::node {
namespace {

using Kind = queue::AttemptEnded::Kind;

smtp::RecipientOutcome Outcome(smtp::OutcomeClass outcome, smtp::Phase phase, smtp::About about,
                               const std::string& text) {
  smtp::RecipientOutcome one;
  one.outcome = outcome;
  one.phase = phase;
  one.about = about;
  one.answer.code = 421;
  one.answer.enhanced = {4, 7, 28};
  one.answer.lines = {text};
  return one;
}

queue::AttemptEnded Finding(const AttemptReport& report) { return FindingOf({}, 1, report); }

TEST(AttemptFindingTest, TellsAHostThatHasTooMuchFromOneThatIsAway) {
  using enum smtp::OutcomeClass;
  AttemptReport report;
  report.outcomes = {Outcome(kDelivered, smtp::Phase::kFinalDot, smtp::About::kMessage, "ok")};
  EXPECT_EQ(Finding(report).kind, Kind::kAnswered);
  EXPECT_TRUE(MayBeFollowedAtOnce(report));
  report.outcomes.push_back(Outcome(kTemporary, smtp::Phase::kMail, smtp::About::kPace, "slower"));
  EXPECT_EQ(Finding(report).kind, Kind::kTooMany);
  EXPECT_FALSE(MayBeFollowedAtOnce(report));
  EXPECT_NE(Finding(report).text.find("slower"), std::string::npos);
  report.outcomes = {Outcome(kTemporary, smtp::Phase::kConnect, smtp::About::kSession, "refused")};
  report.destination_failed = true;
  EXPECT_EQ(Finding(report).kind, Kind::kUnreachable);
  EXPECT_FALSE(MayBeFollowedAtOnce(report));
  report.outcomes[0].phase = smtp::Phase::kStartTls;
  EXPECT_EQ(Finding(report).kind, Kind::kNoRoute);
  report.outcomes[0].phase = smtp::Phase::kRoute;
  EXPECT_EQ(Finding(report).kind, Kind::kNoRoute);
  report.not_sent = true;
  EXPECT_EQ(Finding(report).kind, Kind::kNotSent);
  EXPECT_TRUE(Finding(report).begun);
  report.begun = false;
  EXPECT_FALSE(Finding(report).begun);
}

TEST(AttemptFindingTest, ASkippedAttemptQuotesOnlyTheRecipientsOwnReply) {
  const std::string summary = "421 4.7.28 (cause: rate)";
  const std::string with_own = summary + "; the last reply to this message was: 421 <ben@b>: wait";
  std::vector<AttemptRecipient> recipients(2);
  recipients[1].index = 1;
  queue::rows::UnitRow unit;
  unit.add_recipients();
  queue::rows::RecipientRow& ben = *unit.add_recipients();
  ben.set_recipient(1);
  ben.set_code(421);
  ben.set_text("<ben@b>: wait");
  for (int skips = 0; skips < 2; ++skips) {
    AttemptReport report = ReportWithoutAttempt(2, "421 4.7.28 <ann@a>: too many messages", {});
    AddOwnReplies(recipients, unit, &report);
    EXPECT_EQ(report.outcomes[0].answer.lines.at(0), summary);
    EXPECT_EQ(report.outcomes[1].answer.lines.at(0), with_own);
    ben.set_code(0);
    ben.set_text(with_own);
  }
}

TEST(AttemptFindingTest, ASkippedAttemptKeepsTheWordsOfOurOwnFailure) {
  AttemptReport report;
  report.destination_failed = true;
  report.outcomes = {Outcome(smtp::OutcomeClass::kTemporary, smtp::Phase::kConnect,
                             smtp::About::kSession, "Connection refused")};
  EXPECT_EQ(ReportWithoutAttempt(1, Finding(report).text, {}).outcomes[0].answer.lines.at(0),
            "4.7.28 Connection refused");
}

}  // namespace
}  // namespace holdfast::node
