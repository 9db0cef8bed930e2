#include "node/outbound/paths/next_hop_permits.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "base/status.h"
#include "node/outbound/limits/pause_lookup.h"
#include "node/outbound/outcomes/pause_trials.h"

namespace holdfast::node {
namespace {

// An automatic pause concerns the mail that was refused, and lets its trials pass.
bool IsPausedByOperator(const PolicySnapshot& policy, const NextHopSite& host, absl::Time now) {
  if (policy.pauses() == nullptr) return false;
  return std::ranges::any_of(policy.pauses()->all(), [&](const Pause& pause) {
    const auto covers = [&pause](std::string_view name) {
      return pause.Covers(PausedKind::kNextHop, name);
    };
    return pause.actor != kPausedByNode && pause.Holds(now) &&
           (covers(host.host) || covers(host.address) || covers(host.Name()));
  });
}

}  // namespace

bool NextHopPermits::IsPaused(std::string_view destination, const queue::Originator& mailer,
                              uint64_t attempt_id) const {
  const std::shared_ptr<const PolicySnapshot> policy = policy_.Current();
  const Pause* const pause = PauseOf(*policy, next_hops_, destination, &mailer, clock_.Now());
  return pause != nullptr && !(pause->is_tested() && trials_.IsTrial(attempt_id));
}

std::string NextHopPermits::WhyGivenUp(const queue::Grant& grant,
                                       const queue::Originator& mailer) const {
  const std::shared_ptr<const PolicySnapshot> policy = policy_.Current();
  const Pause* const pause = PauseOf(*policy, next_hops_, grant.destination, &mailer, clock_.Now());
  const bool is_ours = pause != nullptr && pause->actor == kPausedByNode;
  return is_ours ? pause->reason : grant.failed_already;
}

AttemptSlot NextHopPermits::SlotOf(const queue::Grant& grant, const queue::Originator& mailer) {
  AttemptSlot slot;
  slot.place = grant.next_hop ? grant.next_hop->key.text() : grant.destination;
  slot.number = grant.next_hop ? grant.next_hop_slot : grant.slot;
  if (grant.next_hop) slot.next_hop = grant.next_hop->host;
  slot.warm = grant.warm;
  slot.behind = grant.behind;
  slot.has_rate = grant.limits.rate_messages > 0 ||
                  (grant.next_hop && grant.next_hop->limits.rate_messages > 0);
  slot.messages_max =
      (grant.next_hop ? grant.next_hop->limits : grant.limits).messages_per_connection_max;
  slot.enter = [this, key = grant.key, attempt_id = grant.attempt_id,
                destination = grant.destination, mailer, place = slot.place](
                   const NextHopSite& site, std::function<void(NextHopAnswer)> done) {
    apply_.Post([this, key, attempt_id, destination, mailer, place, site, done = std::move(done)] {
      done(Enter(key, attempt_id, destination, mailer, place, site));
    });
  };
  slot.is_paused = [this](const NextHopSite& host) {
    return IsPausedByOperator(*policy_.Current(), host, clock_.Now());
  };
  return slot;
}

NextHopAnswer NextHopPermits::Enter(const queue::UnitKey& key, uint64_t attempt_id,
                                    const std::string& destination, const queue::Originator& mailer,
                                    const std::string& has_permit_for, const NextHopSite& site) {
  const std::shared_ptr<const PolicySnapshot> policy = policy_.Current();
  const std::optional<queue::NextHopLimits> place =
      next_hops_.Learn(*policy, policy->RouteFor(destination, mailer.sender), destination, site);
  if (IsPaused(destination, mailer, attempt_id)) {
    scheduler_.AskLimits(destination);
    return {MakeStatus(absl::StatusCode::kResourceExhausted, "mail for {} is paused", destination),
            false};
  }
  if (!place || place->key.text() == has_permit_for) return {absl::OkStatus(), true};
  // The slot's next attempt, which the scheduler grants, may run on another thread.
  if (scheduler_.TakeNextHop(key, attempt_id, *place)) return {absl::OkStatus(), false};
  return {MakeStatus(absl::StatusCode::kResourceExhausted, "waits for a connection to {}",
                     place->key.name()),
          false};
}

}  // namespace holdfast::node
