#include "node/http/webhooks/webhook_request.h"

#include <gtest/gtest.h>

#include <tuple>

namespace holdfast::node {
namespace {

admin::MailEvent EventOfType(const std::string& type, const std::string& bounce_class = "") {
  admin::MailEvent event;
  event.set_id("1-2-0");
  event.set_type(type);
  event.set_bounce_class(bounce_class);
  event.add_recipients("jane@big.example");
  return event;
}

std::string ContentOf(WebhookFormat kind, const admin::MailEvent& event) {
  const std::vector<WebhookMessage> messages = WebhookMessages(kind, 1, {&event, 1});
  return messages.empty() ? "" : messages[0].content;
}

TEST(WebhookRequestTest, ARetryKeepsItsIdAndIsSignedAgain) {
  const admin::MailEvent event = EventOfType("bounced");
  const WebhookMessage message = WebhookMessages(WebhookFormat::kStandard, 1, {&event, 1})[0];
  const std::string secret = NewWebhookSecret();
  const auto sign = [&](int64_t second) {
    return SignWebhookMessage(WebhookFormat::kStandard, message, {secret},
                              absl::FromUnixSeconds(second));
  };
  EXPECT_EQ(sign(1).body, sign(2).body);
  EXPECT_EQ(sign(1).headers[2], sign(2).headers[2]);
  EXPECT_NE(sign(1).headers[4], sign(2).headers[4]);
  EXPECT_NE(WebhookMessages(WebhookFormat::kStandard, 2, {&event, 1})[0].id, message.id);
}

TEST(WebhookRequestTest, ListmonkHearsOnlyOfFailuresThatAreAboutTheSubscriber) {
  const std::tuple<const char*, const char*, std::string_view> cases[] = {
      {"bounced", "unknown_user", R"({"email":"jane@big.example","type":"hard")"},
      {"bounced", "full", R"({"email":"jane@big.example","type":"soft")"},
      {"complained", "", R"({"email":"jane@big.example","type":"complaint")"},
      {"bounced", "blocked", ""},
      {"deferred", "", ""},
      {"missing", "", ""},
  };
  for (const auto& [type, bounce_class, start] : cases) {
    const std::string content =
        ContentOf(WebhookFormat::kListmonk, EventOfType(type, bounce_class));
    EXPECT_EQ(content.substr(0, content.find(R"(,"source")")), start) << type << bounce_class;
  }
}

TEST(WebhookRequestTest, MetadataThatIsNotAnObjectIsLeftOut) {
  admin::MailEvent event = EventOfType("delivered");
  for (const std::string_view text : {R"({"order":7})", "{", "[1]"}) {
    event.set_metadata(std::string(text));
    const std::string_view expected =
        text.size() > 3 ? R"("metadata":{"order":7},)" : R"("metadata":{},)";
    EXPECT_NE(ContentOf(WebhookFormat::kStandard, event).find(expected), std::string::npos) << text;
  }
}

TEST(WebhookRequestTest, EachFormatChecksItsSecret) {
  EXPECT_TRUE(CheckWebhookSecret(WebhookFormat::kStandard, NewWebhookSecret()).ok());
  EXPECT_FALSE(CheckWebhookSecret(WebhookFormat::kStandard, "whsec_c2hvcnQ=").ok());
  EXPECT_TRUE(CheckWebhookSecret(WebhookFormat::kMailgun, "key-123").ok());
  EXPECT_FALSE(CheckWebhookSecret(WebhookFormat::kMailgun, "two\nlines").ok());
  EXPECT_TRUE(CheckWebhookSecret(WebhookFormat::kListmonk, "api:token").ok());
  EXPECT_FALSE(CheckWebhookSecret(WebhookFormat::kListmonk, NewWebhookSecret()).ok());
}

}  // namespace
}  // namespace holdfast::node
