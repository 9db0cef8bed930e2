// node/admin/services/acme_service.h
// The admin socket's service for ACME (proto/acme.proto).
// Threads:  called on gRPC's threads, which wait here. Lifetime: everything in Parts outlives it.
#pragma once

#include <memory>

#include "node/replication/env/node_env.h"
#include "node/security/acme/acme.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

struct AcmeServiceParts : NodeEnv {
  const Acme& acme;
  RecordStore& record_store;
  const CertificateStore& certificates;
};

std::unique_ptr<grpc::Service> MakeAcmeService(const AcmeServiceParts& parts);

}  // namespace holdfast::node
