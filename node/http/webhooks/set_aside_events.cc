#include "node/http/webhooks/set_aside_events.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <utility>

#include "base/awaited.h"
#include "node/http/webhooks/webhook_records.h"
#include "node/http/webhooks/webhook_request.h"
#include "node/runtime/history/event_feed.h"

namespace holdfast::node {
namespace {

constexpr int kSetAsideChangeTriesMax = 5;

// An id is "GROUP-INDEX-ORDINAL", which is also its position in the history.
absl::StatusOr<admin::MailEvent> FindEvent(const History& history, const std::string& id) {
  const std::vector<std::string> parts = absl::StrSplit(id, '-');
  uint32_t group = 0;
  EventFeed::Position position;
  if (parts.size() != 3 || !absl::SimpleAtoi(parts[0], &group) ||
      !absl::SimpleAtoi(parts[1], &position.index) ||
      !absl::SimpleAtoi(parts[2], &position.ordinal)) {
    return absl::InvalidArgumentError("invalid event id: expected one such as 3-1042-0");
  }
  EventFeed::Positions positions = EventFeed::FromNow(history);
  positions[GroupId{group}] = position;
  HOLDFAST_ASSIGN_OR_RETURN(std::vector<admin::MailEvent> events,
                            EventFeed(history, std::move(positions)).Next());
  const auto found = std::ranges::find(events, id, &admin::MailEvent::id);
  if (found != events.end()) return std::move(*found);
  return MakeStatus(absl::StatusCode::kNotFound,
                    "this node's history has no event {}; try another node", id);
}

}  // namespace

admin::SetAsideEvents SetAsideEventsOf(const RecordSnapshot& records, std::string_view webhook) {
  admin::SetAsideEvents events;
  const RecordRow* const row = records.Find(kSetAsideKind, webhook);
  if (row != nullptr && !events.ParseFromString(RecordStore::OpenPart(*row))) events.Clear();
  return events;
}

void AddSetAsideEvent(const admin::MailEvent& event, std::string_view problem,
                      admin::SetAsideEvents& events) {
  // After a failover, or for a second recipient.
  if (std::ranges::contains(events.events(), event.id(), &admin::SetAsideEvents::Event::id)) return;
  admin::SetAsideEvents::Event& added = *events.add_events();
  added.set_id(event.id());
  added.set_type(event.type());
  added.set_queue_id(event.queue_id());
  *added.mutable_time() = event.time();
  added.set_problem(std::string(problem));
  if (events.events_size() <= kSetAsideEventsMax) return;
  const int64_t oldest = events.events(0).time().seconds();
  if (events.earlier() == 0 || oldest < events.earlier_since().seconds()) {
    events.mutable_earlier_since()->set_seconds(oldest);
  }
  events.set_earlier(events.earlier() + 1);
  events.mutable_events()->DeleteSubrange(0, 1);
}

absl::Status ChangeSetAsideEvents(RecordStore& records, std::string_view webhook,
                                  const std::function<void(admin::SetAsideEvents&)>& change,
                                  const ChangeNote& note, absl::Time deadline) {
  absl::Status status = absl::AbortedError("");
  for (int i = 0; i < kSetAsideChangeTriesMax && absl::IsAborted(status); ++i) {
    RecordEdit edit = records.EditOf(kSetAsideKind, webhook);
    admin::SetAsideEvents events = SetAsideEventsOf(*records.Current(), webhook);
    const std::string before = events.SerializeAsString();
    change(events);
    edit.open = events.SerializeAsString();
    if (edit.open == before) return absl::OkStatus();
    edit.remove = edit.open.empty();
    status = records.Change({std::move(edit)}, note, deadline);
  }
  return status;
}

std::vector<Problem> SetAsideProblems(const RecordSnapshot& records) {
  std::vector<Problem> problems;
  for (const RecordRow& row : records.All(kSetAsideKind)) {
    if (records.Find(kWebhookKind, row.name) == nullptr) continue;
    const admin::SetAsideEvents events = SetAsideEventsOf(records, row.name);
    const uint64_t count = events.earlier() + static_cast<uint64_t>(events.events_size());
    problems.push_back(
        {Problem::kEventsSetAside,
         row.name,
         format("webhook {} has set aside {} event{} that its receiver refuses; fix the handler",
                row.name, count, count == 1 ? "" : "s"),
         {"webhook resend", {row.name}},
         ", and then run "});
  }
  return problems;
}

absl::Status ResendEvent(RecordStore& records, const RecordRow& row, const History& history,
                         const std::string& event_id, const Clock& clock) {
  const admin::WebhookRecord webhook = WebhookOf(row);
  HOLDFAST_ASSIGN_OR_RETURN(const admin::MailEvent event, FindEvent(history, event_id));
  const std::vector<WebhookMessage> messages =
      WebhookMessages(FormatOf(webhook), webhook.epoch(), {&event, 1});
  if (messages.empty() || !FilterOf(webhook).Matches(event)) {
    return MakeStatus(absl::StatusCode::kNotFound, "webhook {} does not take event {}", row.name,
                      event_id);
  }
  HOLDFAST_ASSIGN_OR_RETURN(const WebhookSecrets secrets, SecretsOfWebhook(records, row));
  for (const WebhookMessage& message : messages) {
    const Awaited<absl::StatusOr<HttpsAnswer>> answer;
    HttpsClient https;
    https.Fetch(WebhookPost(webhook, message, secrets, clock.Now()), answer.Callback());
    const absl::Status status = WebhookFailureOf(answer.Wait());
    if (status.ok()) continue;
    if (absl::IsDeadlineExceeded(status)) {
      return MakeStatus(absl::StatusCode::kDeadlineExceeded,
                        "it is not known whether event {} was accepted: {}", event_id,
                        Message(status));
    }
    return MakeStatus(absl::StatusCode::kFailedPrecondition, "event {} was not accepted: {}",
                      event_id, Message(status));
  }
  return absl::OkStatus();
}

}  // namespace holdfast::node
