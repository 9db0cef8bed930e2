// node/replication/groups/proposal_guard.h
// ProposalGuard decides whether a node, and the administrator for whom it acts, may still propose a
// command. The proposing node asks it, and so does the leader, which may know more.
//
// A removed node can only finish the mail that it has in hand. An administrator's command is
// refused if the certificate was revoked, or if the account has changed and the proposing node did
// not know that when it authorized the call.
//
// Threads:  thread-safe.
// Lifetime: `records` outlives it.
// Errors:   kPermissionDenied; nothing was proposed.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string_view>

#include "base/mutex.h"
#include "base/status.h"
#include "base/strong_id.h"
#include "node/replication/control/records.h"

namespace holdfast::node {

class ProposalGuard {
 public:
  explicit ProposalGuard(const RecordHolder& records) : records_(records) {}

  // From the moment at which the control group applies the removal.
  void SetRemoved(std::set<NodeId> removed);
  bool IsRemoved(NodeId node) const;

  // For a proposal of this node, `self`. Returns Propose.account_version for the leader.
  absl::StatusOr<std::optional<uint64_t>> CheckOwn(NodeId self, std::string_view command) const;
  // For a proposal of `peer`. `control_applied`: this node's applied index in the control group.
  absl::Status CheckForwarded(NodeId peer, std::string_view command,
                              std::optional<uint64_t> account_version,
                              uint64_t control_applied) const;

  // Whether the command only accepts or delivers mail. Such a command needs no check.
  static bool HandlesMail(std::string_view command);

 private:
  const RecordHolder& records_;
  mutable Mutex mutex_;
  std::set<NodeId> removed_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
