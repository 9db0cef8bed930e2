// node/outbound/delivery/unresponsive_hosts.h
// UnresponsiveHosts remembers the addresses that have timed out, so that attempts try them last.
// One connection in each kTestInterval tests such an address, and a session clears it.
//
// If a host times out in one address family and answers in the other, its provider is a *witness*
// against that family. After three timeouts the family goes last at that provider, and with two
// witnesses everywhere. Any session in the family clears it.
//
// Each `source` address has its own state; "" is this node's own.
// Threads: thread-safe. Times are Clock::SinceBoot().
// Limits:  kEntriesMax entries in each table, valid for kLifetime after their last failure.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "node/common/problem.h"
#include "smtp/client/client.h"
#include "smtp/dns/next_hop.h"

namespace holdfast::node {

// Whether the attempt has waited in vain for the connection or the greeting.
bool IsTimeout(const smtp::SessionFailure& failure);

class UnresponsiveHosts {
 public:
  static constexpr absl::Duration kTestInterval = absl::Minutes(5);
  static constexpr absl::Duration kLifetime = absl::Minutes(30);
  static constexpr size_t kEntriesMax = 10'000;

  void OnTimeout(const std::string& source, const smtp::Endpoint& host, absl::Duration now);
  // The host has refused the session or named a limit, and another one has worked.
  void OnBusy(const std::string& source, const smtp::Endpoint& host, absl::Duration now);
  void OnSession(const std::string& source, const smtp::Endpoint& host, absl::Duration now);
  // Call after planning and after each failed host, always with the whole plan. Removes nothing.
  void PutLast(const std::string& source, absl::Duration now, std::vector<smtp::NextHop>* hops);

  // Has no text unless a family goes last everywhere.
  Problem FamilyProblem(absl::Duration now) const;

 private:
  // The best comes first.
  enum class Rank : uint8_t { kNormal, kBusy, kFamilyFails, kTimedOut };
  struct Address {
    Rank rank = Rank::kNormal;
    absl::Duration failed;
    absl::Duration next_test;
  };
  // The timeouts since the family's last session.
  struct Family {
    absl::Duration first_failed;
    absl::Duration failed;
    absl::Duration next_test;
    uint64_t timeouts = 0;
    std::set<std::string> witnesses;
    bool is_logged = false;

    bool FailsEverywhere() const;
    bool FailsAt(const std::string& provider) const;
  };
  // An address whose host has timed out in the other family.
  struct Sibling {
    std::string provider;
    absl::Duration failed;
  };
  using AddressKey = std::pair<std::string, smtp::Endpoint>;
  using FamilyKey = std::pair<std::string, bool>;  // True: IPv4.

  mutable Mutex mutex_;
  std::map<AddressKey, Address> addresses_ ABSL_GUARDED_BY(mutex_);
  std::map<AddressKey, Sibling> siblings_ ABSL_GUARDED_BY(mutex_);
  std::map<FamilyKey, Family> families_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
