#include "node/outbound/limits/share_exchange.h"

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/limits/pause_lookup.h"
#include "node/outbound/limits/route_selector.h"
#include "node/outbound/limits/share_codec.h"
#include "node/replication/peers/peer_calls.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kRoundInterval = absl::Seconds(1);
// A round before its time, because more is wanted, or somebody waits for his turn.
constexpr absl::Duration kEarlyRoundInterval = absl::Milliseconds(200);
// A round visits every destination and next hop, so with thousands of them it comes later.
constexpr absl::Duration kEarlyRoundIntervalPerKey = absl::Microseconds(100);
constexpr absl::Duration kCallTimeout = absl::Seconds(1);
constexpr size_t kKeyBytesMax = 300;

std::vector<NodeId> VotersOf(const raft::GroupStatus& group) {
  std::vector<NodeId> voters = group.voters;
  voters.insert(voters.end(), group.voters_outgoing.begin(), group.voters_outgoing.end());
  std::sort(voters.begin(), voters.end());
  voters.erase(std::unique(voters.begin(), voters.end()), voters.end());
  return voters;
}

// The scheduler's limit may be a sum over source addresses, or lowered for a returning primary.
queue::PermitWait AsConfigured(const PolicySnapshot& policy, const queue::LimitKey& key,
                               queue::PermitWait wait) {
  if (wait.connections_max == 0) return wait;
  const uint32_t configured = LimitsOf(policy, key).concurrency_max;
  wait.connections_max = wait.connections_max >= configured ? configured : 0;
  return wait;
}

}  // namespace

ShareExchange::ShareExchange(Parts parts, const Options& options)
    : parts_(std::move(parts)),
      options_(options),
      holder_(options.shares),
      permits_(
          options.permits,
          [this](const queue::LimitKey& key, const queue::DestinationLimits& limits) {
            holder_.Advance(parts_.clock.SinceBoot());
            return holder_.Allowed(key, limits);
          },
          parts_.wake) {}

void ShareExchange::Tick() {
  const absl::Duration now = parts_.clock.SinceBoot();
  holder_.Advance(now);
  permits_.Advance(now);
  next_hops_.Advance(now);
  if (now < last_round_ + kEarlyRoundInterval) return;
  const bool may_hurry =
      now >= last_full_round_ + kEarlyRoundIntervalPerKey * static_cast<int64_t>(permits_.places());
  const bool wants_soon = holder_.TakeHurry() || (may_hurry && permits_.TakeShortage());
  const bool full = wants_soon || now >= last_full_round_ + kRoundInterval;
  if (!full && !takes_turns_) return;
  (void)permits_.TakeShortage();
  last_round_ = now;
  if (full) last_full_round_ = now;
  Round(now, !full);
}

void ShareExchange::Round(absl::Duration now, bool turns_only) {
  ++rounds_;
  std::map<GroupId, NodeId> leaders;
  if (!parts_.peers.alone()) {
    const std::vector<raft::GroupStatus> groups = parts_.groups.Statuses();
    FollowGroups(groups, now);
    for (const raft::GroupStatus& group : groups) leaders[group.group] = group.leader;
  }
  std::map<NodeId, std::vector<ShareAsk>> asks;
  std::vector<queue::LimitKey> too_many_open;
  bool takes_turns = false;
  permits_.VisitDemands([&](const queue::LimitKey& key, const queue::DestinationLimits& limits,
                            const queue::PermitDemand& demand) {
    const bool in_turns = limits.concurrency_max < holder_.voters() || demand.tickets;
    takes_turns = takes_turns || in_turns;
    if (key.text().size() > kKeyBytesMax || (turns_only && !in_turns)) return;
    if (demand.open > holder_.Allowed(key, limits).connections) too_many_open.push_back(key);
    std::optional<ShareAsk> ask = holder_.Ask(key, limits, demand);
    if (!ask) return;
    const NodeId leader = leaders[CoordinatorGroup(key, options_.queue_groups)];
    if (leader != NodeId{}) asks[leader].push_back(*std::move(ask));
  });
  takes_turns_ = takes_turns;
  CloseSurplus(too_many_open);
  holder_.Sweep();
  for (auto& [coordinator, of_it] : asks) Send(coordinator, std::move(of_it), now);
  counts_.places.store(permits_.places());
  counts_.grants.store(holder_.grants());
  uint64_t coordinated = 0;
  for (auto& [group, coordinator] : coordinators_) {
    coordinator.Sweep(now);
    coordinated += coordinator.places();
  }
  counts_.coordinated.store(coordinated);
}

