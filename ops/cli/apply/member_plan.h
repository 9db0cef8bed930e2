// ops/cli/apply/member_plan.h
// The part of a cluster file that concerns each member: services, name and addresses.
// Threads: pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "ops/cli/apply/cluster_file.h"
#include "ops/cli/apply/cluster_state.h"
#include "proto/apply.pb.h"
#include "proto/members.pb.h"

namespace holdfast::cli {

struct MemberStep {
  admin::MemberSettings before;
  admin::MemberSettings after;
  bool restarts = false;
  // Hosts that its cluster certificate must have first, beginning with its public name.
  std::vector<std::string> certificate_hosts;
  admin::ApplyChange change;
  node::ConfigProblem place;
};

struct MemberPlan {
  std::vector<node::ConfigProblem> problems;
  std::vector<MemberStep> steps;
  std::optional<std::string> services;  // Those of new nodes, if they change.
  std::vector<std::string> overrides;
  std::vector<std::string> notes;
  std::vector<std::string> unreported;  // Members whose services are unknown.
};

// `adopt`: the present values in node files no longer override the cluster's.
MemberPlan PlanMemberSettings(const ClusterFile& file, const ClusterState& state, bool adopt,
                              bool force);

// The problems of the file's `services` blocks that show without a cluster.
std::vector<node::ConfigProblem> ServiceProblems(const ClusterFile& file);

// Fails if `policy` is valid with the node file `before`, but not with `after`.
absl::Status CheckPolicyAllowsServices(const std::string& policy, const std::string& before,
                                       const std::string& after);

// Adds a line for each listener or other service that only one of the two node files has.
void DescribeServiceChange(const std::string& before, const std::string& after,
                           admin::ApplyChange& change);

// Completes `file`, whose `members` are those of `state` in the same order.
void ExportMemberSettings(const ClusterState& state, config::ClusterFile* file);

}  // namespace holdfast::cli
