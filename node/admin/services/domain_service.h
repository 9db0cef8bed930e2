// node/admin/services/domain_service.h
// The admin service that checks sending domains and hosted domains (proto/domains.proto).
// Threads:  called on gRPC's threads, which wait here. Lifetime: everything in Parts outlives it.
// Limits:   DomainWatch::kDomainsMax in one call.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "node/admin/core/admin_call.h"
#include "node/replication/records/record_store.h"
#include "node/security/dkim/dkim_watch.h"
#include "node/security/domains/domain_watch.h"
#include "proto/domains.pb.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

class Readiness;

struct DomainServiceParts {
  RecordStore& records;
  DkimWatch& dkim;
  DomainWatch& watch;
  Readiness& readiness;
};

admin::DomainRecord DomainRecordOf(const DnsRecord& record);

// Looks up the domains' DKIM records now. DkimWatch's last result may be an hour old, and the
// operator may have published a record since.
void InspectDomainKeys(const DomainServiceParts& parts, const std::vector<std::string>& domains,
                       const AdminCall& call);

std::unique_ptr<grpc::Service> MakeDomainService(const DomainServiceParts& parts);

}  // namespace holdfast::node
