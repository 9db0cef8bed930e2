// queue/schedule/scheduler_core.h
// The implementation of Scheduler for one subqueue: scheduler_core.cc tracks which destinations
// have work (leadership, events, the index of due destinations), scheduler_windows.cc reads their
// mail into lanes, scheduler_turns.cc gives each its turn, and scheduler_deadlines.cc finds mail
// that cannot wait for it.
// Threads: as Scheduler.
#pragma once

#include <absl/container/node_hash_map.h>
#include <absl/time/time.h>

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "queue/schedule/attempt_permits.h"
#include "queue/schedule/backoff.h"
#include "queue/schedule/destination.h"
#include "queue/schedule/in_flight.h"
#include "queue/schedule/line.h"
#include "queue/schedule/route_lookup.h"
#include "queue/schedule/scheduler.h"
#include "queue/schedule/scheduler_types.h"
#include "queue/state/events.h"
#include "queue/state/keys.h"
#include "queue/state/message_cache.h"
#include "queue/state/subqueue_rows.h"
#include "queue/state/tables.h"

namespace holdfast::queue {

class Scheduler::Core {
 public:
  // `next_attempt_id` is shared by the cores of a group, and outlives them.
  Core(const SchedulerOptions& options, const RouteLookup& route_lookup, AttemptPermits& permits,
       uint32_t asker, Subqueue subqueue, uint64_t& next_attempt_id)
      : options_(options),
        route_lookup_(route_lookup),
        permits_(permits),
        asker_(asker),
        subqueue_(std::move(subqueue)),
        stream_key_(LimitKey::Stream(subqueue_.stream)),
        next_attempt_id_(next_attempt_id),
        rng_(options.seed | 1) {}

  void OnLeader();
  void OnFollower();
  // Like OnFollower(), and frees the windows.
  void Stop();
  void OnDue(const UnitDue& event, absl::Time now);
  void OnGone(const UnitGone& event);
  void WakeDestination(const AttemptsAsked& asked);
  // False: the attempt is not in flight here.
  bool OnAttemptEnded(const AttemptEnded& ended);
  void OnConnectionFree(const AttemptEnded& ended);
  std::optional<uint32_t> TakeNextHop(const UnitKey& key, uint64_t attempt_id,
                                      const NextHopLimits& place);
  bool EnterReceiver(const UnitKey& key, uint64_t attempt_id, const std::string& id);
  // Returns at most `room` grants.
  std::vector<Grant> Tick(absl::Time now, const TablesReader& reader, bool sweep, size_t room);
  void OnPauses();
  void AskLimits(std::string_view name) {
    if (Destination* const destination = Find(name)) SetRoutes(*destination);
  }
  // Sets the limits that this core waits for, so that others do not wait for turns that it cannot
  // take.
  void WaitFor(std::map<LimitKey, uint32_t> places);
  void AddCounts(SchedulerCounts* counts) const;
  // Whether a whole sweep has left it without work.
  bool IsIdle() const {
    return active_ == 0 && in_flight_.empty() && wake_cursor_.empty() && !sweep_from_.empty();
  }
  size_t in_flight() const { return in_flight_.size(); }
  const Subqueue& subqueue() const { return subqueue_; }
  bool leading() const { return leading_; }

 private:
  enum class Turn { kGone, kIdle, kGranted };

  Destination* Find(std::string_view name);
  Destination& FindOrAdd(const std::string& name);
  // Updates the routes of the destination and its lanes from the policy and pauses.
  void SetRoutes(Destination& destination);
  // Without `originator`, the route common to all senders.
  Route RouteOf(const std::string& destination, const Originator* originator = nullptr) const;
  // Forgets all but the attempts in flight.
  void Reset();
  // Ends the backoffs of the routes and next hops of the units in `asked_`.
  void WakeAsked(const TablesReader& reader);

  // When an attempt may begin on that route: the end of a pause or backoff, or `now`.
  absl::Time BeginOf(const Destination& destination, const Route& route, absl::Time now) const {
    const absl::Time backoff_end = now + BackoffOf(destination.key(), route, permits_);
    return std::max(backoff_end,
                    route.limits.paused == nullptr ? now : route.limits.paused->MayBegin(now));
  }
  bool IsInBackoff(const Destination& destination) const {
    return BackoffOf(destination.key(), destination.route(), permits_) > absl::ZeroDuration();
  }
  // All rows are rescanned when that backoff ends. Backoffs are not tracked individually: with
  // thousands of them, one is always ending.
  void SweepAfter(absl::Time rest, absl::Time now);
  // Gives the destination a slot in the ring. If the ring is full and `may_take` is set, another
  // destination may have to yield its slot.
  bool Activate(const std::string& name, bool may_take);
  // The route's receiver or next hop, if it is in `full`; otherwise nullptr.
  static const LimitKey* FullHop(const Route& route, const std::map<LimitKey, uint32_t>& full);
  // The same for a destination, or the limit within the receiver that all its mail waits for.
  static const LimitKey* FullHop(const Destination& destination,
                                 const std::map<LimitKey, uint32_t>& full);
  // Whether one of them currently has no permit for this group.
  bool IsBehindFullHop(const Destination& destination) const {
    return FullHop(destination, waits_for_) != nullptr;
  }
  // Frees the ring slot of a destination that has had its turn or, unless `asking` (which may be
  // null) waits for a full next hop, of one that cannot proceed.
  bool FreeRingSlot(const Destination* asking);
  // Moves an active destination from the ring to the line of its next hop, or back.
  void Park(Destination& destination, const LimitKey& line, bool at_front);
  void Unpark(Destination& destination);
  template <typename Visit>
  void ForEachActive(const Visit& visit) const {
    for (Destination* const one : ring_) visit(*one);
    for (const auto& [next_hop, line] : parked_) {
      for (Destination* const one : line.places()) visit(*one);
    }
  }
  void Deactivate(Destination& destination);
  // Remembers (within bounds) or forgets a destination that is inactive and has no attempts.
  void Settle(Destination& destination);
  void StopRemembering(Destination& destination);

