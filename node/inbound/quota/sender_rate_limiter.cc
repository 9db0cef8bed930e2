#include "node/inbound/quota/sender_rate_limiter.h"

#include <algorithm>
#include <iterator>

#include "base/crc32c.h"
#include "base/text.h"
#include "node/config/config_values.h"
#include "node/replication/env/node_health.h"
#include "node/replication/peers/peer_calls.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kCallTimeout = absl::Seconds(1);
// After startup, a node waits this long for gossip before it starts counting.
constexpr absl::Duration kLearnsFor = absl::Seconds(2);
// By then the nodes agree on an episode's beginning, which identifies its announcement.
constexpr absl::Duration kEpisodeSettlesIn = absl::Seconds(1);

std::string Counted(uint64_t number, std::string_view noun) {
  return format("{} {}{}", number, noun, number == 1 ? "" : "s");
}

std::string WaitText(absl::Duration wait) {
  const auto up = [wait](absl::Duration unit) {
    return static_cast<uint64_t>(std::max<int64_t>(absl::Ceil(wait, unit) / unit, 1));
  };
  if (wait <= absl::Minutes(1)) return Counted(up(absl::Seconds(1)), "second");
  if (wait <= absl::Hours(2)) return Counted(up(absl::Minutes(1)), "minute");
  return Counted(up(absl::Hours(1)), "hour");
}

absl::Status Refusal(std::string_view name, const RateLimit& limit, absl::Duration wait) {
  const absl::Status refusal =
      MakeStatus(absl::StatusCode::kOutOfRange,
                 "rate limit exceeded: {} may send to {} in {}; try again in {}", name,
                 Counted(limit.count, "recipient"), DurationText(limit.per), WaitText(wait));
  return smtp::WithRetryAfter(refusal, wait);
}

// nullopt: the key is not that of a user or client, or its limit has changed since the episode.
std::optional<Problem> LimitProblem(const std::string& key, const peer_call::LimitEpisode& episode,
                                    const PolicySettings& policy, const RecordSnapshot& records) {
  const std::string name = key.substr(key.find('/') + 1);
  const RateLimit limit{episode.limit(), absl::Microseconds(episode.period_us())};
  const auto is_limited = [&](const SenderIdentity& sender) {
    return sender.key == key && sender.limits.recipients == limit && !sender.refusal;
  };
  const std::string text =
      format("{} has reached its rate limit of {} in {}, and further mail was refused", name,
             Counted(limit.count, "recipient"), DurationText(limit.per));
  if (const auto user = FindUser(records, name); user && is_limited(IdentityOf(name, *user)))
    return Problem{Problem::kUserAtLimit, name, "user " + text, {"user show", {name}}};
  const auto client = std::ranges::find(policy.clients, name, &ClientSettings::name);
  if (client == policy.clients.end() || !is_limited(IdentityOf(*client))) return std::nullopt;
  return Problem{Problem::kClientAtLimit, name, "client " + text, {"policy show"}};
}

RateLimit LimitOf(const peer_call::SendAsk& ask) {
  return {std::max(ask.limit(), 1U), absl::Microseconds(ask.period_us())};
}

}  // namespace

SenderRateLimiter::SenderRateLimiter(const Parts& parts)
    : parts_(parts), begun_(parts.clock.SinceBoot()), ledger_(parts.life) {}

GroupId SenderRateLimiter::GroupOf(std::string_view sender) const {
  return GroupId{1 + Crc32c(sender) % std::max(parts_.queue_groups, 1U)};
}

std::optional<SenderIdentity> SenderRateLimiter::LimitedSender(
    const smtp::ClientFacts& client) const {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  if (client.auth_user.empty() && policy->settings().clients.empty()) return std::nullopt;
  std::optional<SenderIdentity> sender =
      IdentityOf(client, policy->settings(), *parts_.records.Current());
  if (sender && !sender->limits.recipients) sender.reset();
  return sender;
}

std::optional<smtp::Reply> SenderRateLimiter::OnMail(const SenderIdentity& sender,
                                                     const smtp::ClientFacts& client,
                                                     std::string_view hostname) {
  const absl::Status may = Look(sender, 1);
  if (!may.ok()) return smtp::ReplyForSubmission(may, "");
  const uint32_t max = sender.limits.connections_max;
  if (max == 0) return std::nullopt;
  MutexLock lock(mutex_);
  if (connections_.Enter(sender.key, {client.address, client.port}, max,
                         parts_.clock.SinceBoot())) {
    return std::nullopt;
  }
  return smtp::Reply(421, {4, 7, 0}, smtp::RefusalReason::kLimits,
                     format("{} {} is limited to {}; try again when one has closed", hostname,
                            sender.name, Counted(max, "connection")));
}

