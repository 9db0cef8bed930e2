#include "node/runtime/history/event_feed.h"

#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <charconv>

#include "base/text.h"
#include "node/runtime/history/covers.h"
#include "node/runtime/history/mail_events.h"

namespace holdfast::node {
namespace {

using google::protobuf::util::TimeUtil;

constexpr std::string_view kCursorBegin = "1:";
constexpr uint32_t kGroupsMax = 255;

std::string TimeText(absl::Time time) {
  return absl::FormatTime("%Y-%m-%d %H:%M:%S UTC", time, absl::UTCTimeZone());
}

template <typename Number>
bool TakeNumber(std::string_view& text, Number* number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *number);
  if (error != std::errc()) return false;
  text.remove_prefix(static_cast<size_t>(end - text.data()));
  return true;
}

// An ordinal after all events of an entry.
constexpr uint32_t kBehindAll = UINT32_MAX - 1;

admin::MailEvent Missing(std::string_view what, absl::Time from, absl::Time to) {
  admin::MailEvent event;
  event.set_id(format("{}-missing", what));
  event.set_type("missing");
  SetTime(to, event.mutable_time());
  event.set_text(from <= absl::UnixEpoch()
                     ? format("some events before {} are no longer available", TimeText(to))
                     : format("some events between {} and {} are not available", TimeText(from),
                              TimeText(to)));
  return event;
}

int64_t MicrosOf(const history::LoggedEvent& logged) {
  return TimeUtil::TimestampToMicroseconds(logged.event().time());
}

}  // namespace

EventFeed::Positions EventFeed::FromNow(const History& history) {
  Positions positions;
  for (const auto& [group, cover] : history.covers()) positions[group] = {cover.reached() + 1, 0};
  return positions;
}

std::string EventFeed::CursorOf(const Positions& positions) {
  std::string cursor(kCursorBegin);
  for (const auto& [group, position] : positions) {
    if (cursor.size() > kCursorBegin.size()) cursor += ',';
    cursor += format("{}-{}-{}", group.value(), position.index, position.ordinal);
  }
  return cursor;
}

absl::StatusOr<EventFeed::Positions> EventFeed::ReadCursor(std::string_view cursor) {
  const absl::Status wrong = absl::InvalidArgumentError(
      "invalid cursor: expected the `cursor` field of the last event that you received");
  if (!cursor.starts_with(kCursorBegin)) return wrong;
  cursor.remove_prefix(kCursorBegin.size());
  Positions positions;
  while (!cursor.empty()) {
    uint32_t group = 0;
    Position position;
    if (!positions.empty() && !cursor.starts_with(',')) return wrong;
    if (!positions.empty()) cursor.remove_prefix(1);
    if (!TakeNumber(cursor, &group) || !cursor.starts_with('-')) return wrong;
    cursor.remove_prefix(1);
    if (!TakeNumber(cursor, &position.index) || !cursor.starts_with('-')) return wrong;
    cursor.remove_prefix(1);
    const bool known = TakeNumber(cursor, &position.ordinal) && group > 0 && group <= kGroupsMax;
    if (!known || !positions.emplace(GroupId(group), position).second) return wrong;
  }
  return positions;
}

EventFeed::EventFeed(const History& history, absl::Time since)
    : history_(history), since_(since), too_early_(history.kept_since() > since) {
  for (const auto& [group, cover] : history.covers()) next_[group] = {};
}

void EventFeed::Miss(GroupId group, uint64_t last, absl::Time from, absl::Time to) {
  Group& reading = groups_[group];
  const uint64_t first = reading.read.index;
  reading.read = {last + 1, 0};
  if (to < since_) return;
  history::LoggedEvent& missing = reading.events.emplace_back();
  missing.set_index(last);
  missing.set_ordinal(kBehindAll);
  *missing.mutable_event() = Missing(format("{}-{}", group.value(), first), from, to);
}

bool EventFeed::WasDropped(uint64_t before, const Position& position) const {
  // A consumer that starts at a time does not want earlier events.
  if (since_ != absl::InfinitePast() && position == Position()) return false;
  return position.ordinal == 0 ? before >= position.index : before > position.index;
}

