// node/objects/webhook_checks.h
// The rules for webhooks and their secrets, and the types of events.
// Threads: pure. Errors: they never contain a secret.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "proto/webhook.pb.h"

namespace holdfast::node {

inline constexpr size_t kWebhooksMax = 32;
inline constexpr std::string_view kWebhookSecretPrefix = "whsec_";

// The stored form, or an error with its field. A cluster file may omit the URL, so that is checked
// apart. The caller checks that the user and the stream exist.
absl::StatusOr<admin::WebhookSettings> CheckedWebhook(admin::WebhookSettings settings,
                                                      bool has_basic_auth);
absl::Status CheckWebhookUrl(const admin::WebhookSettings& settings);
// `count` includes the new webhook.
absl::Status CheckWebhookCount(size_t count);

enum class WebhookFormat { kStandard, kMailgun, kListmonk };

// An empty name is "standard".
std::optional<WebhookFormat> ParseWebhookFormat(std::string_view name);
// kInvalidArgument says what the format needs.
absl::Status CheckWebhookSecret(WebhookFormat kind, std::string_view secret);
absl::Status CheckBasicAuth(std::string_view credentials);
// Empty if the secret is malformed.
std::string SigningKeyOf(std::string_view secret);

// kInvalidArgument lists the valid types.
absl::Status CheckEventType(std::string_view type);
// Whether a consumer gets such events only if it names their type.
bool IsNamedEventType(std::string_view type);
bool IsTrackingEventType(std::string_view type);

}  // namespace holdfast::node
