// ops/cli/provision/setup_member.h
// `holdfast setup` on a running node: it compares the options with what is in effect, and changes
// the policy, the primary of hosted domains, and this member's services and name.
// Threads: one. Lifetime: `steps` outlives it.
// Errors:  false means that the session has printed one.
#pragma once

#include <optional>
#include <string>

#include "ops/cli/apply/member_plan.h"
#include "ops/cli/provision/setup_services.h"
#include "ops/cli/provision/setup_steps.h"
#include "ops/cli/remote/restart_lease.h"

namespace holdfast::cli {

class SetupMember {
 public:
  explicit SetupMember(Steps& steps) : steps_(steps), session_(steps.session()) {}

  // Asks the running node. `node_file` is the text of `config`. Call it first.
  bool Read(const std::string& node_file, const std::string& config);
  const std::string& policy() const { return policy_.policy_text(); }
  // The node file with the services and the name that the cluster holds.
  std::string InEffect(const std::string& node_file) const;
  // The same with those that the node ran with at Read().
  std::string RanWith() const;
  // Whether settings are stored for a start that the operator must cause.
  bool awaits_start() const { return awaits_start_; }
  bool changed_ports() const { return changed_ports_; }

  // Checks everything first, and restarts the node if its services change. With `whole_policy`,
  // that takes the place of the options for the policy and the domains.
  bool Change(SetupAnswers given, SetupServices& services,
              const std::optional<std::string>& whole_policy);

 private:
  bool Accept(const absl::Status& status);
  // On a backup MX, sets the domains that `given.next_hop` is for, and `primary_`.
  bool ChooseBackupDomains(SetupAnswers& given);
  // The step has no `restarts` if the node has the options already.
  bool PlanPorts(SetupAnswers given, SetupServices& services, const std::string& policy,
                 MemberStep& step);
  absl::Status PlanName(const std::string& hostname, MemberStep& step) const;
  bool ChangePorts(const MemberStep& step, const RestartLease& lease);
  bool UpdateCommonServices();

  Steps& steps_;
  Session& session_;
  std::string node_file_;
  std::string config_;
  admin::ClusterStatusResponse cluster_;
  admin::MemberListResponse members_;
  admin::PolicyShowResponse policy_;
  admin::MemberSettings settings_;
  admin::MemberReport report_;
  std::string primary_;  // The next hop that all hosted domains have, if any.
  bool awaits_start_ = false;
  bool changed_ports_ = false;
};

}  // namespace holdfast::cli
