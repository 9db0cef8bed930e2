// node/admin/services/suppression_service.h
// The admin socket's service for the suppression table (proto/suppression.proto). Audit entries
// name an address by its hash, so that erasing it leaves no copy there.
// Threads:  called on gRPC's threads, which wait here. Lifetime: everything given outlives it.
#pragma once

#include <memory>

namespace grpc {
class Service;
}

namespace holdfast::node {

class FeatureLevel;
class SuppressionFrontend;

std::unique_ptr<grpc::Service> MakeSuppressionService(SuppressionFrontend& frontend);

}  // namespace holdfast::node
