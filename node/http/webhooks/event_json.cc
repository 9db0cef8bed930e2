#include "node/http/webhooks/event_json.h"

#include "node/inbound/api/json.h"

namespace holdfast::node {

absl::Time TimeOfStamp(const google::protobuf::Timestamp& time) {
  return absl::FromUnixSeconds(time.seconds()) + absl::Nanoseconds(time.nanos());
}

void WriteTags(const admin::MailEvent& event, JsonWriter& json) {
  json.BeginArray();
  for (const std::string& tag : event.tags()) json.Text(tag);
  json.End();
}

void WriteMetadata(const admin::MailEvent& event, JsonWriter& json) {
  // Text that is not JSON would make the whole request unreadable, and so block the webhook.
  JsonValue value;
  const bool is_object = !event.metadata().empty() && !ParseJson(event.metadata(), &value) &&
                         value.kind == JsonValue::Kind::kObject;
  json.Raw(is_object ? std::string_view(event.metadata()) : "{}");
}

void WriteEvent(const admin::MailEvent& event, JsonWriter& json) {
  json.BeginObject();
  json.Key("id").Text(event.id());
  json.Key("time").Time(TimeOfStamp(event.time()));
  json.Key("type").Text(event.type());
  json.Key("queue_id").Text(event.queue_id());
  json.Key("message_id").Text(event.message_id());
  json.Key("sender").Text(event.sender());
  json.Key("recipients").BeginArray();
  for (const std::string& recipient : event.recipients()) json.Text(recipient);
  json.End();
  json.Key("user").Text(event.user());
  json.Key("stream").Text(event.stream());
  json.Key("mailing").Text(event.mailing());
  json.Key("campaign").Text(event.campaign());
  WriteTags(event, json.Key("tags"));
  WriteMetadata(event, json.Key("metadata"));
  json.Key("remote").Text(event.remote());
  json.Key("code").Integer(event.code());
  json.Key("enhanced").Text(event.enhanced());
  json.Key("text").Text(event.text());
  json.Key("bounce_class").Text(event.bounce_class());
  json.Key("attempts").Integer(event.attempts());
  json.Key("late").Flag(event.late());
  json.Key("suppresses").Flag(event.suppresses());
  if (!event.url().empty()) json.Key("url").Text(event.url());
  if (event.has_next_attempt()) json.Key("next_attempt").Time(TimeOfStamp(event.next_attempt()));
  json.End();
}

}  // namespace holdfast::node
