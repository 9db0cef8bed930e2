// node/admin/services/mailing_service.h
// The admin service for mailings (proto/mailing.proto). Its callers are operators, and their
// changes go to the audit log.
// Threads: called on gRPC's threads, which wait here. Lifetime: the arguments outlive it.
#pragma once

#include <memory>

#include "base/clock.h"
#include "node/replication/groups/groups.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

class Mailings;

std::unique_ptr<grpc::Service> MakeMailingService(Mailings& mailings, Groups& groups,
                                                  const Clock& clock);

}  // namespace holdfast::node
