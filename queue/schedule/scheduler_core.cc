// Tracks which destinations have work, from events and from the index of due destinations.
#include "queue/schedule/scheduler_core.h"

#include <algorithm>
#include <utility>

namespace holdfast::queue {
namespace {

// Ring entries examined to find one that can yield its slot.
constexpr int kYieldersLookedAt = 16;
// The most slots taken from other destinations per tick, when each newly active destination has to
// read its mail to find out that it must wait.
constexpr int kSlotsTakenPerTick = 20;
// All due mail of a destination was in flight at its last check, at most this long ago.
constexpr absl::Duration kLookAgain = absl::Seconds(5);
// Rows normally enter the index of due destinations at most this long after their due time. A full
// sweep finds the exceptions.
constexpr absl::Duration kRowsLate = absl::Seconds(1);
constexpr absl::Duration kSweepAllAtLeast = absl::Seconds(5);
// With a backlog, the interval between full sweeps grows with its rows.
constexpr size_t kBacklogRowsMin = 50;
constexpr absl::Duration kSweepIntervalPerRow = absl::Milliseconds(5);
constexpr absl::Duration kSweepIntervalMax = absl::Minutes(1);
// If attempts are requested for more units than this, all backoffs end.
constexpr size_t kAskedMax = 1000;

// The time of the first wake row from this key on. InfiniteFuture: there is none.
absl::Time FirstWakeFrom(const Subqueue& subqueue, const std::string& from,
                         const TablesReader& reader) {
  absl::Time first = absl::InfiniteFuture();
  const std::string to = WakeRange(subqueue).to;
  reader.Scan(from, to, 1, [&](std::string_view key, std::string_view) {
    const std::optional<WakeParts> wake = DecodeWakeKey(subqueue, key);
    first = wake ? absl::FromUnixMicros(wake->wake_us) : absl::InfinitePast();
    return false;
  });
  return first;
}

struct WakeRows {
  std::vector<std::pair<std::string, std::string>> due;  // Key, destination.
  std::string next;                                      // Empty: no due row follows.
};

// The key behind the wake rows that are due, including those of the current microsecond.
std::string EndOfDue(const Subqueue& subqueue, absl::Time now) {
  return WakeKey(subqueue, absl::ToUnixMicros(now) + 1, "");
}

WakeRows ReadDueWakes(const Subqueue& subqueue, const std::string& from, absl::Time now,
                      size_t rows_max, const TablesReader& reader) {
  WakeRows rows;
  const ScanEnd end = reader.Scan(from, EndOfDue(subqueue, now), rows_max,
                                  [&](std::string_view key, std::string_view) {
                                    if (auto wake = DecodeWakeKey(subqueue, key))
                                      rows.due.emplace_back(key, std::move(wake->destination));
                                    return true;
                                  });
  if (!end.complete && !rows.due.empty()) rows.next = rows.due.back().first + '\0';
  return rows;
}

// Small and good enough for jitter (xorshift64*); equal seeds give equal sequences.
uint64_t NextRandomBits(uint64_t* state) {
  *state ^= *state >> 12;
  *state ^= *state << 25;
  *state ^= *state >> 27;
  return *state * 0x2545F4914F6CDD1Dull;
}
// A next hop with this many connections is busy enough for one of them to be free soon.
constexpr uint32_t kOpenConnectionsToShare = 8;

}  // namespace

Destination* Scheduler::Core::Find(std::string_view name) {
  auto found = destinations_.find(absl::string_view(name.data(), name.size()));
  return found == destinations_.end() ? nullptr : &found->second;
}

Destination& Scheduler::Core::FindOrAdd(const std::string& name) {
  return destinations_.try_emplace(name, name).first->second;
}

Route Scheduler::Core::RouteOf(const std::string& destination, const Originator* originator) const {
  Route route = originator == nullptr ? route_lookup_.Of(destination)
                                      : route_lookup_.Of(destination, *originator);
  if (!subqueue_.is_default()) route_lookup_.AddStreamRules(subqueue_.stream, destination, &route);
  return route;
}

void Scheduler::Core::SetRoutes(Destination& destination) {
  Unpark(destination);
  destination.SetRoute(RouteOf(destination.name()));
  for (auto& [name, lane] : destination.lanes()) {
    if (lane.route) lane.route = RouteOf(destination.name(), lane.originator.get());
  }
}

void Scheduler::Core::OnLeader() {
  leading_ = true;
  by_originator_ = route_lookup_.DependsOnOriginator();
  if (!subqueue_.is_default()) stream_limits_ = route_lookup_.StreamLimits(subqueue_.stream);
  Reset();
}

void Scheduler::Core::Stop() {
  leading_ = false;
  WaitFor({});
  Reset();
}

void Scheduler::Core::Reset() {
  ring_.clear();
  parked_.clear();
  active_ = 0;
  has_backlog_ = false;
  sweep_from_.clear();
  remembered_.clear();
  destinations_.clear();
  window_units_ = 0;
  wake_cursor_.clear();
  sweep_all_ = absl::InfinitePast();
  for (auto& [key, attempt] : in_flight_) {
    attempt.ready.reset();  // Some events were missed.
    FindOrAdd(attempt.destination).CountInFlight();
  }
}

void Scheduler::Core::OnFollower() {
  leading_ = false;
  waits_for_.clear();
  permits_.Forget(asker_);
}

void Scheduler::Core::GiveBack(InFlight& attempt, const AttemptEnded& ended) {
  using Ended = AttemptEnded::Kind;
  using Found = AttemptFinding::Kind;
  const bool tells = ended.kind != Ended::kNotSent && ended.kind != Ended::kGone;
  const bool used = ended.begun && ended.kind != Ended::kGone;
  // A DNS failure, or the failure of several hosts, concerns the destination. The failure of a
  // single host concerns all destinations behind it.
  const bool is_own =
      ended.kind == Ended::kNoRoute || (attempt.has_others && ended.kind == Ended::kUnreachable);
  const Found about_host = ended.kind == Ended::kUnreachable ? Found::kUnreachable
                           : ended.kind == Ended::kTooMany   ? Found::kTooMany
                                                             : Found::kAnswered;
  if (std::exchange(attempt.has_stream_message, false) && !used) {
    permits_.GiveBackMessage(stream_key_);
  }
  if (const auto to = std::exchange(attempt.receiver, nullptr)) {
    if (std::exchange(attempt.has_reservation, false))
      permits_.receivers().Release(to->receiver.id, attempt.mail);
    permits_.OnMoreAllowed(to->key);
  }
  if (attempt.slot) {
    const LimitKey key = LimitKey::Destination(attempt.destination);
    const Found found = is_own             ? Found::kUnreachable
                        : attempt.next_hop ? Found::kAnswered
                                           : about_host;
    // With several routes, the failure of one says nothing about the destination.
    const bool is_route_failure = !attempt.route.empty() && found == Found::kUnreachable;
    if (tells && is_route_failure) {
      permits_.route_backoffs().OnNoHost(attempt.route, attempt.backoff, ended.text, attempt.began,
                                         permits_.now(), NextRandomBits(&rng_));
    } else if (tells) {
      if (!attempt.route.empty()) permits_.route_backoffs().OnAnswered(attempt.route);
      permits_.Tell(key, *attempt.slot, {found, ended.text}, NextRandomBits(&rng_));
    }
    permits_.GiveBack(key, *std::exchange(attempt.slot, std::nullopt), used, subqueue_.bulk);
  }
  if (attempt.next_hop) {
    const auto [key, slot] = *std::exchange(attempt.next_hop, std::nullopt);
    if (tells && !is_own) {
      permits_.Tell(key, slot, {about_host, ended.text, attempt.has_others}, NextRandomBits(&rng_));
    }
    permits_.GiveBack(key, slot, used, subqueue_.bulk);
  }
}

void Scheduler::Core::OnConnectionFree(const AttemptEnded& ended) {
  auto found = in_flight_.find(ended.key);
  if (found == in_flight_.end() || found->second.attempt_id != ended.attempt_id) return;
  GiveBack(found->second, ended);
}

std::optional<uint32_t> Scheduler::Core::TakeNextHop(const UnitKey& key, uint64_t attempt_id,
                                                     const NextHopLimits& place) {
  auto found = in_flight_.find(key);
  if (found == in_flight_.end() || found->second.attempt_id != attempt_id) return std::nullopt;
  auto& held = found->second.next_hop;
  // The destination may stay active for hours, and its next grants must carry permits for this next
  // hop.
  if (Destination* const destination = Find(found->second.destination)) {
    Unpark(*destination);
    destination->SetRoute(RouteOf(destination->name()));
    for (auto& [name, lane] : destination->lanes()) {
      if (!lane.route) break;
      const std::optional<NextHopLimits>& next_hop = lane.route->next_hop;
      const bool is_other = !next_hop || (held && next_hop->key == held->first);
      if (is_other) lane.route = RouteOf(destination->name(), lane.originator.get());
    }
    // The next grant can use a connection that is open already, which saves a TLS handshake. Under
    // a rate limit, that grant would count as a second message.
    const std::optional<NextHopLimits>& known = destination->route().next_hop;
    const bool has_rate =
        destination->limits().rate_messages > 0 || found->second.has_stream_message;
    if (!held && !has_rate && known && known->key == place.key &&
        permits_.DemandOf(place.key).open >= kOpenConnectionsToShare) {
      found->second.rescheduled = true;
      return std::nullopt;
    }
  }
  const PermitWant want{place.key,  place.limits,  1, /*needs_new_connection=*/true,
                        place.line, subqueue_.bulk};
  const PermitsTaken taken = permits_.TakeAll(asker_, {&want, 1});
  if (!taken) return std::nullopt;
  if (held) permits_.GiveBack(held->first, held->second, /*used=*/true, subqueue_.bulk);
  held.emplace(place.key, taken.slots.front());
  found->second.has_others = place.limits.backoff.has_others;
  return taken.slots.front();
}

bool Scheduler::Core::EnterReceiver(const UnitKey& key, uint64_t attempt_id,
                                    const std::string& id) {
  const auto found = in_flight_.find(key);
  if (found == in_flight_.end() || found->second.attempt_id != attempt_id) return false;
  InFlight& attempt = found->second;
  attempt.rescheduled = true;  // If it gets no lease.
  if (std::exchange(attempt.has_reservation, false)) {
    permits_.receivers().Release(attempt.receiver->receiver.id, attempt.mail);
    permits_.OnMoreAllowed(attempt.receiver->key);
  }
  if (attempt.receiver != nullptr && attempt.receiver->receiver.id == id) return true;
  AskLimits(attempt.destination);
  attempt.receiver = RouteOf(attempt.destination).receiver;
  return attempt.receiver == nullptr || attempt.receiver->receiver.id != id ||
         !permits_.HasWaiters(attempt.receiver->key);
}

const LimitKey* Scheduler::Core::FullHop(const Route& route,
                                         const std::map<LimitKey, uint32_t>& full) {
  if (route.receiver != nullptr && full.contains(route.receiver->key)) return &route.receiver->key;
  return route.next_hop && full.contains(route.next_hop->key) ? &route.next_hop->key : nullptr;
}

const LimitKey* Scheduler::Core::FullHop(const Destination& destination,
                                         const std::map<LimitKey, uint32_t>& full) {
  const std::optional<LimitKey>& scope = destination.waits_for_scope;
  return scope && full.contains(*scope) ? &*scope : FullHop(destination.route(), full);
}

void Scheduler::Core::Park(Destination& destination, const LimitKey& line, bool at_front) {
  destination.parked_at = line;
  parked_[line].Join(destination, ring_, at_front);
}

void Scheduler::Core::Unpark(Destination& destination) {
  if (!destination.parked_at) return;
  const auto line = parked_.find(*destination.parked_at);
  destination.parked_at.reset();
  line->second.Leave(destination, ring_);
  if (line->second.places().empty()) parked_.erase(line);
}

bool Scheduler::Core::FreeRingSlot(const Destination* asking) {
  // Destinations that wait for the same next hop have an equal right to their slots.
  const bool from_served_only = asking != nullptr && IsBehindFullHop(*asking);
  const auto find_in = [&](auto one, auto end) -> Destination* {
    for (int i = 0; i < kYieldersLookedAt && one != end; ++i, ++one) {
      const Destination& other = **one;
      const bool can_go_on = !other.waits_for_permit && other.HasRoom();
      const bool served = other.granted_in_turn >= options_.grants_per_turn_max;
      if (served || (!from_served_only && !can_go_on)) return *one;
    }
    return nullptr;
  };
  const auto is_shorter = [](const auto& one, const auto& other) {
    return one.second.places().size() < other.second.places().size();
  };
  const auto line = from_served_only ? parked_.find(*FullHop(*asking, waits_for_))
                                     : std::max_element(parked_.begin(), parked_.end(), is_shorter);
  Destination* found = find_in(ring_.begin(), ring_.end());
  if (found == nullptr && line != parked_.end()) {
    found = find_in(line->second.places().rbegin(), line->second.places().rend());
  }
  if (found == nullptr) return false;
  found->refilled = absl::InfinitePast();
  displaced_ |= !IsBehindFullHop(*found);
  Deactivate(*found);
  ++slots_taken_;
  return true;
}

bool Scheduler::Core::Activate(const std::string& name, bool may_take) {
  if (active_ >= options_.destinations_active_max) {
    if (!may_take || !FreeRingSlot(Find(name))) return false;
  }
  Destination& destination = FindOrAdd(name);
  StopRemembering(destination);
  SetRoutes(destination);
  destination.active = true;
  ++active_;
  destination.closed_until = absl::InfinitePast();
  destination.next_expiry_check = absl::InfinitePast();
  destination.more = true;
  destination.read_again = now_;
  destination.granted_in_turn = 0;
  destination.place = ring_.insert(ring_.end(), &destination);
  return true;
}

void Scheduler::Core::WaitFor(std::map<LimitKey, uint32_t> places) {
  for (const auto& [key, more] : waits_for_) {
    if (!places.contains(key)) permits_.Withdraw(asker_, key);
  }
  for (const auto& [key, more] : places) permits_.WantMore(asker_, key, more);
  waits_for_ = std::move(places);
}

void Scheduler::Core::Deactivate(Destination& destination) {
  destination.waits_for_permit = false;
  window_units_ -= destination.window_units();
  destination.active = false;
  destination.Clear();
  Unpark(destination);
  ring_.erase(destination.place);
  --active_;
  Settle(destination);
}

void Scheduler::Core::Settle(Destination& destination) {
  if (destination.active || destination.in_flight() > 0 || destination.remembered) return;
  if (destination.next_expiry_check == absl::InfinitePast() &&
      destination.closed_until == absl::InfinitePast()) {
    destinations_.erase(destinations_.find(destination.name()));
    return;
  }
  destination.remembered = true;
  destination.place = remembered_.insert(remembered_.end(), &destination);
  while (remembered_.size() > options_.destinations_remembered_max) {
    Destination* oldest = remembered_.front();
    remembered_.pop_front();
    destinations_.erase(destinations_.find(oldest->name()));
  }
}

void Scheduler::Core::StopRemembering(Destination& destination) {
  if (!destination.remembered) return;
  destination.remembered = false;
  remembered_.erase(destination.place);
}

void Scheduler::Core::SweepAfter(absl::Time rest, absl::Time now) {
  sweep_all_ = std::min(sweep_all_, std::max(rest, now + kRowsLate));
}

// --- events ---

void Scheduler::Core::OnDue(const UnitDue& event, absl::Time now) {
  first_wake_ = std::min(first_wake_, event.due);
  const ReadyUnit unit{absl::ToUnixMicros(event.due), event.key};
  const auto attempt = in_flight_.find(event.key);
  const bool is_in_flight = attempt != in_flight_.end();
  if (is_in_flight) attempt->second.ready.reset();
  Destination* destination = Find(event.destination);
  // The unit may be in the window with another due time.
  if (destination != nullptr && destination->Remove(event.key)) --window_units_;
  if (event.due > now) {  // The sweep will find its wake row.
    if (destination == nullptr) return;
    destination->LeaveUnread(unit);
    if (event.due < now + kLookAgain)
      destination->expects_until = std::max(destination->expects_until, event.due);
    return;
  }
  if (is_in_flight) attempt->second.ready.emplace(event.destination, unit);
  if (destination == nullptr || !destination->active) {
    if (destination != nullptr) {
      destination->closed_until = absl::InfinitePast();  // This unit may take another route.
      const absl::Duration rest = BackoffOf(destination->key(), destination->route(), permits_);
      if (rest > absl::ZeroDuration()) return SweepAfter(now + rest, now);
    }
    // A throttled sender may have mail for more destinations than the ring holds.
    const bool may_take = !throttled_senders_.empty() && !event.sender_domain.empty() &&
                          !throttled_senders_.contains(event.sender_domain);
    if (!Activate(event.destination, may_take)) {
      if (event.due < now - kRowsLate) sweep_all_ = absl::InfinitePast();
      return;
    }
    destination = Find(event.destination);
  }
  if (!is_in_flight) OfferKnown(*destination, unit, event.sender_domain, nullptr);
}

void Scheduler::Core::OnGone(const UnitGone& event) {
  Destination* const destination = Find(event.destination);
  if (destination != nullptr && destination->Remove(event.key)) --window_units_;
  const auto attempt = in_flight_.find(event.key);
  if (attempt == in_flight_.end() || !attempt->second.ready) return;
  if (attempt->second.ready->first == event.destination) attempt->second.ready.reset();
}

void Scheduler::Core::WakeDestination(const AttemptsAsked& asked) {
  permits_.WakeUp(LimitKey::Destination(asked.destination));
  const Destination* const known = Find(asked.destination);
  const auto wake = [this](const Route& route) {
    if (route.next_hop) permits_.WakeUp(route.next_hop->key);
  };
  if (known != nullptr && known->active && known->route().next_hop) {
    wake(known->route());
  } else {
    wake(route_lookup_.Of(asked.destination));
  }
  if (!has_backlog_) sweep_all_ = absl::InfinitePast();
  if (by_originator_ && asked_.size() <= kAskedMax) {
    asked_.emplace_back(asked.key, asked.destination);
  }
}

void Scheduler::Core::WakeAsked(const TablesReader& reader) {
  const auto asked = std::exchange(asked_, {});
  if (asked.size() > kAskedMax) return permits_.WakeUpAll();
  for (const auto& [key, destination] : asked) {
    const Route route = route_lookup_.Of(destination, *OriginatorOf(key, reader));
    permits_.route_backoffs().WakeUp(route.name);
    if (route.next_hop) permits_.WakeUp(route.next_hop->key);
  }
}

bool Scheduler::Core::OnAttemptEnded(const AttemptEnded& ended) {
  auto found = in_flight_.find(ended.key);
  if (found == in_flight_.end() || found->second.attempt_id != ended.attempt_id) return false;
  InFlight attempt = std::move(found->second);
  in_flight_.erase(found);
  GiveBack(attempt, ended);
  Destination* const destination = Find(attempt.destination);
  // The unit was due before the attempt began, so only a full sweep would find it. Rescheduling is
  // too frequent for that.
  const bool is_due =
      ended.kind == AttemptEnded::Kind::kNotSent || ended.kind == AttemptEnded::Kind::kTooMany;
  const bool is_served = is_due && attempt.rescheduled && leading_ && destination != nullptr &&
                         (destination->active || Activate(attempt.destination, false));
  if (is_due && !is_served) sweep_all_ = absl::InfinitePast();
  Destination* const ready_at = attempt.ready ? Find(attempt.ready->first) : nullptr;
  if (ready_at != nullptr && ready_at->active) {
    OfferKnown(*ready_at, attempt.ready->second, attempt.mail.sender, attempt.originator);
  }
  if (destination == nullptr) return true;
  destination->OnEnd();
  if (!destination->active) destination->refilled = absl::InfinitePast();
  if (destination->active && IsInBackoff(*destination)) {
    Deactivate(*destination);
  } else {
    Settle(*destination);
  }
  return true;
}

void Scheduler::Core::OnPauses() {
  if (!subqueue_.is_default()) stream_limits_ = route_lookup_.StreamLimits(subqueue_.stream);
  const bool had_routes = std::exchange(by_originator_, route_lookup_.DependsOnOriginator());
  for (auto& [key, attempt] : in_flight_) attempt.originator = nullptr;
  while (!parked_.empty()) Unpark(*parked_.begin()->second.places().front());
  for (auto& [name, destination] : destinations_) {
    destination.closed_until = absl::InfinitePast();
    if (had_routes || by_originator_) {  // The grouping is no longer known.
      window_units_ -= destination.window_units();
      destination.Clear();
    }
    SetRoutes(destination);
  }
  sweep_all_ = absl::InfinitePast();
}

// --- the index of due destinations ---

std::vector<Grant> Scheduler::Core::Tick(absl::Time now, const TablesReader& reader, bool sweep,
                                         size_t room) {
  std::vector<Grant> grants;
  room_ = room;
  now_ = now;
  if (route_lookup_.DependsOnOriginator() != by_originator_) OnPauses();
  WakeAsked(reader);
  // Sweeps have skipped what was in backoff, whichever group's attempt found it reachable.
  if (std::exchange(backoffs_ended_, permits_.backoffs_ended()) != permits_.backoffs_ended()) {
    sweep_all_ = absl::InfinitePast();
  }
  expiry_checks_ = 0;
  if (sweep) {
    slots_taken_ = 0;
    reads_ = 0;
    Destination* const first = Find(std::exchange(resume_from_, ""));
    if (first != nullptr && first->active && !first->parked_at) {
      ring_.splice(ring_.end(), ring_, ring_.begin(), first->place);
    }
    SweepWakes(now, reader, &grants);
    ReadAhead(now, reader);
    throttled_senders_.clear();
  }
  GrantInTurn(now, reader, &grants);
  return grants;
}

std::string Scheduler::Core::BeginSweep(absl::Time now) {
  // After the clock is set back, rows that the sweep has passed become due again.
  const bool whole = now >= std::min(sweep_all_, sweep_routine_) || now < sweep_began_ ||
                     sweep_from_.empty() || NeedsPassedOver();
  if (whole) {
    sweep_all_ = absl::InfiniteFuture();
    sweep_routine_ = now + kSweepAllAtLeast;
    has_backlog_ = false;
    passed_hops_.clear();
    passed_from_.clear();
  }
  passed_over_ = swept_active_ = 0;
  displaced_ = false;
  sweep_began_ = now;
  sweep_first_.reset();
  return whole ? WakeRange(subqueue_).from : sweep_from_;
}

bool Scheduler::Core::NeedsPassedOver() const {
  if (!has_backlog_) return false;
  return 2 * active_ <= backlog_active_ ||
         std::any_of(passed_hops_.begin(), passed_hops_.end(),
                     [this](const LimitKey& hop) { return !waits_for_.contains(hop); });
}

void Scheduler::Core::EndSweep() {
  sweep_from_ = WakeKey(subqueue_, absl::ToUnixMicros(sweep_began_ - kRowsLate), "");
  const size_t in_vain = passed_over_ + swept_active_;
  const absl::Time again =
      sweep_began_ +
      std::min(kSweepIntervalPerRow * static_cast<int64_t>(in_vain), kSweepIntervalMax);
  if (passed_over_ >= options_.wake_rows_per_tick) {
    // Later sweeps of new rows must not postpone the full one for ever.
    if (!has_backlog_) sweep_routine_ = std::max(sweep_routine_, again);
  } else if (in_vain >= kBacklogRowsMin && !displaced_) {
    if (!has_backlog_) sweep_routine_ = std::min(sweep_routine_, again);
  } else {
    if (sweep_first_) sweep_from_ = std::min(sweep_from_, *sweep_first_);
    return;
  }
  if (!std::exchange(has_backlog_, true)) backlog_active_ = active_;
}

void Scheduler::Core::ActivatePassedOver(absl::Time now, const TablesReader& reader) {
  // Some slots stay free for a while, so that one scan reads many rows.
  const size_t free = options_.destinations_active_max - active_;
  if (!has_backlog_ || passed_from_.empty() || 4 * free < options_.destinations_active_max) return;
  WakeRows rows = ReadDueWakes(subqueue_, passed_from_, now, free, reader);
  passed_from_ = std::move(rows.next);
  for (const auto& [key, name] : rows.due) {
    const Destination* const destination = Find(name);
    // One that is in backoff leaves the ring at its first turn.
    if (destination == nullptr || !destination->active) Activate(name, false);
  }
}

bool Scheduler::Core::SweepRow(const std::string& key, const std::string& name, absl::Time now,
                               const TablesReader& reader, std::vector<Grant>* grants) {
  Destination* destination = Find(name);
  if (destination == nullptr || !destination->active) {
    const bool is_new = destination == nullptr;
    destination = &FindOrAdd(name);
    if (is_new) SetRoutes(*destination);
    absl::Time begin = BeginOf(*destination, destination->route(), now);
    if (destination->closed_as_of == permits_.backoffs_ended()) {
      begin = std::max(begin, destination->closed_until);
    }
    if (begin > now) {
      // Even during a pause, fail the mail that had expired before the pause began.
      GrantExpired(*destination, now, reader, grants);
      SweepAfter(begin, now);
      // More mail may have expired: sweep again at once.
      if (destination->next_expiry_check <= now && HasRoomFor(*grants)) sweep_all_ = now;
      Settle(*destination);
      return true;
    }
  }
  if (!sweep_first_) sweep_first_ = key;
  if (destination->active) {
    ++swept_active_;
    if (destination->waits_for_permit && now >= destination->next_expiry_check &&
        (by_originator_ || IsThrottled(destination->route()))) {
      GrantExpired(*destination, now, reader, grants);
    }
    return true;
  }
  // All its due mail was in flight at the last check.
  if (destination->in_flight() > 0 && now - destination->refilled < kLookAgain) return true;
  // Only its rows show whether a destination has mail that can proceed.
  const bool needs_reads = by_originator_ || !throttled_senders_.empty();
  if (Activate(name, !needs_reads || slots_taken_ < kSlotsTakenPerTick)) return true;
  // Many destinations behind one next hop must not hide later rows from the sweep.
  const bool passed_over = IsBehindFullHop(*destination);
  if (passed_over) {
    ++passed_over_;
    passed_hops_.insert(*FullHop(*destination, waits_for_));
    if (passed_from_.empty()) passed_from_ = key;
  }
  Settle(*destination);
  return passed_over;
}

void Scheduler::Core::SweepWakes(absl::Time now, const TablesReader& reader,
                                 std::vector<Grant>* grants) {
  if (now < std::min({first_wake_, sweep_all_, sweep_routine_}) && now >= sweep_began_) return;
  ActivatePassedOver(now, reader);
  const std::string from = wake_cursor_.empty() ? BeginSweep(now) : wake_cursor_;
  WakeRows rows = ReadDueWakes(subqueue_, from, now, options_.wake_rows_per_tick, reader);
  wake_cursor_ = std::move(rows.next);
  const bool none_is_due = rows.due.empty() && from == WakeRange(subqueue_).from;
  first_wake_ = none_is_due ? FirstWakeFrom(subqueue_, EndOfDue(subqueue_, now), reader)
                            : absl::InfinitePast();
  for (const auto& [key, name] : rows.due) {
    if (SweepRow(key, name, now, reader, grants)) continue;
    wake_cursor_ = key;  // The next tick resumes with this destination.
    return;
  }
  if (wake_cursor_.empty()) EndSweep();
}

void Scheduler::Core::AddCounts(SchedulerCounts* counts) const {
  counts->active_destinations += active_;
  counts->remembered_destinations += destinations_.size() - active_;
  counts->window_units += window_units_;
  ForEachActive([counts](Destination& one) { counts->lanes += one.lanes().size(); });
  counts->in_flight += in_flight_.size();
}

}  // namespace holdfast::queue
