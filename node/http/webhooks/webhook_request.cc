#include "node/http/webhooks/webhook_request.h"

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "base/characters.h"
#include "base/text.h"
#include "node/http/webhooks/event_json.h"
#include "node/http/webhooks/mailgun_events.h"
#include "node/security/auth/password.h"

namespace holdfast::node {
namespace {

constexpr size_t kSigningKeyBytes = 32;
constexpr size_t kMessageIdBytes = 25;  // Mailgun's tokens have 50 characters.

WebhookMessage MessageWith(std::string content, uint64_t epoch) {
  const std::string digest = HmacSha256(format("{}", epoch), content);
  return {absl::BytesToHexString(digest.substr(0, kMessageIdBytes)), std::move(content)};
}

std::string StandardBatch(std::span<const admin::MailEvent> events) {
  JsonWriter json;
  json.BeginObject().Key("type").Text("mail.events");
  json.Key("timestamp").Time(TimeOfStamp(events.back().time()));
  json.Key("data").BeginArray();
  for (const admin::MailEvent& event : events) WriteEvent(event, json);
  return json.End().End().Take();
}

bool IsUuid(std::string_view text) {
  constexpr std::string_view kShape = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
  return std::equal(text.begin(), text.end(), kShape.begin(), kShape.end(), [](char c, char shape) {
    return shape == '-' ? c == '-' : HexDigitValue(c) >= 0;
  });
}

// listmonk blocks subscribers after bounces, so it hears only of those that are about them.
std::string_view ListmonkType(const admin::MailEvent& event) {
  if (event.type() == "complained") return "complaint";
  if (event.type() != "bounced") return {};
  if (event.bounce_class() == "unknown_user") return "hard";
  return event.bounce_class() == "full" ? "soft" : "";
}

std::string ListmonkBounce(const admin::MailEvent& event) {
  JsonWriter json;
  json.BeginObject().Key("email").Text(event.recipients(0));
  json.Key("type").Text(ListmonkType(event)).Key("source").Text("holdfast");
  if (IsUuid(event.campaign())) json.Key("campaign_uuid").Text(event.campaign());
  WriteEvent(event, json.Key("meta"));
  return json.End().Take();
}

}  // namespace

std::string NewWebhookSecret() {
  return format("{}{}", kWebhookSecretPrefix, Base64(RandomBytes(kSigningKeyBytes)));
}

std::vector<WebhookMessage> WebhookMessages(WebhookFormat kind, uint64_t epoch,
                                            std::span<const admin::MailEvent> events) {
  std::vector<WebhookMessage> messages;
  if (kind == WebhookFormat::kStandard) {
    if (!events.empty()) messages.push_back(MessageWith(StandardBatch(events), epoch));
    return messages;
  }
  for (const admin::MailEvent& event : events) {
    if (kind == WebhookFormat::kMailgun) {
      for (std::string& object : MailgunEvents(event)) {
        messages.push_back(MessageWith(std::move(object), epoch));
      }
    } else if (!ListmonkType(event).empty() && event.recipients_size() > 0) {
      messages.push_back(MessageWith(ListmonkBounce(event), epoch));
    }
  }
  return messages;
}

HttpsRequest SignWebhookMessage(WebhookFormat kind, const WebhookMessage& message,
                                const WebhookSecrets& secrets, absl::Time now) {
  const std::string timestamp = format("{}", absl::ToUnixSeconds(now));
  HttpsRequest request;
  request.body = message.content;
  // The empty field keeps curl from waiting for "100 Continue".
  request.headers = {"Content-Type: application/json", "Expect:"};
  if (kind == WebhookFormat::kStandard) {
    const std::string id = format("msg_{}", message.id);
    const std::string signed_text = format("{}.{}.{}", id, timestamp, message.content);
    std::string signatures;
    for (const std::string& secret : {secrets.signing, secrets.previous}) {
      if (secret.empty()) continue;
      signatures += format(" v1,{}", Base64(HmacSha256(SigningKeyOf(secret), signed_text)));
    }
    request.headers.push_back(format("webhook-id: {}", id));
    request.headers.push_back(format("webhook-timestamp: {}", timestamp));
    request.headers.push_back(format("webhook-signature:{}", signatures));
  } else if (kind == WebhookFormat::kMailgun) {
    const std::string signature =
        HmacSha256(secrets.signing, format("{}{}", timestamp, message.id));
    JsonWriter json;
    json.BeginObject().Key("signature").BeginObject();
    json.Key("timestamp").Text(timestamp).Key("token").Text(message.id);
    json.Key("signature").Text(absl::BytesToHexString(signature)).End();
    request.body = json.Key("event-data").Raw(message.content).End().Take();
  }
  const std::string& login =
      kind == WebhookFormat::kListmonk ? secrets.signing : secrets.basic_auth;
  if (!login.empty()) request.headers.push_back(format("Authorization: Basic {}", Base64(login)));
  return request;
}

bool RefusesWebhookMessage(WebhookFormat kind, int status) {
  // Mailgun documents 406 for this. listmonk answers 400 to an address that it considers invalid.
  return (kind == WebhookFormat::kMailgun && status == 406) ||
         (kind == WebhookFormat::kListmonk && status == 400);
}

}  // namespace holdfast::node
