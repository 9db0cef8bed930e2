// Gives each destination with work its turn, and in it each lane of its mail.
#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "proto/queue_rows.pb.h"
#include "queue/schedule/scheduler_core.h"
#include "queue/state/rows.h"

namespace holdfast::queue {
namespace {

// How far a line is searched for mail that can use a free connection, and how often its head waits.
constexpr size_t kLineSearchMax = 4;
constexpr uint32_t kOvertakenMax = 8;
// A window kept full by events alone would hide retries that came due in the tables.
constexpr absl::Duration kRefillAtLeast = absl::Seconds(5);
// Messages read per tick to find their sender and user. Those that their lane cannot take, while
// the scan continues for others, count for more because the read is wasted.
constexpr size_t kChecksPerTick = 1000;
constexpr size_t kChecksForPassed = 4;
constexpr int kReadsPerTurn = 4;

// The first position after the unit.
ReadyUnit Behind(ReadyUnit unit) {
  ++unit.key.unit;
  return unit;
}

bool HasNoUnits(const Destination& destination) {
  return destination.window_units() == 0 && !destination.more && !destination.HasPassed();
}

std::string ListKeyOf(const Subqueue& subqueue, const std::string& destination,
                      const ReadyUnit& unit) {
  return EncodeListKey({UnitList::kReady, kDefaultPool, destination, subqueue.unit_class(),
                        unit.due_us, unit.key, subqueue});
}

}  // namespace

// --- reading the tables ---

KeyRange Scheduler::Core::DueRange(const std::string& name, absl::Time now,
                                   const TablesReader& reader) const {
  // Start at the wake time: no ready unit is earlier, and the scan avoids the deleted rows before
  // it.
  return ReadyRange(subqueue_, name, ReadWakeUs(reader, subqueue_, name),
                    absl::ToUnixMicros(now) + 1);
}

// Shrinks the other windows to equal shares, when together they have used up the bound.
void Scheduler::Core::MakeRoom(const Destination& asking) {
  if (window_units_ < options_.window_units_max || asking.window_units() > 0) return;
  const size_t share = std::max<size_t>(options_.window_units_max / (active_ + 1), 1);
  ForEachActive([this, share](Destination& other) { window_units_ -= other.Trim(share); });
}

void Scheduler::Core::Refill(Destination& destination, const std::optional<ReadyUnit>& from,
                             absl::Time now, const TablesReader& reader) {
  MakeRoom(destination);
  const size_t room =
      options_.window_units_max - std::min(options_.window_units_max, window_units_);
  const size_t units_max = std::min(WindowShare(), destination.window_units() + room);
  const size_t rows_max = units_max + destination.in_flight();
  KeyRange range = DueRange(destination.name(), now, reader);
  if (from) range.from = std::max(range.from, ListKeyOf(subqueue_, destination.name(), *from));
  std::optional<ReadyUnit> read_to;
  const ScanEnd end =
      reader.Scan(range.from, range.to, rows_max, [&](std::string_view key, std::string_view) {
        std::optional<ListKey> list_key = DecodeListKey(key);
        if (!list_key) return true;
        const ReadyUnit unit{list_key->due_us, list_key->unit};
        const auto attempt = in_flight_.find(unit.key);
        if (attempt != in_flight_.end()) {
          attempt->second.ready.emplace(destination.name(), unit);
        } else if (!destination.Contains(unit.key)) {
          if (destination.window_units() >= units_max) {
            read_to = unit;
            return false;
          }
          if (destination.Insert(unit)) ++window_units_;
        }
        read_to = Behind(unit);
        return true;
      });
  if (end.complete) read_to = ReadyUnit{absl::ToUnixMicros(now) + 1, {}};
  if (read_to) destination.OnRead(from, *read_to, end.complete);
  destination.refilled = now;
}

// --- lanes ---

Originator Scheduler::Core::OriginatorOf(const UnitKey& key, const TablesReader& reader) const {
  if (const auto cached = originators_.Find(key.queue_id)) return *cached;
  const absl::StatusOr<rows::MessageRow> message = ReadMessage(reader, key.queue_id);
  if (!message.ok()) return {};  // The reader records the error.
  Originator originator{message->envelope().sender(), message->envelope().auth_user(), subqueue_};
  if (message->unit_count() > 1) {
    originators_.Keep(key.queue_id, *message, std::make_shared<const Originator>(originator));
  }
  return originator;
}

Lane& Scheduler::Core::LaneOf(Destination& destination, const UnitKey& key,
                              const TablesReader& reader) {
  Originator originator = OriginatorOf(key, reader);
  const std::string name = route_lookup_.LaneOf(destination.name(), originator);
  std::map<std::string, Lane>& lanes = destination.lanes();
  if (const auto found = lanes.find(name); found != lanes.end()) return found->second;
  const size_t idle_max = options_.idle_lanes_max / (active_ + 1) + 1;
  if (lanes.size() > destination.window_units() + idle_max) destination.DropLanes();
  Lane& lane = lanes[name];
  lane.name = name;
  lane.route = RouteOf(destination.name(), &originator);
  lane.originator = std::move(originator);
  return lane;
}

bool Scheduler::Core::IsClosed(const Destination& destination, Lane& lane, absl::Time now) const {
  if (lane.name.empty()) return false;
  const uint64_t as_of = permits_.backoffs_ended();
  if (lane.closed_as_of == as_of && lane.closed_until > now) return true;
  const absl::Time begin = BeginOf(destination, lane.route, now);
  lane.closed_as_of = as_of;
  lane.closed_until = begin > now ? begin : absl::InfinitePast();
  return begin > now;
}

size_t Scheduler::Core::ShareOf(Destination& destination, size_t units_max) {
  return std::max<size_t>(units_max / destination.lanes().size(), 1);
}

void Scheduler::Core::Sort(Destination& destination, absl::Time now, const TablesReader& reader) {
  while (!destination.unsorted().window.empty()) {
    Lane& lane = LaneOf(destination, destination.unsorted().window.begin()->key, reader);
    destination.MoveFirst(lane);
    size_t room = std::numeric_limits<size_t>::max();
    if (lane.waits) room = ShareOf(destination, options_.window_units_per_destination_max);
    if (IsClosed(destination, lane, now)) room = 0;
    const size_t dropped = destination.Trim(lane, room);
    window_units_ -= dropped;
    originator_reads_ += 1 + kChecksForPassed * dropped;
  }
}

std::optional<ReadyUnit> Scheduler::Core::HungryFrom(Destination& destination,
                                                     absl::Time now) const {
  std::optional<ReadyUnit> from;
  for (auto& [name, lane] : destination.lanes()) {
    if (!lane.passed || !lane.window.empty()) continue;
    const bool is_full = FullHop(destination.RouteOf(lane), lacking_) != nullptr;
    if (is_full || lane.waits_in == round_ || IsClosed(destination, lane, now)) continue;
    from = from ? std::min(*from, *lane.passed) : lane.passed;
  }
  return from;
}

Lane* Scheduler::Core::NextLane(Destination& destination, absl::Time now) {
  std::map<std::string, Lane>& lanes = destination.lanes();
  auto one = lanes.upper_bound(destination.served);
  for (size_t seen = 0; seen < lanes.size(); ++seen, ++one) {
    if (one == lanes.end()) one = lanes.begin();
    Lane& lane = one->second;
    if (lane.window.empty() || lane.waits_in == round_) continue;
    if (IsClosed(destination, lane, now)) {
      window_units_ -= destination.Trim(lane, 0);
      continue;
    }
    const LimitKey* const full = FullHop(lane.route, lacking_);
    if (full == nullptr) return &lane;
    lacking_[*full] += std::max(destination.WantsMore(lane.window.size()), 1u);
    lane.waits = true;
    lane.waits_in = round_;
  }
  return nullptr;
}

Lane* Scheduler::Core::FindWorkInLanes(Destination& destination, absl::Time now,
                                       const TablesReader& reader) {
  const size_t half = WindowShare() / 2;
  Sort(destination, now, reader);
  Lane* lane = NextLane(destination, now);
  // Units of other lanes may follow those of closed or waiting lanes.
  for (int reads = 0; reads < kReadsPerTurn; ++reads) {
    if (lane != nullptr && (reads > 0 || destination.window_units() > half)) break;
    const std::optional<ReadyUnit> hungry = HungryFrom(destination, now);
    if (!hungry && !destination.more) break;
    if (originator_reads_ >= kChecksPerTick) {
      if (resume_from_.empty()) resume_from_ = destination.name();
      break;
    }
    if (destination.window_units() > half) {
      for (auto& [name, other] : destination.lanes()) {
        if (other.waits) window_units_ -= destination.Trim(other, ShareOf(destination, half));
      }
    }
    std::optional<ReadyUnit> from = destination.ReadTo();
    if (from && hungry) from = std::min(*from, *hungry);
    Refill(destination, from, now, reader);
    Sort(destination, now, reader);
    if (lane == nullptr) lane = NextLane(destination, now);
  }
  return lane;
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
    own.line = lane.name.empty() ? 0 : std::hash<std::string>()(lane.name);
    return permits_.TakeAll(asker_, {&own, 1});
  }
  const NextHopLimits& hop = *route.next_hop;
  const std::array<PermitWant, 2> wants{
      own, PermitWant{hop.key, hop.limits, destination.WantsMore(lane.window.size()), false,
                      hop.line, subqueue_.bulk}};
  return permits_.TakeAll(asker_, wants);
}

