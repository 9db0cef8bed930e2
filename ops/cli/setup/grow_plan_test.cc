#include "ops/cli/setup/grow_plan.h"

#include <gtest/gtest.h>

namespace holdfast::cli {
namespace {

NewNode ParsedNode(std::string_view text) {
  const absl::StatusOr<NewNode> place = ReadNewNode(text);
  EXPECT_TRUE(place.ok()) << place.status();
  return place.value_or(NewNode());
}

TEST(GrowPlanTest, ANodeIsReadAsPeopleWriteIt) {
  EXPECT_EQ(ParsedNode("2=mail2.example.com").address(), "mail2.example.com:7026");
  EXPECT_EQ(ParsedNode("2=mail2.example.com:7126").address(), "mail2.example.com:7126");
  EXPECT_EQ(ParsedNode("3=[2001:db8::3]:7126").address(), "[2001:db8::3]:7126");
  EXPECT_EQ(ParsedNode("3=[2001:db8::3]").address(), "[2001:db8::3]:7026");
  EXPECT_EQ(ParsedNode("3=2001:db8::3").address(), "[2001:db8::3]:7026");
  EXPECT_EQ(ParsedNode(" 2=Mail2.Example.com. ").address(), "mail2.example.com:7026");
  for (const char* const wrong :
       {"", "2", "=mail2", "0=mail2", "x=mail2", "2=", "2=a b", "2=a:", "2=a:0", "2=a:70000",
        "2=[::1]x", "2=a:b:c", "-1=a", "4294967296=a"}) {
    EXPECT_FALSE(ReadNewNode(wrong).ok()) << wrong;
  }
}

TEST(GrowPlanTest, AnEvenNumberOfNodesIsNoGain) {
  const std::vector<NewNode> two = {ParsedNode("2=b.example"), ParsedNode("3=c.example")};
  EXPECT_TRUE(CheckGrowth({1}, two).ok());
  EXPECT_TRUE(CheckGrowth({1, 4, 5}, two).ok());
  EXPECT_TRUE(CheckGrowth({1, 2}, {two[1]}).ok());
  EXPECT_NE(Message(CheckGrowth({1}, {two[0]})).find("2 nodes tolerate no more"),
            std::string::npos);
  EXPECT_FALSE(CheckGrowth({1, 2}, two).ok());
  EXPECT_FALSE(CheckGrowth({1}, {two[0], two[0]}).ok());
  EXPECT_FALSE(CheckGrowth({1, 4, 5, 6, 7, 8, 9}, two).ok());
}

TEST(GrowPlanTest, WhatIsOfOneMachineAloneIsNotTakenOver) {
  const absl::StatusOr<std::string> file = NodeFileLike(
      "# Ours.\nnode_id: 1 hostname: \"a.example\" listeners { address: \"192.0.2.1:25\" roles: MX "
      "}\n"
      "listeners { address: \"127.0.0.1:2525\" } tls { certificate_file: \"c\" key_file: \"k\" }\n"
      "api { address: \"192.0.2.1:443\" }\n"
      "policy_file: \"p\" attempts { connections_max: 7 source_addresses: \"192.0.2.1\" }",
      ParsedNode("2=b.example"), {ParsedNode("1=a.example")}, "/etc/holdfast");
  ASSERT_TRUE(file.ok()) << file.status();
  for (const char* const there :
       {"node_id: 2", "hostname: \"b.example\"", "\"0.0.0.0:25\"", "\"127.0.0.1:2525\"",
        "connections_max: 7", "join: true", "address: \"a.example:7026\"",
        "key_file: \"/etc/holdfast/node2.key\"", "certificate_file: \"c\"", "\"0.0.0.0:443\"",
        "Not copied from that file: attempts"}) {
    EXPECT_NE(file->find(there), std::string::npos) << there << " in:\n" << *file;
  }
  for (const char* const gone : {"192.0.2.1", "policy_file", "a.example\"\n"}) {
    EXPECT_EQ(file->find(gone), std::string::npos) << gone << " in:\n" << *file;
  }
  EXPECT_FALSE(
      NodeFileLike("node_id: 1", ParsedNode("2=192.0.2.2"), {ParsedNode("1=a.example")}, "/etc")
          .ok());
}

TEST(GrowPlanTest, NoDoorIsBoundTwiceOrOpenedFurther) {
  const absl::StatusOr<std::string> file = NodeFileLike(
      "listeners { address: \"127.0.0.1:25\" } listeners { address: \"192.0.2.1:25\" }\n"
      "listeners { address: \"192.0.2.2:25\" } listeners { address: \"[2001:db8::1]:25\" }\n"
      "listeners { address: \"127.0.0.1:2525\" } http_address: \"192.0.2.1:7080\"",
      ParsedNode("2=b.example"), {ParsedNode("1=a.example")}, "/etc/holdfast");
  ASSERT_TRUE(file.ok()) << file.status();
  size_t listeners = 0;
  for (size_t at = file->find("listeners"); at != std::string::npos;
       at = file->find("listeners", at + 1)) {
    ++listeners;
  }
  EXPECT_EQ(listeners, 3u) << *file;
  for (const char* const there : {"\"0.0.0.0:25\"", "\"[::]:25\"", "\"127.0.0.1:2525\""}) {
    EXPECT_NE(file->find(there), std::string::npos) << there << " in:\n" << *file;
  }
  EXPECT_EQ(file->find("7080"), std::string::npos) << *file;
}

config::NodeConfig DerivedNode(std::string_view pattern, bool store_only = false) {
  const auto file = NodeFileLike(pattern, {2, "b.example", "7026", store_only}, {}, "/etc");
  EXPECT_TRUE(file.ok()) << file.status();
  return *ParseMemberFile(file.value_or(""));
}

TEST(GrowPlanTest, HttpEndpointsFollowTheMachine) {
  const std::string pattern =
      "hostname: 'a.example' acme_addresses: ['192.0.2.1:80', '192.0.2.2:80', '[2001:db8::1]:80'] "
      "console { address: '192.0.2.1:443' url: 'https://a.example/' }";
  const config::NodeConfig node = DerivedNode(pattern);
  EXPECT_EQ(node.console().address(), "0.0.0.0:443");
  EXPECT_EQ(node.console().url(), "https://b.example/");
  ASSERT_EQ(node.acme_addresses_size(), 2);
  EXPECT_EQ(node.acme_addresses(1), "[::]:80");
  EXPECT_FALSE(DerivedNode(pattern, /*store_only=*/true).has_console());
  EXPECT_FALSE(DerivedNode(pattern + " api { address: '192.0.2.2:443' }").has_console());
  EXPECT_EQ(
      DerivedNode("hostname: 'a.example' console { url: 'https://a.example.org' }").console().url(),
      "https://a.example.org");
}

TEST(GrowPlanTest, ATrustedListenerIsNotOpenedToOtherNetworks) {
  const char* const pattern =
      "listeners { address: '10.0.0.1:25' roles: TRUSTED } "
      "listeners { address: '192.0.2.1:25' roles: MX }";
  const config::NodeConfig node = DerivedNode(pattern);
  ASSERT_EQ(node.listeners_size(), 1);
  EXPECT_EQ(node.listeners(0).roles(0), config::MX);
  EXPECT_EQ(SettingsNotCopied(pattern).size(), 1u);
}

TEST(GrowPlanTest, TheAdminPortIsAddedToAnyLayoutAndCanBeReverted) {
  const NewNode self{1, "a.example"};
  for (const char* const file : {"node_id: 1 # no newline", "admin: < threads_max: 9 >",
                                 "# admin {\nlog { level: INFO } admin { socket: '{' }\n"}) {
    const std::string grown = WithClustering(file, self, "/etc", 7027);
    EXPECT_EQ(AdminAuthorityFileOf(grown), "/etc/admin-ca.pem") << grown;
    EXPECT_EQ(WithClustering(grown, self, "/etc", 7027), grown);
    EXPECT_EQ(WithoutClustering(grown, self, "/etc", 7027), file);
    EXPECT_EQ(AdminAuthorityFileOf(WithClustering(file, self, "/etc", 0)), "");
  }
}

TEST(GrowPlanTest, TheKeyOfTheSecretsIsWhereTheNodeHasIt) {
  EXPECT_EQ(SecretsKeyFileOf("secrets_key_file: \"/root/key\""), "/root/key");
  EXPECT_EQ(SecretsKeyFileOf("node_id: 1"), "/etc/holdfast/secrets.key");
}

}  // namespace
}  // namespace holdfast::cli
