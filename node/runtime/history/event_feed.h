// node/runtime/history/event_feed.h
// EventFeed reads the events of all queue groups for one consumer, at least once, each group's in
// log order. Its cursor is valid on every node, even after the original node is gone. Events that
// are no longer available are reported by a "missing" event. It waits for gaps that a peer may
// still fill.
//
//   EventFeed feed(history, EventFeed::FromNow(history));
//   while (...) for (const admin::MailEvent& event : *feed.Next(500)) ...   // each has its cursor
//
// Threads:  thread-compatible. Lifetime: the history outlives it.
// Limits:   kReadAtOnce events of each group are in memory.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/runtime/history/history.h"

namespace holdfast::node {

class EventFeed {
 public:
  static constexpr size_t kReadAtOnce = 200;

  // The next position in a group's log.
  struct Position {
    uint64_t index = 1;
    uint32_t ordinal = 0;
    friend bool operator==(const Position&, const Position&) = default;
  };
  using Positions = std::map<GroupId, Position>;

  static Positions FromNow(const History& history);
  // kInvalidArgument: malformed cursor.
  static absl::StatusOr<Positions> ReadCursor(std::string_view cursor);
  static std::string CursorOf(const Positions& positions);

  // With `since`, it continues a feed that began at that time.
  EventFeed(const History& history, Positions positions, absl::Time since = absl::InfinitePast())
      : history_(history), since_(since), next_(std::move(positions)) {}
  // Reads all events since that time.
  EventFeed(const History& history, absl::Time since);

  // The next batch of events; empty if there are none for now.
  absl::StatusOr<std::vector<admin::MailEvent>> Next();
  // The position after all events that Next() has returned.
  const Positions& positions() const { return next_; }

 private:
  struct Group {
    Position read;  // The position after the last of `events`.
    std::deque<history::LoggedEvent> events;
  };

  absl::Status Read(GroupId group, const history::GroupCover& cover);
  // Reads until the group has events in memory, or none are available.
  absl::Status Fill(GroupId group, const history::GroupCover& cover);
  // Whether events from `position` on were pruned. `before` is the entry with events that precedes
  // the first remaining one.
  bool WasDropped(uint64_t before, const Position& position) const;
  // Reports the entries up to `last` as missing, and continues after them.
  void Miss(GroupId group, uint64_t last, absl::Time from, absl::Time to);

  const History& history_;
  const absl::Time since_ = absl::InfinitePast();
  bool too_early_ = false;  // `since_` precedes the history; not yet reported.
  Positions next_;          // After the last event that was returned.
  std::map<GroupId, Group> groups_;
};

}  // namespace holdfast::node
