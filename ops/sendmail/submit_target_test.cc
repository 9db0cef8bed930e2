#include "ops/sendmail/submit_target.h"

#include <gtest/gtest.h>

namespace holdfast::sendmail {
namespace {

TEST(SubmitTargetTest, IsTheNodeOfThisMachine) {
  const auto target = ReadSubmitTarget("# Nothing.\n",
                                       "hostname: \"relay.example\"\n"
                                       "listeners { address: \"0.0.0.0:2525\" }\n");
  EXPECT_EQ(target.mistake, "");
  EXPECT_EQ(NameOf(target), "127.0.0.1:2525");
  EXPECT_EQ(target.hostname, "relay.example");
  EXPECT_TRUE(target.is_here);
  EXPECT_EQ(NameOf(ReadSubmitTarget("", "")), "127.0.0.1:25");
}

TEST(SubmitTargetTest, IsWhereTheSettingsSay) {
  const auto target = ReadSubmitTarget(
      "\xef\xbb\xbfnode: \xe2\x80\x9crelay1.example\xe2\x80\x9d\r\nnode: \"[2001:db8::1]:2525\"\r\n"
      "node: \"2001:db8::2\" node: \"192.0.2.1:587\" user: \"web1\" password: \"x\"",
      "listeners { address: \"0.0.0.0:2525\" }");
  EXPECT_EQ(target.mistake, "");
  const std::vector<NodeAddress> nodes = {
      {"relay1.example", 25}, {"2001:db8::1", 2525}, {"2001:db8::2", 25}, {"192.0.2.1", 587}};
  EXPECT_EQ(target.nodes, nodes);
  EXPECT_FALSE(target.is_here);
  EXPECT_EQ(target.user, "web1");
}

std::string MistakeIn(std::string_view settings) {
  const SubmitTarget target = ReadSubmitTarget(settings, "hostname: \"relay.example\"");
  EXPECT_TRUE(target.nodes.empty());
  EXPECT_EQ(target.hostname, "relay.example") << "the sender's address stays what it is";
  return target.mistake;
}

TEST(SubmitTargetTest, MistakesHaveTheirPlace) {
  EXPECT_TRUE(MistakeIn("node: \"a\"\nhost: \"b\"").starts_with("/etc/holdfast/sendmail.conf:2:"));
  EXPECT_EQ(MistakeIn("node: \"relay:smtp\""),
            "/etc/holdfast/sendmail.conf: node: `relay:smtp` is invalid: expected \"host\" or "
            "\"host:port\"");
  EXPECT_NE(MistakeIn("node: \"a\" user: \"b\""), "");
}

}  // namespace
}  // namespace holdfast::sendmail
