// node/backup_mx/forwarding/srs_bounces.h
// SrsBounces receives the mail for the SRS domain. At RCPT:
//
//   a valid SRS address, from the null sender   goes to the original sender; one to a transaction
//   the same, from another sender               250, for sender verification; then 550 at DATA
//   any other SRS address                       550, once this node is known to be current
//   postmaster@, abuse@                         go to the policy's postmaster_address
//
// If the domain has a primary or is a relay domain, its own checks decide on all but the first.
//
// Threads:  thread-safe. Lifetime: it and everything given outlive every session.
// Limits:   each node accepts kSrsBouncesPerHourMax for one address, and defers the others.
#pragma once

#include <absl/time/time.h>

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "node/backup_mx/forwarding/forwarder.h"
#include "node/backup_mx/hosted/hosted_recipients.h"
#include "smtp/server/session_check.h"

namespace holdfast::node {

inline constexpr uint32_t kSrsBouncesPerHourMax = 200;

class SrsBounces final : public smtp::SessionCheckSource {
 public:
  SrsBounces(const Forwarder& forwarder, HostedRecipients& recipients)
      : forwarder_(forwarder), recipients_(recipients) {}

  std::unique_ptr<smtp::SessionCheck> Open(const smtp::ClientFacts& client, bool trusted,
                                           const boost::asio::any_io_executor& executor) override;

  // For LocalAccounts::TargetsOf(): a DSN of this cluster to an SRS address is a bounce too.
  std::vector<smtp::Path> TargetsOfOwnMail(const PolicySnapshot& policy,
                                           const smtp::Path& to) const;

  // For `recipients check`: the reply to a bounce. nullopt: the domain's own checks decide.
  std::optional<RecipientDecision> Explain(const PolicySnapshot& policy,
                                           const smtp::Path& to) const;

 private:
  class Session;

  // Counts a bounce for an original sender. False: it is over the limit.
  bool Count(std::string_view mailbox);

  const Forwarder& forwarder_;
  HostedRecipients& recipients_;
  Mutex mutex_;
  int64_t hour_ ABSL_GUARDED_BY(mutex_) = 0;
  // By a hash of the address, so that clients cannot make it grow.
  std::array<uint32_t, 4096> counts_ ABSL_GUARDED_BY(mutex_) = {};
};

}  // namespace holdfast::node
