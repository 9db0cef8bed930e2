#include "node/replication/env/duties.h"

#include <algorithm>

#include "node/common/metrics.h"
#include "node/replication/groups/groups.h"

namespace holdfast::node {

struct DutyPass::State {
  State(Duty given, const Clock& given_clock)
      : duty(std::move(given)), clock(given_clock), due(clock.SinceBoot() + duty.first_after) {}

  const Duty duty;
  const Clock& clock;
  Mutex mutex;
  int open ABSL_GUARDED_BY(mutex) = 0;        // The pass itself, and its callbacks.
  absl::Duration due ABSL_GUARDED_BY(mutex);  // Clock::SinceBoot(), like `begun`.
  absl::Duration begun ABSL_GUARDED_BY(mutex);
  absl::Duration last_duration ABSL_GUARDED_BY(mutex);
  absl::Time last_end ABSL_GUARDED_BY(mutex);
};

void DutyPass::Open() const {
  MutexLock lock(state_->mutex);
  ++state_->open;
}

void DutyPass::Close() const {
  MutexLock lock(state_->mutex);
  if (--state_->open > 0) return;
  state_->last_duration = state_->clock.SinceBoot() - state_->begun;
  state_->last_end = state_->clock.Now();
}

void DutyPass::RunAgainIn(absl::Duration delay) const {
  MutexLock lock(state_->mutex);
  state_->due = state_->clock.SinceBoot() + delay;
}

void Duties::Add(Duty duty) {
  const auto state = std::make_shared<DutyPass::State>(std::move(duty), clock_);
  const MetricLabels labels = {{"duty", state->duty.name}};
  const auto last_end = [state] {
    MutexLock lock(state->mutex);
    return absl::ToDoubleSeconds(state->last_end - absl::UnixEpoch());
  };
  const auto last_duration = [state] {
    MutexLock lock(state->mutex);
    return absl::ToDoubleSeconds(state->last_duration);
  };
  registry_.AddGaugeFunction("holdfast_duty_last_run_timestamp_seconds",
                             "When a periodic duty last finished on this node; 0 if it never ran.",
                             last_end, labels);
  registry_.AddGaugeFunction("holdfast_duty_last_duration_seconds",
                             "How long that run took, with its waits for a thread and for the log.",
                             last_duration, labels);
  MutexLock lock(mutex_);
  all_.push_back(DutyPass(state));
}

std::vector<DutyPass> Duties::BeginDue() {
  const absl::Duration now = clock_.SinceBoot();
  std::vector<DutyPass> begun;
  MutexLock all_lock(mutex_);
  for (const DutyPass& pass : all_) {
    DutyPass::State& state = *pass.state_;
    const Duty& duty = state.duty;
    if (duty.feature && !level_.Has(*duty.feature)) continue;
    if (duty.leader_of && !groups_.LeadershipOf(*duty.leader_of).leading) continue;
    MutexLock lock(state.mutex);
    if (state.open > 0 || now < state.due) continue;
    state.open = 1;
    state.begun = now;
    state.due = now + duty.interval;
    begun.push_back(pass);
  }
  return begun;
}

void Duties::Tick() {
  // One task for each context, so that a tick wakes each thread once.
  for (std::vector<DutyPass> due = BeginDue(); !due.empty();) {
    Context& context = due.front().state_->duty.context;
    const auto others = std::stable_partition(due.begin(), due.end(), [&](const DutyPass& pass) {
      return &pass.state_->duty.context == &context;
    });
    const std::vector<DutyPass> passes(due.begin(), others);
    due.erase(due.begin(), others);
    const bool is_posted = context.TryPost([passes] {
      for (const DutyPass& pass : passes) {
        pass.state_->duty.pass(pass);
        pass.Close();
      }
    });
    if (is_posted) continue;
    for (const DutyPass& pass : passes) {
      MutexLock lock(pass.state_->mutex);
      pass.state_->open = 0;
      pass.state_->due = pass.state_->begun;
    }
  }
}

}  // namespace holdfast::node
