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
