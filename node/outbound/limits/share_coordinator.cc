#include "node/outbound/limits/share_coordinator.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

namespace holdfast::node {
namespace {

// For so long after its last share has run out a node that wanted more may be asking in vain.
constexpr int kInVainLifetimes = 3;
// By then the tickets of an earlier term have expired, and the nodes with mail have reported them.
constexpr absl::Duration kFirstTicketAfter = absl::Milliseconds(1500);

// What remains of an amount; never negative.
double Rest(double all, double used) { return std::max(all - used, 0.0); }

// The greatest amount that all can have of `capacity`, if nobody takes more than demanded.
// Infinite when there is enough for all.
double FairLevel(double capacity, std::vector<double> demands) {
  std::sort(demands.begin(), demands.end());
  for (size_t i = 0; i < demands.size(); ++i) {
    const auto left = static_cast<double>(demands.size() - i);
    if (demands[i] * left > capacity) return capacity / left;
    capacity -= demands[i];
  }
  return INFINITY;
}

// The same in whole numbers: what is over after equal parts goes by one to those that want it, in
// this order.
double WholePart(double capacity, const std::vector<double>& demands, size_t mine,
                 const std::vector<size_t>& order) {
  const double level = FairLevel(capacity, demands);
  if (std::isinf(level)) return demands[mine];
  const double part = std::floor(level);
  double rest = std::floor(capacity);
  for (const double demand : demands) rest -= std::min(demand, part);
  for (const size_t next : order) {
    if (demands[next] <= part) continue;
    const bool gets = rest >= 1;
    rest -= 1;
    if (next == mine) return part + (gets ? 1 : 0);
  }
  return std::min(demands[mine], part);
}

// Divides `capacity` by the demands in `priority`, except for as much of `reserve` as bulk mail
// wants. Then divides the rest by the demands of bulk mail, which are those in `demands` beyond
// `priority`. `part(capacity, demands, i)` is the fair part of node i.
template <typename Part>
double PartByPriority(double capacity, double reserve, const std::vector<double>& priority,
                      std::vector<double> demands, size_t mine, const Part& part) {
  if (priority == demands) return part(capacity, demands, mine);
  for (size_t i = 0; i < demands.size(); ++i) demands[i] = Rest(demands[i], priority[i]);
  reserve = std::min(reserve, std::accumulate(demands.begin(), demands.end(), 0.0));
  double left = capacity;
  double own = 0;
  for (size_t i = 0; i < demands.size(); ++i) {
    const double first = part(capacity - reserve, priority, i);
    if (i == mine) own = first;
    left = Rest(left, first);
  }
  return own + part(left, demands, mine);
}

// It is about to use a ticket, and has not used one since it asked last.
bool AwaitsTicket(const ShareAsk& ask) {
  constexpr absl::Duration kLastAsk = absl::Milliseconds(-300);
  if (!ask.tickets || (!ask.tickets->used.empty() && ask.tickets->used.back() > kLastAsk))
    return false;
  return ask.tickets->held.empty() ? ask.tickets->wanted > 0 : ask.tickets->held.front() > kLastAsk;
}

}  // namespace

void ShareCoordinator::SetVoters(std::vector<ShareVoter> voters, absl::Duration now) {
  voters_ = std::move(voters);
  for (const ShareVoter& voter : voters_) {
    if (voter.presence == Presence::kSilent) silent_at_[voter.node] = now;
  }
}

bool ShareCoordinator::Begin(NodeId node, uint64_t boot, uint64_t sequence) {
  Asker& asker = askers_[node];
  if (asker.boot != boot) {
    // What an earlier life of the node had died with it.
    for (auto& [key, shares] : places_) shares.erase(node);
    asker = {boot, 0};
  }
  if (sequence <= asker.sequence) return false;
  asker.sequence = sequence;
  return true;
}

bool ShareCoordinator::Partakes(NodeId node, const Share& share, absl::Duration now) const {
  if (!IsInForce(share, now)) return false;
  return std::any_of(voters_.begin(), voters_.end(), [node](const ShareVoter& voter) {
    return voter.node == node && voter.presence == Presence::kHere;
  });
}

// Beats of a node may come through long before its questions do. One that is gone leads nothing.
bool ShareCoordinator::WasSilent(const ShareVoter& voter, absl::Duration now) const {
  const auto silent = silent_at_.find(voter.node);
  if (silent == silent_at_.end()) return false;
  const bool is_here = voter.presence == Presence::kHere;
  return now < silent->second + (is_here ? options_.lifetime * kInVainLifetimes : options_.notice);
}

// Who is content asks once more, for little. Who wanted more, and has not asked for some seconds,
// does not get through: it may go to its floor.
bool ShareCoordinator::AsksInVain(const Share& share, const queue::DestinationLimits& limits,
                                  absl::Duration now) const {
  if (now < share.asked + options_.notice) return false;
  if (now >= share.asked + options_.lifetime * (1 + kInVainLifetimes)) return false;
  const queue::Allowance free = FreeOf(limits, voters_.size());
  return share.wanted.connections > free.connections || share.wanted.messages > free.messages;
}

// Grants of earlier terms may be in force that nobody has told it of. A node that can't tell may
// have connections open for longer.
bool ShareCoordinator::Waits(const Shares& shares, absl::Duration now) const {
  if (now >= since_ + 2 * options_.lifetime) return false;
  const bool all_told =
      !voters_.empty() && std::all_of(voters_.begin(), voters_.end(), [&](const ShareVoter& voter) {
        const auto share = shares.find(voter.node);
        return share != shares.end() && share->second.keeps_to_term &&
               Partakes(voter.node, share->second, now);
      });
  if (all_told) return false;
  if (now < since_ + options_.lifetime) return true;
  return std::any_of(voters_.begin(), voters_.end(),
                     [](const ShareVoter& voter) { return voter.presence == Presence::kSilent; });
}

std::vector<NodeId> ShareCoordinator::Everybody(const Shares& shares) const {
  std::vector<NodeId> nodes;
  for (const ShareVoter& voter : voters_) nodes.push_back(voter.node);
  for (const auto& [node, share] : shares) nodes.push_back(node);
  std::sort(nodes.begin(), nodes.end());
  nodes.erase(std::unique(nodes.begin(), nodes.end()), nodes.end());
  return nodes;
}

// What is open outlasts the share that allowed it, and nobody says when it ends. A node that leads
// nothing any more has had some time to end it.
bool ShareCoordinator::MayHaveOpen(const Share& share, Presence presence,
                                   const queue::DestinationLimits& limits,
                                   absl::Duration now) const {
  const absl::Duration rest = presence == Presence::kGone ? options_.notice : options_.lifetime;
  return now < share.asked + options_.lifetime + rest && AsksInVain(share, limits, now);
}

queue::Allowance ShareCoordinator::Charge(NodeId node, const Shares& shares,
                                          const queue::DestinationLimits& limits,
                                          absl::Duration now) const {
  const auto found = shares.find(node);
  const Share* const share = found == shares.end() ? nullptr : &found->second;
  const bool in_force = share != nullptr && IsInForce(*share, now);
  const auto voter = std::find_if(voters_.begin(), voters_.end(),
                                  [node](const ShareVoter& one) { return one.node == node; });
  queue::Allowance charge;
  bool counts_open = in_force;
  if (voter != voters_.end()) {
    const Presence presence = voter->presence;
    const bool in_vain =
        presence != Presence::kGone && share != nullptr && AsksInVain(*share, limits, now);
    const bool may_use_floor =
        in_vain || presence == Presence::kSilent || (!in_force && WasSilent(*voter, now));
    charge = may_use_floor ? FloorOf(limits, voters_.size()) : FreeOf(limits, voters_.size());
    if (share != nullptr) counts_open = in_force || MayHaveOpen(*share, presence, limits, now);
  }
  if (in_force) charge = Most(charge, share->pending);
  if (counts_open) {
    const double open = share->open;
    charge.connections = std::max({charge.connections, share->pending.connections, open});
  }
  return charge;
}

bool ShareCoordinator::GoesFirst(const Share& one, const Share& other, absl::Duration now) const {
  const bool keeps = KeepsTurn(one, now);
  if (keeps != KeepsTurn(other, now)) return keeps;
  return one.turn_since < other.turn_since;
}

queue::Allowance ShareCoordinator::FairShare(NodeId node, const Shares& shares,
                                             const queue::DestinationLimits& limits,
                                             absl::Duration now) const {
  queue::Allowance capacity = LimitOf(limits);
  const queue::Allowance free = FreeOf(limits, voters_.size());
  std::vector<double> connections;
  std::vector<double> messages;
  std::vector<double> priority_connections;
  std::vector<double> priority_messages;
  std::vector<const Share*> partakers;
  size_t mine = 0;
  for (const NodeId other : Everybody(shares)) {
    const auto share = shares.find(other);
    if (other != node && (share == shares.end() || !Partakes(other, share->second, now))) {
      const queue::Allowance charge = Charge(other, shares, limits, now);
      capacity.connections = Rest(capacity.connections, charge.connections);
      capacity.messages = Rest(capacity.messages, charge.messages);
      continue;
    }
    if (other == node) mine = connections.size();
    const queue::Allowance wanted = Most(share->second.wanted, free);
    connections.push_back(std::floor(wanted.connections));
    messages.push_back(wanted.messages);
    const queue::Allowance& bulk = share->second.bulk;
    priority_connections.push_back(
        std::floor(std::max(wanted.connections - bulk.connections, free.connections)));
    priority_messages.push_back(std::max(wanted.messages - bulk.messages, free.messages));
    partakers.push_back(&share->second);
  }
  std::vector<size_t> order(connections.size());
  std::iota(order.begin(), order.end(), size_t{0});
  if (capacity.connections < static_cast<double>(connections.size())) {
    std::stable_sort(order.begin(), order.end(), [&](size_t one, size_t other) {
      return GoesFirst(*partakers[one], *partakers[other], now);
    });
  }
  const auto whole = [&order](double all, const std::vector<double>& demands, size_t one) {
    return WholePart(all, demands, one, order);
  };
  const auto any = [](double all, const std::vector<double>& demands, size_t one) {
    return std::min(demands[one], FairLevel(all, demands));
  };
  const double reserve = std::floor(capacity.connections / queue::kBulkShareDivisor);
  return {
      PartByPriority(capacity.connections, reserve, priority_connections, connections, mine, whole),
      PartByPriority(capacity.messages, capacity.messages / queue::kBulkShareDivisor,
                     priority_messages, messages, mine, any)};
}

uint32_t ShareCoordinator::TicketCount(const Shares& shares, const queue::DestinationLimits& limits,
                                       absl::Duration now) const {
  if (now < since_ + kFirstTicketAfter) return 0;
  const double free = FreeOf(limits, voters_.size()).messages;
  double count = limits.rate_messages;
  for (const NodeId node : Everybody(shares)) {
    count -= std::floor(free);
    const auto share = shares.find(node);
    if (share != shares.end() && share->second.takes_tickets &&
        Partakes(node, share->second, now)) {
      continue;
    }
    count -= Rest(Charge(node, shares, limits, now).messages, free);
  }
  return static_cast<uint32_t>(std::max(std::round(count), 1.0));
}

std::optional<ShareGrant> ShareCoordinator::OnAsk(NodeId node, const ShareAsk& ask,
                                                  const queue::DestinationLimits& limits,
                                                  absl::Duration now) {
  if (places_.size() >= options_.places_max && !places_.contains(ask.key)) return std::nullopt;
  Shares& shares = places_[ask.key];
  Share& mine = shares[node];
  const bool heard = ask.term == term_ && ask.grant == mine.grant && mine.grant != 0;
  if (heard) {
    mine.pending = Most(mine.share, ask.enforced);
  } else {
    mine.pending = IsInForce(mine, now) ? Most(mine.pending, ask.enforced) : ask.enforced;
  }
  // Without an answer for long, it goes to its floor between two questions.
  const bool in_vain = ask.waits >= options_.notice;
  if (in_vain) mine.pending = Most(mine.pending, FloorOf(limits, voters_.size()));
  mine.open = ask.open;
  mine.keeps_to_term = ask.term == term_ && ask.grant != 0;
  mine.wanted = Least(ask.wanted, LimitOf(limits));
  mine.bulk = ask.bulk;
  mine.asked = now;
  // A turn at the connection ends just after a transaction, so the next node is ready in time.
  if (mine.has_turn && AwaitsTicket(ask) &&
      limits.rate_period < 2 * options_.turn * limits.rate_messages) {
    mine.turn_since = std::max(mine.turn_since, now - options_.turn + absl::Milliseconds(1));
  }

  queue::Allowance left = LimitOf(limits);
  for (const NodeId other : Everybody(shares)) {
    if (other == node) continue;
    const queue::Allowance charge = Charge(other, shares, limits, now);
    left.connections = Rest(left.connections, charge.connections);
    left.messages = Rest(left.messages, charge.messages);
  }
  const queue::Allowance target =
      Waits(shares, now) ? Least(mine.wanted, ask.enforced) : FairShare(node, shares, limits, now);
  mine.share = Most(Least(target, left), FreeOf(limits, voters_.size()));
  mine.pending = Most(mine.pending, mine.share);
  const bool has_turn = mine.share.connections >= 1;
  if (has_turn && !KeepsTurn(mine, now)) mine.turn_since = now;
  mine.has_turn = has_turn;
  mine.grant = ++last_grant_;
  ShareGrant grant{ask.key, term_, mine.grant, mine.share, std::vector<absl::Duration>()};
  mine.takes_tickets = ask.takes_tickets && !in_vain;
  if (!ask.tickets) return grant;
  if (issuers_.size() >= options_.places_max && !issuers_.contains(ask.key)) {
    issuers_.erase(issuers_.begin());
  }
  grant.tickets =
      issuers_[ask.key].OnRequest({node, askers_[node].boot}, *ask.tickets,
                                  TicketCount(shares, limits, now), limits.rate_period, now);
  return grant;
}

void ShareCoordinator::Sweep(absl::Duration now) {
  for (auto one = issuers_.begin(); one != issuers_.end();) {
    one = one->second.Sweep(now) ? issuers_.erase(one) : std::next(one);
  }
  std::erase_if(places_, [&](const auto& place) {
    const Shares& shares = place.second;
    return std::all_of(shares.begin(), shares.end(), [&](const auto& share) {
      return now >= share.second.asked + options_.lifetime * (1 + kInVainLifetimes);
    });
  });
}

}  // namespace holdfast::node
