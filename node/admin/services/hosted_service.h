// node/admin/services/hosted_service.h
// The admin socket's service for hosted domains and their lists (proto/hosted.proto).
// Threads:  called on gRPC's threads, which wait here. Lifetime: everything given outlives it.
#pragma once

#include <memory>

#include "base/clock.h"
#include "node/backup_mx/hosted/hosted_recipients.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

class SrsBounces;

std::unique_ptr<grpc::Service> MakeHostedService(HostedRecipients& recipients,
                                                 const SrsBounces& srs_bounces, const Clock& clock);

}  // namespace holdfast::node
