#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/text.h"
#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

TEST(PolicyReaderTest, TheRecipientDelimiterIsASetOfPunctuationCharacters) {
  EXPECT_EQ(ReadPolicy("").settings.recipient_delimiter, "");
  EXPECT_EQ(ReadPolicy("recipient_delimiter: '+-'").settings.recipient_delimiter, "+-");
  for (const std::string_view wrong : {"@", "+ -", "x", "+,-"}) {
    EXPECT_THAT(ReadPolicy(format("recipient_delimiter: '{}'", wrong)).ProblemText("f"),
                ::testing::HasSubstr("is not a valid recipient delimiter"));
  }
}

TEST(PolicyReaderTest, TheRecipientDelimiterNeedsFeatureLevel3) {
  EXPECT_TRUE(ReadPolicy("recipient_delimiter: '+'", {.feature_level = 3}).ok());
  EXPECT_THAT(ReadPolicy("recipient_delimiter: '+'", {.feature_level = 2}).ProblemText("f"),
              ::testing::HasSubstr("needs feature level 3"));
}

TEST(PolicyReaderTest, AnLmtpRouteNeedsATcpHostAndFeatureLevel3) {
  const auto read = [](std::string_view fields, uint32_t level) {
    return ReadPolicy(format("routes {{ destination: '*' {} }}", fields), {.feature_level = level});
  };
  const RouteSettings route = read("next_hop: 'lmtp:[store.example]'", 3).settings.routes.at("*");
  EXPECT_TRUE(route.lmtp);
  EXPECT_EQ(route.kind, NextHopKind::kHost);
  EXPECT_EQ(route.host, "store.example");
  EXPECT_EQ(route.port, 24);
  EXPECT_THAT(read("next_hop: 'lmtp:[store.example]'", 2).ProblemText("f"),
              ::testing::HasSubstr("needs feature level 3"));
  EXPECT_THAT(read("next_hop: 'lmtp:unix:private/lmtp'", 3).ProblemText("f"),
              ::testing::HasSubstr("TCP only"));
  EXPECT_FALSE(read("next_hop: 'lmtp:[store.example]' port: 26", 3).ok());
}

}  // namespace
}  // namespace holdfast::node
