#include "ops/cli/setup/setup_plan.h"

#include <gtest/gtest.h>

namespace holdfast::cli {
namespace {

SetupAnswers PlanAnswers() {
  SetupAnswers answers;
  answers.role = "smarthost";
  answers.hostname = "relay.example.com";
  answers.postmaster = "ops@example.com";
  return answers;
}

TEST(SetupPlanTest, NobodyElseIsTrustedOrListenedToUntilItIsSaid) {
  SetupAnswers answers = PlanAnswers();
  EXPECT_NE(NodeFileText(answers).find("\"127.0.0.1:25\""), std::string::npos);
  answers.trusted = {"192.0.2.0/24"};
  EXPECT_NE(NodeFileText(answers).find("\"0.0.0.0:25\""), std::string::npos);
  EXPECT_NE(PolicyText(answers).find("trusted_networks: \"192.0.2.0/24\""), std::string::npos);
  answers.listen = "192.0.2.10:25";
  EXPECT_NE(NodeFileText(answers).find("\"192.0.2.10:25\""), std::string::npos);
}

TEST(SetupPlanTest, AFileThatWasEditedIsKnown) {
  const std::string file = Signed(NodeFileText(PlanAnswers()));
  EXPECT_TRUE(IsUntouched(file));
  EXPECT_FALSE(IsUntouched(file + "\n"));
  EXPECT_FALSE(IsUntouched(file.substr(0, file.size() - 1)));
  EXPECT_FALSE(IsUntouched(NodeFileText(PlanAnswers())));
  EXPECT_FALSE(IsUntouched(""));
}

TEST(SetupPlanTest, AppendedTextIsToldFromAnEdit) {
  const std::string file = Signed(NodeFileText(PlanAnswers()));
  EXPECT_EQ(AppendedText(file), "");
  EXPECT_EQ(AppendedText(file + "\napi {}"), "\napi {}");
  EXPECT_EQ(AppendedText(file.substr(0, file.size() - 1) + " \napi {}\n"), "");
}

TEST(SetupPlanTest, WhereANodeIsStandsInItsFile) {
  absl::StatusOr<NodeFacts> facts = FactsOf(NodeFileText(PlanAnswers()));
  ASSERT_TRUE(facts.ok()) << facts.status();
  EXPECT_EQ(facts->socket, "/var/lib/holdfast/admin.sock");
  EXPECT_EQ(facts->hostname, "relay.example.com");
  EXPECT_EQ(facts->address + " " + facts->port, "127.0.0.1 25");
  facts = FactsOf("listeners { address: \"[::]:2525\" }");
  ASSERT_TRUE(facts.ok());
  EXPECT_EQ(facts->address + " " + facts->port, "127.0.0.1 2525");
  facts = FactsOf("listeners { address: \"[2001:db8::1]:25\" }");
  ASSERT_TRUE(facts.ok());
  EXPECT_EQ(facts->address, "2001:db8::1");
  facts = FactsOf(
      "node_id: 3 admin { socket: \"/s\" }\n"
      "listeners { address: \"0.0.0.0:465\" tls: IMPLICIT } listeners { address: \"192.0.2.1:25\" "
      "}");
  ASSERT_TRUE(facts.ok());
  EXPECT_EQ(facts->socket, "/s");
  EXPECT_EQ(facts->node_id, 3u);
  EXPECT_EQ(facts->address + " " + facts->port, "192.0.2.1 25");
  EXPECT_FALSE(FactsOf("listeners {").ok());
}

TEST(SetupPlanTest, ANextHopIsReadAsPeopleWriteIt) {
  for (const auto& [given, route] :
       {std::pair("smtp.example.net", "[smtp.example.net]\""),
        std::pair("smtp.example.net:587", "[smtp.example.net]:587\""),
        std::pair("[smtp.example.net]:587", "[smtp.example.net]:587\""),
        std::pair("2001:db8::1", "[2001:db8::1]\""),
        std::pair("[2001:db8::1]:25", "[2001:db8::1]:25\"")}) {
    SetupAnswers answers = PlanAnswers();
    answers.next_hop = given;
    EXPECT_NE(PolicyText(answers).find(route), std::string::npos) << PolicyText(answers);
  }
}

TEST(SetupPlanTest, TheRecipientDelimiterCanBeOmittedForAnOlderCluster) {
  SetupAnswers answers = PlanAnswers();
  EXPECT_NE(PolicyText(answers).find("\nrecipient_delimiter: \"+\"\n"), std::string::npos);
  answers.recipient_delimiter = false;
  EXPECT_EQ(PolicyText(answers).find("recipient_delimiter"), std::string::npos);
}

TEST(SetupPlanTest, TheNextHopNoneIsNoHost) {
  SetupAnswers answers = PlanAnswers();
  answers.role = "backup-mx";
  answers.domains = {"example.org"};
  answers.next_hop = "none";
  answers.relay_meanwhile = true;
  EXPECT_EQ(PrimaryOf(answers, "example.org"), "none");
  EXPECT_FALSE(HasRelayDomain(PolicyText(answers)));
}

TEST(SetupPlanTest, ABackupMxVerifiesRecipientsUnlessAnEarlierReleaseSetItUp) {
  SetupAnswers answers = PlanAnswers();
  answers.role = "backup-mx";
  answers.domains = {"example.org"};
  EXPECT_NE(PolicyText(answers).find("verify: ASK_PRIMARY dsn: AUTHENTICATED"), std::string::npos);
  EXPECT_FALSE(HasRelayDomain(PolicyText(answers)));
  EXPECT_EQ(PrimaryOf(answers, "example.org"), "example.org");
  answers.next_hop = "mail.example.org:2525";
  EXPECT_EQ(PrimaryOf(answers, "example.org"), "[mail.example.org]:2525");
  EXPECT_EQ(ContactOf(answers), "ops@example.com");
  answers.domains.emplace_back("example.com");
  EXPECT_EQ(ContactOf(answers), "");
  answers.relay_meanwhile = true;
  EXPECT_TRUE(HasRelayDomain(PolicyText(answers), "example.org"));
  answers.relay_meanwhile = false;
  answers.hosted_domains = false;
  EXPECT_TRUE(HasRelayDomain(PolicyText(answers), "example.org"));
  EXPECT_FALSE(HasRelayDomain(PolicyText(answers), "example.net"));
}

TEST(SetupPlanTest, ThePostmasterStandsInThePolicy) {
  EXPECT_EQ(PostmasterOf(PolicyText(PlanAnswers())), "ops@example.com");
  EXPECT_EQ(PostmasterOf(""), "");
}

}  // namespace
}  // namespace holdfast::cli
