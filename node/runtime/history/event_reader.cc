#include "node/runtime/history/event_reader.h"

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>
#include <fmt/ranges.h>
#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <array>
#include <tuple>
#include <utility>

#include "base/text.h"
#include "node/objects/webhook_checks.h"
#include "node/runtime/history/event_feed.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kReaderCatchUpTimeout = absl::Seconds(1);

// Sorting by time reads this far beyond a page.
constexpr int64_t kLookaheadMicros = 5'000'000;
constexpr size_t kLookaheadEventsMax = 5000;

// An event's time in microseconds, and the three numbers of its id: group, index and ordinal.
using TimeKey = std::array<int64_t, 4>;

struct PagePosition {
  absl::Time since = absl::InfinitePast();
  EventFeed::Positions places;
  // Sorted pages have returned the events before `sorted_to` whose key is at most `last`.
  EventFeed::Positions sorted_to;
  TimeKey last = {};
};

bool ReadTimeKey(const std::string& text, TimeKey* key) {
  const std::vector<absl::string_view> numbers = absl::StrSplit(text, '-');
  return std::equal(numbers.begin(), numbers.end(), key->begin(), key->end(),
                    [](absl::string_view one, int64_t& to) { return absl::SimpleAtoi(one, &to); });
}

bool IsBefore(GroupId group, const EventFeed::Position& place, const EventFeed::Positions& ends) {
  const auto end = ends.find(group);
  return end != ends.end() &&
         std::tie(place.index, place.ordinal) < std::tie(end->second.index, end->second.ordinal);
}

// `cursor` comes from a feed.
bool HasReached(const std::string& cursor, const EventFeed::Positions& ends) {
  const EventFeed::Positions places = *EventFeed::ReadCursor(cursor);
  return std::none_of(places.begin(), places.end(),
                      [&ends](const auto& one) { return IsBefore(one.first, one.second, ends); });
}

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
  const std::vector<std::string> parts = absl::StrSplit(text, ';');
  absl::StatusOr<EventFeed::Positions> places = EventFeed::ReadCursor(parts.front());
  const auto sorted_to = EventFeed::ReadCursor(parts.back());
  const bool sorted = parts.size() == 3 && ReadTimeKey(parts[1], &position.last) && sorted_to.ok();
  if (sorted) position.sorted_to = *sorted_to;
  if (!places.ok() || (parts.size() > 1 && !sorted)) {
    return absl::InvalidArgumentError("invalid cursor: use the cursor of the previous page");
  }
  if (since_us > 0) position.since = absl::FromUnixMicros(since_us);
  position.places = *std::move(places);
  return position;
}

// Collects a page in the order of time, from the events of a feed.
class SortedPage {
 public:
  SortedPage(PagePosition from, const EventQuery& query)
      : from_(std::move(from)),
        query_(query),
        events_max_(std::clamp<size_t>(query.events_max, 1, kEventPageMax)),
        cursor_(EventFeed::CursorOf(from_.places)) {}

  absl::StatusOr<EventPage> Read(EventFeed feed, const Clock& clock) {
    const absl::Duration until = clock.SinceBoot() + query_.timeout;
    bool more = true;
    while (more && clock.SinceBoot() < until) {
      HOLDFAST_ASSIGN_OR_RETURN(std::vector<admin::MailEvent> events, feed.Next());
      more = !events.empty();
      for (admin::MailEvent& event : events) {
        if (!Take(std::move(event)) && HasReached(cursor_, from_.sorted_to)) return Finish(true);
      }
    }
    cursor_ = EventFeed::CursorOf(feed.positions());
    // This node is behind the one that made the last page.
    if (!HasReached(cursor_, from_.sorted_to)) return EventPage{{}, query_.after, more};
    return Finish(more);
  }

 private:
  struct Candidate {
    TimeKey key = {};
    std::string cursor_before;
    admin::MailEvent event;

    GroupId group() const { return GroupId(static_cast<uint32_t>(key[1])); }
    EventFeed::Position place() const {
      return {static_cast<uint64_t>(key[2]), static_cast<uint32_t>(key[3])};
    }
  };

  // False once it has read far enough.
  bool Take(admin::MailEvent event) {
    const int64_t us = google::protobuf::util::TimeUtil::TimestampToMicroseconds(event.time());
    const bool is_full = candidates_.size() >= events_max_;
    Candidate one;
    one.cursor_before = std::exchange(cursor_, event.cursor());
    if (query_.filter.Matches(event) && ReadTimeKey(format("{}-{}", us, event.id()), &one.key) &&
        (one.key > from_.last || !IsBefore(one.group(), one.place(), from_.sorted_to))) {
      if (!is_full) newest_us_ = std::max(newest_us_, us);
      event.clear_cursor();
      one.event = std::move(event);
      candidates_.push_back(std::move(one));
    }
    return !is_full || (++lookahead_ < kLookaheadEventsMax && us <= newest_us_ + kLookaheadMicros);
  }

  EventPage Finish(bool more) {
    EventPage page;
    std::map<TimeKey, Candidate*> by_time;
    for (Candidate& one : candidates_) by_time[one.key] = &one;
    for (const auto& [key, one] : by_time) {
      if (page.events.size() >= events_max_ && key > from_.last) break;
      from_.last = std::max(from_.last, key);
      page.events.push_back(std::move(one->event));
      if (IsBefore(one->group(), one->place(), from_.sorted_to)) continue;
      from_.sorted_to[one->group()] = {one->place().index, one->place().ordinal + 1};
    }
    const auto rest = std::find_if(candidates_.begin(), candidates_.end(),
                                   [this](const Candidate& one) { return one.key > from_.last; });
    page.more = more || rest != candidates_.end();
    std::string cursor = rest == candidates_.end() ? cursor_ : rest->cursor_before;
    if (!HasReached(cursor, from_.sorted_to)) {
      cursor += format(";{};{}", fmt::join(from_.last, "-"), EventFeed::CursorOf(from_.sorted_to));
    }
    page.cursor = PageCursor(from_.since, cursor);
    return page;
  }

  PagePosition from_;
  const EventQuery& query_;
  const size_t events_max_;
  std::string cursor_;                 // After the last event that was taken.
  std::vector<Candidate> candidates_;  // In the feed's order.
  int64_t newest_us_ = 0;              // Of the first `events_max_` candidates.
  size_t lookahead_ = 0;
};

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

absl::StatusOr<EventPage> ReadEvents(History* history, const Clock& clock,
                                     const EventQuery& query) {
  if (history == nullptr) {
    return absl::FailedPreconditionError("history is disabled on this node; use another node");
  }
  for (const std::string& type : query.filter.types) HOLDFAST_RETURN_IF_ERROR(CheckEventType(type));
  history->CatchUp(kReaderCatchUpTimeout);
  PagePosition from;
  from.since = query.since == absl::InfinitePast() ? history->kept_since() : query.since;
  if (!query.after.empty()) {
    HOLDFAST_ASSIGN_OR_RETURN(from, ReadPageCursor(query.after));
  }
  EventFeed feed = query.after.empty() ? EventFeed(*history, from.since)
                                       : EventFeed(*history, from.places, from.since);
  if (!query.by_time) return ReadPage(std::move(feed), from.since, clock, query);
  from.places = feed.positions();
  return SortedPage(std::move(from), query).Read(std::move(feed), clock);
}

}  // namespace holdfast::node
