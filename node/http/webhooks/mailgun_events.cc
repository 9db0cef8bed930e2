#include "node/http/webhooks/mailgun_events.h"

#include "base/text.h"
#include "node/http/webhooks/event_json.h"
#include "node/inbound/streams/provider_options.h"
#include "queue/state/mailings.h"

namespace holdfast::node {
namespace {

// Mailgun's codes for an address on its bounce list, and for a message that is too old. Ghost
// disables a member's address after the first.
constexpr int kMailgunSuppressedCode = 605;
constexpr int kMailgunExpiredCode = 602;
// Mailgun reports a message in test mode as delivered, with this code.
constexpr int kMailgunTestModeCode = 650;

bool IsTestModeEvent(const admin::MailEvent& event) {
  return event.type() == "suppressed" && event.text() == kTestModeReason;
}

// Clients match events by the id that the send call returned, which for a batch names the mailing.
std::string AnsweredId(const admin::MailEvent& event, std::string_view message_id) {
  const std::optional<queue::QueueId> mailing = queue::QueueId::Parse(event.mailing());
  const size_t at = message_id.rfind('@');
  if (!mailing || queue::IsCampaign(*mailing) || at == message_id.npos)
    return std::string(message_id);
  return format("{}{}", event.mailing(), message_id.substr(at));
}

std::string_view MailgunReason(const admin::MailEvent& event) {
  if (event.type() == "expired") return "old";
  if (event.type() == "suppressed") {
    if (event.text().contains("unsubscribe")) return "suppress-unsubscribe";
    if (event.text().contains("complain")) return "suppress-complaint";
    return "suppress-bounce";
  }
  if (event.bounce_class() == "unknown_user") return "bounce";
  return event.bounce_class() == "blocked" ? "espblock" : "generic";
}

int64_t MailgunCode(const admin::MailEvent& event) {
  if (event.type() == "expired") return kMailgunExpiredCode;
  if (IsTestModeEvent(event)) return kMailgunTestModeCode;
  if (event.type() != "suppressed") return event.code();
  const std::string_view reason = MailgunReason(event);
  // 606 and 607 stand for its lists of unsubscribes and complaints.
  if (reason == "suppress-unsubscribe") return kMailgunSuppressedCode + 1;
  return reason == "suppress-complaint" ? kMailgunSuppressedCode + 2 : kMailgunSuppressedCode;
}

void WriteDeliveryStatus(const admin::MailEvent& event, JsonWriter& json) {
  json.BeginObject();
  json.Key("code").Integer(MailgunCode(event));
  json.Key("enhanced-code").Text(event.enhanced());
  json.Key("message").Text(event.text());
  json.Key("description").Text("");
  json.Key("attempt-no").Integer(event.attempts());
  json.Key("mx-host").Text(std::string_view(event.remote()).substr(0, event.remote().find(' ')));
  json.Key("tls").Flag(!event.tls().empty());
  json.End();
}

std::string MailgunEvent(const admin::MailEvent& event, std::string_view name, int position) {
  const std::string& recipient = event.recipients(position);
  const bool failed = name == "failed";
  const bool temporary = event.type() == "deferred";
  std::string_view message_id = event.message_id();
  if (message_id.starts_with('<') && message_id.ends_with('>')) {
    message_id = message_id.substr(1, message_id.size() - 2);
  }
  JsonWriter json;
  json.BeginObject();
  json.Key("event").Text(name);
  json.Key("id").Text(position == 0 ? event.id() : format("{}-{}", event.id(), position));
  json.Key("timestamp")
      .Raw(format("{}.{:06}", event.time().seconds(), event.time().nanos() / 1000));
  json.Key("log-level")
      .Text(temporary || name == "complained" ? "warn"
            : failed                          ? "error"
                                              : "info");
  json.Key("recipient").Text(recipient);
  json.Key("recipient-domain").Text(std::string_view(recipient).substr(recipient.rfind('@') + 1));
  WriteTags(event, json.Key("tags"));
  WriteMetadata(event, json.Key("user-variables"));
  json.Key("campaigns").BeginArray().End();
  json.Key("flags").BeginObject().Key("is-delayed-bounce").Flag(event.late()).End();
  json.Key("envelope").BeginObject().Key("sender").Text(event.sender());
  json.Key("targets").Text(recipient).Key("transport").Text("smtp").End();
  json.Key("message").BeginObject().Key("headers").BeginObject();
  json.Key("message-id").Text(AnsweredId(event, message_id)).Key("to").Text(recipient);
  json.Key("x-sent-message-id").Text(message_id).End().End();
  if (name == "clicked") json.Key("url").Text(event.url());
  if (name == "clicked" || name == "opened") {
    // Consumers read these members. Nothing about the client is stored.
    json.Key("ip").Text("").Key("geolocation").BeginObject();
    for (const char* key : {"country", "region", "city"}) json.Key(key).Text("Unknown");
    json.End().Key("client-info").BeginObject();
    for (const char* key : {"client-name", "client-os", "client-type", "device-type"}) {
      json.Key(key).Text("unknown");
    }
    json.Key("user-agent").Text("").End();
  }
  if (failed) {
    json.Key("severity").Text(temporary ? "temporary" : "permanent");
    json.Key("reason").Text(MailgunReason(event));
  }
  if (failed || name == "delivered") WriteDeliveryStatus(event, json.Key("delivery-status"));
  return json.End().Take();
}

}  // namespace

std::string_view MailgunEventName(const admin::MailEvent& event) {
  if (IsTestModeEvent(event)) return "delivered";
  const std::string& type = event.type();
  for (const std::string_view same :
       {"accepted", "delivered", "complained", "unsubscribed", "opened", "clicked"}) {
    if (type == same) return same;
  }
  const bool failed =
      type == "deferred" || type == "bounced" || type == "expired" || type == "suppressed";
  return failed ? "failed" : "";
}

std::vector<std::string> MailgunEvents(const admin::MailEvent& event) {
  std::vector<std::string> objects;
  const std::string_view name = MailgunEventName(event);
  for (int i = 0; !name.empty() && i < event.recipients_size(); ++i) {
    objects.push_back(MailgunEvent(event, name, i));
  }
  return objects;
}

}  // namespace holdfast::node
