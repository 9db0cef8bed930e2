#include "node/config/mail_rules.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/text.h"
#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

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
  const auto read = ReadPolicy(R"(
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

TEST(MailRulesTest, TheFirstRuleForAPlaceDecidesOnEachAddress) {
  const std::string text = R"(
    rules { name: "a" senders: "a@lan" rewrite_sender: "Büro <b@corp>" rewrite_in: "from" }
    rules { name: "b" senders: "old" rewrite_sender: "whole@corp" }
    rules { name: "c" senders: "lan" rewrite_sender: "@corp"
            rewrite_in: ["envelope_sender", "header_sender"] }
    rules { name: "d" senders: "!far" rewrite_sender: "any@corp" rewrite_in: "From" })";
  const auto read = ReadPolicy(text);
  ASSERT_TRUE(read.problems.empty()) << read.problems[0].text;
  const auto edit = [&read](const char* sender, const char* header) {
    const MessageActions actions =
        MatchingRules(read.settings, {}, MailboxPath(sender)).ForMessage();
    return actions.sender.value_or(MailboxPath(sender)).mailbox() + " " +
           smtp::EditHeader(header, actions.header);
  };
  EXPECT_EQ(edit("a@lan", "From: x@far\r\nTo: x@lan\r\n"), "a@corp From: x@far\r\nTo: x@lan\r\n");
  EXPECT_EQ(edit("", "From: x@lan\r\n"), " From: x@corp\r\n");
  EXPECT_EQ(edit("x@far", "From: Scanner <>\r\n"), "x@far From: Scanner <any@corp>\r\n");
  EXPECT_EQ(edit("x@old", "From: a@lan\r\n"),
            "whole@corp From: =?utf-8?Q?B=C3=BCro?= <b@corp>\r\n");
  EXPECT_EQ(edit("x@old", "From: x@lan\r\nReply-To: x@lan\r\n"),
            "whole@corp From: whole@corp\r\nReply-To: x@corp\r\n");
  const std::string later = text + "rules { name: 'e' senders: 'x@lan' rewrite_sender: '@e' ";
  EXPECT_FALSE(ReadPolicy(later + "rewrite_in: 'Sender' }").ok());
  EXPECT_TRUE(ReadPolicy(later + "rewrite_in: ['Sender', 'To'] }").ok());
}

TEST(MailRulesTest, AClientOnThisMachineAlsoMatchesLoopback) {
  const auto read = ReadPolicy(R"(
    rules { name: "a" clients: "127.0.0.0/8" copy_to: "loopback@x" }
    rules { name: "b" clients: "192.0.2.0/24" copy_to: "net@x" }
    rules { name: "c" clients: "!::1" copy_to: "remote@x" })");
  RuleClient client{smtp::IpAddress::Parse("192.0.2.10")};
  client.listener = client.address;
  EXPECT_EQ(RuledEnvelope(read.settings, client, "", "t@z"), " +loopback@x +net@x");
  client.address = smtp::IpAddress::Parse("192.0.2.11");
  EXPECT_EQ(RuledEnvelope(read.settings, client, "", "t@z"), " +net@x +remote@x");
}

TEST(MailRulesTest, AMistakeIsRefusedWithItsLine) {
  const std::pair<const char*, const char*> mistakes[] = {
      {"", "no action"},
      {R"(clients: "host.example" reject: true)", "never matches"},
      {R"(senders: ["a.example", "!a.example"] reject: true)", "both an entry"},
      {R"(recipients: "a.example" hide_client: true)", "cannot match recipients"},
      {R"(reject: true copy_to: "a@b.example")", "use two rules"},
      {R"(rewrite_sender: "A <a@b.example>")", "need rewrite_in"},
      {R"(rewrite_sender: "A <a>" rewrite_in: "From")", "not a valid address"},
      {R"(rewrite_sender: "a@b" rewrite_in: "Subject")", "cannot be rewritten"},
      {R"(rewrite_sender: "a@b" rewrite_in: "To" add_reply_to: true)", "needs rewrite_in"},
      {R"(rewrite_sender: "a@b" rewrite_in: "To" envelope_only: true)", "remove one"},
      {R"(rewrite_sender: "a@b" rewrite_in: "To" hide_client: true)", "use two rules"},
      {R"(hide_client: true rewrite_in: "To")", "needs rewrite_sender"},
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
    const auto read = ReadPolicy(format("\nrules {{ {} }} rules {{ name: 'b' {} }}", first, rule));
    ASSERT_FALSE(read.problems.empty()) << rule;
    EXPECT_THAT(read.problems[0].text, testing::HasSubstr(problem));
    EXPECT_EQ(read.problems[0].line, 2);
  }
}

TEST(MailRulesTest, AFallbackNeedsAnotherNextHop) {
  for (const char* text : {R"(rules { name: "a" redirect_to: "all@x.example" })",
                           R"(routes { destination: "bob@x.example" })",
                           R"(routes { destination: "*" fallback { next_hop: "[b.example]" } })",
                           R"(notices { report_sender: "<>" })"}) {
    EXPECT_TRUE(ReadPolicy(text).problems.empty()) << text;
  }
  for (const char* fallback : {"", R"(next_hop: "[a.example]")"}) {
    const std::string text = format(
        R"(routes {{ destination: "*" next_hop: "[a.example]" fallback {{ {} }} }})", fallback);
    EXPECT_FALSE(ReadPolicy(text).problems.empty()) << text;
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
