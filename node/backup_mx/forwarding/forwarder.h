// node/backup_mx/forwarding/forwarder.h
// Forwarder makes and decodes the SRS addresses of the policy's `forwarding`, with the cluster's
// secrets. Nothing is stored for an address, so any node decodes what any other has made.
// Threads:  thread-safe.
// Lifetime: everything in Parts outlives it.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/config/settings.h"
#include "node/replication/env/node_env.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {

class PolicySnapshot;
class SecretKeys;

// An SRS address is valid this much longer than its message may stay queued.
inline constexpr absl::Duration kLateBounceTime = absl::Hours(21 * 24);

struct ForwardedMessage {
  std::string_view sender;  // As received.
  std::string_view sender_spf;
  std::vector<std::string> from;          // smtp::FromAddresses().
  std::vector<std::string> destinations;  // Of its forwarded recipients.
};

struct ForwardedSender {
  std::string srs_sender;  // This and the next are as in command::Envelope.
  bool keeps_sender = false;
  std::string hold_reason = {};
  bool is_rewritten = false;  // It leaves at once, and not with its original sender.
};

class Forwarder {
 public:
  struct Parts : NodeEnv {
    SecretKeys& keys;
  };

  explicit Forwarder(const Parts& parts) : parts_(parts) {}

  const NodeEnv& env() const { return parts_; }

  // OK if this node can make addresses now. Otherwise kUnavailable, with the reason.
  absl::Status Check(const PolicySettings& policy) const { return Secret(policy).status(); }
  // An SRS address for mail that is accepted now. Errors: as Check().
  absl::StatusOr<std::string> AddressFor(const PolicySettings& policy,
                                         std::string_view sender) const;
  // How such mail leaves: see dmarc_guard.h. Errors: as Check().
  absl::StatusOr<ForwardedSender> SenderFor(const PolicySnapshot& policy,
                                            const ForwardedMessage& mail) const;
  // kNotFound: the address is forged, altered or too old. kUnavailable: this node cannot tell.
  absl::StatusOr<smtp::Path> Decode(const PolicySettings& policy, const smtp::Path& address) const;

  // The bytes of forwarded mail that are queued for the aliases of a domain. Reads each group.
  absl::StatusOr<uint64_t> QueuedBytes(std::string_view domain) const;

 private:
  absl::StatusOr<std::string> Secret(const PolicySettings& policy) const;

  const Parts parts_;
};

}  // namespace holdfast::node