void SenderRateLimiter::OnDisconnect(const smtp::ClientFacts& client) {
  MutexLock lock(mutex_);
  if (!connections_.empty()) connections_.Leave({client.address, client.port});
}

absl::Status SenderRateLimiter::Look(const SenderIdentity& sender, size_t recipients) {
  if (!sender.limits.recipients) return absl::OkStatus();
  const RateLimit& limit = *sender.limits.recipients;
  const absl::Time now = parts_.clock.Now();
  MutexLock lock(mutex_);
  const std::optional<absl::Time> wait =
      ledger_.WaitOf(sender.key, limit, static_cast<uint32_t>(recipients), now);
  if (!wait) return absl::OkStatus();
  ledger_.NoteRefusal(sender.key, limit, *wait, now);
  return Refusal(sender.name, limit, *wait - now);
}

void SenderRateLimiter::Take(const SenderIdentity& sender, size_t recipients, absl::Duration until,
                             Done done) {
  if (!sender.limits.recipients) return done(absl::OkStatus());
  Waiting one;
  one.ask.set_sender(sender.key);
  one.ask.set_recipients(static_cast<uint32_t>(recipients));
  one.ask.set_limit(sender.limits.recipients->count);
  one.ask.set_period_us(absl::ToInt64Microseconds(sender.limits.recipients->per));
  one.name = sender.name;
  one.until = until;
  one.done = std::move(done);
  const GroupId group = GroupOf(sender.key);
  {
    MutexLock lock(mutex_);
    waiting_[group].push_back(std::move(one));
  }
  Pump(group);
}

peer_call::SendGrant SenderRateLimiter::Decide(const peer_call::SendAsk& ask) {
  const RateLimit limit = LimitOf(ask);
  const absl::Time now = parts_.clock.Now();
  peer_call::SendGrant grant;
  const std::optional<absl::Time> wait = ledger_.WaitOf(ask.sender(), limit, ask.recipients(), now);
  if (wait) {
    ledger_.NoteRefusal(ask.sender(), limit, *wait, now);
    grant.set_wait_until_us(std::max<int64_t>(absl::ToUnixMicros(*wait), 1));
  } else {
    *grant.mutable_sent() = ledger_.Count(ask.sender(), limit, ask.recipients(), now);
  }
  return grant;
}

absl::Status SenderRateLimiter::StatusOf(const Waiting& one,
                                         const peer_call::SendGrant& grant) const {
  if (grant.wait_until_us() == 0) return absl::OkStatus();
  return Refusal(one.name, LimitOf(one.ask),
                 absl::FromUnixMicros(grant.wait_until_us()) - parts_.clock.Now());
}

void SenderRateLimiter::Say(std::vector<Decided> decided) {
  for (Decided& one : decided) one.of.done(std::move(one.status));
}

void SenderRateLimiter::Pump(GroupId group) {
  const KnownLeader leader = parts_.groups.LeaderOf(group);
  const absl::Duration now = parts_.clock.SinceBoot();
  const bool knows = parts_.peers.alone() || now >= begun_ + kLearnsFor;
  std::vector<Decided> decided;
  Asks asks;
  {
    MutexLock lock(mutex_);
    Asks& waiting = waiting_[group];
    const auto late = std::stable_partition(
        waiting.begin(), waiting.end(),
        [now, stopped = stopped_](const Waiting& one) { return !stopped && now < one.until; });
    for (auto one = late; one != waiting.end(); ++one) {
      decided.push_back({std::move(*one),
                         absl::UnavailableError("no node is available to check the rate limit")});
    }
    waiting.erase(late, waiting.end());
    if (leader.here && knows) {
      for (Waiting& one : waiting) {
        absl::Status status = StatusOf(one, Decide(one.ask));
        decided.push_back({std::move(one), std::move(status)});
      }
      waiting.clear();
    } else if (!leader.here && leader.node != NodeId{} && !waiting.empty() &&
               calling_.insert(group).second) {
      const size_t count = std::min<size_t>(waiting.size(), kAsksPerCallMax);
      const auto end = waiting.begin() + static_cast<ptrdiff_t>(count);
      asks.assign(std::move_iterator(waiting.begin()), std::move_iterator(end));
      waiting.erase(waiting.begin(), end);
    }
  }
  Say(std::move(decided));
  if (!asks.empty()) Call(leader.node, group, std::move(asks));
}

