#include "node/security/auth/auth_throttle.h"

#include <algorithm>

#include "base/text.h"

namespace holdfast::node {
namespace {

constexpr uint32_t kFreeFailures = 5;  // Per user and network.
constexpr uint32_t kFreeUsers = 10;    // Per network; a person uses one or two names.
constexpr size_t kUserBytesMax = 64;   // The client chooses the name.
constexpr absl::Duration kFirstWait = absl::Minutes(1);
constexpr absl::Duration kLongestWait = absl::Hours(24);
constexpr absl::Duration kRecentSuccess = absl::Hours(24 * 30);
constexpr std::string_view kNoNetwork = "-";

// An IPv6 customer has at least a /64.
std::string NetworkKey(const smtp::IpAddress& address) {
  if (address.is_v4()) return address.ToString();
  std::array<uint8_t, 16> network = address.octets();
  std::fill(network.begin() + 8, network.end(), uint8_t{0});
  return smtp::IpAddress::V6(network).ToString() + "/64";
}

std::string NetworkKey(const AuthThrottle::Try& one) {
  return one.unnamed ? std::string(kNoNetwork) : NetworkKey(one.client);
}

std::string PairKey(const AuthThrottle::Try& one) {
  return format("{} {}", NetworkKey(one), std::string_view(one.user).substr(0, kUserBytesMax));
}

std::string_view NetworkOf(std::string_view key) { return key.substr(0, key.find(' ')); }

// Whether `network` contains any address of the network in an entry's key.
bool Overlap(const Network& network, std::string_view key) {
  const std::optional<Network> of_key = Network::Parse(NetworkOf(key));
  return of_key && (network.Contains(of_key->base) || of_key->Contains(network.base));
}

int64_t Micros(absl::Time time) {
  return time == absl::InfinitePast() ? 0 : absl::ToUnixMicros(time);
}
absl::Time TimeOf(int64_t micros) {
  return micros == 0 ? absl::InfinitePast() : absl::FromUnixMicros(micros);
}

}  // namespace

absl::Duration AuthThrottle::WaitOf(const Entry& entry, absl::Time now) {
  if (now - entry.succeeded < kRecentSuccess) return absl::ZeroDuration();
  return std::max(entry.blocked_until - now, absl::ZeroDuration());
}

absl::Duration AuthThrottle::WaitOf(const Try& one, absl::Time now) const {
  MutexLock lock(mutex_);
  const auto pair = entries_.find(PairKey(one));
  const auto network = entries_.find(NetworkKey(one));
  absl::Duration wait;
  if (pair != entries_.end() && pair->second.version == one.version) {
    wait = WaitOf(pair->second, now);
  }
  return network == entries_.end() ? wait : std::max(wait, WaitOf(network->second, now));
}

void AuthThrottle::Count(uint32_t free_failures, absl::Time now, Entry* entry) {
  if (now - std::max(entry->failed, entry->blocked_until) > kLongestWait) entry->failures = 0;
  entry->failed = now;
  if (++entry->failures < free_failures) return;
  const uint32_t doublings = std::min<uint32_t>(entry->failures - free_failures, 12);
  entry->blocked_until = now + std::min(kFirstWait * (1 << doublings), kLongestWait);
}

void AuthThrottle::OnFailure(const Try& one, absl::Time now) {
  MutexLock lock(mutex_);
  Entry& pair = At(PairKey(one), now);
  if (pair.version != one.version) {
    pair.Forgive();
    pair.version = one.version;
  }
  const bool is_new_user = now - pair.failed > kLongestWait;
  Count(kFreeFailures, now, &pair);
  // A device with an old password fails forever, but counts as one user, so it blocks no others.
  if (is_new_user && !one.unnamed) Count(kFreeUsers, now, &At(NetworkKey(one), now));
}

void AuthThrottle::OnSuccess(const Try& one, absl::Time now) {
  MutexLock lock(mutex_);
  Entry& pair = At(PairKey(one), now);
  pair = Entry();
  pair.version = one.version;
  pair.succeeded = now;
  if (one.unnamed) return;
  Entry& network = At(NetworkKey(one), now);
  network = Entry();
  network.succeeded = now;
}

void AuthThrottle::Forgive(const Try& one, absl::Time now) {
  MutexLock lock(mutex_);
  const auto found = entries_.find(PairKey(one));
  if (found == entries_.end() || found->second.failures == 0) return;
  found->second.Forgive();
  found->second.cleared = now;
  changes_.Touch(found->first);
}

std::vector<AuthThrottle::Block> AuthThrottle::Blocks(absl::Time now) const {
  std::vector<Block> blocks;
  MutexLock lock(mutex_);
  for (const auto& [key, entry] : entries_) {
    if (WaitOf(entry, now) == absl::ZeroDuration()) continue;
    const std::string network(NetworkOf(key));
    blocks.push_back({network, key.substr(std::min(network.size() + 1, key.size())), entry.version,
                      entry.failures, entry.failed, entry.blocked_until});
  }
  return blocks;
}

size_t AuthThrottle::Clear(const std::optional<Network>& network, absl::Time now) {
  size_t cleared = 0;
  MutexLock lock(mutex_);
  for (auto& [key, entry] : entries_) {
    if (entry.failures == 0 || (network && !Overlap(*network, key))) continue;
    if (WaitOf(entry, now) > absl::ZeroDuration()) ++cleared;
    entry.Forgive();
    entry.cleared = now;
    changes_.Touch(key);
  }
  return cleared;
}

std::vector<peer_call::GuardedLogin> AuthThrottle::Updates(uint64_t* seen, size_t max) const {
  std::vector<peer_call::GuardedLogin> updates;
  MutexLock lock(mutex_);
  for (const std::string& key : changes_.After(seen, max)) {
    const Entry& entry = entries_.at(key);
    peer_call::GuardedLogin& said = updates.emplace_back();
    said.set_key(key);
    said.set_version(entry.version);
    said.set_failures(entry.failures);
    said.set_failed_us(Micros(entry.failed));
    said.set_blocked_until_us(Micros(entry.blocked_until));
    said.set_succeeded_us(Micros(entry.succeeded));
    said.set_cleared_us(Micros(entry.cleared));
  }
  return updates;
}

AuthThrottle::Entry AuthThrottle::Joined(const Entry& one, const Entry& other) {
  if (one.version < other.version) return Joined(other, one);
  Entry joined = one;
  joined.succeeded = std::max(one.succeeded, other.succeeded);
  joined.cleared = std::max(one.cleared, other.cleared);
  joined.failed = std::max(one.failed, other.failed);
  const absl::Time forgiven = std::max(joined.succeeded, joined.cleared);
  if (one.failed <= forgiven) joined.Forgive();
  // Failures with an older password no longer count.
  if (one.version == other.version && other.failed > forgiven) {
    joined.failures = std::max(joined.failures, other.failures);
    joined.blocked_until = std::max(joined.blocked_until, other.blocked_until);
  }
  return joined;
}

void AuthThrottle::Learn(const peer_call::GuardedLogin& told) {
  Entry heard;
  heard.version = told.version();
  heard.failures = told.failures();
  heard.failed = TimeOf(told.failed_us());
  heard.blocked_until = TimeOf(told.blocked_until_us());
  heard.succeeded = TimeOf(told.succeeded_us());
  heard.cleared = TimeOf(told.cleared_us());
  MutexLock lock(mutex_);
  const auto known = entries_.find(told.key());
  const Entry before = known == entries_.end() ? Entry() : known->second;
  const Entry joined = Joined(before, heard);
  // Only a change is propagated, so that the gossip terminates.
  if (joined != before) At(told.key(), std::max(heard.failed, heard.succeeded)) = joined;
}

// Marks the entry as changed, because every caller modifies it.
AuthThrottle::Entry& AuthThrottle::At(const std::string& key, absl::Time now) {
  if (!entries_.contains(key) && entries_.size() >= kThrottleEntriesMax) MakeRoom(now);
  changes_.Touch(key);
  return entries_[key];
}

void AuthThrottle::MakeRoom(absl::Time now) {
  for (const bool all : {false, true}) {
    if (entries_.size() < kThrottleEntriesMax) return;
    for (auto one = entries_.begin(); one != entries_.end();) {
      if (!all && now - one->second.succeeded < kRecentSuccess) {
        ++one;
        continue;
      }
      changes_.Forget(one->first);
      one = entries_.erase(one);
    }
  }
}

}  // namespace holdfast::node
