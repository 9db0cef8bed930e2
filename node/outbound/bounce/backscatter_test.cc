#include "node/outbound/bounce/backscatter.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "node/config/config_reader.h"
#include "node/replication/control/hosted_domains.h"

namespace holdfast::node {
namespace {

class BackscatterTest : public testing::Test {
 protected:
  BackscatterTest() {
    const auto read = ReadPolicy(R"(relay_domains { domain: "relay.test" }
                                    relay_domains { domain: ".parent.test" }
                                    domain_profiles { name: "open" dsn: ALWAYS })");
    const auto hosted =
        HostedDomains().With({{"hosted.test", HostedSettings{"[primary.test]", "default", ""}},
                              {"open.test", HostedSettings{"[primary.test]", "open", ""}}},
                             read.settings);
    policy_ = std::make_unique<PolicySnapshot>(1, read.settings, nullptr, hosted);
    envelope_.set_sender("a@x.test");
    envelope_.set_standing(command::STANDING_STRANGER);
    envelope_.set_sender_spf("softfail");
  }

  uint32_t Add(const std::string& destination, uint32_t notify = 0) {
    command::Recipient& recipient = *envelope_.add_recipients();
    recipient.set_destination(destination);
    recipient.set_notify(notify);
    return static_cast<uint32_t>(envelope_.recipients_size() - 1);
  }
  DsnRestriction For(const std::string& destination) {
    const uint32_t recipient = Add(destination);
    return DsnRestrictionFor(envelope_, recipient, *policy_);
  }

  std::unique_ptr<PolicySnapshot> policy_;
  command::Envelope envelope_;
};

TEST_F(BackscatterTest, ADsnIsWithheldOnlyOnEvidence) {
  using enum DsnRestriction;
  const uint32_t to = Add("hosted.test");
  for (const std::string spf :
       {"pass", "", "none", "neutral", "temperror", "permerror", "fail", "softfail"}) {
    envelope_.set_sender_spf(spf);
    const auto with = [&](JunkEvidence evidence) {
      return DsnRestrictionFor(envelope_, to, *policy_, evidence);
    };
    EXPECT_EQ(with(JunkEvidence::kNone), spf.ends_with("fail") ? kWithheld : kHeaderOnly) << spf;
    EXPECT_EQ(with(JunkEvidence::kSpam), kWithheld) << spf;
    EXPECT_EQ(with(JunkEvidence::kNeverKnown), spf == "pass" ? kHeaderOnly : kWithheld) << spf;
  }
}

TEST_F(BackscatterTest, AnUnknownRecipientIsEvidenceOnlyIfItIsDenied) {
  queue::rows::RecipientRow row;
  row.set_recipient(Add("hosted.test"));
  const auto evidence = [&](uint32_t code, const char* text, bool is_known) {
    row.set_code(code);
    row.set_text(text);
    return JunkEvidenceOf(envelope_, row, *policy_,
                          [is_known](const auto&, const auto&) { return is_known; });
  };
  EXPECT_EQ(evidence(550, "User unknown", false), JunkEvidence::kNeverKnown);
  EXPECT_EQ(evidence(550, "User unknown", true), JunkEvidence::kNone);
  EXPECT_EQ(evidence(552, "Message too big", false), JunkEvidence::kNone);
  EXPECT_EQ(evidence(554, "Rejected as spam", true), JunkEvidence::kSpam);
  EXPECT_EQ(evidence(0, "Rejected as spam", true), JunkEvidence::kNone);  // Our own words.
}

TEST_F(BackscatterTest, OtherMailIsNotRestricted) {
  EXPECT_EQ(For("open.test"), DsnRestriction::kNone);
  EXPECT_EQ(For("relay.test"), DsnRestriction::kNone);
  EXPECT_EQ(For("sub.parent.test"), DsnRestriction::kNone);
  envelope_.set_standing(command::STANDING_TRUSTED);
  EXPECT_EQ(For("hosted.test"), DsnRestriction::kNone);
}

TEST_F(BackscatterTest, RemovingADomainReleasesNoBackscatter) {
  EXPECT_EQ(For("removed.test"), DsnRestriction::kWithheld);
  envelope_.clear_sender_spf();
  EXPECT_EQ(For("removed.test"), DsnRestriction::kNone);
}

TEST_F(BackscatterTest, MarksOnlyMailWhoseSenderWantedADsn) {
  std::vector<NoticeFact> facts(4);
  facts[0].recipient = Add("hosted.test");
  facts[1].recipient = Add("hosted.test", queue::kNotifyNever);
  facts[2].recipient = Add("hosted.test", queue::kNotifySuccess);
  facts[2].cause = queue::NoticeCause::kRelayed;
  facts[3].recipient = Add("open.test");
  command::AttemptOutcome outcome;
  command::Bounce bounce;
  for (const NoticeFact& fact : facts) {
    outcome.add_recipients()->set_recipient(fact.recipient);
    bounce.add_recipients(fact.recipient);
  }
  MarkWithheldDsns(envelope_, facts, *policy_, &outcome);
  MarkWithheldDsns(envelope_, facts, *policy_, &bounce);
  for (int i = 0; i < 4; ++i) {
    EXPECT_EQ(outcome.recipients(i).dsn_withheld(), i == 0 || i == 2) << i;
    EXPECT_EQ(bounce.dsn_withheld(i), outcome.recipients(i).dsn_withheld()) << i;
  }
}

}  // namespace
}  // namespace holdfast::node
