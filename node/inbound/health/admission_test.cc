#include "node/inbound/health/admission.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <string_view>

#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kStranger = "203.0.113.9";
constexpr std::string_view kOurs = "192.0.2.7";
constexpr std::string_view kDenied = "550 5.7.1 Relaying denied";

// Tests the replies of a node called relay.example.com under a policy.
class AdmissionTest : public testing::Test {
 protected:
  AdmissionTest() { leaders_.Set(GroupId{1}, true); }

  void Apply(const std::string& policy) {
    const auto read = ReadPolicy(policy +
                                 "postmaster_address: 'admin@example.com'\n"
                                 "trusted_networks: '192.0.2.0/24'\n");
    ASSERT_TRUE(read.ok()) << read.ProblemText("policy");
    const absl::Status taken =
        admission_.OnPolicy(std::make_shared<const PolicySnapshot>(1, read.settings));
    ASSERT_TRUE(taken.ok()) << taken;
  }

  static smtp::ClientFacts Client(std::string_view address) {
    smtp::ClientFacts client;
    client.address = smtp::IpAddress::Parse(address).value();
    client.roles.mx = true;
    return client;
  }

  std::string Recipient(std::string_view client, std::string_view mailbox) {
    smtp::RcptCommand command;
    command.recipient = smtp::ParseMailbox(mailbox, {}).path.value();
    const smtp::RcptDecision decision =
        admission_.OnRcpt(Client(client), smtp::MailCommand(), command);
    if (decision.refusal) return decision.refusal->ToString();
    return decision.redirect ? "goes to " + decision.redirect->mailbox() : "accepted";
  }

  LeaderTable leaders_{1};
  NodeHealth health_{leaders_, 0};
  RecordHolder records_;
  Admission admission_{health_, records_, "relay.example.com"};
};

TEST_F(AdmissionTest, TheMailNameNamesNoticesAndNothingElse) {
  Apply("mail_name: 'example.com'\n");
  EXPECT_EQ(Recipient(kOurs, "alice@example.com"), "accepted");
  EXPECT_EQ(Recipient(kStranger, "alice@example.com"), kDenied);
  for (std::string_view client : {kOurs, kStranger}) {
    EXPECT_EQ(Recipient(client, "postmaster@example.com"), "goes to admin@example.com");
    EXPECT_EQ(Recipient(client, "MAILER-DAEMON@example.com"), "goes to admin@example.com");
  }
}

TEST_F(AdmissionTest, SoDoTheHostnameAndOtherOwnHosts) {
  Apply("own_hosts: 'mx2.example.com' own_hosts: '198.51.100.7' own_hosts: '2001:db8::7'\n");
  for (std::string_view domain :
       {"relay.example.com", "mx2.example.com", "[198.51.100.7]", "[IPv6:2001:db8::7]"}) {
    const std::string at = "@" + std::string(domain);
    EXPECT_EQ(Recipient(kOurs, "alice" + at), "accepted") << at;
    EXPECT_EQ(Recipient(kStranger, "alice" + at), kDenied) << at;
    EXPECT_EQ(Recipient(kStranger, "postmaster" + at), "goes to admin@example.com") << at;
  }
}

TEST_F(AdmissionTest, ABackupMxMayWriteItsNoticesInItsRelayDomain) {
  Apply("mail_name: 'example.com'\nrelay_domains { domain: 'example.com' recipients: 'alice' }\n");
  EXPECT_EQ(Recipient(kStranger, "alice@example.com"), "accepted");
  EXPECT_EQ(Recipient(kStranger, "postmaster@example.com"), "accepted");
  EXPECT_EQ(Recipient(kStranger, "MAILER-DAEMON@example.com"), "goes to admin@example.com");
  EXPECT_EQ(Recipient(kStranger, "bob@example.com"), "550 5.1.1 No such user here");
  EXPECT_EQ(Recipient(kOurs, "bob@example.com"), "accepted");
}

TEST_F(AdmissionTest, AWildcardMakesNoRelayDomainsOfOurMachines) {
  const std::string wildcard =
      "own_hosts: 'mx2.example.com'\nrelay_domains { domain: '.example.com' }\n";
  Apply(wildcard + "mail_name: 'mail.example.com'\n");
  EXPECT_EQ(Recipient(kStranger, "alice@sub.example.com"), "accepted");
  EXPECT_EQ(Recipient(kStranger, "alice@mail.example.com"), "accepted") << "it names notices only";
  EXPECT_EQ(Recipient(kStranger, "alice@relay.example.com"), kDenied);
  EXPECT_EQ(Recipient(kStranger, "alice@mx2.example.com"), kDenied);
  EXPECT_EQ(Recipient(kStranger, "postmaster@mx2.example.com"), "goes to admin@example.com");
  EXPECT_EQ(Recipient(kOurs, "alice@relay.example.com"), "accepted");
  Apply(wildcard + "relay_domains { domain: 'mx2.example.com' }\n");
  EXPECT_EQ(Recipient(kStranger, "alice@mx2.example.com"), "accepted");
}

TEST_F(AdmissionTest, BareNamesLiveAtTheMailNameOrTheHostname) {
  Apply("");
  EXPECT_EQ(admission_.StandingOf(Client(kOurs)).mail_domain, "relay.example.com");
  Apply("mail_name: 'example.com'\n");
  EXPECT_EQ(admission_.StandingOf(Client(kOurs)).mail_domain, "example.com");
  EXPECT_FALSE(admission_.StandingOf(Client(kStranger)).trusted);
}

TEST_F(AdmissionTest, BareNewlinesOfStrangersAreRefusedWhereThePolicySaysSo) {
  const auto refused = [this](std::string_view client) {
    return admission_.OnMail(Client(client), smtp::MailCommand()).refuse_bare_newlines;
  };
  Apply("");
  EXPECT_FALSE(refused(kStranger));
  Apply("inbound { bare_newlines: BARE_NEWLINES_REFUSE }\n");
  EXPECT_TRUE(refused(kStranger));
  EXPECT_FALSE(refused(kOurs));
}

}  // namespace
}  // namespace holdfast::node
