// node/security/domains/outbound_identities.h
// OutboundIdentities tracks each node's outbound address, host name and certificate. Nodes exchange
// them in their status heartbeats.
//
// The address comes from the node file, or else from the kernel's routing table. Addresses after
// NAT cannot be detected; domain_check.cc assumes that of the host name.
//
// Threads:  thread-safe. Lifetime: everything in Parts outlives it.
#pragma once

#include <absl/time/time.h>

#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "node/config/settings.h"
#include "node/replication/control/policy.h"
#include "node/replication/peers/peers.h"
#include "node/security/domains/domain_check.h"
#include "node/security/tls/certificates.h"
#include "proto/peer_call.pb.h"

namespace holdfast::node {

class OutboundIdentities {
 public:
  // An address may move to this node while it runs.
  static constexpr absl::Duration kReadInterval = absl::Seconds(10);

  struct Parts {
    const NodeSettings& settings;
    const PolicyHolder& policy;
    const Certificates& certificates;
    const Peers& peers;
    const Clock& clock;
  };
  explicit OutboundIdentities(Parts parts) : parts_(parts) {}

  void AddToBeat(peer_call::Beat* beat);
  ClusterIdentity Current();

 private:
  std::vector<smtp::IpAddress> OwnAddresses();

  const Parts parts_;
  Mutex mutex_;
  std::vector<smtp::IpAddress> addresses_ ABSL_GUARDED_BY(mutex_);
  absl::Duration read_ ABSL_GUARDED_BY(mutex_) = -absl::InfiniteDuration();
};

// A listener's certificate, followed by its issuers.
std::vector<ServedCertificate> CertificatesOf(const smtp::TlsContext& tls);

}  // namespace holdfast::node
