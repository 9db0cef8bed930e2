// node/security/auth/auth_throttle.h
// AuthThrottle limits brute-force password guessing. It counts failures for each pair of client
// network (an IPv4 address or an IPv6 /64) and user, and for each network across different users.
// After several failures the next attempt must wait, from a minute up to a day.
//
// An attacker cannot lock others out. A user who recently authenticated from a network may always
// try from there, and a network with any recent success is never blocked as a whole, which protects
// the clients of a proxy. If a load balancer does not name its client, only the user is counted.
// Any change to a user, such as a new password, lifts that user's blocks.
//
// Nodes exchange their entries (QuotaGossip). Updates may be delayed, duplicated or reordered: the
// higher of two counts wins, and a success cancels earlier failures.
//
// Threads: thread-safe.
// Limits:  kThrottleEntriesMax entries. Beyond that, failures are forgotten and recent successes
//          are kept.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "node/common/change_log.h"
#include "node/config/network_address.h"
#include "proto/peer_call.pb.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {

inline constexpr size_t kThrottleEntriesMax = 100'000;
// The prefix of the hash that replaces an unknown user name, which may be a mistyped password.
inline constexpr char kNobodysMark = '?';

class AuthThrottle {
 public:
  // An authentication attempt.
  struct Try {
    smtp::IpAddress client;
    bool unnamed = false;  // `client` is a load balancer that did not name its client.
    std::string user;      // For an unknown user: kNobodysMark and a hash.
    uint64_t version = 0;  // The version of the user's record.
  };

  // How long the client must wait. Zero: its password may be checked.
  absl::Duration WaitOf(const Try& one, absl::Time now) const;
  void OnFailure(const Try& one, absl::Time now);
  void OnSuccess(const Try& one, absl::Time now);
  // Forgets the failures without recording a success, which would exempt the network from
  // throttling. For a login that many people share.
  void Forgive(const Try& one, absl::Time now);

  // A blocked network, or a blocked user in that network.
  struct Block {
    std::string network;  // "192.0.2.1", "2001:db8::/64", or "-" for unnamed clients.
    std::string user;     // As in Try; empty: all users.
    uint64_t version = 0;
    uint32_t failures = 0;
    absl::Time failed;
    absl::Time until;
  };
  std::vector<Block> Blocks(absl::Time now) const;
  // Lifts the blocks of this network, or all blocks. Returns their number.
  size_t Clear(const std::optional<Network>& network, absl::Time now);

  // The entries that changed after `*seen`; see ChangeLog::After().
  std::vector<peer_call::GuardedLogin> Updates(uint64_t* seen, size_t max) const;
  void Learn(const peer_call::GuardedLogin& told);

 private:
  struct Entry {
    uint64_t version = 0;
    uint32_t failures = 0;
    absl::Time blocked_until = absl::InfinitePast();
    absl::Time failed = absl::InfinitePast();
    absl::Time succeeded = absl::InfinitePast();
    absl::Time cleared = absl::InfinitePast();

    void Forgive() {
      failures = 0;
      blocked_until = absl::InfinitePast();
    }
    bool operator==(const Entry&) const = default;
  };
  using Entries = std::map<std::string, Entry, std::less<>>;

  static absl::Duration WaitOf(const Entry& entry, absl::Time now);
  static void Count(uint32_t free_failures, absl::Time now, Entry* entry);
  static Entry Joined(const Entry& one, const Entry& other);
  Entry& At(const std::string& key, absl::Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void MakeRoom(absl::Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  // "192.0.2.1" and "192.0.2.1 billing".
  Entries entries_ ABSL_GUARDED_BY(mutex_);
  ChangeLog changes_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
