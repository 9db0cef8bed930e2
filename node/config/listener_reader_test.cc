#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/text.h"
#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

ConfigResult<NodeSettings> ReadOneListener(std::string_view fields) {
  return ReadNodeConfig(format("listeners {{ address: '127.0.0.1:587' {} }}", fields),
                        {.check_files = false});
}

TEST(ListenerReaderTest, MechanismsAreDisabledByNameInAnyCase) {
  const auto result = ReadOneListener("disabled_auth_mechanisms: ['scram-sha-256-plus', 'LOGIN']");
  ASSERT_TRUE(result.ok()) << result.ProblemText("f");
  EXPECT_THAT(result.settings.listeners[0].disabled_auth_mechanisms,
              ::testing::ElementsAre("LOGIN", "SCRAM-SHA-256-PLUS"));
  EXPECT_THAT(ReadOneListener("disabled_auth_mechanisms: 'CRAM-MD5'").ProblemText("f"),
              ::testing::HasSubstr("`CRAM-MD5` is not a supported SASL mechanism; expected one of "
                                   "SCRAM-SHA-256-PLUS, SCRAM-SHA-256, PLAIN, LOGIN"));
}

TEST(ListenerReaderTest, AStarIsBothAddressFamilies) {
  const auto read = [](const std::string& text) {
    return ReadNodeConfig("hostname: 'a.test' listeners { address: " + text,
                          {.check_files = false});
  };
  const auto result = read("'*:25' } acme_addresses: '*:80'");
  ASSERT_TRUE(result.ok()) << result.ProblemText("f");
  EXPECT_EQ(result.settings.listeners.at(0).address.ToString(), "0.0.0.0:25");
  EXPECT_EQ(result.settings.listeners.at(1).address.ToString(), "[::]:25");
  EXPECT_EQ(result.settings.acme_addresses.size(), 2u);
  for (const char* const wrong : {"'*' }", "'*:65536' }", "'*:25' roles: TRUSTED }",
                                  "'*:25' } listeners { address: '[::1]:25' }"})
    EXPECT_FALSE(read(wrong).ok()) << wrong;
}

TEST(ListenerReaderTest, PlaintextAuthIsOnlyForNamedNetworks) {
  EXPECT_TRUE(ReadOneListener("plaintext_auth_from: ['10.0.0.0/8', '::1']").ok());
  for (const char* wide : {"'0.0.0.0/0'", "'::/0'", "['0.0.0.0/1', '128.0.0.0/1']", "'printer'"})
    EXPECT_FALSE(ReadOneListener(format("plaintext_auth_from: {}", wide)).ok()) << wide;
}

TEST(ListenerReaderTest, IgnoringTrustedNetworksExcludesTrustedAndNeedsTls) {
  EXPECT_FALSE(ReadOneListener("").settings.listeners[0].ignore_trusted_networks);
  const auto result = ReadOneListener("roles: SUBMISSION ignore_trusted_networks: true");
  ASSERT_TRUE(result.ok()) << result.ProblemText("f");
  EXPECT_TRUE(result.settings.listeners[0].ignore_trusted_networks);
  EXPECT_THAT(ProblemLines(result.warnings, "f"), ::testing::HasSubstr("no client can send there"));
  EXPECT_THAT(ReadOneListener("roles: TRUSTED ignore_trusted_networks: true").ProblemText("f"),
              ::testing::HasSubstr("cannot be combined with the role TRUSTED"));
}

}  // namespace
}  // namespace holdfast::node
