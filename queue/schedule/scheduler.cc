#include "queue/schedule/scheduler.h"

#include "queue/schedule/scheduler_core.h"
#include "queue/schedule/scheduler_cores.h"

namespace holdfast::queue {

Scheduler::Scheduler(const SchedulerOptions& options, const RouteLookup& route_lookup,
                     AttemptPermits& permits, uint32_t asker)
    : cores_(std::make_unique<Cores>(options, route_lookup, permits, asker)) {}

Scheduler::~Scheduler() = default;

void Scheduler::OnLeader(absl::Time) { cores_->OnLeader(); }

void Scheduler::OnFollower() { cores_->OnFollower(); }

void Scheduler::OnEvents(std::span<const Event> events, absl::Time now) {
  if (!leading()) return;
  for (const Event& event : events) cores_->OnEvent(event, now);
}

void Scheduler::OnAttemptEnded(const AttemptEnded& ended) { cores_->OnAttemptEnded(ended); }

void Scheduler::OnConnectionFree(const AttemptEnded& ended) {
  cores_->CoreOf(ended.attempt_id).OnConnectionFree(ended);
}

std::optional<uint32_t> Scheduler::TakeNextHop(const UnitKey& key, uint64_t attempt_id,
                                               const NextHopLimits& place) {
  return cores_->CoreOf(attempt_id).TakeNextHop(key, attempt_id, place);
}

bool Scheduler::EnterReceiver(const UnitKey& key, uint64_t attempt_id, const std::string& id) {
  return cores_->CoreOf(attempt_id).EnterReceiver(key, attempt_id, id);
}

std::vector<Grant> Scheduler::Tick(absl::Time now, const TablesReader& reader) {
  return cores_->Tick(now, reader, true);
}

std::vector<Grant> Scheduler::GoOn(absl::Time now, const TablesReader& reader) {
  return cores_->Tick(now, reader, false);
}

void Scheduler::OnPauses() {
  cores_->ForEach([](Core& core) { core.OnPauses(); });
}

void Scheduler::AskLimits(std::string_view destination) {
  cores_->ForEach([destination](Core& core) { core.AskLimits(destination); });
}

void Scheduler::SetPaused(bool paused) { cores_->SetPaused(paused); }

void Scheduler::SetBulkPaused(bool paused) { cores_->SetBulkPaused(paused); }

void Scheduler::SetBulkRoom(size_t attempts) { cores_->SetBulkRoom(attempts); }

void Scheduler::OnPolicy() { cores_->OnPolicy(); }

bool Scheduler::leading() const { return cores_->leading(); }

SchedulerCounts Scheduler::counts() const { return cores_->counts(); }

}  // namespace holdfast::queue
