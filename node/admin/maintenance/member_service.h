// node/admin/maintenance/member_service.h
// The Members service of proto/members.proto.
// Threads: called on gRPC's threads, which wait here. Lifetime: the parts and `domains` outlive it.
#pragma once

#include <memory>

#include "node/admin/maintenance/maintenance_service.h"
#include "proto/members.pb.h"

namespace holdfast::node {

class DomainWatch;

admin::MemberListResponse ListMembers(const MaintenanceParts& parts);

std::unique_ptr<grpc::Service> MakeMemberService(MaintenanceParts parts,
                                                 const DomainWatch& domains);

}  // namespace holdfast::node