void SenderRateLimiter::Call(NodeId leader, GroupId group, Asks asks) {
  peer_call::Request request;
  for (const Waiting& one : asks) *request.mutable_send_asks()->add_asks() = one.ask;
  auto shared = std::make_shared<Asks>(std::move(asks));
  parts_.peers.Call(leader, std::move(request), kCallTimeout,
                    [this, group, shared](const absl::StatusOr<peer_call::Answer>& answer) {
                      OnAnswer(group, std::move(*shared), answer);
                    });
}

void SenderRateLimiter::OnAnswer(GroupId group, Asks asks,
                                 const absl::StatusOr<peer_call::Answer>& answer) {
  const bool good =
      answer.ok() && answer->send_asks().grants_size() == static_cast<int>(asks.size());
  std::vector<Decided> decided;
  bool ask_on = false;
  {
    MutexLock lock(mutex_);
    calling_.erase(group);
    for (size_t i = 0; i < asks.size(); ++i) {
      if (good) {
        const peer_call::SendGrant& grant = answer->send_asks().grants(static_cast<int>(i));
        if (grant.has_sent()) ledger_.Learn(grant.sent());
        absl::Status status = StatusOf(asks[i], grant);
        decided.push_back({std::move(asks[i]), std::move(status)});
      } else {
        waiting_[group].push_back(std::move(asks[i]));  // Until the next Tick().
      }
    }
    ask_on = good || stopped_;
  }
  Say(std::move(decided));
  if (ask_on) Pump(group);
}

void SenderRateLimiter::Tick() {
  std::vector<GroupId> groups;
  {
    MutexLock lock(mutex_);
    for (const auto& [group, asks] : waiting_) {
      if (!asks.empty()) groups.push_back(group);
    }
  }
  for (const GroupId group : groups) Pump(group);
}

void SenderRateLimiter::ReportSendersAtLimit() {
  const absl::Time now = parts_.clock.Now();
  std::map<std::string, peer_call::LimitEpisode> episodes;
  {
    MutexLock lock(mutex_);
    episodes = ledger_.Episodes(now);
  }
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  std::vector<SenderAtLimit> senders;
  for (const auto& [key, episode] : episodes) {
    const absl::Time since = absl::FromUnixMicros(episode.since_us());
    if (now - since < kEpisodeSettlesIn) continue;
    if (std::optional<Problem> problem = LimitProblem(key, episode, policy->settings(), *records))
      senders.push_back({*std::move(problem), since});
  }
  parts_.health.SetSendersAtLimit(std::move(senders));
}

void SenderRateLimiter::Stop() {
  {
    MutexLock lock(mutex_);
    stopped_ = true;
  }
  Tick();
}

void SenderRateLimiter::Answer(const peer_call::SendAsks& asks, const Reply& reply) {
  const bool knows = parts_.clock.SinceBoot() >= begun_ + kLearnsFor;
  for (const peer_call::SendAsk& ask : asks.asks()) {
    if (knows && parts_.groups.LeaderOf(GroupOf(ask.sender())).here) continue;
    return reply(absl::UnavailableError("this node does not track the sender's rate limit"));
  }
  peer_call::Answer answer;
  {
    MutexLock lock(mutex_);
    for (const peer_call::SendAsk& ask : asks.asks()) {
      *answer.mutable_send_asks()->add_grants() = Decide(ask);
    }
  }
  reply(std::move(answer));
}

SenderRateLimiter::Use SenderRateLimiter::UseOf(const SenderIdentity& sender) const {
  Use use;
  MutexLock lock(mutex_);
  if (sender.limits.recipients) {
    use.recipients = ledger_.Used(sender.key, *sender.limits.recipients, parts_.clock.Now());
  }
  use.connections = connections_.Open(sender.key, parts_.clock.SinceBoot());
  return use;
}

bool SenderRateLimiter::Tell(uint64_t* seen, size_t max, peer_call::TrustNews* updates) const {
  MutexLock lock(mutex_);
  for (peer_call::SentMail& one : ledger_.Updates(seen, max)) *updates->add_sent() = std::move(one);
  connections_.Tell(updates);
  return updates->sent_size() > 0;
}

void SenderRateLimiter::Learn(NodeId node, const peer_call::TrustNews& updates) {
  MutexLock lock(mutex_);
  for (const peer_call::SentMail& one : updates.sent()) ledger_.Learn(one);
  connections_.Learn(node, updates, parts_.clock.SinceBoot());
}

uint64_t SenderRateLimiter::connections_version() const {
  MutexLock lock(mutex_);
  return connections_.version();
}

bool SenderRateLimiter::has_connections() const {
  MutexLock lock(mutex_);
  return !connections_.empty();
}

}  // namespace holdfast::node