absl::Status EventFeed::Read(GroupId group, const history::GroupCover& cover) {
  Group& reading = groups_[group];
  Position& position = reading.read;
  const history::Gap* const gap = GapWithin(position.index, cover.reached(), cover);
  if (gap != nullptr && gap->first() <= position.index) {
    if (history_.IsLasting(group, *gap)) {
      Miss(group, gap->last(), absl::FromUnixMicros(gap->from_us()),
           absl::FromUnixMicros(gap->to_us()));
    }
    return absl::OkStatus();
  }
  const uint64_t last = gap == nullptr ? cover.reached() : gap->first() - 1;
  if (last < position.index) return absl::OkStatus();
  bool found_any = false;
  const auto take = [&](history::LoggedEvent logged) {
    if (!std::exchange(found_any, true) && WasDropped(logged.previous(), position)) {
      Miss(group, logged.previous(), absl::InfinitePast(), absl::FromUnixMicros(MicrosOf(logged)));
      return false;
    }
    if (logged.index() > last || reading.events.size() >= kReadAtOnce) return false;
    const bool is_new = logged.index() > position.index || logged.ordinal() >= position.ordinal;
    if (!is_new) return true;
    position = {logged.index(), logged.ordinal() + 1};
    if (absl::FromUnixMicros(MicrosOf(logged)) >= since_) {
      reading.events.push_back(std::move(logged));
    }
    return true;
  };
  HOLDFAST_RETURN_IF_ERROR(history_.store()->ReadLog(group, position.index, since_, take));
  if (!found_any && cover.last_event() <= last && WasDropped(cover.last_event(), position)) {
    Miss(group, cover.last_event(), absl::InfinitePast(), absl::FromUnixMicros(cover.reached_us()));
  }
  if (since_ != absl::InfinitePast() && reading.events.empty() && position.index <= last) {
    position = {last + 1, 0};
  }
  return absl::OkStatus();
}

absl::Status EventFeed::Fill(GroupId group, const history::GroupCover& cover) {
  Group& reading = groups_[group];
  for (Position before = {0, 0}; reading.events.empty() && reading.read != before;) {
    before = reading.read;
    HOLDFAST_RETURN_IF_ERROR(Read(group, cover));
  }
  if (since_ == absl::InfinitePast()) return absl::OkStatus();
  // The cursor passes the events before `since_`, so that whoever resumes need not read them.
  if (reading.events.empty()) {
    next_[group] = reading.read;
  } else if (const auto& first = reading.events.front(); first.ordinal() != kBehindAll) {
    next_[group] = {first.index(), first.ordinal()};
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<admin::MailEvent>> EventFeed::Next() {
  HOLDFAST_RETURN_IF_ERROR(history_.status());
  const HistoryStore::Covers covers = history_.covers();
  for (const auto& [group, cover] : covers) {
    const auto [reading, is_new] = groups_.try_emplace(group);
    if (is_new) reading->second.read = next_[group];
    HOLDFAST_RETURN_IF_ERROR(Fill(group, cover));
  }
  // Groups have no common order, so they are merged by time.
  std::vector<admin::MailEvent> events;
  if (std::exchange(too_early_, false)) {
    events.push_back(Missing("since", since_, history_.kept_since()));
    events.back().set_cursor(CursorOf(next_));
  }
  while (true) {
    auto first = groups_.end();
    for (auto one = groups_.begin(); one != groups_.end(); ++one) {
      if (one->second.events.empty()) continue;
      if (first == groups_.end() ||
          MicrosOf(one->second.events.front()) < MicrosOf(first->second.events.front())) {
        first = one;
      }
    }
    if (first == groups_.end()) break;
    history::LoggedEvent logged = std::move(first->second.events.front());
    first->second.events.pop_front();
    next_[first->first] = {logged.index(), logged.ordinal() + 1};
    events.push_back(std::move(*logged.mutable_event()));
    events.back().set_cursor(CursorOf(next_));
    // The group's unread events may be older than those that the others have in memory.
    const auto cover = covers.find(first->first);
    if (first->second.events.empty() && cover != covers.end()) {
      if (events.size() >= kReadAtOnce) break;
      HOLDFAST_RETURN_IF_ERROR(Fill(first->first, cover->second));
    }
  }
  return events;
}

}  // namespace holdfast::node
