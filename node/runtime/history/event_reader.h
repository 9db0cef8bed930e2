// node/runtime/history/event_reader.h
// ReadEvents returns one page of the events that match a query, for the HTTP API.
//
//   EventQuery query{.filter = {.user = "shop", .types = {"bounced"}}, .since = yesterday};
//   EventPage page = *ReadEvents(history, clock, query);
//   query.after = page.cursor;   // the next page, on any node
//
// Events come oldest first, each queue group's in log order. A "missing" event passes every filter.
//
// Threads: thread-safe. It blocks for at most EventQuery::timeout plus one read.
// Errors:  kInvalidArgument: a malformed cursor or an unknown type. kFailedPrecondition: history is
//          disabled on this node. kUnavailable: it is suspended.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/status.h"
#include "proto/history.pb.h"

namespace holdfast::node {

class History;

inline constexpr size_t kEventPageMax = 1000;

// An empty filter matches all events except opens, clicks, and those about automatic actions and
// dead letters, which `types` must name.
struct EventFilter {
  std::optional<std::string> user = std::nullopt;  // Only this user's mail.
  std::vector<std::string> types = {};
  std::string stream = {};
  std::string mailing = {};
  std::string recipient = {};  // Compared without letter case.
  std::string tag = {};
  std::function<bool(const admin::MailEvent&)> accept = nullptr;  // Any further condition.
  // When `user` was added. Older mail is that of a former user with the same name.
  absl::Time user_added = absl::InfinitePast();

  bool Matches(const admin::MailEvent& event) const;
};

struct EventQuery {
  EventFilter filter = {};
  // EventPage::cursor or MailEvent::cursor. It replaces `since`.
  std::string after = {};
  absl::Time since = absl::InfinitePast();  // By default, the oldest event that is kept.
  size_t events_max = 100;                  // At most kEventPageMax.
  absl::Duration timeout = absl::Seconds(10);
  // For clients that resume at the last timestamp: sorts by time across pages, without "missing"
  // events. An event that was recorded seconds after its time may still come late, but it comes,
  // even if its page then exceeds `events_max`.
  bool by_time = false;
};

struct EventPage {
  std::vector<admin::MailEvent> events;  // Without their `cursor`.
  // Continues after this page, even if it is empty. Only letters, digits, "-" and "_".
  std::string cursor;
  bool more = false;  // The page ended at `events_max` or at the timeout.
};

// `history` is null if it is disabled.
absl::StatusOr<EventPage> ReadEvents(History* history, const Clock& clock, const EventQuery& query);

}  // namespace holdfast::node
