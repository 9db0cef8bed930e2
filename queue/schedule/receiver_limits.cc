#include "queue/schedule/receiver_limits.h"

#include <algorithm>
#include <utility>

#include "base/crc32c.h"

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
constexpr absl::Duration kLongWait = absl::Seconds(5);
constexpr absl::Duration kInUseFor = absl::Seconds(5);
constexpr absl::Duration kBacklogAfter = absl::Milliseconds(200);

// The lowest byte of a value of Usage(). 0: the node probes from a shared address.
constexpr uint64_t kUsageFlags = 0xff;
constexpr uint64_t kUsageDelivers = 0x80;
constexpr uint64_t kUsageHolderWaits = 0x40;
constexpr uint32_t kUsageConnections = 0x3f;

}  // namespace

void ReceiverLimits::Advance(absl::Duration now) {
  now_ = now;
  if (now_ < next_sweep_ && entries_.size() <= kReceiversMax) return;
  next_sweep_ = now_ + kReceiverSweepInterval;
  const bool is_full = entries_.size() > kReceiversMax;
  Forget(is_full ? absl::ZeroDuration() : kIdleReceiverLifetime, kThrottledReceiverLifetime);
  for (absl::Duration age = absl::Hours(1); is_full && entries_.size() > kReceiversMax * 3 / 4;) {
    age = age > absl::Seconds(1) ? age / 4 : absl::ZeroDuration();
    Forget(absl::ZeroDuration(), age);
    if (age == absl::ZeroDuration()) break;
  }
}

void ReceiverLimits::Forget(absl::Duration unused_for, absl::Duration if_throttled) {
  absl::erase_if(entries_, [&](const auto& one) {
    const absl::Duration age = now_ - one.second.used;
    return age >= unused_for && one.second.reserved == 0 &&
           std::ranges::all_of(one.second.sources, [&](const auto& source) {
             return source.second.busy == 0 &&
                    (age >= if_throttled || source.second.limit.reply().empty());
           });
  });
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
  return entry.sources.emplace(source, Source{AdaptiveLimit(entry.receiver)}).first->second;
}

AdaptiveLimit& ReceiverLimits::LimitOf(const Receiver& receiver, const std::string& source) {
  return SourceOf(FindOrAdd(receiver), source).limit;
}

uint32_t ReceiverLimits::ConnectionsOf(const Entry& entry, const std::string& name,
                                       const Source& source) const {
  uint32_t connections = source.limit.connections();
  if (source.busy >= connections && !source.limit.has_connection_limit()) {
    const absl::Duration stalled = now_ - kStalledAfter;
    for (const Connection& one : source.connections) {
      if (one.attempts > 0 && one.since < stalled) ++connections;
    }
  }
  const uint32_t ceiling = entry.receiver.connections_max;
  if (ceiling == Receiver::kNoCeiling) return connections;
  const PeerUse peers = PeerUseOf(entry.receiver.id, name);
  const uint32_t left = ceiling - std::min(ceiling, peers.connections);
  return std::min(connections, std::max({left, ceiling / (1 + peers.delivering), 1u}));
}

uint32_t ReceiverLimits::RoomAt(Entry& entry, const std::string& name) {
  Source& source = SourceOf(entry, name);
  const uint32_t connections = ConnectionsOf(entry, name, source);
  if (source.busy >= connections) {
    source.full_at = now_;
    return 0;
  }
  if (source.limit.rounds() > 0) {
    // One node probes for all that use the address.
    const PeerUse peers = PeerUseOf(entry.receiver.id, name);
    if (peers.delivering == 0 && peers.holder_waits && !name.empty()) return 0;
    if (peers.delivering > 0 && now_ - source.used > kStalledAfter) source.limit.EndWait();
  }
  const uint32_t messages = source.limit.Messages(now_);
  if (messages == 0) source.limited_at = now_;
  return std::min(connections - source.busy, messages);
}

uint32_t ReceiverLimits::Room(const Receiver& receiver, const std::string& stream) {
  Entry& entry = FindOrAdd(receiver);
  uint32_t room = 0;
  const auto known = entry.streams.find(stream);
  if (known == entry.streams.end() || now_ >= known->second.until) {
    room = stream.empty() ? RoomAt(entry, "") : 1;
  } else {
    for (const UsableSource& one : known->second.sources) {
      if (now_ < one.not_before) continue;
      room += std::min(RoomAt(entry, one.source), one.is_metered ? 1 : Receiver::kNoCeiling);
    }
  }
  if (room == 0) entry.waited_at = now_;
  return room - std::min(room, entry.reserved);
}

bool ReceiverLimits::HasRoom(const Receiver& receiver, const std::string& source) {
  return RoomAt(FindOrAdd(receiver), source) > 0;
}

