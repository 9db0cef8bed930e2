#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <utility>

#include "base/text.h"
#include "node/config/config_reader.h"
#include "node/config/milter_settings.h"

namespace holdfast::node {
namespace {

TEST(MilterReaderTest, MiltersKeepTheirOrderAndDeferMailByDefault) {
  EXPECT_EQ(ReadPolicy("").settings.milters, nullptr);
  const auto result = ReadPolicy(
      "milters { name: 'b' address: 'localhost:11332' }"
      "milters { name: 'a' address: 'unix:/run/a' for: UNTRUSTED when_down: ACCEPT }");
  ASSERT_TRUE(result.ok()) << result.ProblemText("f");
  const std::vector<MilterEntry>& milters = result.settings.milters->milters;
  ASSERT_EQ(milters.size(), 2U);
  EXPECT_EQ(milters[0].tcp.ToString(), "127.0.0.1:11332");
  EXPECT_EQ(milters[0].when_down, MilterFailureAction::kTempfail);
  EXPECT_TRUE(milters[0].AppliesTo(true) && milters[0].AppliesTo(false));
  EXPECT_EQ(milters[1].unix_path, "/run/a");
  EXPECT_EQ(milters[1].when_down, MilterFailureAction::kAccept);
  EXPECT_TRUE(!milters[1].AppliesTo(true) && milters[1].AppliesTo(false));
}

TEST(MilterReaderTest, MistakesInPolicyServersAreReported) {
  const std::string check = "} inbound_checks { name: 'c' clients: '192.0.2.1' ";
  for (const auto& [fields, problem] :
       {std::pair<std::string, std::string>{"timeout: '3m'", "2m"},
        {"context: 'a\\nb=c'", "context"},
        {"context: '" + std::string(201, 'c') + "'", "at most 200"},
        {"} policy_servers { name: 'b' address: 'grey:10023'", "not a valid policy server address"},
        {"} policy_servers { name: 'a' address: 'unix:/b'", "two policy servers"},
        {check + "skip_policy_servers: 'a'", "needs `action: ALLOW`"},
        {check + "action: ALLOW skip_policy_servers: 'b'", "is called `b`"}}) {
    const auto result =
        ReadPolicy(format("policy_servers {{ name: 'a' address: 'unix:/a' {} }}", fields));
    EXPECT_THAT(result.ProblemText("f"), testing::HasSubstr(problem)) << fields;
  }
}

TEST(MilterReaderTest, MistakesAreReported) {
  for (const auto& [fields, problem] :
       {std::pair{"name: 'a' address: 'rspamd:11332'", "not a valid milter address"},
        {"name: 'a' address: '127.0.0.1:0'", "not a valid milter address"},
        {"name: 'a' address: 'unix:relative'", "absolute path"},
        {"name: 'a b' address: 'unix:/a'", "not a valid name"},
        {"name: 'a' address: 'unix:/a' } milters { name: 'a' address: 'unix:/b'", "two milters"}}) {
    EXPECT_THAT(ReadPolicy(format("milters {{ {} }}", fields)).ProblemText("f"),
                ::testing::HasSubstr(problem));
  }
}

}  // namespace
}  // namespace holdfast::node
