// node/http/webhooks/set_aside_events.h
// The events that a webhook has passed over (webhook_window.h): their record, the warning about
// them, and sending one of them again.
//
// Threads: any that may wait.
// Limits:  a record names kSetAsideEventsMax events, and counts the earlier ones.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/status.h"
#include "node/common/problem.h"
#include "node/replication/records/record_store.h"
#include "proto/history.pb.h"
#include "proto/webhook.pb.h"

namespace holdfast::node {

class History;

inline constexpr std::string_view kSetAsideKind = "webhook-set-aside";
inline constexpr int kSetAsideEventsMax = 100;

admin::SetAsideEvents SetAsideEventsOf(const RecordSnapshot& records, std::string_view webhook);
void AddSetAsideEvent(const admin::MailEvent& event, std::string_view problem,
                      admin::SetAsideEvents& events);
// Applies `change` to the current record, and again if that is changed concurrently.
absl::Status ChangeSetAsideEvents(RecordStore& records, std::string_view webhook,
                                  const std::function<void(admin::SetAsideEvents&)>& change,
                                  const ChangeNote& note, absl::Time deadline);
// One for each webhook that has such events.
std::vector<Problem> SetAsideProblems(const RecordSnapshot& records);

// Posts the event from `history` to the webhook of `row`. kNotFound: there is no such event for
// this webhook. kFailedPrecondition: the receiver did not accept it.
absl::Status ResendEvent(RecordStore& records, const RecordRow& row, const History& history,
                         const std::string& event_id, const Clock& clock);

}  // namespace holdfast::node
