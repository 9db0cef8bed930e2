// node/admin/services/tls_service.h
// The admin service for stored certificates (proto/tls.proto).
// Threads:  called on gRPC's threads, which wait here. Lifetime: everything in Parts outlives it.
#pragma once

#include <memory>

#include "base/clock.h"
#include "node/security/domains/outbound_identities.h"
#include "node/security/tls/certificate_store.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

struct TlsServiceParts {
  CertificateStore& store;
  OutboundIdentities& identities;
  const Clock& clock;
};

std::unique_ptr<grpc::Service> MakeTlsService(const TlsServiceParts& parts);

}  // namespace holdfast::node
