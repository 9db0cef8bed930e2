#include "node/objects/webhook_checks.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "base/ascii.h"
#include "node/common/error_detail.h"
#include "node/common/https_client.h"
#include "node/objects/credentials.h"
#include "node/objects/secret_checks.h"

namespace holdfast::node {
namespace {

constexpr size_t kWebhookUrlBytesMax = 2048;
// Standard Webhooks allows keys of 24 to 64 bytes.
constexpr size_t kSigningKeyBytesMin = 24;
constexpr size_t kSigningKeyBytesMax = 64;
constexpr size_t kWebhookSecretBytesMax = 1024;
constexpr size_t kBasicAuthBytesMax = 1024;

constexpr std::array kEventTypes = std::to_array<std::string_view>(
    {"accepted", "delivered", "deferred", "bounced", "expired", "suppressed", "removed", "held",
     "released", "complained", "unsubscribed", "unclassified", "missing"});
// Consumers that were written before these existed must not get them unasked.
constexpr std::array kNamedEventTypes = std::to_array<std::string_view>(
    {"action_began", "action_ended", "unreported", "evicted", "digest", "opened", "clicked"});

}  // namespace

absl::StatusOr<admin::WebhookSettings> CheckedWebhook(admin::WebhookSettings settings,
                                                      bool has_basic_auth) {
  if (!settings.authority().empty())
    HOLDFAST_RETURN_IF_ERROR(CheckAuthorityPem(settings.authority()));
  if (settings.connections_max() > HttpsClient::kRequestsMax) {
    return InvalidInput("connections_max", "invalid number of connections: at most {}",
                        HttpsClient::kRequestsMax);
  }
  if (settings.format().empty()) settings.set_format("standard");
  absl::AsciiStrToLower(settings.mutable_format());
  const std::optional<WebhookFormat> kind = ParseWebhookFormat(settings.format());
  if (!kind)
    return InvalidInput("format", "invalid format: expected standard, mailgun or listmonk");
  for (std::string& type : *settings.mutable_types()) {
    absl::AsciiStrToLower(&type);
    HOLDFAST_RETURN_IF_ERROR(AtField("types", CheckEventType(type)));
  }
  if (const std::string user = UserName(settings.user()); !user.empty()) settings.set_user(user);
  if (!has_basic_auth || kind != WebhookFormat::kListmonk) return settings;
  return WithCliText(
      InvalidInput(
          "basic_auth",
          "the listmonk format authenticates with its secret; remove the other credentials"),
      "the listmonk format authenticates with USER:TOKEN from standard input; remove the other "
      "credentials");
}

absl::Status CheckWebhookUrl(const admin::WebhookSettings& settings) {
  if (settings.url().size() > kWebhookUrlBytesMax) {
    return InvalidInput("url", "invalid URL: it is longer than 2048 bytes");
  }
  HOLDFAST_RETURN_IF_ERROR(AtField(
      "url",
      Annotate(CheckHttpsUrl({.url = settings.url(), .plain_anywhere = true}), "invalid URL")));
  if (!settings.allow_http() &&
      !CheckHttpsUrl({.url = settings.url(), .plain_on_loopback = true}).ok()) {
    return WithOverride(InvalidInput("url", "invalid URL: only https is allowed beyond loopback"),
                        "allow_http", "; --allow-http sends events and credentials unencrypted");
  }
  return absl::OkStatus();
}

absl::Status CheckWebhookCount(size_t count) {
  if (count <= kWebhooksMax) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kFailedPrecondition,
                    "a cluster has a maximum of {} webhooks; remove one first", kWebhooksMax);
}

std::optional<WebhookFormat> ParseWebhookFormat(std::string_view name) {
  if (name.empty() || name == "standard") return WebhookFormat::kStandard;
  if (name == "mailgun") return WebhookFormat::kMailgun;
  if (name == "listmonk") return WebhookFormat::kListmonk;
  return std::nullopt;
}

absl::Status CheckWebhookSecret(WebhookFormat kind, std::string_view secret) {
  const bool is_word = !secret.empty() && secret.size() <= kWebhookSecretBytesMax &&
                       std::all_of(secret.begin(), secret.end(), absl::ascii_isgraph);
  const size_t key_bytes = SigningKeyOf(secret).size();
  if (kind == WebhookFormat::kStandard &&
      (key_bytes < kSigningKeyBytesMin || key_bytes > kSigningKeyBytesMax)) {
    return absl::InvalidArgumentError(
        "invalid signing secret: expected `whsec_` followed by 24 to 64 bytes in base64");
  }
  if (kind == WebhookFormat::kListmonk && (!is_word || secret.find(':') == secret.npos)) {
    return absl::InvalidArgumentError(
        "invalid credentials: expected USER:TOKEN of an API user of listmonk");
  }
  if (is_word) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "invalid signing secret: expected at most 1024 ASCII characters without spaces");
}

absl::Status CheckBasicAuth(std::string_view credentials) {
  if (credentials.size() <= kBasicAuthBytesMax && credentials.find(':') != credentials.npos &&
      std::none_of(credentials.begin(), credentials.end(), absl::ascii_iscntrl)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      "invalid Basic authentication: expected USER:PASSWORD on one line of at most 1024 bytes");
}

std::string SigningKeyOf(std::string_view secret) {
  std::string key;
  const bool valid = secret.starts_with(kWebhookSecretPrefix) &&
                     absl::Base64Unescape(ToAbsl(secret.substr(kWebhookSecretPrefix.size())), &key);
  return valid ? key : std::string();
}

absl::Status CheckEventType(std::string_view type) {
  if (std::find(kEventTypes.begin(), kEventTypes.end(), type) != kEventTypes.end() ||
      IsNamedEventType(type)) {
    return absl::OkStatus();
  }
  return MakeStatus(absl::StatusCode::kInvalidArgument, "unknown event type `{}`: expected {}, {}",
                    type.substr(0, 100), fmt::join(kEventTypes, ", "),
                    fmt::join(kNamedEventTypes, ", "));
}

bool IsTrackingEventType(std::string_view type) { return type == "opened" || type == "clicked"; }

bool IsNamedEventType(std::string_view type) {
  return std::count(kNamedEventTypes.begin(), kNamedEventTypes.end(), type) > 0;
}

}  // namespace holdfast::node
