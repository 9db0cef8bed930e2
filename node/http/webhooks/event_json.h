// node/http/webhooks/event_json.h
// A mail event as applications get it from webhooks and from GET /v1/events; openapi.json describes
// it. The names are those of `holdfast events`, but facts about nodes and operators are left out.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include "node/inbound/api/json_writer.h"
#include "proto/history.pb.h"

namespace holdfast::node {

void WriteEvent(const admin::MailEvent& event, JsonWriter& json);

// Parts that other formats share.
void WriteTags(const admin::MailEvent& event, JsonWriter& json);
// An empty object if the event has none.
void WriteMetadata(const admin::MailEvent& event, JsonWriter& json);
absl::Time TimeOfStamp(const google::protobuf::Timestamp& time);

}  // namespace holdfast::node