Presence ShareExchange::PresenceOf(NodeId node, const std::vector<raft::GroupStatus>& groups,
                                   absl::Duration now) const {
  if (node == options_.self) return Presence::kHere;
  absl::Duration last = -absl::InfiniteDuration();
  if (const auto asked = heard_.find(node); asked != heard_.end()) last = asked->second;
  if (const auto beat = parts_.peers.beats().Of(node)) last = std::max(last, beat->heard);
  if (now - last < options_.shares.notice) return Presence::kHere;
  const bool may_lead = std::any_of(groups.begin(), groups.end(), [node](const auto& group) {
    return group.leader == NodeId{} || group.leader == node;
  });
  return may_lead ? Presence::kSilent : Presence::kGone;
}

void ShareExchange::FollowGroups(const std::vector<raft::GroupStatus>& groups, absl::Duration now) {
  for (const raft::GroupStatus& group : groups) {
    const std::vector<NodeId> nodes = VotersOf(group);
    // A node that has just joined knows none yet, and is not alone.
    if (group.group == kControlGroup) holder_.SetVoters(std::max<size_t>(nodes.size(), 2));
    if (group.group == kControlGroup) continue;
    auto found = coordinators_.find(group.group);
    const uint64_t term = static_cast<uint64_t>(group.term);
    if (found != coordinators_.end() && (!group.leading || found->second.term() != term)) {
      coordinators_.erase(found);
      found = coordinators_.end();
    }
    if (!group.leading) continue;
    if (found == coordinators_.end()) {
      found = coordinators_.try_emplace(group.group, term, now, options_.shares).first;
    }
    std::vector<ShareVoter> voters;
    for (const NodeId node : nodes) voters.push_back({node, PresenceOf(node, groups, now)});
    found->second.SetVoters(std::move(voters), now);
  }
}

ShareCoordinator* ShareExchange::CoordinatorOf(GroupId group) {
  const auto found = coordinators_.find(group);
  if (found == coordinators_.end()) return nullptr;
  const std::optional<raft::GroupStatus> status = parts_.groups.Status(group);
  const bool leads =
      status && status->leading && static_cast<uint64_t>(status->term) == found->second.term();
  return leads ? &found->second : nullptr;
}

void ShareExchange::Send(NodeId coordinator, std::vector<ShareAsk> asks, absl::Duration now) {
  // Too many for a call: another part of them each time.
  constexpr size_t kMax = kSharesPerCallMax;
  if (asks.size() > kMax) {
    const size_t first = rounds_ * kMax % asks.size();
    std::rotate(asks.begin(), asks.begin() + static_cast<ptrdiff_t>(first), asks.end());
    asks.resize(kMax);
  }
  if (calling_.contains(coordinator)) return;
  peer_call::Request request;
  peer_call::Shares& shares = *request.mutable_shares();
  shares.set_boot_id(options_.boot_id);
  shares.set_sequence(++sequence_);
  for (const ShareAsk& ask : asks) PutAsk(ask, shares.add_asks());
  counts_.asks += asks.size();
  if (coordinator == options_.self) {
    OnGrants(Answer(options_.self, shares).shares(), now);
    return;
  }
  calling_.insert(coordinator);
  parts_.peers.Call(coordinator, std::move(request), kCallTimeout,
                    [this, coordinator, now](absl::StatusOr<peer_call::Answer> answer) {
                      parts_.apply.Post([this, coordinator, now, answer = std::move(answer)] {
                        calling_.erase(coordinator);
                        if (answer.ok()) OnGrants(answer->shares(), now);
                      });
                    });
}

void ShareExchange::OnGrants(const peer_call::Shares& grants, absl::Duration asked) {
  std::vector<queue::LimitKey> places;
  permits_.Advance(parts_.clock.SinceBoot());
  // The coordinator counts a ticket's time from its answer, which may be long ago.
  const bool is_late = permits_.now() - asked > queue::kTicketLifetime / 2;
  for (const peer_call::ShareGrant& one : grants.grants()) {
    const ShareGrant grant = GrantOf(one);
    holder_.OnGrant(asked, grant);
    std::span<const absl::Duration> tickets;
    if (grant.tickets && !is_late) tickets = *grant.tickets;
    permits_.OnMoreAllowed(grant.key, tickets);
    places.push_back(grant.key);
  }
  CloseSurplus(places);
}

// Others wait for them.
void ShareExchange::CloseSurplus(const std::vector<queue::LimitKey>& places) {
  if (!parts_.close) return;
  std::vector<queue::SurplusConnection> surplus;
  for (const queue::LimitKey& key : places) permits_.AddSurplus(key, &surplus);
  for (const queue::SurplusConnection& one : surplus) {
    parts_.close(one, [this, one] { parts_.apply.Post([this, one] { permits_.OnClosed(one); }); });
  }
}

