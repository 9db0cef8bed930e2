#include <gtest/gtest.h>

#include "node/config/config_reader.h"
#include "node/config/stream_settings.h"

namespace holdfast::node {
namespace {

TEST(StreamReaderTest, AStreamHasItsValuesAndBulkIsBuiltIn) {
  const auto policy = ReadPolicy(R"(
      streams { name: "news" kind: BULK message_rate: "50000/1h" expiry: "1d"
                queued_recipients_max: 7 return_domain: "Bounce.Example.com"
                unsubscribe_url: "https://mail.example.com/" })");
  ASSERT_TRUE(policy.ok()) << policy.ProblemText("policy");
  const StreamSettings& news = *FindStream(policy.settings, "news");
  EXPECT_TRUE(news.bulk);
  EXPECT_EQ(news.message_rate.value_or(RateLimit()).count, 50000u);
  EXPECT_EQ(news.expiry, absl::Hours(24));
  EXPECT_EQ(news.queued_recipients_max, 7u);
  EXPECT_EQ(news.return_domain, "bounce.example.com");
  EXPECT_EQ(news.unsubscribe_url, "https://mail.example.com");
  EXPECT_TRUE(FindStream(policy.settings, "bulk")->bulk);
}

TEST(StreamReaderTest, InvalidStreamsAreRefused) {
  for (const char* text :
       {R"(streams {})", R"(streams { name: "a b" })",
        R"(streams { name: "s" } streams { name: "s" })",
        R"(streams { name: "bulk" kind: TRANSACTIONAL })",
        R"(streams { name: "s" message_rate: "many" })", R"(streams { name: "s" expiry: "0s" })",
        R"(streams { name: "s" queued_recipients_max: 0 })", R"(streams { name: "s" users: "" })",
        R"(streams { name: "s" default_for: "u" } streams { name: "t" default_for: "u" })",
        R"(streams { name: "s" return_domain: "[192.0.2.1]" })",
        R"(streams { name: "s" unsubscribe_url: "http://localhost.example.com" })",
        R"(streams { name: "s" unsubscribe_url: "https://example.com/?a" })"}) {
    EXPECT_FALSE(ReadPolicy(text).ok()) << text;
  }
}

TEST(StreamReaderTest, TrackingNeedsAPublicUrl) {
  EXPECT_FALSE(ReadPolicy("streams { name: 'a' allow_tracking: true }").ok());
  const std::string text =
      "streams { name: 'a' allow_tracking: true unsubscribe_url: 'https://a.example' }";
  const auto policy = ReadPolicy(text);
  ASSERT_TRUE(policy.ok());
  EXPECT_TRUE(FindStream(policy.settings, "a")->allow_tracking);
  EXPECT_FALSE(FindStream(policy.settings, kBulkStream)->allow_tracking);
}

TEST(StreamReaderTest, ChecksTheUnsubscribePage) {
  const auto is_valid = [](const std::string& fields) {
    return ReadPolicy("streams { name: 'a' unsubscribe_page { " + fields + " } }").ok();
  };
  EXPECT_TRUE(is_valid("language: 'pt-BR' title: 'Cancelar inscrição'"));
  EXPECT_FALSE(is_valid("language: 'de\">'"));
  EXPECT_FALSE(is_valid("title: ''"));
  EXPECT_FALSE(is_valid("text: '" + std::string(1001, 'x') + "'"));
}

}  // namespace
}  // namespace holdfast::node
