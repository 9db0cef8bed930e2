// ops/cli/apply/apply_plan.h
// The calls of the admin API that make a cluster match a cluster file. Each step depends only on
// those before it, and removals come as late as possible, so a new plan completes an interrupted
// one.
// Threads: pure.
#pragma once

#include <functional>
#include <string>
#include <variant>
#include <vector>

#include "base/status.h"
#include "ops/cli/apply/cluster_file.h"
#include "ops/cli/apply/cluster_state.h"
#include "proto/apply.pb.h"

namespace holdfast::cli {

struct ApplyOptions {
  bool prune = false;
  bool force = false;
  bool set_secrets = false;
  std::string reason;
  absl::Time now;
  std::function<absl::StatusOr<std::string>(const config::SecretReference&)> read_secret;
  std::function<absl::StatusOr<bool>(const admin::SecretCompareRequest&)> is_stored;
};

struct ApplyStep {
  // An AcmeEnableRequest has all shared names; others that the response shows are to be removed.
  using Request =
      std::variant<admin::PolicyApplyRequest, admin::SecretSetRequest, admin::SecretRemoveRequest,
                   admin::UserAddRequest, admin::UserChangeRequest, admin::UserPasswordRequest,
                   admin::UserRemoveRequest, admin::DkimAddRequest, admin::DkimRemoveRequest,
                   admin::AcmeEnableRequest, admin::AcmeDisableRequest, admin::WebhookAddRequest,
                   admin::WebhookUpdateRequest, admin::WebhookChangeRequest,
                   admin::AccountAddRequest, admin::AccountChangeRequest,
                   admin::AccountRemoveRequest>;

  Request request;
  admin::ApplyChange change;  // Has no secret.
  node::ConfigProblem place;  // Its entry in the file, with a text such as "add user billing".
  // It removes an object, a field or a value of a list, or replaces a setting of the policy.
  bool removes = false;
};

struct ApplyPlan {
  std::vector<node::ConfigProblem> problems;  // If there are any, the rest is empty.
  std::vector<ApplyStep> steps;
  std::vector<std::string> omitted;
  std::vector<std::string> membership_commands;
  // As in ApplyReport.
  std::vector<std::string> different_secrets = {};
  std::vector<std::string> uncompared_secrets = {};
};

// `file` has no problems. `policy_diff` is the node's answer for its policy_in_place(), if any.
ApplyPlan PlanApply(const ClusterFile& file, const ClusterState& state,
                    const admin::PolicyDiffResponse& policy_diff, const ApplyOptions& options);

}  // namespace holdfast::cli
