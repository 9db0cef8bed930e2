#include "queue/schedule/scheduler.h"

#include "queue/schedule/scheduler_core.h"

namespace holdfast::queue {

Scheduler::Scheduler(const SchedulerOptions& options, const RouteLookup& route_lookup,
                     AttemptPermits& permits, uint32_t asker)
    : core_(std::make_unique<Core>(options, route_lookup, permits, asker)) {}

Scheduler::~Scheduler() = default;

void Scheduler::OnLeader(absl::Time) { core_->OnLeader(); }

void Scheduler::OnFollower() { core_->OnFollower(); }

void Scheduler::OnEvents(std::span<const Event> events, absl::Time now) {
  if (!core_->leading()) return;
  for (const Event& event : events) core_->OnEvent(event, now);
}

void Scheduler::OnAttemptEnded(const AttemptEnded& ended) { core_->OnAttemptEnded(ended); }

void Scheduler::OnConnectionFree(const AttemptEnded& ended) { core_->OnConnectionFree(ended); }

std::optional<uint32_t> Scheduler::TakeNextHop(const UnitKey& key, uint64_t attempt_id,
                                               const NextHopLimits& place) {
  return core_->TakeNextHop(key, attempt_id, place);
}

std::vector<Grant> Scheduler::Tick(absl::Time now, const TablesReader& reader) {
  return core_->Tick(now, reader, true);
}

std::vector<Grant> Scheduler::GoOn(absl::Time now, const TablesReader& reader) {
  return core_->Tick(now, reader, false);
}

void Scheduler::OnPauses() { core_->OnPauses(); }

void Scheduler::AskLimits(std::string_view destination) { core_->AskLimits(destination); }

void Scheduler::SetPaused(bool paused) { core_->SetPaused(paused); }

void Scheduler::OnPolicy() { core_->OnPolicy(); }

bool Scheduler::leading() const { return core_->leading(); }

SchedulerCounts Scheduler::counts() const { return core_->counts(); }

}  // namespace holdfast::queue
