// node/admin/maintenance/member_service.h
// The Members service of proto/members.proto.
// Threads: called on gRPC's threads, which wait here. Lifetime: the parts and `domains` outlive it.
#pragma once

#include <memory>

#include "node/admin/maintenance/maintenance_service.h"

namespace holdfast::node {

class DomainWatch;

std::unique_ptr<grpc::Service> MakeMemberService(MaintenanceParts parts,
                                                 const DomainWatch& domains);

}  // namespace holdfast::node
