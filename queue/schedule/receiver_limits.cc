#include "queue/schedule/receiver_limits.h"

#include <algorithm>
#include <utility>

#include "base/crc32c.h"
#include "queue/schedule/adaptive_limit.h"

namespace holdfast::queue {
namespace {

constexpr absl::Duration kReceiverSweepInterval = absl::Seconds(10);
constexpr absl::Duration kIdleReceiverLifetime = absl::Minutes(5);
constexpr absl::Duration kThrottledReceiverLifetime = absl::Hours(24);
// Addresses come and go. After this time, one attempt is granted to find those of a stream again.
constexpr absl::Duration kSourcesLifetime = absl::Seconds(2);
// Attempts that hang must not keep all mail behind the first connections.
constexpr absl::Duration kStalledAfter = absl::Seconds(10);
constexpr absl::Duration kQuitTime = absl::Seconds(1);
constexpr absl::Duration kInUseFor = absl::Seconds(5);
constexpr absl::Duration kBacklogAfter = absl::Milliseconds(200);

// The lowest byte of a value of Usage(). 0: the node probes from a shared address.
constexpr uint64_t kUsageFlags = 0xff;
constexpr uint64_t kUsageDelivers = 0x80;
constexpr uint64_t kUsageHolderWaits = 0x40;
constexpr uint32_t kUsageConnections = 0x3f;

// In place of the source at a smarthost or primary, which counts the mail of all nodes together.
constexpr char kAccount[] = "account";

std::string CountedAs(const Receiver& receiver, const std::string& source) {
  return receiver.is_configured ? kAccount : source;
}

}  // namespace

ReceiverLimits::ReceiverLimits(absl::Duration idle_lifetime) : idle_lifetime_(idle_lifetime) {}

ReceiverLimits::~ReceiverLimits() = default;

void ReceiverLimits::Advance(absl::Duration now) {
  now_ = now;
  if (now_ < next_sweep_ && entries_.size() <= kReceiversMax) return;
  next_sweep_ = now_ + kReceiverSweepInterval;
  const bool is_full = entries_.size() > kReceiversMax;
  size_t left = Forget(kIdleReceiverLifetime, kThrottledReceiverLifetime);
  if (!is_full && left <= kReceiversMax) return;
  for (absl::Duration age = kThrottledReceiverLifetime; left > kReceiversMax * 3 / 4;) {
    age = age > absl::Seconds(1) ? age / 4 : absl::ZeroDuration();
    left = Forget(absl::ZeroDuration(), age);
    if (age == absl::ZeroDuration()) break;
  }
}

size_t ReceiverLimits::Forget(absl::Duration unused_for, absl::Duration if_throttled) {
  size_t left = 0;
  absl::erase_if(entries_, [&](auto& one) {
    const absl::Duration age = now_ - one.second.used;
    bool is_needed = age < unused_for || !one.second.reserved.empty();
    size_t throttles = 0;
    for (auto& [name, source] : one.second.sources) {
      source.limit->throttles().DropObsolete(now_);
      throttles += source.limit->throttles().all().size();
      is_needed |= source.busy > 0 || (age < if_throttled && !source.limit->reply().empty());
    }
    left += is_needed ? 1 + throttles : 0;
    return !is_needed;
  });
  return left;
}

ReceiverLimits::Entry& ReceiverLimits::FindOrAdd(const Receiver& receiver) {
  const auto [found, is_new] = entries_.try_emplace(receiver.id);
  Entry& entry = found->second;
  if (is_new) entry.receiver = receiver;
  // Its domains may have different rules.
  Receiver& known = entry.receiver;
  known.connections_max = std::max(known.connections_max, receiver.connections_max);
  known.wait_max = receiver.wait_max;
  known.recovery_interval = receiver.recovery_interval;
  entry.used = now_;
  return entry;
}

ReceiverLimits::Source& ReceiverLimits::SourceOf(Entry& entry, const std::string& source) {
  const auto found = entry.sources.find(source);
  if (found != entry.sources.end()) return found->second;
  return entry.sources.emplace(source, Source{std::make_unique<AdaptiveLimit>(entry.receiver)})
      .first->second;
}

const ReceiverLimits::Source* ReceiverLimits::FindSource(const std::string& id,
                                                         const std::string& source) const {
  const auto entry = entries_.find(id);
  if (entry == entries_.end()) return nullptr;
  const auto found = entry->second.sources.find(source);
  return found == entry->second.sources.end() ? nullptr : &found->second;
}

ThrottleState ReceiverLimits::ThrottleOf(const std::string& id, const std::string& name,
                                         const Scope* mail) const {
  const Source* const source = FindSource(id, name);
  if (source == nullptr) return {};
  const Throttles& throttles = source->limit->throttles();
  if (mail != nullptr) return source->limit->StateOf(throttles.Strictest(*mail));
  const Throttle* last = nullptr;
  for (const Throttle& one : throttles.all()) {
    if (last == nullptr || one.rate.refused_at() >= last->rate.refused_at()) last = &one;
  }
  return source->limit->StateOf(last);
}

absl::Duration ReceiverLimits::RepeatWait(const std::string& id, const std::string& name,
                                          const Scope& mail, uint64_t mailbox) const {
  const Source* const source = FindSource(id, name);
  absl::Duration until = now_;
  if (source == nullptr || !source->limit->HasRefused(mailbox)) return {};
  for (const Throttle& one : source->limit->throttles().all()) {
    if (one.scope.Covers(mail)) until = std::max(until, one.rate.repeat_until());
  }
  return until - now_;
}

void ReceiverLimits::Adopt(const Receiver& receiver, const std::string& source, double rate,
                           double full_rate) {
  SourceOf(FindOrAdd(receiver), source).limit->Adopt(receiver, rate, full_rate, now_);
}

bool ReceiverLimits::HasThrottled(const std::string& id) const {
  const auto found = entries_.find(id);
  return found != entries_.end() && std::ranges::any_of(found->second.sources, [](const auto& one) {
           return !one.second.limit->reply().empty() ||
                  !one.second.limit->throttles().all().empty();
         });
}

uint32_t ReceiverLimits::StalledAt(const Source& source) const {
  const absl::Duration stalled = now_ - kStalledAfter;
  return std::ranges::count_if(source.connections, [stalled](const Connection& one) {
    return one.attempts > 0 && one.since < stalled;
  });
}

uint32_t ReceiverLimits::ConnectionsOf(const Entry& entry, const std::string& name,
                                       const Source& source) const {
  const AdaptiveLimit& limit = *source.limit;
  uint32_t connections = limit.connections();
  if (limit.has_connection_limit()) {
    // All nodes count for an account, and one that got no connection needs a free one.
    const bool yields =
        entry.receiver.is_configured && PeerUseOf(entry.receiver.id, kAccount).holder_waits;
    connections = std::max(yields ? connections / 2 : connections, 1u);
  } else if (source.busy >= connections) {
    connections += StalledAt(source);
  }
  const uint32_t ceiling = entry.receiver.connections_max;
  if (ceiling == Receiver::kNoCeiling) return connections;
  const PeerUse peers = PeerUseOf(entry.receiver.id, name);
  const uint32_t left = ceiling - std::min(ceiling, peers.connections);
  return std::min(connections, std::max({left, ceiling / (1 + peers.delivering), 1u}));
}

uint32_t ReceiverLimits::RoomAt(Entry& entry, const std::string& name) {
  Source& source = SourceOf(entry, name);
  uint32_t connections = ConnectionsOf(entry, name, source);
  if (source.busy >= connections) source.full_at = now_;
  // A known limit may also cover other mail and other addresses, so they start slowly.
  const uint32_t window = source.limit->Window(source.busy, now_);
  const auto is_limited = [](const auto& one) { return one.second.limit->is_limited(); };
  if (std::ranges::any_of(entry.sources, is_limited)) {
    connections = std::min(connections, window + StalledAt(source));
  }
  if (source.busy >= connections) return 0;
  Throttle* const all = source.limit->throttles().Find({});
  if (all == nullptr) return connections - source.busy;
  if (all->rate.rounds() > 0) {
    // One node probes for all that use the address.
    const PeerUse peers = PeerUseOf(entry.receiver.id, CountedAs(entry.receiver, name));
    if (peers.delivering == 0 && peers.holder_waits && !name.empty() &&
        !entry.receiver.is_configured)
      return 0;
    if (peers.delivering > 0 && now_ - source.used > kStalledAfter) all->rate.EndWait();
  }
  return std::min(connections - source.busy, all->rate.Available(now_));
}

const std::vector<UsableSource>* ReceiverLimits::SourcesOf(const Entry& entry,
                                                           const std::string& stream) const {
  static const auto* const own = new std::vector<UsableSource>{{""}};
  const auto known = entry.streams.find(stream);
  if (known != entry.streams.end() && now_ < known->second.until) return &known->second.sources;
  return stream.empty() ? own : nullptr;
}

uint32_t ReceiverLimits::Room(const Receiver& receiver, const std::string& stream) {
  Entry& entry = FindOrAdd(receiver);
  uint32_t room = 1;
  if (const std::vector<UsableSource>* const sources = SourcesOf(entry, stream)) {
    room = 0;
    for (const UsableSource& one : *sources) {
      if (now_ < one.not_before) continue;
      room += std::min(RoomAt(entry, one.source), one.is_metered ? 1 : Receiver::kNoCeiling);
    }
  }
  if (room == 0) entry.waited_at = now_;
  return room - std::min<uint32_t>(room, entry.reserved.size());
}

std::vector<ReceiverLimits::ScopeRoom> ReceiverLimits::RoomInScopes(const std::string& id,
                                                                    const std::string& stream,
                                                                    const Scope& mail) {
  std::vector<ScopeRoom> rooms;
  if (!HasThrottled(id)) return rooms;
  Entry& entry = entries_.at(id);
  const std::vector<UsableSource>* const sources = SourcesOf(entry, stream);
  if (sources == nullptr) return rooms;
  // An address that is full counts only if all are, so that the mail then queues for a connection.
  std::vector<std::pair<Throttles*, uint32_t>> open;
  for (const bool needs_room : {true, false}) {
    for (const UsableSource& one : *sources) {
      if (needs_room && (now_ < one.not_before || RoomAt(entry, one.source) == 0)) continue;
      open.emplace_back(&SourceOf(entry, one.source).limit->throttles(), Receiver::kNoCeiling);
    }
    if (!open.empty()) break;
  }
  for (Scope scope : {mail, Scope{mail.sender, ""}, Scope{"", mail.domain}}) {
    bool is_throttled = false;
    uint32_t room = 0;
    for (auto& [throttles, messages] : open) {
      if (Throttle* const throttle = messages > 0 ? throttles->Find(scope) : nullptr) {
        is_throttled = true;
        messages = std::min(messages, throttle->rate.Available(now_));
      }
      room += messages;
    }
    if (!is_throttled) continue;
    const auto is_covered = [&scope](const Scope& one) { return scope.Covers(one); };
    room -= std::min<uint32_t>(room, std::ranges::count_if(entry.reserved, is_covered));
    rooms.push_back({std::move(scope), room});
    if (room > 0) continue;
    entry.waited_at = entry.used = now_;
    break;
  }
  return rooms;
}

bool ReceiverLimits::HasRoom(const Receiver& receiver, const std::string& source,
                             const Scope& mail) {
  Entry& entry = FindOrAdd(receiver);
  return std::ranges::all_of(SourceOf(entry, source).limit->throttles().all(),
                             [&](Throttle& one) {
                               return !one.scope.Covers(mail) || one.scope.is_all() ||
                                      one.rate.Available(now_) > 0;
                             }) &&
         RoomAt(entry, source) > 0;
}

void ReceiverLimits::Reserve(const Receiver& receiver, const Scope& mail) {
  FindOrAdd(receiver).reserved.push_back(mail);
}

void ReceiverLimits::Release(const std::string& id, const Scope& mail) {
  std::vector<Scope>& reserved = entries_.at(id).reserved;
  std::swap(*std::ranges::find(reserved, mail), reserved.back());
  reserved.pop_back();
}

void ReceiverLimits::SetSources(const Receiver& receiver, const std::string& stream,
                                std::vector<UsableSource> sources) {
  FindOrAdd(receiver).streams[stream] = {std::move(sources), now_ + kSourcesLifetime};
}

void ReceiverLimits::DropClosed(Source& source) const {
  const absl::Duration idle = now_ - idle_lifetime_;
  const absl::Duration quit = now_ - kQuitTime;
  std::erase_if(source.connections, [&](const Connection& one) {
    return one.attempts == 0 && one.since < (one.is_closing ? quit : idle);
  });
}

ReceiverLease ReceiverLimits::Begin(const Receiver& receiver, const std::string& name,
                                    const SlotName& slot, const Scope& mail) {
  Entry& entry = FindOrAdd(receiver);
  Source& source = SourceOf(entry, name);
  const AdaptiveLimit& limit = *source.limit;
  DropClosed(source);
  ReceiverLease lease{receiver.id, name, slot, now_, mail};
  lease.messages_max = limit.classifier().MessagesMax(now_);
  lease.rate_signature = limit.classifier().rate_signature();
  lease.probe = limit.StateOf(limit.throttles().Strictest(mail)).rounds;
  lease.has_worked = now_ - limit.last_delivery() < kStalledAfter;
  std::vector<Connection>& connections = source.connections;
  const bool is_full = connections.size() >= ConnectionsOf(entry, name, source);
  auto own = std::ranges::find(connections, slot, &Connection::slot);
  lease.may_be_open = own != connections.end();
  if (!lease.may_be_open && is_full) {
    own = std::ranges::min_element(connections, {}, [](const Connection& one) {
      return std::tuple(one.attempts, !one.is_closing, one.since);
    });
    if (own->attempts > 0) own = connections.end();
  }
  if (own != connections.end() && is_full) lease.close_first = own->slot;
  Connection& connection = own == connections.end() ? connections.emplace_back() : *own;
  if (!lease.may_be_open) connection.slot = slot;
  connection.is_closing = false;
  connection.since = source.used = now_;
  if (connection.attempts++ == 0) ++source.busy;
  source.limit->OnBegin(mail, now_);
  // A slot has one connection, so it closes that of another address.
  for (auto& [other_name, other] : entry.sources) {
    if (&other == &source || lease.may_be_open) continue;
    for (Connection& one : other.connections) one.is_closing |= one.slot == slot;
  }
  return lease;
}

ThrottleVerdict ReceiverLimits::End(const ReceiverLease& lease, const ReceiverFeedback& feedback) {
  Entry& entry = entries_.at(lease.receiver);
  Source& source = entry.sources.at(lease.source);
  AdaptiveLimit::Load load{source.busy};
  if (feedback.deferral || source.limit->has_connection_limit()) {
    const PeerUse peers = PeerUseOf(lease.receiver, CountedAs(entry.receiver, lease.source));
    load.works_for_peer = peers.delivering > 0;
    load.peer_connections = peers.connections;
  }
  if (feedback.deferral) {
    DropClosed(source);
    for (const Connection& one : source.connections) {
      // One that has delivered since this attempt began was open when it connected.
      const bool was_open = !one.is_closing || one.since > lease.began;
      if (one.slot != lease.slot && (one.attempts > 0 || was_open)) ++load.others_open;
    }
    for (const auto& [name, one] : entry.sources) {
      load.any_delivery = std::max(load.any_delivery, one.limit->last_delivery());
      load.any_closed_since = std::min(load.any_closed_since, one.limit->ClosedByBlockSince());
    }
  }
  const auto own = std::ranges::find(source.connections, lease.slot, &Connection::slot);
  own->since = source.used = entry.used = now_;
  if (feedback.begun) own->is_closing = !feedback.left_open;
  if (--own->attempts == 0) {
    --source.busy;
    if (own->is_closing && !feedback.delivered) source.connections.erase(own);
  }
  const ThrottleVerdict verdict = source.limit->OnEnd(entry.receiver, lease, feedback, load, now_);
  if (const Throttle* const all = source.limit->throttles().Find({})) {
    closed_until_ = std::max(closed_until_, all->rate.wait_until());
  }
  return verdict;
}

const ReceiverLimits::Source* ReceiverLimits::BestSource(const std::string& id,
                                                         const std::string& stream,
                                                         const Scope& mail) const {
  const auto entry = entries_.find(id);
  if (entry == entries_.end()) return nullptr;
  const auto known = entry->second.streams.find(stream);
  if (known == entry->second.streams.end() || (stream.empty() && now_ >= known->second.until))
    return FindSource(id, "");
  const auto opens = [&mail](const Source& source) {
    return source.limit->StateOf(source.limit->throttles().Strictest(mail)).wait_until;
  };
  const Source* best = nullptr;
  for (const UsableSource& one : known->second.sources) {
    const Source* const source = FindSource(id, one.source);
    if (source == nullptr) return nullptr;
    if (best == nullptr || opens(*source) < opens(*best)) best = source;
  }
  return best;
}

absl::Duration ReceiverLimits::ClosedUntil(const std::string& id, const std::string& stream) const {
  // A stream may get another address at any time.
  if (now_ >= closed_until_ || !stream.empty()) return -absl::InfiniteDuration();
  const Source* const source = BestSource(id, stream, {});
  const ThrottleState all = source == nullptr
                                ? ThrottleState()
                                : source->limit->StateOf(source->limit->throttles().Find({}));
  return all.is_closed() ? all.wait_until : -absl::InfiniteDuration();
}

PermitWait ReceiverLimits::WaitAt(const std::string& id, const std::string& stream,
                                  const Scope& mail) const {
  using Why = PermitWait::Why;
  const Source* const source = BestSource(id, stream, mail);
  if (source == nullptr) return {};
  if (const Throttle* const throttle = source->limit->throttles().Strictest(mail)) {
    const AdaptiveRate& rate = throttle->rate;
    PermitWait wait{Why::kRate, std::max(rate.wait_until(), now_), throttle->reply, 0,
                    throttle->scope.is_all() ? "" : throttle->scope.Text()};
    if (wait.answer.empty()) wait.answer = "it has throttled this address";
    if (rate.rounds() > 1) wait.why = now_ < rate.wait_until() ? Why::kBackoff : Why::kProbe;
    if (now_ < std::max(rate.wait_until(), rate.limited_at() + kSourcesLifetime)) return wait;
  }
  if (now_ - source->full_at >= kSourcesLifetime) return {};
  return {Why::kConnections, now_,
          source->limit->has_connection_limit() ? source->limit->reply() : ""};
}

bool ReceiverLimits::Reset(const std::string& id) {
  if (!HasThrottled(id)) return false;
  Entry& entry = entries_.at(id);
  for (auto& [name, source] : entry.sources) source.limit->Reset(entry.receiver);
  return true;
}

void ReceiverLimits::OnPolicy() {
  for (auto& [id, entry] : entries_) {
    entry.receiver.connections_max = 1;
    entry.streams.clear();
    if (!entry.receiver.is_configured) continue;
    for (auto& [name, source] : entry.sources) {
      for (Throttle& one : source.limit->throttles().all()) one.rate.EndWait();
    }
  }
}

uint64_t ReceiverLimits::UsageHash(const std::string& id, const std::string& source) const {
  return uint64_t{Crc32c(id)} << 32 |
         (Crc32c(source.empty() ? own_address_ : source) & ~kUsageFlags);
}

std::vector<uint64_t> ReceiverLimits::Usage(size_t count_max) const {
  std::vector<std::pair<double, uint64_t>> used;
  const absl::Duration lately = now_ - kInUseFor;
  for (const auto& [id, entry] : entries_) {
    for (const auto& [name, source] : entry.sources) {
      const AdaptiveLimit& limit = *source.limit;
      const ThrottleState all = limit.StateOf(limit.throttles().Find({}));
      const bool is_configured = entry.receiver.is_configured;
      const bool waits = (!is_configured || all.rounds > 0) &&
                         std::max(entry.waited_at + kSourcesLifetime, all.wait_until) > now_;
      const uint64_t flags = std::min(source.busy, kUsageConnections) |
                             (limit.last_delivery() > lately ? kUsageDelivers : 0) |
                             (waits && name.empty() ? kUsageHolderWaits : 0);
      if (flags == 0 && !(waits && all.is_closed())) continue;
      used.emplace_back(-limit.DeliveryRate(now_) - (waits ? 1 : 0),
                        UsageHash(id, CountedAs(entry.receiver, name)) | flags);
    }
  }
  std::ranges::sort(used);
  std::vector<uint64_t> usage(std::min(used.size(), count_max));
  for (size_t i = 0; i < usage.size(); ++i) usage[i] = used[i].second;
  return usage;
}

void ReceiverLimits::SetPeerUsage(std::string own_address, std::span<const uint64_t> usage) {
  own_address_ = std::move(own_address);
  peer_usage_.clear();
  for (const uint64_t value : usage) {
    PeerUse& use = peer_usage_[value & ~kUsageFlags];
    use.connections += value & kUsageConnections;
    if ((value & kUsageDelivers) != 0) ++use.delivering;
    if ((value & kUsageHolderWaits) != 0 || (value & kUsageFlags) == 0) use.holder_waits = true;
  }
}

bool ReceiverLimits::IsNeededByHolder(const std::string& id, const std::string& source) const {
  return PeerUseOf(id, source).holder_waits;
}

ReceiverLimits::PeerUse ReceiverLimits::PeerUseOf(const std::string& id,
                                                  const std::string& source) const {
  const auto found = peer_usage_.find(UsageHash(id, source));
  return found == peer_usage_.end() ? PeerUse() : found->second;
}

void ReceiverLimits::OnBacklog(const std::string& id) {
  const auto found = entries_.find(id);
  if (found == entries_.end() || found->second.receiver.is_configured) return;
  Entry& entry = found->second;
  if (now_ - std::exchange(entry.backlog_at, now_) > kSourcesLifetime) entry.backlog_since = now_;
  if (now_ - entry.backlog_since >= kBacklogAfter) backlog_until_ = now_ + kSourcesLifetime;
}

absl::Duration ReceiverLimits::BacklogTime(const std::string& id) const {
  const auto found = entries_.find(id);
  if (found == entries_.end() || now_ - found->second.backlog_at > kSourcesLifetime) return {};
  return now_ - found->second.backlog_since;
}

std::vector<ReceiverState> ReceiverLimits::States(const std::string& id) const {
  using enum ReceiverState::LimitedBy;
  std::vector<ReceiverState> states;
  const auto found = entries_.find(id);
  if (found == entries_.end()) return states;
  const Entry& entry = found->second;
  for (const auto& [name, source] : entry.sources) {
    const AdaptiveLimit& limit = *source.limit;
    if (source.used == -absl::InfiniteDuration()) continue;
    ReceiverState state{id, entry.receiver.name, name};
    state.connections = ConnectionsOf(entry, name, source);
    state.has_ceiling = entry.receiver.connections_max != Receiver::kNoCeiling;
    state.attempts = source.busy;
    for (const Throttle& throttle : limit.throttles().all()) {
      const AdaptiveRate& rate = throttle.rate;
      if (now_ >= std::max(rate.wait_until(), rate.limited_at()) + kInUseFor) continue;
      ReceiverState& throttled = states.emplace_back(state);
      throttled.limited_by = rate.rounds() > 1 ? kClosed : kRate;
      throttled.rate = rate.rate();
      throttled.next_probe = rate.wait_until();
      throttled.reply = throttle.reply;
      throttled.scope = throttle.scope;
    }
    state.delivery_rate = limit.DeliveryRate(now_);
    if (limit.has_connection_limit()) state.reply = limit.reply();
    if (now_ - source.full_at < kInUseFor) {
      const bool at_ceiling = limit.connections() >= entry.receiver.connections_max ||
                              state.connections < limit.connections();
      state.limited_by = at_ceiling                     ? kCeiling
                         : limit.has_connection_limit() ? kConnections
                                                        : kSlowStart;
    }
    states.push_back(std::move(state));
  }
  return states;
}

std::vector<ReceiverState> ReceiverLimits::States() const {
  std::vector<ReceiverState> states;
  for (const auto& [id, entry] : entries_) {
    for (ReceiverState& state : States(id)) {
      if (now_ - entry.used < absl::Minutes(1) ||
          state.limited_by == ReceiverState::LimitedBy::kClosed) {
        states.push_back(std::move(state));
      }
    }
  }
  std::ranges::stable_sort(states, {}, &ReceiverState::id);
  return states;
}

}  // namespace holdfast::queue