Lane* Scheduler::Core::FindWork(Destination& destination, absl::Time now,
                                const TablesReader& reader) {
  if (by_originator_) return FindWorkInLanes(destination, now, reader);
  // A window that is half full shows how many connections its destination could use, but a read
  // passes over its units again.
  const size_t low = IsCrowded() ? 0 : WindowShare() / 2;
  if (destination.more && destination.window_units() <= low) {
    Refill(destination, std::nullopt, now, reader);
  }
  return destination.window_units() > 0 ? &destination.unsorted() : nullptr;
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
  if (route.receiver != nullptr) permits_.Reserve(asker_, *route.receiver, subqueue_.bulk);
  const ReadyUnit unit = destination.TakeFirst(lane);
  --window_units_;
  lane.waits = false;
  destination.served = lane.name;
  grants->push_back(MakeGrant(destination, unit, route, taken));
  InFlight& attempt = in_flight_.at(unit.key);
  attempt.has_stream_message = has_rate;
  attempt.receiver = route.receiver;
  attempt.has_reservation = route.receiver != nullptr;
  destination.OnGrant();
  return nullptr;
}

bool Scheduler::Core::WaitAt(Destination& destination, Lane& lane, const LimitKey& lacking) {
  destination.waits_for_permit = true;
  if (lacking == destination.key()) {
    lacking_[destination.key()] += destination.WantsMore();
    return true;
  }
  lacking_[lacking] += destination.WantsMore(lane.window.size());
  lane.waits = true;
  lane.waits_in = round_;
  return !by_originator_;
}