  void SweepWakes(absl::Time now, const TablesReader& reader, std::vector<Grant>* grants);
  std::string BeginSweep(absl::Time now);
  void EndSweep();
  // Whether a destination that a sweep passed over could get a permit of its next hop now.
  bool NeedsPassedOver() const;
  // Activates the destination of a due row, if it can proceed. False: the ring is full, and the
  // sweep stops at this row.
  bool SweepRow(const std::string& key, const std::string& name, absl::Time now,
                const TablesReader& reader, std::vector<Grant>* grants);
  // Fills the ring with destinations that a sweep passed over.
  void ActivatePassedOver(absl::Time now, const TablesReader& reader);

  // Windows.
  using OriginatorPtr = std::shared_ptr<const Originator>;
  OriginatorPtr OriginatorOf(const UnitKey& key, const TablesReader& reader) const;
  bool IsClosed(const Destination& destination, Lane& lane, absl::Time now) const;
  // Gives a due unit to its lane. `originator` is needed if routes depend on it. False: there is no
  // room for a further lane, and the unit stays unread.
  bool Offer(Destination& destination, const ReadyUnit& unit, std::string_view sender_domain,
             const OriginatorPtr& originator, absl::Time now);
  // The same without reading. A unit whose lane is unknown stays unread.
  void OfferKnown(Destination& destination, const ReadyUnit& unit, std::string_view sender_domain,
                  const OriginatorPtr& originator);
  Lane* FindOrAddLane(Destination& destination, std::string_view sender_domain,
                      const OriginatorPtr& originator, absl::Time now);
  // Whether the window has room for a unit, after lanes have given up what exceeds their share.
  bool MakeRoom(Destination& destination);
  // Offers some rows from `from` on, and counts them in `*reads`. False: a unit stayed unread.
  bool Read(Destination& destination, ReadyUnit from, absl::Time now, const TablesReader& reader,
            size_t* reads);
  // Reads on until the lane has units. Returns the lane, or nullptr if it has none.
  Lane* Refill(Destination& destination, Lane* lane, absl::Time now, const TablesReader& reader);
  // Reads some units that are in no lane yet. False: there are none, or no room or reads are left.
  bool ReadOn(Destination& destination, absl::Time now, const TablesReader& reader, size_t* reads);
  // Reads to the end of all backlogs, over several ticks, to find the mail of other senders.
  void ReadAhead(absl::Time now, const TablesReader& reader);
  // The next lane that has a unit and may proceed.
  Lane* NextLane(Destination& destination, absl::Time now, const TablesReader& reader);
  // Whether the lane has to wait for a limit other than the destination's.
  bool MustWait(Destination& destination, Lane& lane);
  void NoteClosed(Destination& destination, absl::Time now) const;

