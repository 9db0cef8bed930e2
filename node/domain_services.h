// node/domain_services.h
// DomainServices joins a node's services for the cluster's domain names: the DKIM key lifecycle,
// the domain checks, the stored certificates and ACME.
//
// Threads:  thread-safe.
// Lifetime: everything in Parts outlives it. Call Stop() before the io contexts stop, and destroy
//           it before them.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "base/clock.h"
#include "base/status.h"
#include "node/common/dns_batch_resolver.h"
#include "node/common/https_client.h"
#include "node/common/metrics.h"
#include "node/config/settings.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/peers/peers.h"
#include "node/replication/records/record_store.h"
#include "node/security/acme/acme.h"
#include "node/security/dkim/dkim_watch.h"
#include "node/security/domains/domain_watch.h"
#include "node/security/domains/outbound_identities.h"
#include "node/security/tls/certificate_store.h"
#include "node/security/tls/certificates.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

class Readiness;

class DomainServices {
 public:
  struct Parts : NodeEnv {
    const NodeSettings& settings;
    RecordStore& record_store;
    const Certificates& certificates;
    boost::asio::any_io_executor executor;
    std::function<bool()> leads;  // This node leads the control group.
  };
  static absl::StatusOr<std::unique_ptr<DomainServices>> Open(const Parts& parts);

  // Adds this node's outbound identity and the ids of its secrets keys to its status heartbeat.
  void AddToBeat(peer_call::Beat* beat);
  void AddGauges(MetricRegistry& registry) const;
  Acme& acme() { return acme_; }
  DkimWatch& keys() { return keys_; }
  DomainWatch& checks() { return checks_; }
  // The gRPC services for the admin socket.
  std::vector<std::unique_ptr<grpc::Service>> Services(Readiness& readiness);
  void Stop();

 private:
  DomainServices(const Parts& parts, std::unique_ptr<smtp::Resolver> for_keys,
                 std::unique_ptr<smtp::Resolver> for_zones,
                 std::unique_ptr<smtp::Resolver> for_checks);

  const Parts parts_;
  const std::unique_ptr<smtp::Resolver> for_zones_;
  OutboundIdentities identities_;
  CertificateStore stored_certificates_{{parts_.record_store, parts_.peers, parts_.clock}};
  DkimWatch keys_;
  DnsBatchResolver dns_;
  HttpsClient https_;
  DomainWatch checks_;
  Acme acme_{{parts_.settings, parts_.record_store, stored_certificates_, parts_.peers, https_,
              parts_.clock, parts_.leads}};
};

}  // namespace holdfast::node
