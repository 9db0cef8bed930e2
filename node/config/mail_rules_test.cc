#include "node/config/mail_rules.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/text.h"
#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

ConfigResult<PolicySettings> ReadAtLevel(const std::string& text, uint32_t level = 5) {
  PolicyReadOptions options;
  options.feature_level = level;
  return ReadPolicy(text, options);
}

std::string RuledEnvelope(const PolicySettings& policy, const RuleClient& client, const char* from,
                          const char* to) {
  const MatchingRules rules(policy, client, MailboxPath(from));
  const RecipientActions actions = rules.ForRecipient(MailboxPath(to));
  std::string text = rules.ForMessage().sender.value_or(MailboxPath(from)).mailbox();
  for (const smtp::Path& one : actions.redirects) text += " >" + one.mailbox();
  for (const smtp::Path& one : actions.copies) text += " +" + one.mailbox();
  return actions.rejection.value_or(text);
}

TEST(MailRulesTest, AllRulesSeeTheOriginalAddressesAndTheFirstChangeWins) {
  const auto read = ReadAtLevel(R"(
    streams { name: "s" return_domain: "bounces.example" }
    rules { name: "a" senders: ".lan" rewrite_sender: "@corp.example" }
    rules { name: "b" senders: "!corp.example" rewrite_sender: "relay@corp.example" }
    rules { name: "c" recipients: "Old@" redirect_to: ["x@new.example", "@y.example"] }
    rules { name: "d" clients: ["10.0.0.0/8", "!10.0.0.1"] redirect_to: "qa@corp.example" }
    rules { name: "e" senders: ["corp.example", "<>"] copy_to: "log@corp.example" }
    rules { name: "f" users: ["*", "!Boss"] recipients: "far.example" reject: true })");
  ASSERT_TRUE(read.problems.empty()) << read.problems[0].text;
  const PolicySettings& policy = read.settings;
  const RuleClient staging{smtp::IpAddress::Parse("10.0.0.2")};
  EXPECT_EQ(RuledEnvelope(policy, {}, "p@a.LAN", "t@far.example"), "p@corp.example");
  EXPECT_EQ(RuledEnvelope(policy, staging, "p@x", "old@z"),
            "relay@corp.example >x@new.example >old@y.example");
  EXPECT_EQ(RuledEnvelope(policy, staging, "", "t@z"), " >qa@corp.example +log@corp.example");
  EXPECT_EQ(RuledEnvelope(policy, {smtp::IpAddress::Parse("10.0.0.1")}, "t@bounces.example", "t@z"),
            "t@bounces.example");
  EXPECT_EQ(RuledEnvelope(policy, {.user = "app"}, "", "old@far.example"),
            "Recipient not allowed (rule f)");
  EXPECT_EQ(RuledEnvelope(policy, {.user = "boss"}, "", "t@far.example"), " +log@corp.example");
  EXPECT_EQ(RuledEnvelope(policy, {.is_cluster = true}, "", "old@z"),
            " >x@new.example >old@y.example");
}

TEST(MailRulesTest, AMistakeIsRefusedWithItsLine) {
  const std::pair<const char*, const char*> mistakes[] = {
      {"", "no action"},
      {R"(clients: "host.example" reject: true)", "never matches"},
      {R"(senders: ["a.example", "!a.example"] reject: true)", "both an entry"},
      {R"(recipients: "a.example" hide_client: true)", "cannot match recipients"},
      {R"(reject: true copy_to: "a@b.example")", "use two rules"},
      {R"(rewrite_sender: "A <a@b.example>")", "not a valid address"},
      {R"(copy_to: "@b.example")", "not a valid address"},
      {R"(add_headers: "X-A: 1\r\nBcc: x")", "only printable"},
      {R"(add_headers: "X-A")", "one header field"},
      {R"(add_headers: "x-holdfast-stream: a")", "cannot be added"},
      {R"(remove_headers: "X-Holdfast-Stream")", "cannot be removed"},
      {R"(senders: "<>" rewrite_sender: "a@b.example" envelope_only: true)", "never applies"},
      {R"(remove_headers: "Content-*")", "cannot be removed"},
      {R"(recipients: "bob@one.example" redirect_to: "c@d.example")", "never applies"},
      {R"(recipients: "c@d.example" redirect_to: "c@d.example")", "redirect loop"},
      {R"(recipients: "a@two.example" redirect_to: "b@one.example")", "redirect loop"}};
  for (const auto& [rule, problem] : mistakes) {
    const char* first = R"(name: "a" recipients: "one.example" redirect_to: "a@two.example")";
    const auto read = ReadAtLevel(format("\nrules {{ {} }} rules {{ name: 'b' {} }}", first, rule));
    ASSERT_FALSE(read.problems.empty()) << rule;
    EXPECT_THAT(read.problems[0].text, testing::HasSubstr(problem));
    EXPECT_EQ(read.problems[0].line, 2);
  }
}

TEST(MailRulesTest, RulesAndTheNewRoutesNeedLevelFive) {
  for (const char* text : {R"(rules { name: "a" redirect_to: "all@x.example" })",
                           R"(routes { destination: "bob@x.example" })",
                           R"(routes { destination: "*" fallback { next_hop: "[b.example]" } })",
                           R"(notices { report_sender: "<>" })"}) {
    EXPECT_TRUE(ReadAtLevel(text).problems.empty()) << text;
    EXPECT_FALSE(ReadAtLevel(text, 4).problems.empty()) << text;
  }
  for (const char* fallback : {"", R"(next_hop: "[a.example]")"}) {
    const std::string text = format(
        R"(routes {{ destination: "*" next_hop: "[a.example]" fallback {{ {} }} }})", fallback);
    EXPECT_FALSE(ReadAtLevel(text).problems.empty()) << text;
  }
}

TEST(MailRulesTest, RulesAreComparedWithEachOtherOnlyBeforeTheyAreInForce) {
  const std::string text = R"(
      rules { name: "a" recipients: "a@x.example" redirect_to: "b@x.example" }
      rules { name: "loop" recipients: "b@x.example" redirect_to: "a@x.example" }
      rules { name: "covered" recipients: "a@x.example" redirect_to: "c@x.example" })";
  EXPECT_EQ(ReadPolicy(text).problems.size(), 2U);
  const auto in_force = ReadPolicy(text, {.in_force = true});
  ASSERT_TRUE(in_force.ok() && in_force.warnings.empty());
  EXPECT_EQ(in_force.settings.rules->all.size(), 3U);
}

}  // namespace
}  // namespace holdfast::node
