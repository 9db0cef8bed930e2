#include "node/outbound/outcomes/destination_auto_pause.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "node/config/config_reader.h"
#include "node/replication/control/pauses.h"
#include "node/replication/env/test_env.h"
#include "node/replication/groups/fake_groups.h"
#include "proto/command.pb.h"
#include "smtp/client/answer.h"

namespace holdfast::node {
namespace {

class DestinationAutoPauseTest : public ::testing::Test {
 protected:
  DestinationAutoPauseTest() { level_.Agree(2); }

  static AttemptReport Report(smtp::OutcomeClass outcome, smtp::About about, int detail) {
    AttemptReport report;
    smtp::RecipientOutcome& one = report.outcomes.emplace_back();
    one.outcome = outcome;
    one.about = about;
    one.answer.code = 550;
    one.answer.enhanced = {5, 7, detail};
    one.answer.lines = {"no"};
    one.answer.from_remote = true;
    one.answer.meaning = smtp::ClassifyAnswer(one.phase, one.answer);
    return report;
  }
  // Whether the reply causes a bounce.
  bool IsFinal(smtp::About about, int detail = 25, const std::string& sender = "news@shop.test") {
    return !destination_auto_pause_.Observe("big.test", sender,
                                            Report(smtp::OutcomeClass::kPermanent, about, detail));
  }
  // The scope of the pause in the last proposal.
  std::string Paused() const {
    command::Command command;
    EXPECT_TRUE(command.ParseFromString(groups_.proposals.back().proposal.command));
    return command.set_records().changes(0).name();
  }
  void Apply(const std::string& policy) {
    policy_.Publish(std::make_shared<const PolicySnapshot>(1, ReadPolicy(policy).settings));
  }

  FakeGroups groups_;
  ManualContext apply_;
  PolicyHolder policy_;
  FeatureLevel level_{{1, 2}, [](const absl::Status&) {}};
  ManualClock clock_{absl::FromUnixSeconds(1'700'000'000)};
  DestinationAutoPause destination_auto_pause_{TestEnv(groups_, apply_, policy_, level_, clock_)};
};

TEST_F(DestinationAutoPauseTest, MailWaitsOnceMostAnswersRefuseUs) {
  for (int i = 0; i < 19; ++i) EXPECT_TRUE(IsFinal(smtp::About::kAddress));
  EXPECT_TRUE(groups_.proposals.empty());
  EXPECT_FALSE(IsFinal(smtp::About::kAddress));
  EXPECT_FALSE(IsFinal(smtp::About::kAddress));
  EXPECT_TRUE(IsFinal(smtp::About::kRecipient)) << "nobody of that name lives there";
  EXPECT_TRUE(destination_auto_pause_.IsOnTrial("big.test"));
  ASSERT_EQ(groups_.proposals.size(), 1u) << "asked for once";
  command::Command command;
  ASSERT_TRUE(command.ParseFromString(groups_.proposals[0].proposal.command));
  EXPECT_EQ(command.set_records().changes(0).name(), "destination/big.test");
  EXPECT_NE(command.set_records().reason().find("no reverse name"), std::string::npos);
}

// Gmail's and Outlook's replies for a domain without SPF, DKIM or DMARC.
TEST_F(DestinationAutoPauseTest, ADomainThatIsNotAuthenticatedWaitsAlone) {
  for (const int detail : {26, 515}) {
    const std::string sender = "news@s" + std::to_string(detail) + ".test";
    const auto about = detail == 26 ? smtp::About::kAddress : smtp::About::kMessage;
    for (int i = 0; i < 19; ++i) EXPECT_TRUE(IsFinal(about, detail, sender));
    EXPECT_FALSE(IsFinal(about, detail, sender));
    EXPECT_EQ(Paused(), "sender/big.test/@s" + std::to_string(detail) + ".test");
  }
  EXPECT_FALSE(destination_auto_pause_.IsOnTrial("big.test"));
  EXPECT_TRUE(IsFinal(smtp::About::kAddress, 26, "a@other.test"));
}

// Yahoo's X.7.9, and Gmail's codes for bulk senders.
TEST_F(DestinationAutoPauseTest, EveryAuthenticationFailurePausesTheSendersDomain) {
  for (const int detail : {9, 27, 30, 32, 40}) {
    const std::string destination = format("d{}.test", detail);
    AttemptReport report = Report(smtp::OutcomeClass::kPermanent, smtp::About::kMessage, detail);
    report.outcomes[0].phase = smtp::Phase::kFinalDot;
    report.outcomes[0].answer.lines = {"Message not accepted for policy reasons."};
    report.outcomes[0].answer.meaning =
        smtp::ClassifyAnswer(smtp::Phase::kFinalDot, report.outcomes[0].answer);
    for (int i = 0; i < 19; ++i) {
      EXPECT_FALSE(destination_auto_pause_.Observe(destination, "news@shop.test", report));
    }
    ASSERT_TRUE(destination_auto_pause_.Observe(destination, "news@shop.test", report)) << detail;
    EXPECT_EQ(Paused(), format("sender/{}/@shop.test", destination));
  }
}

TEST_F(DestinationAutoPauseTest, ManyDomainsThatAreRefusedAreEverybody) {
  int returned = 0;
  for (int i = 0; i < 300; ++i) {
    returned += IsFinal(smtp::About::kAddress, 26, format("a@s{}.test", i)) ? 1 : 0;
  }
  EXPECT_EQ(returned, 19);
  EXPECT_EQ(Paused(), "destination/big.test");
}

// A block that another node has detected is adopted, without bouncing twenty more messages.
TEST_F(DestinationAutoPauseTest, APauseOfAnotherNodeIsBelieved) {
  const auto publish = [this](std::string_view actor) {
    const PausedMail mail{PausedKind::kDestination, "big.test", "@shop.test", ""};
    const absl::Time now = clock_.Now();
    Pause pause{mail,      now - absl::Hours(4), now - absl::Minutes(1),
                "refused", std::string(actor),   {}};
    policy_.Publish(std::make_shared<const PolicySnapshot>(
        1, ReadPolicy("").settings,
        std::make_shared<const Pauses>(std::vector<Pause>{std::move(pause)})));
  };
  publish("anna");
  EXPECT_TRUE(IsFinal(smtp::About::kAddress, 26)) << "somebody has looked at it";
  publish(kPausedByNode);
  EXPECT_FALSE(IsFinal(smtp::About::kAddress, 26));
  EXPECT_TRUE(IsFinal(smtp::About::kAddress, 26, "a@other.test"));
  (void)destination_auto_pause_.Observe(
      "big.test", "news@shop.test",
      Report(smtp::OutcomeClass::kDelivered, smtp::About::kMessage, 0));
  EXPECT_TRUE(IsFinal(smtp::About::kAddress, 26)) << "it has taken such mail since";
}

TEST_F(DestinationAutoPauseTest, NotWhereThePolicyOrTheLevelIsAgainstIt) {
  Apply("outbound { pause_when_refused: false }");
  for (int i = 0; i < 30; ++i) EXPECT_TRUE(IsFinal(smtp::About::kAddress));
  Apply("");
  level_.Agree(1);
  for (int i = 0; i < 30; ++i) EXPECT_TRUE(IsFinal(smtp::About::kAddress));
}

}  // namespace
}  // namespace holdfast::node
