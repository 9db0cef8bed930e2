// Which of its destination's hosts an AttemptConversation may use, and in what order.
#include <algorithm>

#include "node/outbound/delivery/attempt_conversation.h"
#include "node/outbound/delivery/avoided_hosts.h"
#include "node/outbound/pools/source.h"

namespace holdfast::node {

void AttemptConversation::OrderHosts() {
  // A probe ends at the first refusal, so the hosts take turns.
  const uint32_t probe = task_->lease() ? task_->lease()->probe : 0;
  if (probe > 1 && !hops_.empty() && route_.kind == NextHopKind::kMx) {
    std::ranges::rotate(hops_, hops_.begin() + static_cast<ptrdiff_t>((probe - 1) % hops_.size()));
  }
  runner_.unresponsive_.PutLast(SourceName(), runner_.clock_.SinceBoot(), &hops_);
  PutAvoidedHostsLast(*task_, runner_.clock_, &hops_);
}

const smtp::NextHop* AttemptConversation::NextUnasked() const {
  const auto next = std::find_if(hops_.begin(), hops_.end(), [this](const smtp::NextHop& hop) {
    return !asked_.contains(hop.endpoint);
  });
  return next == hops_.end() ? nullptr : &*next;
}

bool AttemptConversation::KeepHostsOfSourceFamily() {
  if (task_->source == nullptr || !task_->source->IsBound()) return true;
  const bool v4 = task_->source->ip->is_v4();
  std::erase_if(hops_,
                [this](const auto& hop) { return !task_->source->For(hop.endpoint.address); });
  if (!hops_.empty()) return true;
  smtp::RecipientOutcome outcome;
  outcome.outcome = smtp::OutcomeClass::kTemporary;
  outcome.phase = smtp::Phase::kConnect;
  outcome.about = smtp::About::kHost;
  outcome.answer.enhanced = {4, 4, 4};
  outcome.answer.lines = {format("The next hop has no IPv{} address to reach from {}", v4 ? 4 : 6,
                                 task_->source->ip->ToString())};
  host_failover_.OnNoRoute(outcome);
  return false;
}

bool AttemptConversation::IsPaused(const smtp::NextHop& hop) const {
  return task_->slot.is_paused &&
         task_->slot.is_paused({hop.host, hop.endpoint.address.ToString(), hop.endpoint.port});
}

bool AttemptConversation::SkipIfPaused(const smtp::NextHop& hop) {
  if (!IsPaused(hop)) return false;
  // The host might accept what others have refused, so the mail neither bounces nor expires.
  NoRoute(/*permanent=*/false, 451, {4, 4, 0}, format("Delivery to {} is paused", hop.host));
  report_.postpones_expiry = true;
  return true;
}

}  // namespace holdfast::node
