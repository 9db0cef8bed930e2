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

TEST(PolicyReaderTest, AnLmtpRouteNeedsATcpHost) {
  const auto read = [](std::string_view fields) {
    return ReadPolicy(format("routes {{ destination: '*' {} }}", fields));
  };
  const RouteSettings route = read("next_hop: 'lmtp:[store.example]'").settings.routes.at("*");
  EXPECT_TRUE(route.lmtp);
  EXPECT_EQ(route.kind, NextHopKind::kHost);
  EXPECT_EQ(route.host, "store.example");
  EXPECT_EQ(route.port, 24);
  EXPECT_THAT(read("next_hop: 'lmtp:unix:private/lmtp'").ProblemText("f"),
              ::testing::HasSubstr("TCP only"));
  EXPECT_FALSE(read("next_hop: 'lmtp:[store.example]' port: 26").ok());
}

}  // namespace
}  // namespace holdfast::node
