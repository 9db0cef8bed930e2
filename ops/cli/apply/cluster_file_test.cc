#include "ops/cli/apply/cluster_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::cli {
namespace {

TEST(ClusterFileTest, ThePolicyKeepsItsCommentsAndPlaces) {
  const ClusterFile file("\xef\xbb\xbf# policy {\r\npolicy: {\r\n  # }\r\n  a_bytes_max: 1K\r\n}");
  EXPECT_EQ(node::ProblemLines(file.problems(), "f"), "");
  EXPECT_EQ(file.PolicyText(), "# }\na_bytes_max: 1024\n");
  EXPECT_EQ(file.policy_in_place(), "          \n         \n  # }\n  a_bytes_max: 1024\n");
}

TEST(ClusterFileTest, ItIsToldFromAPolicy) {
  for (const char* const text :
       {"policy { routes {} }", "# routes\nusres { routes: 1 } users {", "dkim {}"})
    EXPECT_TRUE(IsClusterFile(text)) << text;
  for (const char* const text : {"", "# policy {\nroutes {} users {}", "rulse { users: 'a' }"})
    EXPECT_FALSE(IsClusterFile(text)) << text;
}

TEST(ClusterFileTest, AValueOfAListHasItsOwnLine) {
  EXPECT_EQ(
      ClusterFile("users { name: 'a' senders: '@a.test'\nsenders: 'x' }").problems().at(0).line, 2);
}

TEST(ClusterFileTest, ErrorsNameTheirLineAndNoSecret) {
  const std::pair<std::string, std::string> cases[] = {
      {"user { }", "did you mean `users`?"},
      {"routes { }", "holdfast policy apply"},
      {"policy { }", "multiple times"},
      {"users {", "truncated"},
      {"users { }", "name: invalid user name"},
      {"users: [{ name: 'a' }, { name: 'A' }]", "given twice"},
      {"users { name: 'a' password: 'hunter2' }", "a secret is given as"},
      {"users { name: 'a' password { 'hunter2' } }", "identifier"},
      {"users { name: 'a' password { file: 'a' env: 'b' } }", "either"},
      {"users { name: 'a' networks: ['::1', '10.0.0.1/8'] }", "network `10.0.0.1/8`"},
      {"users { name: 'a' rate_limit: '5' }", "rate_limit"},
      {"users { name: 'a' contact: '\\xff' }", "UTF-8"},
      {"secrets { name: 'a' expires: '2027-02-30' }", "a date"},
      {"dkim { domain: 'a.test' bits: 512 }", "bits"},
      {"acme { shared_names: '*.a.test' }", "wildcard"},
      {"webhooks { name: 'a' url: 'https://a:hunter2@a.test' }", "url"},
      {"webhooks { name: 'a' url: 'https://a.test:99999' }", "url"},
      {"webhooks { name: 'a' url: 'http://a.test' }", "url"},
      {"administrators { name: 'a' role: 'member' }", "role"},
      {"members { hostname: 'a; b' }", "host name"},
      {"complete: true users { name: 'a' }", "last field"},
  };
  for (const auto& [text, expected] : cases) {
    using namespace ::testing;
    EXPECT_THAT(node::ProblemLines(ClusterFile("policy {\n}\n" + text).problems(), "f"),
                AllOf(StartsWith("f:3:"), HasSubstr(expected), Not(HasSubstr("hunter2"))))
        << text;
  }
}

}  // namespace
}  // namespace holdfast::cli
