#include "node/backup_mx/verify/probe_queue.h"

#include <optional>
#include <utility>

#include "base/text.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/limits/pause_lookup.h"

namespace holdfast::node {
namespace {

// No route has this line, so probes prefer a slot without an idle connection.
constexpr uint64_t kProbeLine = 1;

// The permit that counts connections to the task's primary.
queue::NextHopLimits ProbePermitOf(const NextHops& next_hops, const PrimaryProbeTask& task) {
  if (auto known = next_hops.For(*task.policy, task.domain)) return *std::move(known);
  return {queue::LimitKey::Destination(task.domain), "", LimitsOf(*task.policy, task.domain)};
}

}  // namespace

void ProbeQueue::Add(const std::string& primary, PrimaryProbeTask task, Done done) {
  primaries_[primary].waiting.push_back(
      {std::move(task), std::move(done), parts_.clock.SinceBoot()});
  StartWaiting(primary);
}

void ProbeQueue::Tick() {
  for (const auto& [name, primary] : primaries_) StartWaiting(name);
  std::erase_if(primaries_, [now = parts_.clock.SinceBoot()](const auto& entry) {
    return entry.second.waiting.empty() && entry.second.rate.IsIdle(now);
  });
}

void ProbeQueue::StartWaiting(const std::string& name) {
  const auto found = primaries_.find(name);
  if (found == primaries_.end()) return;
  Primary& primary = found->second;
  while (!primary.waiting.empty() && TryStart(name, primary, primary.waiting.front())) {
    primary.waiting.pop_front();
  }
}

bool ProbeQueue::TryStart(const std::string& name, Primary& primary, Waiting& probe) {
  const absl::Duration now = parts_.clock.SinceBoot();
  queue::AttemptPermits& permits = parts_.permits;
  permits.Advance(now);
  const queue::NextHopLimits permit = ProbePermitOf(parts_.next_hops, probe.task);
  const auto give_up = [&](RcptProbeResult::Kind kind, std::string reason) {
    permits.Withdraw(kProbeAsker, permit.key);
    probe.done({kind, std::move(reason), {}});
    return true;
  };
  if (PauseOf(*probe.task.policy, parts_.next_hops, probe.task.domain, nullptr,
              parts_.clock.Now()) != nullptr) {
    return give_up(RcptProbeResult::Kind::kAway, "delivery to it is paused");
  }
  if (const queue::PermitWait wait = permits.WaitAt(permit.key, permit.limits);
      wait.why == queue::PermitWait::Why::kBackoff) {
    return give_up(RcptProbeResult::Kind::kAway, format("in backoff after {}", wait.answer));
  }
  if (now - probe.since >= probe.task.timeout / 2) {
    return give_up(RcptProbeResult::Kind::kNotAsked,
                   "its connection limit or rate limit is reached");
  }
  if (!primary.rate.Allows(now)) return false;
  const queue::PermitWant want{permit.key, permit.limits,
                               static_cast<uint32_t>(primary.waiting.size()),
                               /*needs_new_connection=*/false, kProbeLine};
  const queue::PermitsTaken taken = permits.TakeAll(kProbeAsker, {&want, 1});
  if (!taken) return false;
  const uint32_t slot = taken.slots.front();
  if (taken.behind) {  // The slot is still in use, and a probe has no connection to hand on.
    permits.GiveBack(permit.key, slot, /*used=*/false);
    return false;
  }
  primary.rate.Count(now);
  probe.task.timeout -= now - probe.since;
  auto finish = [this, name, key = permit.key, slot,
                 done = std::move(probe.done)](const RcptProbeResult& result) {
    parts_.permits.Advance(parts_.clock.SinceBoot());
    parts_.permits.GiveBack(key, slot);
    done(result);
    StartWaiting(name);
  };
  parts_.run(permit.key.text(), slot, std::move(probe.task),
             [&apply = parts_.apply, finish](const PrimaryProbeReport& report) {
               apply.Post([finish, result = JudgeProbe(report)] { finish(result); });
             });
  return true;
}

}  // namespace holdfast::node
