// queue/schedule/destination.h
// Destination is what a group's scheduler remembers of one destination: a window of its ready
// units, and what is under way there. How many attempts it and its next hops bear AttemptPermits
// knows, for all groups.
//
// The window has a *lane* for each sender domain and route (route_lookup.h), and lanes take turns.
// Units that a lane has no room for stay in the tables. The lane remembers their range, and reading
// continues behind them, so one sender's backlog hides no other mail.
//
// Each due unit is in a window, in flight, in the range of its lane, or at or after read_to().
//
// Threads:  owned by the apply context; pure.
// Lifetime: of the scheduler's map; a lane lives until Drop(), DropIdleLanes() or Clear().
#pragma once

#include <absl/time/time.h>

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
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

inline const ReadyUnit kBeforeAllUnits{INT64_MIN, {}};

struct Lane {
  struct Range {
    ReadyUnit first;
    ReadyUnit last;
  };

  std::string name;
  // One of those whose mail it has. Without a `route`, only its sender domain is set.
  std::shared_ptr<const Originator> originator;
  std::optional<Route> route;    // If routes depend on the originator; see Destination::RouteOf().
  bool has_all_senders = false;  // Of a route that is closed. It has no window.
  std::set<ReadyUnit> window;
  std::optional<Range> passed;  // Its units that may be in the tables alone.

  // Bookkeeping of the scheduler.
  bool waits = false;     // For a permit.
  uint64_t waits_in = 0;  // The round in which it got none, last.
  absl::Time closed_until = absl::InfinitePast();
  uint64_t closed_as_of = 0;  // AttemptPermits::backoffs_ended() then.

  void PassOver(const ReadyUnit& unit);
  bool is_empty() const { return window.empty() && !passed; }
};

class Destination {
 public:
  explicit Destination(const std::string& name) : key_(LimitKey::Destination(name)) {}

  const std::string& name() const { return key_.text(); }
  const LimitKey& key() const { return key_; }

  // The lanes, by name. None stays empty.
  using Lanes = std::map<std::string, Lane, std::less<>>;
  Lanes& lanes() { return lanes_; }
  // The name of the lane before the one with the earliest unit; empty if that is the first.
  std::string BeforeOldestLane() const;
  // For a lane without units in the window. Its range is read again.
  void Drop(const Lane& lane);
  // Drops those without units in the window. ReadAgain() reads their ranges again.
  void DropIdleLanes();

  // The window: the earliest ready units of each lane, none of which is in flight.
  void Insert(Lane& lane, const ReadyUnit& unit);  // It is not in the window.
  bool Remove(const UnitKey& key);                 // May drop its lane.
  ReadyUnit TakeFirst(Lane& lane);                 // Its window must not be empty.
  size_t Trim(size_t units_max);                   // Drops the latest; returns how many.
  size_t Trim(Lane& lane, size_t units_max);
  void Clear();  // Forgets all lanes and what has been read.
  size_t window_units() const { return due_of_.size(); }
  size_t filled_lanes() const { return filled_lanes_; }  // Those with units in the window.
  bool Contains(const UnitKey& key) const { return due_of_.contains(key); }

  // The tables may hold due units from read_to() on.
  bool more = false;
  absl::Time refilled = absl::InfinitePast();  // When a read last found no more.
  const ReadyUnit& read_to() const { return read_to_; }
  // The units from `from` to before `to` are about to be offered to their lanes.
  void OnRead(const ReadyUnit& from, const ReadyUnit& to);
  // Units that were read are left in the tables.
  bool HasPassed() const;
  // It is ready, and in no lane.
  void LeaveUnread(const ReadyUnit& unit) { read_to_ = std::min(read_to_, unit); }
  // Time has passed: units may have become due, and what was forgotten is to be read again.
  void ReadAgain(absl::Time now);
  absl::Time read_again;  // When that was called, or it became active.
  // Units become due until then, such as those of a node whose clock is ahead.
  absl::Time expects_until = absl::InfinitePast();

  void SetRoute(Route route);
  const Route& route() const { return route_; }  // Of all its mail.
  const Route& RouteOf(const Lane& lane) const { return lane.route ? *lane.route : route_; }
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
  std::string parked_for;                   // The sender domain whose turn it has there.
  std::list<Destination*>::iterator place;  // In the ring, that line, or the remembered ones.
  uint32_t granted_in_turn = 0;
  uint32_t overtaken = 0;  // At the head of its line, since its last grant.
  bool waits_for_permit = false;
  // The limit within its receiver that its only lane has waited for last.
  std::optional<LimitKey> waits_for_scope;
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

  void Erase(Lane& lane, std::set<ReadyUnit>::iterator unit);

  const LimitKey key_;
  Route route_;
  Lanes lanes_;
  std::map<UnitKey, Known> due_of_;  // The units of all windows by key.
  size_t filled_lanes_ = 0;
  ReadyUnit read_to_ = kBeforeAllUnits;
  std::optional<ReadyUnit> forgotten_;  // The first that belongs to a lane that was dropped.
  uint32_t in_flight_ = 0;
};

}  // namespace holdfast::queue
