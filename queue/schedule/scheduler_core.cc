// Tracks which destinations have work, from events and from the index of due destinations.
#include "queue/schedule/scheduler_core.h"

#include <algorithm>
#include <utility>

namespace holdfast::queue {
namespace {

// Ring entries examined to find one that can yield its slot.
constexpr int kYieldersLookedAt = 16;
// The most slots taken from other destinations per tick, when each newly active destination has to
// read its messages (with lanes).
constexpr int kPlacesTakenPerTick = 20;
// All due mail of a destination was in flight at its last check, at most this long ago.
constexpr absl::Duration kLookAgain = absl::Seconds(5);
// Rows normally enter the index of due destinations at most this long after their due time. A full
// sweep finds the exceptions.
constexpr absl::Duration kRowsLate = absl::Seconds(1);
constexpr absl::Duration kSweepAllAtLeast = absl::Seconds(5);
// If attempts are requested for more units than this, all backoffs end.
constexpr size_t kAskedMax = 1000;

// The time of the first wake row from this key on. InfiniteFuture: there is none.
absl::Time FirstWakeFrom(const std::string& from, const TablesReader& reader) {
  absl::Time first = absl::InfiniteFuture();
  const std::string to = PrefixRange(FamilyPrefix(KeyFamily::kWake)).to;
  reader.Scan(from, to, 1, [&first](std::string_view key, std::string_view) {
    const std::optional<WakeParts> wake = DecodeWakeKey(key);
    first = wake ? absl::FromUnixMicros(wake->wake_us) : absl::InfinitePast();
    return false;
  });
  return first;
}

// Small and good enough for jitter (xorshift64*); equal seeds give equal sequences.
uint64_t NextRandomBits(uint64_t* state) {
  *state ^= *state >> 12;
  *state ^= *state << 25;
  *state ^= *state >> 27;
  return *state * 0x2545F4914F6CDD1Dull;
}

}  // namespace

Destination* Scheduler::Core::Find(std::string_view name) {
  auto found = destinations_.find(name);
  return found == destinations_.end() ? nullptr : &found->second;
}

Destination& Scheduler::Core::FindOrAdd(const std::string& name) {
  return destinations_.try_emplace(name, name).first->second;
}

void Scheduler::Core::SetRoutes(Destination& destination) const {
  destination.SetRoute(route_lookup_.Of(destination.name()));
  for (auto& [name, lane] : destination.lanes()) {
    if (!name.empty()) lane.route = route_lookup_.Of(destination.name(), lane.originator);
  }
}

void Scheduler::Core::OnLeader() {
  leading_ = true;
  by_originator_ = route_lookup_.DependsOnOriginator();
  ring_.clear();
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
  if (attempt.slot) {
    const LimitKey key = LimitKey::Destination(attempt.destination);
    const Found found = is_own             ? Found::kUnreachable
                        : attempt.next_hop ? Found::kAnswered
                                           : about_host;
    // With several routes, the failure of one says nothing about the destination.
    const bool is_route_failure = !attempt.route.empty() && found == Found::kUnreachable;
    if (tells && is_route_failure) {
      permits_.route_backoffs().OnNoHost(attempt.route, attempt.rest, ended.text, attempt.began,
                                         permits_.now(), NextRandomBits(&rng_));
    } else if (tells) {
      if (!attempt.route.empty()) permits_.route_backoffs().OnAnswered(attempt.route);
      permits_.Tell(key, *attempt.slot, {found, ended.text}, NextRandomBits(&rng_));
    }
    permits_.GiveBack(key, *std::exchange(attempt.slot, std::nullopt), used);
  }
  if (attempt.next_hop) {
    const auto [key, slot] = *std::exchange(attempt.next_hop, std::nullopt);
    if (tells && !is_own) {
      permits_.Tell(key, slot, {about_host, ended.text, attempt.has_others}, NextRandomBits(&rng_));
    }
    permits_.GiveBack(key, slot, used);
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
    destination->SetRoute(route_lookup_.Of(destination->name()));
    for (auto& [name, lane] : destination->lanes()) {
      const std::optional<NextHopLimits>& next_hop = lane.route.next_hop;
      const bool is_other = !next_hop || (held && next_hop->key == held->first);
      if (!name.empty() && is_other)
        lane.route = route_lookup_.Of(destination->name(), lane.originator);
    }
  }
  const PermitWant want{place.key, place.limits, 1, /*needs_new_connection=*/true, place.line};
  const PermitsTaken taken = permits_.TakeAll(asker_, {&want, 1});
  if (!taken) return std::nullopt;
  if (held) permits_.GiveBack(held->first, held->second);
  held.emplace(place.key, taken.slots.front());
  found->second.has_others = place.limits.rest.has_others;
  return taken.slots.front();
}

bool Scheduler::Core::TakeAPlace(bool from_served_only) {
  int looked_at = 0;
  for (Destination* other : ring_) {
    if (++looked_at > kYieldersLookedAt) return false;
    const bool can_go_on = !other->waits_for_permit && other->HasRoom();
    const bool served = other->granted_in_turn >= options_.grants_per_turn_max;
    if (!served && (from_served_only || can_go_on)) continue;
    other->refilled = absl::InfinitePast();
    Deactivate(*other);
    ++places_taken_;
    return true;
  }
  return false;
}

bool Scheduler::Core::Activate(const std::string& name, bool may_take) {
  if (ring_.size() >= options_.destinations_active_max) {
    // Destinations that wait for the same next hop have an equal right to their slots.
    const Destination* const known = Find(name);
    const bool from_served_only = known != nullptr && IsBehindFullHop(*known);
    if (by_originator_ && places_taken_ >= kPlacesTakenPerTick) return false;
    if (!may_take || !TakeAPlace(from_served_only)) return false;
  }
  Destination& destination = FindOrAdd(name);
  StopRemembering(destination);
  SetRoutes(destination);
  destination.active = true;
  destination.closed_until = absl::InfinitePast();
  destination.look_for_expired = absl::InfinitePast();
  destination.more = true;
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

void Scheduler::Core::SetPaused(bool paused) {
  if (paused && !paused_) WaitFor({});
  paused_ = paused;
}

void Scheduler::Core::Deactivate(Destination& destination) {
  destination.waits_for_permit = false;
  window_units_ -= destination.window_units();
  destination.active = false;
  destination.Clear();
  ring_.erase(destination.place);
  Settle(destination);
}

void Scheduler::Core::Settle(Destination& destination) {
  if (destination.active || destination.in_flight() > 0 || destination.remembered) return;
  if (destination.look_for_expired == absl::InfinitePast() &&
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
    if (destination != nullptr) destination->LeaveUnread(unit);
    return;
  }
  if (is_in_flight) attempt->second.ready.emplace(event.destination, unit);
  if (destination == nullptr || !destination->active) {
    if (destination != nullptr) {
      destination->closed_until = absl::InfinitePast();  // This unit may take another route.
      const absl::Duration rest = BackoffOf(destination->key(), destination->route(), permits_);
      if (rest > absl::ZeroDuration()) return SweepAfter(now + rest, now);
    }
    if (!Activate(event.destination, false)) {
      if (event.due < now - kRowsLate) sweep_all_ = absl::InfinitePast();
      return;
    }
    destination = Find(event.destination);
  }
  // Append to the window only if no unit in the tables comes in between.
  const bool in_order =
      by_originator_ || !destination->more || unit.due_us < destination->last_due_us();
  if (is_in_flight || !HasRoomFor(*destination) || !in_order) {
    destination->LeaveUnread(unit);
    destination->more = true;
    return;
  }
  if (destination->Insert(unit)) ++window_units_;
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
  const Route route = route_lookup_.Of(asked.destination);
  if (route.next_hop) permits_.WakeUp(route.next_hop->key);
  sweep_all_ = absl::InfinitePast();  // Sweeps have skipped what was in backoff.
  if (by_originator_ && asked_.size() <= kAskedMax) {
    asked_.emplace_back(asked.key, asked.destination);
  }
}

void Scheduler::Core::WakeAsked(const TablesReader& reader) {
  const auto asked = std::exchange(asked_, {});
  if (asked.size() > kAskedMax) return permits_.WakeUpAll();
  for (const auto& [key, destination] : asked) {
    const Route route = route_lookup_.Of(destination, MailerOf(key, reader));
    permits_.route_backoffs().WakeUp(route.name);
    if (route.next_hop) permits_.WakeUp(route.next_hop->key);
  }
}

void Scheduler::Core::OnEvent(const Event& event, absl::Time now) {
  if (const auto* due = std::get_if<UnitDue>(&event)) return OnDue(*due, now);
  if (const auto* asked = std::get_if<AttemptsAsked>(&event)) return WakeDestination(*asked);
  if (const auto* gone = std::get_if<UnitGone>(&event)) OnGone(*gone);
}

// Returns a unit that is still or again ready. With lanes, the scan may already have passed it.
void Scheduler::Core::PutBack(const std::string& name, const ReadyUnit& unit) {
  Destination* const destination = Find(name);
  if (destination == nullptr || !destination->active || !by_originator_) return;
  if (!HasRoomFor(*destination)) {
    destination->LeaveUnread(unit);
    destination->more = true;
  } else if (destination->Insert(unit)) {
    ++window_units_;
  }
}

void Scheduler::Core::OnAttemptEnded(const AttemptEnded& ended) {
  auto found = in_flight_.find(ended.key);
  if (found == in_flight_.end() || found->second.attempt_id != ended.attempt_id) return;
  InFlight attempt = std::move(found->second);
  in_flight_.erase(found);
  GiveBack(attempt, ended);
  // The unit was due before the attempt began, so only a full sweep would find it.
  if (ended.kind == AttemptEnded::Kind::kNotSent) sweep_all_ = absl::InfinitePast();
  if (attempt.ready) PutBack(attempt.ready->first, attempt.ready->second);
  Destination* const destination = Find(attempt.destination);
  if (destination == nullptr) return;
  destination->OnEnd();
  if (!by_originator_ || !destination->active) {
    destination->refilled = absl::InfinitePast();
    // Units that the outcome made due again are in the tables.
    destination->more = destination->active;
  }
  if (destination->active && Rests(*destination)) return Deactivate(*destination);
  Settle(*destination);
}

void Scheduler::Core::OnPauses() {
  const bool had_lanes = std::exchange(by_originator_, route_lookup_.DependsOnOriginator());
  for (auto& [name, destination] : destinations_) {
    destination.closed_until = absl::InfinitePast();
    if (had_lanes || by_originator_) {  // The grouping is no longer known.
      window_units_ -= destination.window_units();
      destination.Clear();
    }
    SetRoutes(destination);
  }
  sweep_all_ = absl::InfinitePast();
}

void Scheduler::Core::OnPolicy() {
  // A destination that was unreachable by the old route may be reachable by the new one.
  permits_.WakeUpAll();
  OnPauses();
}

// --- the index of due destinations ---

std::vector<Grant> Scheduler::Core::Tick(absl::Time now, const TablesReader& reader, bool sweep) {
  std::vector<Grant> grants;
  if (!leading_ || paused_) return grants;
  if (route_lookup_.DependsOnOriginator() != by_originator_) OnPauses();
  WakeAsked(reader);
  // Sweeps have skipped what was in backoff, whichever group's attempt found it reachable.
  if (std::exchange(backoffs_ended_, permits_.backoffs_ended()) != permits_.backoffs_ended()) {
    sweep_all_ = absl::InfinitePast();
  }
  expiry_checks_ = 0;
  if (sweep) {
    places_taken_ = 0;
    looks_ = 0;
    Destination* const first = Find(std::exchange(resume_from_, ""));
    if (first != nullptr && first->active) {
      ring_.splice(ring_.end(), ring_, ring_.begin(), first->place);
    }
    SweepWakes(now, reader, &grants);
  }
  GrantInTurn(now, reader, &grants);
  return grants;
}

std::string Scheduler::Core::BeginSweep(absl::Time now) {
  const KeyRange all = PrefixRange(FamilyPrefix(KeyFamily::kWake));
  // After the clock is set back, rows that the sweep has passed become due again.
  const bool whole = now >= sweep_all_ || now < sweep_began_ || sweep_from_.empty();
  if (whole) sweep_all_ = now + kSweepAllAtLeast;
  sweep_began_ = now;
  sweep_first_.reset();
  return whole ? all.from : sweep_from_;
}

void Scheduler::Core::EndSweep() {
  sweep_from_ = WakeKey(absl::ToUnixMicros(sweep_began_ - kRowsLate), "", 0);
  if (sweep_first_) sweep_from_ = std::min(sweep_from_, *sweep_first_);
}

void Scheduler::Core::SweepWakes(absl::Time now, const TablesReader& reader,
                                 std::vector<Grant>* grants) {
  if (now < std::min(first_wake_, sweep_all_) && now >= sweep_began_) return;
  const std::string from = wake_cursor_.empty() ? BeginSweep(now) : wake_cursor_;
  // Include the wake rows of the current microsecond: the range ends at the next one.
  const std::string to = WakeKey(absl::ToUnixMicros(now) + 1, "", 0);
  std::vector<std::pair<std::string, std::string>> due;  // Key, destination.
  const ScanEnd end = reader.Scan(from, to, options_.wake_rows_per_tick,
                                  [&due](std::string_view key, std::string_view) {
                                    if (std::optional<WakeParts> wake = DecodeWakeKey(key)) {
                                      due.emplace_back(key, std::move(wake->destination));
                                    }
                                    return true;
                                  });
  wake_cursor_ = end.complete || due.empty() ? std::string() : due.back().first + '\0';
  const bool none_is_due = end.complete && due.empty() && from == FamilyPrefix(KeyFamily::kWake);
  first_wake_ = none_is_due ? FirstWakeFrom(to, reader) : absl::InfinitePast();
  for (const auto& [key, name] : due) {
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
        if (destination->look_for_expired <= now && HasRoomFor(*grants)) sweep_all_ = now;
        Settle(*destination);
        continue;
      }
    }
    if (!sweep_first_) sweep_first_ = key;
    if (destination->active) continue;
    // All its due mail was in flight at the last check.
    if (destination->in_flight() > 0 && now - destination->refilled < kLookAgain) continue;
    if (Activate(name, true)) continue;
    // Many destinations behind one next hop must not hide later rows from the sweep.
    const bool passed_over = IsBehindFullHop(*destination);
    Settle(*destination);
    if (passed_over) continue;
    wake_cursor_ = key;  // The next tick resumes with this destination.
    return;
  }
  if (wake_cursor_.empty()) EndSweep();
}

SchedulerCounts Scheduler::Core::counts() const {
  SchedulerCounts counts;
  counts.active_destinations = ring_.size();
  counts.remembered_destinations = destinations_.size() - ring_.size();
  counts.window_units = window_units_;
  for (Destination* one : ring_) counts.lanes += one->lanes().size();
  counts.in_flight = in_flight_.size();
  counts.grants = grants_;
  return counts;
}

}  // namespace holdfast::queue
