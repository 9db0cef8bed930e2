// node/replication/env/local_accounts.h
// LocalAccounts recognizes the addresses of Unix accounts on the nodes' own machines, such as
// root@relay1.example.com, whose mail the policy's `root_to_postmaster` sends to the postmaster.
// It also gives layers below node/backup_mx access to the aliases of hosted domains.
// Threads: thread-safe.
// Limits:  it remembers 100 host names.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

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

  using AliasLookup =
      std::function<std::vector<smtp::Path>(const PolicySnapshot&, const smtp::Path&)>;
  // Before any other thread runs.
  void SetAliases(AliasLookup lookup) { aliases_ = std::move(lookup); }
  // Empty unless it is a valid alias, or an SRS address of this cluster. Reads the tables.
  std::vector<smtp::Path> TargetsOf(const PolicySnapshot& policy,
                                    const smtp::Path& recipient) const {
    return aliases_ ? aliases_(policy, recipient) : std::vector<smtp::Path>();
  }

 private:
  bool IsHost(const std::string& domain) const;

  AliasLookup aliases_;
  mutable Mutex mutex_;
  std::set<std::string> hosts_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
