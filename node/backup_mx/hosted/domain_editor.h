// node/backup_mx/hosted/domain_editor.h
// DomainEditor validates and makes changes to the table of hosted domains. Each call writes one
// audit line if it changes anything.
// Threads:  thread-safe. Calls block, so use a gRPC thread.
// Lifetime: the tables and the policy outlive it.
// Errors:   as TableStore::WriteAndWait(). A request is validated as a whole before the first
//           write. One with hundreds of domains takes several writes; after a failure between
//           them, repeating the request completes it.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/common/error_detail.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/control/policy.h"
#include "node/replication/tables/table_store.h"
#include "proto/hosted.pb.h"

namespace holdfast::node {

// Who asks for a change, and why.
struct HostedCall {
  std::string actor;
  std::string reason;
  absl::Time deadline;
};

// The domain in lower case A-labels. kInvalidArgument: it is not a domain name.
absl::StatusOr<std::string> HostedDomainName(std::string_view written);
// kNotFound: it is not hosted.
absl::StatusOr<const HostedDomain*> FindHostedDomain(const PolicySnapshot& policy,
                                                     std::string_view written);

// Counts a problem, and lists it if it is among the first hundred. Otherwise returns null.
template <typename Response>
admin::HostedProblem* AddHostedProblem(Response* response, std::string_view domain,
                                       std::string_view text, uint32_t index = 0,
                                       bool needs_force = false) {
  response->set_problem_count(response->problem_count() + 1);
  if (response->problems_size() >= 100) return nullptr;
  admin::HostedProblem& problem = *response->add_problems();
  problem.set_index(index);
  problem.set_domain(std::string(domain.substr(0, 255)));
  problem.set_text(std::string(text));
  problem.set_needs_force(needs_force);
  return &problem;
}

// The problem needs force if the error has an override.
template <typename Response>
void AddHostedProblem(Response* response, std::string_view domain, const absl::Status& error,
                      uint32_t index = 0) {
  const admin::ErrorDetail detail = DetailOf(error);
  admin::HostedProblem* const problem =
      AddHostedProblem(response, domain, Message(error), index, !detail.override_field().empty());
  if (problem != nullptr && HasDetail(error)) *problem->mutable_detail() = detail;
}

class DomainEditor {
 public:
  DomainEditor(TableStore& tables, const PolicyHolder& policy) : tables_(tables), policy_(policy) {}

  absl::Status Add(const HostedCall& call, const admin::HostedAddRequest& request,
                   admin::HostedChangeResponse* response);
  absl::Status Load(const HostedCall& call, const admin::HostedLoadRequest& request,
                    admin::HostedChangeResponse* response);
  // `names` are results of HostedDomainName(), without duplicates.
  absl::Status Remove(const HostedCall& call, const std::vector<std::string>& names);

 private:
  absl::Status Write(const HostedCall& call, const PolicySnapshot& policy,
                     const std::vector<HostedDomains::Change>& changes, TableAudit audit);

  TableStore& tables_;
  const PolicyHolder& policy_;
};

}  // namespace holdfast::node
