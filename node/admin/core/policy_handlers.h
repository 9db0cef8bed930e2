// node/admin/core/policy_handlers.h
// PolicyHandlers serves the `Admin` service's methods for the policy and its versions.
// Threads: thread-safe; called on gRPC's threads, which wait here.
// Errors:  problems in a policy's text are part of the response, not a Status.
#pragma once

#include "node/admin/core/admin_parts.h"

namespace holdfast::node {

class PolicyHandlers {
 public:
  explicit PolicyHandlers(const AdminParts& parts) : parts_(parts) {}

  absl::Status Check(const AdminCall& call, const admin::PolicyCheckRequest& request,
                     admin::PolicyCheckResponse* response) const;
  absl::Status Diff(const AdminCall& call, const admin::PolicyDiffRequest& request,
                    admin::PolicyDiffResponse* response) const;
  absl::Status Apply(const AdminCall& call, const admin::PolicyApplyRequest& request,
                     admin::PolicyApplyResponse* response) const;
  absl::Status Show(const AdminCall& call, const admin::PolicyShowRequest& request,
                    admin::PolicyShowResponse* response) const;
  absl::Status ListVersions(const AdminCall& call, admin::PolicyHistoryRequest request,
                            admin::PolicyHistoryResponse* response) const;

 private:
  const AdminParts parts_;
};

}  // namespace holdfast::node
