// queue/schedule/destination.h
// Destination is what a group's scheduler remembers of one destination: a window of its ready
// units, and what is under way there. How many attempts it and its next hops bear AttemptPermits
// knows, for all groups.
//
// Where the way of mail depends on its sender (route_lookup.h), the window has *lanes*. A unit is
// first put into the lane without a name, and moved when its message has been looked at. What a
// lane that can't go on has no room for stays in the tables; the lane remembers from where on, and
// the reading goes on behind it. Where all mail goes one way, the lane without a name is the only
// one.
//
// Threads:  owned by the apply context; pure.
// Lifetime: of the scheduler's map; a lane lives until DropLanes() or Clear().
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "queue/schedule/route_lookup.h"
#include "queue/schedule/scheduler_types.h"
#include "queue/state/queue_types.h"

namespace holdfast::queue {

struct ReadyUnit {
  int64_t due_us = 0;
  UnitKey key;

  auto operator<=>(const ReadyUnit&) const = default;
};

struct Lane {
  std::string name;
  Originator originator;  // One of those whose mail it has: their ways are the same.
  Route route;            // Of a lane with a name; see Destination::RouteOf().
  std::set<ReadyUnit> window;
  // The earliest of its ready units that may be in the tables alone.
  std::optional<ReadyUnit> passed;

  // Bookkeeping of the scheduler.
  bool waits = false;     // For a permit.
  uint64_t waits_in = 0;  // The round in which it got none, last.
  absl::Time closed_until = absl::InfinitePast();
  uint64_t closed_as_of = 0;  // AttemptPermits::backoffs_ended() then.

  void PassOver(const ReadyUnit& unit) { passed = passed ? std::min(*passed, unit) : unit; }
};

class Destination {
 public:
  explicit Destination(const std::string& name) : key_(LimitKey::Destination(name)) {}

  const std::string& name() const { return key_.text(); }
  const LimitKey& key() const { return key_; }

  // The lanes, by name.
  std::map<std::string, Lane>& lanes() { return lanes_; }
  Lane& unsorted() { return lanes_[""]; }
  // Forgets those without units in the window; returns how many.
  size_t DropLanes();

  // The window: the earliest ready units known, none of which is in flight.
  bool Insert(const ReadyUnit& unit);  // Unsorted. False when it is in the window already.
  bool Remove(const UnitKey& key);
  ReadyUnit TakeFirst(Lane& lane);  // Its window must not be empty.
  void MoveFirst(Lane& lane);       // From the unsorted ones, which has some.
  size_t Trim(size_t units_max);    // Drops the latest; returns how many.
  size_t Trim(Lane& lane, size_t units_max);
  void Clear();  // Forgets all lanes and what has been read.
  size_t window_units() const { return due_of_.size(); }
  bool Contains(const UnitKey& key) const { return due_of_.contains(key); }
  // The latest due time of the unsorted ones.
  int64_t last_due_us() { return unsorted().window.empty() ? 0 : LastDue(unsorted()); }

  // The tables may hold ready units that nobody has read.
  bool more = false;
  absl::Time refilled = absl::InfinitePast();
  // All before this was read. nullopt: reading begins anew, as it does whenever nothing that was
  // read is left in the tables.
  std::optional<ReadyUnit> ReadTo() const;
  // From `from` (nullopt: from the first one) to before `to` all is in the window or in flight, or
  // was behind `to` before. `complete`: no unit is due behind it.
  void OnRead(const std::optional<ReadyUnit>& from, const ReadyUnit& to, bool complete);
  // Units that were read are left in the tables.
  bool HasPassed() const;
  // It became ready, and there is no room for it.
  void LeaveUnread(const ReadyUnit& unit);
  // Time has passed: units may have become due, and what was forgotten is to be read again.
  void ReadAgain();

  void SetRoute(Route route);
  const Route& route() const { return route_; }  // Of all its mail.
  const Route& RouteOf(const Lane& lane) const { return lane.name.empty() ? route_ : lane.route; }
  const DestinationLimits& limits() const { return route_.limits; }

  // How many more attempts could begin if all that matters is this group. Of those in flight only
  // the permits know which have a connection.
  uint32_t WantsMore() const { return WantsMore(window_units()); }
  uint32_t WantsMore(size_t units) const;
  void OnGrant();
  void OnEnd() { --in_flight_; }
  void CountInFlight() { ++in_flight_; }  // A grant that needs no connection.
  uint32_t in_flight() const { return in_flight_; }
  // Connections are the permits' affair. For each that it may have, one attempt uses it, one waits
  // behind that, and what came of two more is being recorded.
  bool HasRoom() const { return in_flight_ < uint64_t{4} * limits().concurrency_max; }

  // Bookkeeping of the scheduler.
  bool active = false;
  bool remembered = false;
  // The next hop in whose line it waits, if it is active but not in the ring.
  std::optional<LimitKey> parked_at;
  std::list<Destination*>::iterator place;  // In the ring, that line, or the remembered ones.
  uint32_t granted_in_turn = 0;
  uint32_t overtaken = 0;  // At the head of its line, since its last grant.
  bool waits_for_permit = false;
  std::string served;  // The lane that had its turn last.
  // All lanes that it had were closed until then, as of AttemptPermits::backoffs_ended().
  absl::Time closed_until = absl::InfinitePast();
  uint64_t closed_as_of = 0;
  // While it rests: when to look for units past their expiry.
  absl::Time next_expiry_check = absl::InfinitePast();

 private:
  struct Known {
    int64_t due_us = 0;
    Lane* lane = nullptr;
  };

  static int64_t LastDue(const Lane& lane) { return lane.window.rbegin()->due_us; }

  const LimitKey key_;
  Route route_;
  std::map<std::string, Lane> lanes_;
  std::map<UnitKey, Known> due_of_;  // The units of all windows by key.
  std::optional<ReadyUnit> read_to_;
  std::optional<ReadyUnit> forgotten_;  // The first that belongs to a lane that was dropped.
  uint32_t in_flight_ = 0;
};

}  // namespace holdfast::queue
