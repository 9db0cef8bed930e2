#include "node/runtime/history/event_reader.h"

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/text.h"
#include "node/runtime/history/event_feed.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr std::array kEventTypes = std::to_array<std::string_view>(
    {"accepted", "delivered", "deferred", "bounced", "expired", "suppressed", "removed", "held",
     "released", "complained", "unsubscribed", "unclassified", "missing"});
// Consumers that were written before these existed must not get them unasked.
constexpr std::array kNamedEventTypes = std::to_array<std::string_view>(
    {"action_began", "action_ended", "unreported", "evicted", "digest"});

bool IsNamedEventType(std::string_view type) {
  return std::count(kNamedEventTypes.begin(), kNamedEventTypes.end(), type) > 0;
}

constexpr absl::Duration kReaderCatchUpTimeout = absl::Seconds(1);

struct PagePosition {
  absl::Time since = absl::InfinitePast();
  EventFeed::Positions places;
};

// A feed that began at a time still needs that time for groups that it has not reached.
std::string PageCursor(absl::Time since, std::string_view feed_cursor) {
  const int64_t since_us = since == absl::InfinitePast() ? 0 : absl::ToUnixMicros(since);
  return absl::WebSafeBase64Escape(format("{};{}", since_us, feed_cursor));
}

absl::StatusOr<PagePosition> ReadPageCursor(const std::string& cursor) {
  PagePosition position;
  std::string text = cursor;
  int64_t since_us = 0;
  if (std::string plain; absl::WebSafeBase64Unescape(cursor, &plain)) {
    const size_t end = plain.find(';');
    if (end != std::string::npos && absl::SimpleAtoi(plain.substr(0, end), &since_us)) {
      text = plain.substr(end + 1);
    }
  }
  absl::StatusOr<EventFeed::Positions> places = EventFeed::ReadCursor(text);
  if (!places.ok()) {
    return absl::InvalidArgumentError("invalid cursor: use the cursor of the previous page");
  }
  if (since_us > 0) position.since = absl::FromUnixMicros(since_us);
  position.places = *std::move(places);
  return position;
}

absl::StatusOr<EventPage> ReadPage(EventFeed feed, absl::Time since, const Clock& clock,
                                   const EventQuery& query) {
  const absl::Duration until = clock.SinceBoot() + query.timeout;
  const size_t events_max = std::clamp<size_t>(query.events_max, 1, kEventPageMax);
  EventPage page;
  do {
    HOLDFAST_ASSIGN_OR_RETURN(std::vector<admin::MailEvent> events, feed.Next());
    page.more = !events.empty();
    for (admin::MailEvent& event : events) {
      if (!query.filter.Matches(event)) continue;
      const std::string cursor = std::move(*event.mutable_cursor());
      event.clear_cursor();
      page.events.push_back(std::move(event));
      if (page.events.size() < events_max) continue;
      page.cursor = PageCursor(since, cursor);
      return page;
    }
  } while (page.more && clock.SinceBoot() < until);
  page.cursor = PageCursor(since, EventFeed::CursorOf(feed.positions()));
  return page;
}

}  // namespace

bool EventFilter::Matches(const admin::MailEvent& event) const {
  if (event.type() == "missing") return true;
  const std::optional<queue::QueueId> id = queue::QueueId::Parse(event.queue_id());
  if ((id ? id->time() : absl::FromUnixSeconds(event.time().seconds())) < user_added) return false;
  if (types.empty() && IsNamedEventType(event.type())) return false;
  const auto has = [](const auto& list, const std::string& value) {
    return std::find(list.begin(), list.end(), value) != list.end();
  };
  const auto is_recipient = [this](const std::string& address) {
    return smtp::EqualsIgnoreCase(address, recipient);
  };
  return (!user || *user == event.user()) && (types.empty() || has(types, event.type())) &&
         (stream.empty() || stream == event.stream()) &&
         (mailing.empty() || mailing == event.mailing()) &&
         (tag.empty() || has(event.tags(), tag)) &&
         (recipient.empty() ||
          std::any_of(event.recipients().begin(), event.recipients().end(), is_recipient)) &&
         (!accept || accept(event));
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

absl::StatusOr<EventPage> ReadEvents(History* history, const Clock& clock,
                                     const EventQuery& query) {
  if (history == nullptr) {
    return absl::FailedPreconditionError("history is disabled on this node; use another node");
  }
  for (const std::string& type : query.filter.types) HOLDFAST_RETURN_IF_ERROR(CheckEventType(type));
  history->CatchUp(kReaderCatchUpTimeout);
  if (!query.after.empty()) {
    HOLDFAST_ASSIGN_OR_RETURN(PagePosition from, ReadPageCursor(query.after));
    return ReadPage(EventFeed(*history, std::move(from.places), from.since), from.since, clock,
                    query);
  }
  const absl::Time since =
      query.since == absl::InfinitePast() ? history->kept_since() : query.since;
  return ReadPage(EventFeed(*history, since), since, clock, query);
}

}  // namespace holdfast::node