  void GrantExpired(Destination& destination, absl::Time now, const TablesReader& reader,
                    std::vector<Grant>* grants);
  struct Deadline {
    absl::Time time = absl::InfiniteFuture();
    std::string why;
    bool is_throttled = false;
  };
  // When the unit fails without an attempt, if its route stays blocked.
  Deadline DeadlineOf(const Destination& destination, const ReadyUnit& unit, int64_t expires_us,
                      absl::Time now, const TablesReader& reader) const;
  // Whether the route's receiver has throttled any mail.
  bool IsThrottled(const Route& route) const {
    return route.receiver != nullptr &&
           permits_.receivers().HasThrottled(route.receiver->receiver.id);
  }
  // The number of units that one read puts into a window: an equal share of the bound.
  size_t WindowShare() const {
    return std::clamp<size_t>(options_.window_units_max / std::max<size_t>(active_, 1), 1,
                              options_.window_units_per_destination_max);
  }
  // Whether so many destinations are active that their windows are smaller.
  bool IsCrowded() const { return WindowShare() < options_.window_units_per_destination_max; }
  size_t LaneShare(const Destination& destination, const Lane& lane) const {
    const size_t lanes = destination.filled_lanes() + (lane.window.empty() ? 1 : 0);
    return std::max<size_t>(WindowShare() / lanes, 1);
  }
  Turn TakeTurn(Destination& destination, absl::Time now, const TablesReader& reader,
                std::vector<Grant>* grants);
  // Takes the permits and grants the lane's first unit, or returns the limit that lacks one.
  const LimitKey* TryGrant(Destination& destination, Lane& lane, std::vector<Grant>* grants);
  // Records a refused permit. False: the destination's other lanes may still proceed.
  bool WaitAt(Destination& destination, Lane& lane, const LimitKey& lacking);
  void GrantInTurn(absl::Time now, const TablesReader& reader, std::vector<Grant>* grants);
  // Serves the line of each next hop, or of each scope, until that has no permit left.
  void GrantToParked(bool scopes, absl::Time now, const TablesReader& reader,
                     std::vector<Grant>* grants);
  // The first of the line, unless one just behind it can use a connection that has become free.
  Destination& NextInLine(const std::list<Destination*>& line) const;
  bool MayGoOn(const std::vector<Grant>& grants) const {
    return HasRoomFor(grants) && !stream_is_short_;
  }
  bool HasRoomFor(const std::vector<Grant>& grants) const { return grants.size() < room_; }
  // `permits` are those of the destination and its next hop. A grant without them needs no
  // connection.
  Grant MakeGrant(Destination& destination, const ReadyUnit& unit, const Route& route,
                  const PermitsTaken& permits);
  PermitsTaken TakePermits(const Destination& destination, const Lane& lane);
  // Reports the attempt's result, once, and releases its permits.
  void GiveBack(InFlight& attempt, const AttemptEnded& ended);
  KeyRange DueRange(const std::string& name, absl::Time now, const TablesReader& reader) const;

  const SchedulerOptions options_;
  const RouteLookup& route_lookup_;
  AttemptPermits& permits_;
  const uint32_t asker_;
  const Subqueue subqueue_;
  const LimitKey stream_key_;
  bool leading_ = false;
  // The last result of RouteLookup::DependsOnOriginator(): lanes have routes.
  bool by_originator_ = false;
  uint64_t& next_attempt_id_;
  uint64_t rng_;
  DestinationLimits stream_limits_;  // Only its rate counts.
  uint64_t backoffs_ended_ = 0;      // The last value read from AttemptPermits.
  uint64_t round_ = 0;               // Counts calls of GrantInTurn().
  // Counters for the current tick.
  size_t room_ = 0;
  bool stream_is_short_ = false;  // Its rate allows no further grant.
  int expiry_checks_ = 0;
  int slots_taken_ = 0;
  size_t reads_ = 0;  // See Read().
  // The first destination that found the read budget exhausted. The next tick begins with it.
  std::string resume_from_;
  // Units for which attempts were requested, and their destinations; if too many, all destinations.
  std::vector<std::pair<UnitKey, std::string>> asked_;
  // The destinations and next hops that lacked a permit in the last round, with the number of
  // attempts that would begin there; and the same for the current round.
  std::map<LimitKey, uint32_t> waits_for_;
  std::map<LimitKey, uint32_t> lacking_;
  // The sender domains that have waited for a limit within a receiver in this tick.
  std::set<std::string> throttled_senders_;
  absl::Time now_;                                              // Of the last tick.
  absl::node_hash_map<std::string, Destination> destinations_;  // Its order must have no effect.
  std::list<Destination*> ring_;        // Active destinations, in the order of service.
  std::list<Destination*> remembered_;  // Oldest first.
  // Active destinations that wait for a full next hop. A round visits only the first of each line.
  std::map<LimitKey, Line> parked_;
  size_t active_ = 0;  // In the ring and parked.
  std::map<UnitKey, InFlight> in_flight_;
  mutable MessageCache<const Originator> originators_;  // A message's sender and user never change.
  size_t window_units_ = 0;

  // The sweep of the index of due destinations. Skipping deleted rows takes time, and every message
  // deletes some, so a sweep begins where the previous one found its first row.
  std::string wake_cursor_;  // Empty: the sweep begins anew.
  std::string sweep_from_;   // Before it, the last sweep found only destinations in backoff.
  std::optional<std::string> sweep_first_;  // This sweep's first row that may be needed again.
  absl::Time sweep_began_ = absl::InfinitePast();
  absl::Time sweep_all_ = absl::InfinitePast();      // When a full sweep was requested.
  absl::Time sweep_routine_ = absl::InfinitePast();  // When one is due without a request.
  // The rows that this sweep passed over, because the ring was full and so was their next hop.
  size_t passed_over_ = 0;
  std::set<LimitKey> passed_hops_;
  std::string passed_from_;  // The first such row that has not been activated since, or empty.
  size_t swept_active_ = 0;  // The rows of this sweep whose destinations were active.
  bool displaced_ =
      false;  // In this sweep, a destination that is behind no full next hop has lost its slot.
  // The last full sweep read many rows in vain. They are read again only when they are needed.
  bool has_backlog_ = false;
  size_t backlog_active_ = 0;  // `active_` at that time.
  // No row of the index is due before this, so that an idle group reads nothing at most ticks.
  absl::Time first_wake_ = absl::InfinitePast();
};

}  // namespace holdfast::queue