void ShareExchange::OnAsks(NodeId peer, peer_call::Shares asks, Reply reply) {
  parts_.apply.Post([this, peer, asks = std::move(asks), reply = std::move(reply)] {
    reply(Answer(peer, asks));
  });
}

peer_call::Answer ShareExchange::Answer(NodeId peer, const peer_call::Shares& asks) {
  const absl::Duration now = parts_.clock.SinceBoot();
  heard_[peer] = now;
  peer_call::Answer answer;
  peer_call::Shares& grants = *answer.mutable_shares();
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  // Looked up once a call, and begun with.
  std::map<GroupId, ShareCoordinator*> coordinators;
  for (const peer_call::ShareAsk& one : asks.asks()) {
    const ShareAsk ask = AskOf(one);
    const GroupId group = CoordinatorGroup(ask.key, options_.queue_groups);
    auto [place, is_new] = coordinators.try_emplace(group, nullptr);
    if (is_new) {
      // Without the cluster's policy it does not know what there is to share.
      place->second = parts_.policy.known() ? CoordinatorOf(group) : nullptr;
      if (place->second != nullptr &&
          !place->second->Begin(peer, asks.boot_id(), asks.sequence())) {
        place->second = nullptr;
      }
    }
    if (place->second == nullptr) continue;
    queue::DestinationLimits limits = LimitsOf(*policy, ask.key);
    if (ask.key.is_next_hop()) limits = next_hops_.Ramped(ask.key.name(), std::move(limits));
    const std::optional<ShareGrant> grant = place->second->OnAsk(peer, ask, limits, now);
    if (grant) PutGrant(*grant, grants.add_grants());
  }
  return answer;
}

void ShareExchange::AddReceiverViews(std::vector<View>* views) const {
  using LimitedBy = queue::ReceiverState::LimitedBy;
  using Why = queue::PermitWait::Why;
  std::map<queue::LimitKey, size_t> positions;
  for (size_t i = 0; i < views->size(); ++i) positions.emplace((*views)[i].key, i);
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  for (const queue::ReceiverState& state : permits_.receivers().States()) {
    if (state.limited_by == LimitedBy::kNothing) continue;
    const queue::LimitKey key = queue::LimitKey::NextHop(state.name);
    const auto [position, is_new] = positions.emplace(key, views->size());
    if (is_new) views->push_back({key, LimitsOf(*policy, key), {}, {}, state.attempts, {}});
    View& view = (*views)[position->second];
    if (view.wait.why != Why::kNothing) continue;
    if (is_new) view.limits.per_address = state.has_ceiling;
    view.allowed.connections = std::min(state.connections, view.limits.concurrency_max);
    const Why why = state.limited_by == LimitedBy::kClosed ? Why::kBackoff
                    : state.limited_by == LimitedBy::kRate ? Why::kRate
                                                           : Why::kConnections;
    view.wait = {why, std::max(state.next_probe, permits_.now()), state.reply};
    if (!state.scope.is_all()) view.wait.scope = state.scope.Text();
    if (state.limited_by == LimitedBy::kCeiling && state.has_ceiling) {
      view.wait = {why, permits_.now(), "", LimitsOf(*policy, key).concurrency_max};
    }
  }
}

std::vector<ShareExchange::View> ShareExchange::Views(size_t max) {
  std::vector<View> views;
  holder_.Advance(parts_.clock.SinceBoot());
  permits_.Advance(parts_.clock.SinceBoot());
  permits_.VisitDemands([&](const queue::LimitKey& key, const queue::DestinationLimits& limits,
                            const queue::PermitDemand& demand) {
    if (key.is_stream()) return;
    views.push_back({key, limits, holder_.Allowed(key, limits), demand, permits_.in_use(key),
                     AsConfigured(*parts_.policy.Current(), key, permits_.WaitAt(key, limits))});
    if (!limits.per_address) return;
    views.back().limits.concurrency_max /= std::max(next_hops_.source_addresses(), 1u);
    views.back().allowed.connections = views.back().limits.concurrency_max;
  });
  AddReceiverViews(&views);
  const auto rank = [](const View& view) {
    return std::pair(view.wait.why != queue::PermitWait::Why::kNothing,
                     view.demand.wanted.connections);
  };
  std::stable_sort(views.begin(), views.end(),
                   [&](const View& one, const View& other) { return rank(one) > rank(other); });
  if (views.size() > max) views.resize(max);
  return views;
}