void ReceiverLimits::Release(const std::string& id) { --entries_.at(id).reserved; }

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
                                    const SlotName& slot) {
  Entry& entry = FindOrAdd(receiver);
  Source& source = SourceOf(entry, name);
  const AdaptiveLimit& limit = source.limit;
  DropClosed(source);
  ReceiverLease lease{receiver.id, name, slot, now_};
  lease.messages_max = limit.classifier().MessagesMax(now_);
  lease.rate_signature = limit.classifier().rate_signature();
  lease.probe = limit.rounds();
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
  source.limit.OnBegin(now_);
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
  AdaptiveLimit::Load load{lease.began, source.busy};
  if (feedback.deferral) {
    DropClosed(source);
    for (const Connection& one : source.connections) {
      // One that has delivered since this attempt began was open when it connected.
      const bool was_open = !one.is_closing || one.since > lease.began;
      if (one.slot != lease.slot && (one.attempts > 0 || was_open)) ++load.others_open;
    }
    load.works_for_peer = PeerUseOf(lease.receiver, lease.source).delivering > 0;
    for (const auto& [name, one] : entry.sources) {
      load.any_delivery = std::max(load.any_delivery, one.limit.last_delivery());
    }
  }
  const auto own = std::ranges::find(source.connections, lease.slot, &Connection::slot);
  own->since = source.used = entry.used = now_;
  if (feedback.begun) own->is_closing = !feedback.left_open;
  if (--own->attempts == 0) {
    --source.busy;
    if (own->is_closing && !feedback.delivered) source.connections.erase(own);
  }
  const ThrottleVerdict verdict = source.limit.OnEnd(entry.receiver, feedback, load, now_);
  closed_until_ = std::max(closed_until_, source.limit.wait_until());
  return verdict;
}

const ReceiverLimits::Source* ReceiverLimits::BestSource(const std::string& id,
                                                         const std::string& stream) const {
  const auto entry = entries_.find(id);
  if (entry == entries_.end()) return nullptr;
  const auto find = [&sources = entry->second.sources](const std::string& name) {
    const auto found = sources.find(name);
    return found == sources.end() ? nullptr : &found->second;
  };
  const auto known = entry->second.streams.find(stream);
  if (known == entry->second.streams.end() || (stream.empty() && now_ >= known->second.until))
    return find("");
  const Source* best = nullptr;
  for (const UsableSource& one : known->second.sources) {
    const Source* const source = find(one.source);
    if (source == nullptr) return nullptr;
    if (best == nullptr || source->limit.wait_until() < best->limit.wait_until()) best = source;
  }
  return best;
}

absl::Duration ReceiverLimits::ClosedUntil(const std::string& id, const std::string& stream) const {
  // A stream may get another address at any time.
  if (now_ >= closed_until_ || !stream.empty()) return -absl::InfiniteDuration();
  const PermitWait wait = WaitAt(id, stream);
  return wait.why == PermitWait::Why::kBackoff ? wait.until : -absl::InfiniteDuration();
}

PermitWait ReceiverLimits::WaitAt(const std::string& id, const std::string& stream) const {
  using Why = PermitWait::Why;
  const Source* const source = BestSource(id, stream);
  if (source == nullptr) return {};
  const AdaptiveLimit& limit = source->limit;
  if (limit.rounds() > 0 && now_ < limit.wait_until()) {
    const bool is_long = limit.wait_until() - source->used > kLongWait;
    return {is_long ? Why::kBackoff : Why::kRate, limit.wait_until(), limit.reply()};
  }
  if (limit.is_closed() && source->busy > 0) return {Why::kProbe, now_, limit.reply()};
  if (now_ - source->limited_at < kSourcesLifetime) {
    return {Why::kRate, now_,
            limit.reply().empty() ? "it has throttled this address" : limit.reply()};
  }
  if (now_ - source->full_at < kSourcesLifetime) return {Why::kConnections, now_, limit.reply()};
  return {};
}

void ReceiverLimits::OnDomain(const std::string& id, uint64_t domain) {
  const auto found = now_ < closed_until_ ? entries_.find(id) : entries_.end();
  if (found == entries_.end()) return;
  for (auto& [name, source] : found->second.sources) source.limit.OnDomain(domain);
}

bool ReceiverLimits::Reset(const std::string& id) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return false;
  bool had_throttled = false;
  for (auto& [name, source] : found->second.sources) {
    if (source.limit.reply().empty() && source.limit.rate().rate() == 0) continue;
    had_throttled = true;
    source.limit.Reset(found->second.receiver);
  }
  return had_throttled;
}

void ReceiverLimits::OnPolicy() {
  for (auto& [id, entry] : entries_) {
    entry.receiver.connections_max = 1;
    entry.streams.clear();
    for (auto& [name, source] : entry.sources) {
      if (entry.receiver.is_configured) source.limit.EndWait();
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
      const AdaptiveLimit& limit = source.limit;
      const bool waits = std::max(entry.waited_at + kSourcesLifetime, limit.wait_until()) > now_;
      const uint64_t flags = std::min(source.busy, kUsageConnections) |
                             (limit.last_delivery() > lately ? kUsageDelivers : 0) |
                             (waits && name.empty() ? kUsageHolderWaits : 0);
      if (flags == 0 && !(waits && limit.is_closed())) continue;
      used.emplace_back(-limit.rate().DeliveryRate(now_) - (waits ? 1 : 0),
                        UsageHash(id, name) | flags);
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
    const AdaptiveLimit& limit = source.limit;
    if (source.used == -absl::InfiniteDuration()) continue;
    ReceiverState state{id, entry.receiver.name, name};
    state.connections = ConnectionsOf(entry, name, source);
    state.has_ceiling = entry.receiver.connections_max != Receiver::kNoCeiling;
    state.attempts = source.busy;
    state.rate = limit.rate().rate();
    state.delivery_rate = limit.rate().DeliveryRate(now_);
    state.reply = limit.reply();
    if (limit.is_closed() && (source.busy > 0 || now_ < limit.wait_until() + kInUseFor)) {
      state.limited_by = kClosed;
      state.next_probe = limit.wait_until();
    } else if (now_ - source.limited_at < kInUseFor) {
      state.limited_by = kRate;
    } else if (now_ - source.full_at < kInUseFor) {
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
