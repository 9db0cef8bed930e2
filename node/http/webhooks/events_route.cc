#include "node/http/webhooks/events_route.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>

#include <optional>
#include <utility>

#include "base/text.h"
#include "node/http/webhooks/event_json.h"
#include "node/objects/webhook_checks.h"
#include "node/runtime/history/event_reader.h"

namespace holdfast::node {

extern const char kEventsOpenApi[];

namespace {

constexpr absl::Duration kEventsReadTimeout = absl::Seconds(5);

// Returns what is wrong with the parameter, or nothing.
std::string ReadEventsParameter(const ApiField& field, EventQuery& query) {
  const std::string& value = field.value;
  EventFilter& filter = query.filter;
  if (field.name == "after") {
    query.after = value;
  } else if (field.name == "since") {
    std::string error;
    const bool valid = absl::ParseTime(absl::RFC3339_full, value, &query.since, &error) &&
                       query.since >= absl::UnixEpoch() && query.since != absl::InfiniteFuture();
    if (!valid) return "expected a time with a zone, such as 2026-12-17T09:00:00Z";
  } else if (field.name == "limit") {
    const bool valid = absl::SimpleAtoi(value, &query.events_max) && query.events_max > 0 &&
                       query.events_max <= kEventPageMax;
    if (!valid) return format("expected a number from 1 to {}", kEventPageMax);
  } else if (field.name == "types") {
    for (const absl::string_view type : absl::StrSplit(value, ',')) {
      const absl::Status known = CheckEventType(FromAbsl(type));
      if (!known.ok()) return std::string(Message(known));
      filter.types.emplace_back(FromAbsl(type));
    }
  } else if (field.name == "stream") {
    filter.stream = value;
  } else if (field.name == "mailing") {
    filter.mailing = value;
  } else if (field.name == "recipient") {
    filter.recipient = value;
  } else if (field.name == "tag") {
    filter.tag = value;
  } else {
    return "unknown parameter";
  }
  return {};
}

ApiResponse ListEvents(const ApiRequest& request, History* history, const Clock& clock) {
  EventQuery query;
  query.filter.user = request.user();
  query.filter.user_added = request.user_added;
  query.timeout = kEventsReadTimeout;
  for (const ApiField& field : request.query) {
    std::string problem = ReadEventsParameter(field, query);
    if (!problem.empty()) return InvalidField(field.name, std::move(problem));
  }
  const absl::StatusOr<EventPage> page = ReadEvents(history, clock, query);
  if (absl::IsInvalidArgument(page.status())) {
    return InvalidField("after", std::string(Message(page.status())));
  }
  if (!page.ok()) return ProblemOf(absl::UnavailableError(page.status().message()));
  JsonWriter json;
  json.BeginObject().Key("events").BeginArray();
  for (const admin::MailEvent& event : page->events) WriteEvent(event, json);
  json.End().Key("cursor").Text(page->cursor).Key("more").Flag(page->more);
  return ApiResponse::Json(200, json.End().Take());
}

}  // namespace

void AddEventsRoute(ApiRouter& router, History* history, const Clock& clock) {
  router.Add({.method = "GET",
              .path = "/v1/events",
              .scope = ApiScope::kEvents,
              .handler = [history, &clock](const ApiRequest& request) {
                return ListEvents(request, history, clock);
              }});
  router.Describe(kEventsOpenApi);
}

}  // namespace holdfast::node
