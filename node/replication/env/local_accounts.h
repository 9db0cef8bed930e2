// node/replication/env/local_accounts.h
// LocalAccounts recognizes the addresses of Unix accounts on the nodes' own machines, such as
// root@relay1.example.com, whose mail the policy's `root_to_postmaster` sends to the postmaster.
// Threads: thread-safe.
// Limits:  it remembers 100 host names.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {

class PolicySnapshot;

class LocalAccounts {
 public:
  void AddHost(std::string_view hostname);
  // The postmaster's address if `recipient` is such an account; otherwise `recipient`.
  smtp::Path Resolve(const PolicySnapshot& policy, const smtp::Path& recipient) const;
  bool Contains(const PolicySnapshot& policy, const smtp::Path& recipient) const;

 private:
  bool IsHost(const std::string& domain) const;

  mutable Mutex mutex_;
  std::set<std::string> hosts_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
