// ops/cli/setup_member.h
// `holdfast setup` on a node that has its settings from the cluster: the options change the policy,
// the primary of hosted domains and this member's services, and no file.
// Threads: one. Lifetime: `steps` outlives it.
// Errors:  false means that the session has printed one.
#pragma once

#include <string>

#include "ops/cli/apply/member_plan.h"
#include "ops/cli/setup_services.h"
#include "ops/cli/setup_steps.h"

namespace holdfast::cli {

class SetupMember {
 public:
  explicit SetupMember(Steps& steps) : steps_(steps), session_(steps.session()) {}

  // Asks the running node of this node file. Without that, Handles() is false.
  void Read(const std::string& node_file);
  // Whether the cluster holds this node's services.
  bool has_services() const { return settings_.has_services(); }
  // `node_file` with the services and the name that the cluster holds.
  std::string InEffect(const std::string& node_file) const;

  // Whether these options are for Change() instead of the generated files.
  bool Handles(SetupAnswers given) const;
  // Checks everything first, and restarts the node if its services change.
  bool Change(SetupAnswers given, SetupServices& services);

 private:
  // On a backup MX, sets the domains that `given.next_hop` is for.
  bool ChooseBackupDomains(SetupAnswers& given);
  MemberStep StepTo(const std::string& node_file) const;

  Steps& steps_;
  Session& session_;
  std::string node_file_;
  admin::PolicyShowResponse policy_;
  admin::MemberSettings settings_;
  admin::MemberReport report_;
};

}  // namespace holdfast::cli