Scheduler::Core::Turn Scheduler::Core::TakeTurn(Destination& destination, absl::Time now,
                                                const TablesReader& reader,
                                                std::vector<Grant>* grants) {
  // Destinations behind the same next hop share one permit request.
  const LimitKey* const full = FullHop(destination.route(), lacking_);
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
  if (now - destination.refilled >= kRefillAtLeast) destination.ReadAgain();
  while (!is_behind && destination.HasRoom()) {
    Lane* const lane = FindWork(destination, now, reader);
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

void Scheduler::Core::GrantToParked(absl::Time now, const TablesReader& reader,
                                    std::vector<Grant>* grants) {
  // A different line comes first in each round, in case there is not room for all.
  std::vector<std::pair<LimitKey, size_t>> lines;
  lines.reserve(parked_.size());
  for (const auto& [next_hop, line] : parked_) lines.emplace_back(next_hop, line.size());
  for (size_t i = 0; i < lines.size(); ++i) {
    const auto& [next_hop, length] = lines[(round_ + i) % lines.size()];
    for (size_t left = length; left > 0 && MayGoOn(*grants); --left) {
      Destination& head = *parked_.at(next_hop).front();
      Destination& destination = NextInLine(parked_.at(next_hop));
      const bool overtakes = &destination != &head;
      Unpark(destination);
      const Turn turn = TakeTurn(destination, now, reader, grants);
      if (turn == Turn::kGranted && overtakes) ++head.overtaken;
      if (turn != Turn::kIdle) continue;
      const LimitKey* const full = FullHop(destination.route(), lacking_);
      if (full == nullptr) continue;
      // A receiver's other hosts may have permits. A host's other domains have the same receiver.
      if (!lacking_.contains(next_hop) && next_hop.is_receiver()) continue;
      Park(destination, next_hop, /*at_front=*/true);
      std::list<Destination*>& line = parked_.at(next_hop);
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
  GrantToParked(now, reader, grants);
  size_t idle = 0;
  while (idle < ring_.size() && MayGoOn(*grants)) {
    Destination& destination = *ring_.front();
    ring_.splice(ring_.end(), ring_, ring_.begin());
    const Turn turn = TakeTurn(destination, now, reader, grants);
    if (turn == Turn::kGranted) idle = 0;
    if (turn != Turn::kIdle) continue;
    if (stream_is_short_) {
      ring_.splice(ring_.begin(), ring_, destination.place);  // It has not had its turn.
    } else if (const LimitKey* const full = FullHop(destination.route(), lacking_)) {
      Park(destination, *full, /*at_front=*/false);
    } else {
      ++idle;
    }
  }
  WaitFor(std::exchange(lacking_, {}));
}

}  // namespace holdfast::queue
