#include "node/outbound/limits/share_holder.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace holdfast::node {
namespace {

// One says that the coordinator's grant is kept to, and once all have, the next gets the share.
constexpr int kHurriedMax = 3;

}  // namespace

queue::Allowance ShareHolder::Allowed(const queue::LimitKey& key,
                                      const queue::DestinationLimits& limits) const {
  queue::Allowance allowed = Share(key, limits);
  if (limits.per_address) allowed.connections = limits.concurrency_max;
  if (GetsTickets(key, limits))
    allowed.without_tickets = std::floor(FreeOf(limits, voters_).messages);
  return allowed;
}

bool ShareHolder::GetsTickets(const queue::LimitKey& key,
                              const queue::DestinationLimits& limits) const {
  if (voters_ <= 1 || limits.rate_messages == 0 || limits.rate_messages > kTicketRateMax)
    return false;
  const auto found = held_.find(key);
  if (found == held_.end() || IsForgotten(found->second)) return true;
  return !found->second.lacks_tickets && now_ < found->second.waits_since + options_.floor_after();
}

queue::Allowance ShareHolder::Share(const queue::LimitKey& key,
                                    const queue::DestinationLimits& limits) const {
  if (voters_ <= 1) return LimitOf(limits);
  const auto found = held_.find(key);
  // What nobody asked about waits for no answer.
  if (found == held_.end() || IsForgotten(found->second)) return FreeOf(limits, voters_);
  const Held& held = found->second;
  if (now_ < held.until) return Least(held.share, LimitOf(limits));
  const queue::Allowance floor = FloorOf(limits, voters_);
  if (now_ >= held.waits_since + options_.floor_after()) return floor;
  return held.granted ? Least(held.share, floor) : FreeOf(limits, voters_);
}

std::optional<ShareAsk> ShareHolder::Ask(const queue::LimitKey& key,
                                         const queue::DestinationLimits& limits,
                                         queue::PermitDemand demand) {
  if (voters_ <= 1) return std::nullopt;
  if (limits.per_address) demand.wanted.connections = demand.bulk.connections = demand.open = 0;
  const queue::Allowance free = FreeOf(limits, voters_);
  const auto fits = [&free](const queue::Allowance& one) {
    return one.connections <= free.connections && one.messages <= free.messages;
  };
  auto found = held_.find(key);
  if (fits(demand.wanted) && demand.open <= free.connections && !demand.tickets) {
    if (found == held_.end()) return std::nullopt;
    if (now_ >= found->second.until || fits(found->second.share)) {
      held_.erase(found);
      return std::nullopt;
    }
  }
  if (found != held_.end() && IsForgotten(found->second)) {
    held_.erase(found);
    found = held_.end();
  }
  if (found == held_.end()) {
    found = held_.try_emplace(key).first;
    found->second.waits_since = now_;
  }
  found->second.asked_at = now_;
  ShareAsk ask;
  ask.key = key;
  ask.term = found->second.term;
  ask.grant = found->second.grant;
  ask.enforced = Share(key, limits);
  ask.wanted = Least(demand.wanted, LimitOf(limits));
  // The limit cuts what bulk mail wants first.
  const queue::Allowance priority =
      Least(ask.wanted, {demand.wanted.connections - demand.bulk.connections,
                         demand.wanted.messages - demand.bulk.messages});
  ask.bulk = {ask.wanted.connections - priority.connections,
              ask.wanted.messages - priority.messages};
  ask.open = demand.open;
  ask.takes_tickets = GetsTickets(key, limits);
  ask.tickets = std::move(demand.tickets);
  ask.waits = now_ - found->second.waits_since;
  return ask;
}

void ShareHolder::OnGrant(absl::Duration asked, const ShareGrant& grant) {
  const auto found = held_.find(grant.key);
  if (found == held_.end()) return;
  Held& held = found->second;
  if (std::pair(grant.term, grant.grant) <= std::pair(held.term, held.grant)) return;
  if (grant.term != held.term) held.hurried = 0;
  if (held.hurried < kHurriedMax) {
    ++held.hurried;
    hurry_ = true;
  }
  held.term = grant.term;
  held.grant = grant.grant;
  held.share = grant.share;
  held.granted = true;
  held.lacks_tickets = !grant.tickets;
  held.until = asked + options_.use();
  held.waits_since = asked;
}

void ShareHolder::Sweep() {
  std::erase_if(held_, [this](const auto& one) { return IsForgotten(one.second); });
}

size_t ShareHolder::grants() const {
  return static_cast<size_t>(std::count_if(
      held_.begin(), held_.end(), [this](const auto& one) { return now_ < one.second.until; }));
}

}  // namespace holdfast::node
