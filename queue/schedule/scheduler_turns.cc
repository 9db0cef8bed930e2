// Gives each destination with work its turn, and in it each lane of its mail.
#include <algorithm>
#include <array>
#include <utility>

#include "queue/schedule/scheduler_core.h"

namespace holdfast::queue {
namespace {

// How far a line is searched for mail that can use a free connection, and how often its head waits.
constexpr size_t kLineSearchMax = 4;
constexpr uint32_t kOvertakenMax = 8;

bool HasNoUnits(const Destination& destination) {
  return destination.window_units() == 0 && !destination.more && !destination.HasPassed();
}

}  // namespace

// --- lanes ---

bool Scheduler::Core::MustWait(Destination& destination, Lane& lane) {
  const Route& route = destination.RouteOf(lane);
  const LimitKey* full = lane.route ? FullHop(route, lacking_) : nullptr;
  std::optional<LimitKey> scope;
  if (full == nullptr && route.receiver != nullptr) {
    const std::string& sender = lane.originator->sender_domain;
    scope = permits_.LackingScope(asker_, *route.receiver, {sender, destination.name()},
                                  subqueue_.bulk);
    if (scope) full = &*scope;
    if (scope && throttled_senders_.size() < options_.idle_lanes_max)
      throttled_senders_.insert(sender);
  }
  if (full != nullptr) WaitAt(destination, lane, *full);
  if (destination.lanes().size() > 1) scope.reset();
  destination.waits_for_scope = std::move(scope);
  return full != nullptr;
}

Lane* Scheduler::Core::NextLane(Destination& destination, absl::Time now,
                                const TablesReader& reader) {
  Destination::Lanes& lanes = destination.lanes();
  do {
    // Reading adds and drops lanes, so the position is a name.
    std::string name =
        destination.served.empty() ? destination.BeforeOldestLane() : destination.served;
    for (size_t left = lanes.size(); left > 0 && !lanes.empty(); --left) {
      const auto next = lanes.upper_bound(name);
      Lane& lane = (next == lanes.end() ? lanes.begin() : next)->second;
      name = lane.name;
      if (lane.waits_in == round_) continue;
      if (IsClosed(destination, lane, now)) {
        window_units_ -= destination.Trim(lane, 0);
      } else if (lane.has_all_senders) {
        destination.Drop(lane);
      } else if (!MustWait(destination, lane)) {
        if (Lane* const filled = Refill(destination, &lane, now, reader)) return filled;
      }
    }
  } while (ReadOn(destination, now, reader, &reads_));
  return nullptr;
}

// Marks the destination as closed until the first of its lanes opens, if all are closed.
void Scheduler::Core::NoteClosed(Destination& destination, absl::Time now) const {
  destination.closed_until = absl::InfinitePast();
  if (destination.window_units() > 0 || destination.more || !destination.HasPassed()) return;
  absl::Time first = absl::InfiniteFuture();
  for (auto& [name, lane] : destination.lanes()) {
    if (!lane.passed) continue;
    if (!IsClosed(destination, lane, now)) return;
    first = std::min(first, lane.closed_until);
  }
  if (first == absl::InfiniteFuture()) return;
  destination.closed_until = first;
  destination.closed_as_of = permits_.backoffs_ended();
  destination.waits_for_permit = true;
}

// --- turns ---

Grant Scheduler::Core::MakeGrant(Destination& destination, const ReadyUnit& unit,
                                 const Route& route, const PermitsTaken& permits) {
  Grant grant;
  grant.key = unit.key;
  grant.destination = destination.name();
  grant.attempt_id = next_attempt_id_++;
  grant.limits = route.limits;
  grant.warm = permits.warm;
  grant.behind = permits.behind;
  InFlight& attempt = in_flight_[unit.key];
  attempt = {};
  attempt.attempt_id = grant.attempt_id;
  attempt.destination = destination.name();
  attempt.route = route.name;
  attempt.backoff = route.limits.backoff;
  attempt.began = permits_.now();
  attempt.ready.emplace(destination.name(), unit);
  if (permits) attempt.slot = grant.slot = permits.slots[0];
  if (permits.slots.size() > 1) {
    grant.next_hop = route.next_hop;
    grant.next_hop_slot = permits.slots[1];
    attempt.next_hop.emplace(grant.next_hop->key, grant.next_hop_slot);
    attempt.has_others = grant.next_hop->limits.backoff.has_others;
  }
  return grant;
}

PermitsTaken Scheduler::Core::TakePermits(const Destination& destination, const Lane& lane) {
  const Route& route = destination.RouteOf(lane);
  PermitWant own{destination.key(), destination.limits(), destination.WantsMore()};
  own.bulk = subqueue_.bulk;
  if (!route.next_hop) {
    if (lane.route) own.line = std::hash<std::string>()(lane.name.substr(lane.name.find('\n')));
    return permits_.TakeAll(asker_, {&own, 1});
  }
  const NextHopLimits& hop = *route.next_hop;
  const std::array<PermitWant, 2> wants{
      own, PermitWant{hop.key, hop.limits,
                      lane.route ? destination.WantsMore(lane.window.size()) : own.more, false,
                      hop.line, subqueue_.bulk}};
  return permits_.TakeAll(asker_, wants);
}

const LimitKey* Scheduler::Core::TryGrant(Destination& destination, Lane& lane,
                                          std::vector<Grant>* grants) {
  const Route& route = destination.RouteOf(lane);
  const PermitWant of_stream{stream_key_, stream_limits_};
  const bool has_rate = stream_limits_.rate_messages > 0;
  if (has_rate && !permits_.MayTakeMessage(asker_, of_stream)) return &stream_key_;
  if (route.receiver != nullptr && !permits_.MayReserve(asker_, *route.receiver, subqueue_.bulk)) {
    return &route.receiver->key;
  }
  const PermitsTaken taken = TakePermits(destination, lane);
  if (!taken) return taken.lacking == 0 ? &destination.key() : &route.next_hop->key;
  if (has_rate) permits_.TakeMessage(asker_, of_stream);
  Scope mail{lane.originator->sender_domain, destination.name()};
  if (route.receiver != nullptr) permits_.Reserve(asker_, *route.receiver, mail, subqueue_.bulk);
  const ReadyUnit unit = destination.TakeFirst(lane);
  --window_units_;
  lane.waits = false;
  destination.served = lane.name;
  grants->push_back(MakeGrant(destination, unit, route, taken));
  InFlight& attempt = in_flight_.at(unit.key);
  attempt.has_stream_message = has_rate;
  attempt.receiver = route.receiver;
  attempt.has_reservation = route.receiver != nullptr;
  attempt.originator = lane.originator;
  attempt.mail = std::move(mail);
  destination.OnGrant();
  if (lane.is_empty()) destination.Drop(lane);
  return nullptr;
}

bool Scheduler::Core::WaitAt(Destination& destination, Lane& lane, const LimitKey& lacking) {
  destination.waits_for_permit = true;
  if (lacking == destination.key()) {
    lacking_[destination.key()] += destination.WantsMore();
    return true;
  }
  lacking_[lacking] +=
      std::max(destination.WantsMore(lane.route || lacking.is_scope() ? lane.window.size()
                                                                      : destination.window_units()),
               1u);
  lane.waits = lane.route || lacking.is_scope();
  lane.waits_in = round_;
  return !lane.waits;
}

Scheduler::Core::Turn Scheduler::Core::TakeTurn(Destination& destination, absl::Time now,
                                                const TablesReader& reader,
                                                std::vector<Grant>* grants) {
  // Destinations behind the same next hop share one permit request.
  const LimitKey* const full = FullHop(destination, lacking_);
  const bool is_behind = full != nullptr;
  // A whole ring may wait for one next hop, so those destinations skip the lookups of backoffs.
  const absl::Time begin = is_behind ? now : BeginOf(destination, destination.route(), now);
  if (begin > now) {
    SweepAfter(begin, now);
    Deactivate(destination);
    return Turn::kGone;
  }
  destination.waits_for_permit = is_behind;
  if (is_behind) lacking_[*full] += std::max(destination.WantsMore(), 1u);
  while (!is_behind && destination.HasRoom()) {
    Lane* const lane = NextLane(destination, now, reader);
    if (lane == nullptr) break;
    const LimitKey* const lacking = TryGrant(destination, *lane, grants);
    if (lacking == &stream_key_) {
      lacking_[stream_key_] = 1;
      stream_is_short_ = true;
      return Turn::kIdle;
    }
    if (lacking == nullptr) {
      // Its next turn may be seconds away, and others wait for its slot.
      if (IsCrowded() && HasNoUnits(destination)) Deactivate(destination);
      return Turn::kGranted;
    }
    if (WaitAt(destination, *lane, *lacking)) break;
  }
  if (by_originator_) {
    NoteClosed(destination, now);
    if (destination.HasPassed()) GrantExpired(destination, now, reader, grants);
  }
  if (HasNoUnits(destination)) {
    Deactivate(destination);
    return Turn::kGone;
  }
  return Turn::kIdle;
}

Destination& Scheduler::Core::NextInLine(const std::list<Destination*>& line) const {
  if (line.size() == 1 || line.front()->overtaken >= kOvertakenMax) return *line.front();
  auto one = line.begin();
  for (size_t seen = 0; seen < kLineSearchMax && one != line.end(); ++seen, ++one) {
    const std::optional<NextHopLimits>& next_hop = (*one)->route().next_hop;
    if (next_hop && permits_.HasIdleConnection(*next_hop)) return **one;
  }
  return *line.front();
}

void Scheduler::Core::GrantToParked(bool scopes, absl::Time now, const TablesReader& reader,
                                    std::vector<Grant>* grants) {
  // A different line comes first in each round, in case there is not room for all.
  std::vector<std::pair<LimitKey, size_t>> lines;
  lines.reserve(parked_.size());
  for (const auto& [next_hop, line] : parked_) {
    if (next_hop.is_scope() == scopes) lines.emplace_back(next_hop, line.places().size());
  }
  for (size_t i = 0; i < lines.size(); ++i) {
    const auto& [next_hop, length] = lines[(round_ + i) % lines.size()];
    for (size_t left = length; left > 0 && MayGoOn(*grants); --left) {
      Destination& head = *parked_.at(next_hop).places().front();
      Destination& destination = NextInLine(parked_.at(next_hop).places());
      const bool overtakes = &destination != &head;
      Unpark(destination);
      const Turn turn = TakeTurn(destination, now, reader, grants);
      if (turn == Turn::kGranted && overtakes) ++head.overtaken;
      if (turn != Turn::kIdle) continue;
      const LimitKey* const full = FullHop(destination, lacking_);
      if (full == nullptr) continue;
      // A receiver's other hosts may have permits. A host's other domains have the same receiver.
      const bool is_apart = full->is_scope() || (next_hop.is_receiver() && !next_hop.is_scope());
      if (!lacking_.contains(next_hop) && is_apart) continue;
      Park(destination, next_hop, /*at_front=*/true);
      std::list<Destination*>& line = parked_.at(next_hop).places();
      line.splice(line.begin(), line, head.place);
      lacking_[*full] += static_cast<uint32_t>(left - 1);
      break;
    }
  }
}

void Scheduler::Core::GrantInTurn(absl::Time now, const TablesReader& reader,
                                  std::vector<Grant>* grants) {
  // Ends when a whole round grants nothing.
  ++round_;
  stream_is_short_ = false;
  // Destinations with several lanes wait for their scopes in the ring, so that goes first in half
  // of the rounds. Rounds may come in any rhythm, so their number is scrambled.
  const bool ring_first = (round_ * 0x9E3779B97F4A7C15ULL >> 63) != 0;
  GrantToParked(/*scopes=*/false, now, reader, grants);
  if (!ring_first) GrantToParked(/*scopes=*/true, now, reader, grants);
  size_t idle = 0;
  while (idle < ring_.size() && MayGoOn(*grants)) {
    Destination& destination = *ring_.front();
    ring_.splice(ring_.end(), ring_, ring_.begin());
    const Turn turn = TakeTurn(destination, now, reader, grants);
    if (turn == Turn::kGranted) idle = 0;
    if (turn != Turn::kIdle) continue;
    if (stream_is_short_) {
      ring_.splice(ring_.begin(), ring_, destination.place);  // It has not had its turn.
    } else if (const LimitKey* const full = FullHop(destination, lacking_)) {
      Park(destination, *full, /*at_front=*/false);
    } else {
      ++idle;
    }
  }
  if (ring_first) GrantToParked(/*scopes=*/true, now, reader, grants);
  WaitFor(std::exchange(lacking_, {}));
}

}  // namespace holdfast::queue