ShareExchange::Waiting ShareExchange::WaitOf(std::string_view destination,
                                             const queue::Originator* originator) {
  using Why = queue::PermitWait::Why;
  Waiting waiting = PlaceWaitOf(destination, originator);
  waiting.wait = AsConfigured(*parts_.policy.Current(), waiting.key, std::move(waiting.wait));
  if (originator == nullptr || originator->subqueue.is_default()) return waiting;
  if (waiting.wait.why == Why::kNothing) return StreamWaitOf(destination, *originator);
  // Mail that waits for its stream's rate does not ask for a connection, and may have no share.
  if (waiting.wait.why != Why::kConnections) return waiting;
  const Waiting of_stream = StreamWaitOf(destination, *originator);
  return permits_.HasWaiters(of_stream.key) && of_stream.wait.why == Why::kRate ? of_stream
                                                                                : waiting;
}

ShareExchange::Waiting ShareExchange::StreamWaitOf(std::string_view destination,
                                                   const queue::Originator& originator) {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const std::string& stream = originator.subqueue.stream;
  const queue::LimitKey key = queue::LimitKey::Stream(stream);
  const std::optional<queue::NextHopLimits> next_hop =
      next_hops_.For(*policy, policy->RouteFor(destination, originator.sender), destination);
  for (const std::string& name : PoolBars(stream, destination, next_hop)) {
    const queue::PermitWait bar = permits_.BarOf(name);
    if (bar.why != queue::PermitWait::Why::kNothing) return {key, bar};
  }
  return {key, permits_.WaitAt(key, LimitsOf(*policy, key))};
}

ShareExchange::Waiting ShareExchange::PlaceWaitOf(std::string_view destination,
                                                  const queue::Originator* originator) {
  const bool bulk = originator != nullptr && originator->subqueue.bulk;
  const absl::Duration now = parts_.clock.SinceBoot();
  permits_.Advance(now);
  next_hops_.Advance(now);
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const queue::LimitKey own = queue::LimitKey::Destination(std::string(destination));
  const absl::Time wall = parts_.clock.Now();
  if (const Pause* const pause = PauseOf(*policy, next_hops_, destination, originator, wall)) {
    const bool is_hop = pause->mail.kind == PausedKind::kNextHop;
    const bool is_everybodys = pause->mail.is_everybodys();
    const queue::LimitKey key = is_hop          ? queue::LimitKey::NextHop(pause->mail.place)
                                : is_everybodys ? own
                                                : queue::LimitKey::FromText(pause->TargetText());
    return {key,
            {queue::PermitWait::Why::kPaused, now + (std::max(pause->Opens(), wall) - wall),
             pause->Because()}};
  }
  const queue::DestinationLimits limits = next_hops_.LimitsFor(*policy, destination);
  Waiting waiting{own, permits_.WaitAt(own, limits, bulk)};
  if (waiting.wait.why != queue::PermitWait::Why::kNothing) return waiting;
  const RouteSettings& route = originator == nullptr
                                   ? policy->RouteFor(destination)
                                   : policy->RouteFor(destination, originator->sender);
  const std::string route_key = BackoffKey(route, destination);
  const absl::Duration rests = permits_.route_backoffs().BackoffUntil(route_key, limits.backoff);
  if (rests > now) {
    return {own,
            {queue::PermitWait::Why::kBackoff, rests, permits_.route_backoffs().WhyOf(route_key)}};
  }
  const std::optional<queue::NextHopLimits> next_hop = next_hops_.For(*policy, route, destination);
  if (next_hop) {
    const queue::PermitWait bar = permits_.BarOf(next_hop->login);
    if (bar.why != queue::PermitWait::Why::kNothing) return {next_hop->key, bar};
    waiting = {next_hop->key, permits_.WaitAt(next_hop->key, next_hop->limits, bulk)};
  }
  const std::optional<queue::Receiver> receiver =
      next_hops_.ReceiverOf(*policy, route, destination);
  if (!receiver || waiting.wait.why != queue::PermitWait::Why::kNothing) return waiting;
  const queue::Originator mailer = originator == nullptr ? queue::Originator() : *originator;
  waiting.wait = permits_.receivers().WaitAt(receiver->id, mailer.subqueue.stream,
                                             {mailer.sender_domain, std::string(destination)});
  if (waiting.wait.why != queue::PermitWait::Why::kConnections) return waiting;
  for (const queue::ReceiverState& state : permits_.receivers().States(receiver->id)) {
    if (state.has_ceiling && state.limited_by == queue::ReceiverState::LimitedBy::kCeiling) {
      waiting.wait = {waiting.wait.why, now, "", receiver->connections_max};
    }
  }
  return waiting;
}

}  // namespace holdfast::node
