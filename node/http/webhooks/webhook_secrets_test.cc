#include "node/http/webhooks/webhook_secrets.h"

#include <gtest/gtest.h>

#include <array>

#include "node/objects/webhook_checks.h"

namespace holdfast::node {
namespace {

TEST(WebhookSecretsTest, OneSecretIsStoredAsAtLevelThree) {
  EXPECT_EQ(WebhookSecrets{"key"}.Encode(), "key");
  EXPECT_EQ(WebhookSecrets::Decode("key").Encode(), "key");
  EXPECT_EQ(WebhookSecrets::Decode(WebhookSecrets{"key", "", "a:b c"}.Encode()).basic_auth,
            "a:b c");
}

TEST(WebhookSecretsTest, TheUrlIsTheFourthLine) {
  EXPECT_EQ((WebhookSecrets{"key", "", "", "https://a.example/t"}.Encode()),
            "key\n\n\nhttps://a.example/t");
  EXPECT_EQ(WebhookSecrets::Decode("key\n\n\nhttps://a.example/t").url, "https://a.example/t");
  EXPECT_EQ(WebhookSecrets::Decode("key\nold\na:b").url, "");
}

TEST(WebhookSecretsTest, AnErrorLosesTheHost) {
  EXPECT_EQ(WithoutUrlHost("t0k.a.example: no route to t0k.a.example", "https://t0k.a.example:8/x"),
            "the receiver: no route to the receiver");
  EXPECT_EQ(WithoutUrlHost("[::1]: no answer", "http://[::1]:80"), "the receiver: no answer");
  EXPECT_EQ(WithoutUrlHost("no key", ""), "no key");
}

TEST(WebhookSecretsTest, CredentialsLeaveTheUrl) {
  const std::array<std::string, 3> cases[] = {
      {"https://a:b@h.example/x", "https://h.example/x", "a:b"},
      {"https://a@b.example:p%2F+@h.example", "https://h.example", "a@b.example:p/+"},
      {"https://token@h.example?to=a@b", "https://h.example?to=a@b", "token:"},
      {"https://h.example/a:b@c", "https://h.example/a:b@c", ""},
      {"a@b", "a@b", ""},
  };
  for (auto [url, rest, credentials] : cases) {
    EXPECT_EQ(TakeUrlCredentials(url), credentials);
    EXPECT_EQ(url, rest);
  }
  EXPECT_FALSE(CheckBasicAuth("a:b\nc").ok());
}

}  // namespace
}  // namespace holdfast::node
