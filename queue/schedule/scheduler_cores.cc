#include "queue/schedule/scheduler_cores.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "queue/state/mailing_gate.h"
#include "queue/state/subqueue_rows.h"

namespace holdfast::queue {
namespace {

constexpr size_t kSubqueueRowsPerTick = 20;
constexpr absl::Duration kSubqueueSearchInterval = absl::Milliseconds(200);
// An idle core remembers where its sweep may begin, so it is kept for the next message.
constexpr absl::Duration kIdleCoreLifetime = absl::Seconds(30);
// A group may have this fraction of attempts_max in flight for bulk mail even if the node has no
// room. Otherwise the groups that have attempts would keep the room to themselves.
constexpr size_t kBulkFloorDivisor = 100;

SchedulerOptions OptionsOfNamed(SchedulerOptions options) {
  const auto quarter = [](size_t bound) { return (bound + 3) / 4; };
  options.destinations_active_max = quarter(options.destinations_active_max);
  options.window_units_max =
      std::max(quarter(options.window_units_max), options.destinations_active_max + 1);
  options.destinations_remembered_max = quarter(options.destinations_remembered_max);
  options.idle_lanes_max = quarter(options.idle_lanes_max);
  return options;
}

bool IsMailingClosed(const Subqueue& subqueue, absl::Time now, const TablesReader& reader) {
  return !subqueue.mailing.empty() && ReadMailingGate(reader, subqueue.mailing).IsClosed(now);
}

bool HasDueMail(const Subqueue& subqueue, absl::Time now, const TablesReader& reader) {
  const auto stop = [](std::string_view, std::string_view) { return false; };
  const std::string to = WakeKey(subqueue, absl::ToUnixMicros(now) + 1, "");
  return reader.Scan(WakeRange(subqueue).from, to, 1, stop).rows > 0;
}

size_t Remainder(size_t bound, size_t used) { return bound - std::min(bound, used); }

}  // namespace

Scheduler::Cores::Cores(const SchedulerOptions& options, const RouteLookup& route_lookup,
                        AttemptPermits& permits, uint32_t asker)
    : options_(options),
      route_lookup_(route_lookup),
      permits_(permits),
      asker_(asker),
      next_attempt_id_(options.first_attempt_id),
      default_(options, route_lookup, permits, asker, Subqueue(), next_attempt_id_) {}

void Scheduler::Cores::OnLeader() {
  for (auto& [subqueue, named] : named_) Stop(*named.core);
  default_.OnLeader();
  searches_ = {};
  for (Search& search : searches_) search.may_find = true;
}

void Scheduler::Cores::OnFollower() {
  for (auto& [subqueue, named] : named_) Stop(*named.core);
  default_.OnFollower();
}

void Scheduler::Cores::OnPolicy() {
  // A destination that was unreachable by the old route may be reachable by the new one.
  permits_.WakeUpAll();
  permits_.receivers().OnPolicy();
  ForEach([](Core& core) { core.OnPauses(); });
}

void Scheduler::Cores::SetPaused(bool paused) {
  if (paused && !paused_) ForEach([](Core& core) { core.WaitFor({}); });
  paused_ = paused;
}

Scheduler::Core& Scheduler::Cores::CoreOf(uint64_t attempt_id) {
  const auto found = attempts_.find(attempt_id);
  return found == attempts_.end() ? default_ : *found->second;
}

void Scheduler::Cores::OnAttemptEnded(const AttemptEnded& ended) {
  if (CoreOf(ended.attempt_id).OnAttemptEnded(ended)) attempts_.erase(ended.attempt_id);
}

Scheduler::Core* Scheduler::Cores::Running(const Subqueue& subqueue) {
  if (subqueue.is_default()) return &default_;
  const auto found = named_.find(subqueue);
  return found != named_.end() && found->second.core->leading() ? found->second.core.get()
                                                                : nullptr;
}

void Scheduler::Cores::OnEvent(const Event& event, absl::Time now) {
  if (const auto* due = std::get_if<UnitDue>(&event)) {
    Core* core = Running(due->subqueue);
    Search& search = SearchOf(due->subqueue.bulk);
    if (core != &default_) search.may_find = true;
    if (core == nullptr && due->due <= now && search.running < options_.subqueues_active_max) {
      core = &Start(due->subqueue, now);
    }
    if (core != nullptr) core->OnDue(*due, now);
  } else if (const auto* gone = std::get_if<UnitGone>(&event)) {
    if (Core* const core = Running(gone->subqueue)) core->OnGone(*gone);
  } else if (const auto* asked = std::get_if<AttemptsAsked>(&event)) {
    ForEach([asked](Core& core) { core.WakeDestination(*asked); });
  }
}

Scheduler::Core& Scheduler::Cores::Start(const Subqueue& subqueue, absl::Time now) {
  Named& named = named_[subqueue];
  if (named.core == nullptr) {
    // The number comes round again, but a clash only makes two cores share their turns.
    const uint32_t number = cores_made_++ % ((1U << (31 - kAskerBits)) - 1) + 1;
    const uint32_t upper = 2 * number + (subqueue.bulk ? 1 : 0);
    SchedulerOptions options = OptionsOfNamed(options_);
    options.seed += 2 * uint64_t{number};
    named.core = std::make_unique<Core>(options, route_lookup_, permits_,
                                        asker_ | upper << kAskerBits, subqueue, next_attempt_id_);
  }
  named.core->OnLeader();
  named.started = named.busy = now;
  named.checked = false;
  ++SearchOf(subqueue.bulk).running;
  return *named.core;
}

void Scheduler::Cores::Stop(Core& core) {
  if (!core.leading()) return;
  core.Stop();
  --SearchOf(core.subqueue().bulk).running;
}

bool Scheduler::Cores::StopOne(bool bulk, absl::Time now) {
  Named* chosen = nullptr;
  const auto rank = [](const Named& one) { return std::pair(!one.core->IsIdle(), one.started); };
  for (auto& [subqueue, named] : named_) {
    if (subqueue.bulk != bulk || !named.core->leading()) continue;
    if (chosen == nullptr || rank(named) < rank(*chosen)) chosen = &named;
  }
  if (chosen == nullptr) return false;
  const bool in_turn = absl::AbsDuration(now - chosen->started) < options_.subqueue_turn;
  if (in_turn && !chosen->core->IsIdle()) return false;
  Stop(*chosen->core);
  return true;
}

void Scheduler::Cores::Review(absl::Time now, const TablesReader& reader, bool sweep) {
  for (auto one = named_.begin(); one != named_.end();) {
    auto& [subqueue, named] = *one;
    Core& core = *named.core;
    if (core.leading() && (sweep || !named.checked)) {
      named.checked = true;
      if (!core.IsIdle()) named.busy = now;
      if (now - named.busy > kIdleCoreLifetime || IsMailingClosed(subqueue, now, reader))
        Stop(core);
    }
    one = core.leading() || core.in_flight() > 0 ? std::next(one) : named_.erase(one);
  }
}

void Scheduler::Cores::FindSubqueues(bool bulk, absl::Time now, const TablesReader& reader) {
  Search& search = SearchOf(bulk);
  const bool anew = search.cursor.empty();
  if (!search.may_find) return;
  if (anew && absl::AbsDuration(now - search.ended) < kSubqueueSearchInterval) return;
  const KeyRange range = SubqueuesOfKind(bulk);
  std::vector<Subqueue> found;
  const ScanEnd end = reader.Scan(anew ? range.from : search.cursor, range.to, kSubqueueRowsPerTick,
                                  [&found](std::string_view key, std::string_view) {
                                    if (auto subqueue = DecodeSubqueueKey(key))
                                      found.push_back(*std::move(subqueue));
                                    return true;
                                  });
  for (const Subqueue& subqueue : found) {
    if (Running(subqueue) != nullptr || IsMailingClosed(subqueue, now, reader)) continue;
    if (!HasDueMail(subqueue, now, reader)) continue;
    if (search.running >= options_.subqueues_active_max && !StopOne(bulk, now)) {
      search.cursor = SubqueueKey(subqueue);  // It is next.
      return;
    }
    Start(subqueue, now);
    named_.at(subqueue).checked = true;
  }
  search.cursor = end.complete || found.empty() ? "" : SubqueueKey(found.back()) + '\0';
  if (search.cursor.empty()) search.ended = now;
  if (anew && found.empty()) search.may_find = false;
}

size_t Scheduler::Cores::RoomFor(bool bulk) const {
  size_t in_flight = bulk ? 0 : default_.in_flight();
  for (const auto& [subqueue, named] : named_) {
    if (subqueue.bulk == bulk) in_flight += named.core->in_flight();
  }
  const size_t room =
      std::min(options_.grants_per_tick_max, Remainder(options_.attempts_max, in_flight));
  if (!bulk) return room;
  if (bulk_paused_) return 0;
  const size_t floor = std::max<size_t>(options_.attempts_max / kBulkFloorDivisor, 1);
  return std::min(room, std::max(bulk_room_, Remainder(floor, in_flight)));
}

void Scheduler::Cores::Run(bool bulk, absl::Time now, const TablesReader& reader, bool sweep,
                           std::vector<Grant>* grants) {
  std::vector<Core*> cores;
  ForEach([&cores, bulk](Core& core) {
    if (core.subqueue().bulk == bulk) cores.push_back(&core);
  });
  if (cores.empty()) return;
  // Where room is scarce the first core takes it. Calls may come in any rhythm, so the number of
  // the call is scrambled.
  const uint64_t first = (calls_ * 0x9E3779B97F4A7C15ULL >> 32) % cores.size();
  std::rotate(cores.begin(), cores.begin() + static_cast<ptrdiff_t>(first), cores.end());
  size_t room = RoomFor(bulk);
  for (Core* const core : cores) {
    for (Grant& grant : core->Tick(now, reader, sweep, room)) {
      if (core != &default_) attempts_.emplace(grant.attempt_id, core);
      grants->push_back(std::move(grant));
      --room;
    }
  }
}

std::vector<Grant> Scheduler::Cores::Tick(absl::Time now, const TablesReader& reader, bool sweep) {
  if (!leading() || paused_) return {};
  Review(now, reader, sweep);
  if (sweep) {
    FindSubqueues(/*bulk=*/false, now, reader);
    FindSubqueues(/*bulk=*/true, now, reader);
  }
  if (named_.empty()) return default_.Tick(now, reader, sweep, RoomFor(/*bulk=*/false));
  ++calls_;
  std::vector<Grant> grants;
  Run(/*bulk=*/false, now, reader, sweep, &grants);
  Run(/*bulk=*/true, now, reader, sweep, &grants);
  return grants;
}

SchedulerCounts Scheduler::Cores::counts() const {
  SchedulerCounts counts;
  default_.AddCounts(&counts);
  for (const auto& [subqueue, named] : named_) {
    named.core->AddCounts(&counts);
    if (named.core->leading()) ++counts.subqueues;
  }
  counts.grants = next_attempt_id_ - options_.first_attempt_id;
  return counts;
}

}  // namespace holdfast::queue
