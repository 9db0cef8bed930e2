#include "ops/cli/setup_member.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "base/ascii.h"
#include "base/text.h"
#include "base/written_text.h"
#include "node/common/member_settings.h"
#include "ops/cli/commands.h"
#include "ops/cli/member_changes.h"
#include "ops/cli/pages.h"
#include "ops/cli/setup/grow_plan.h"
#include "ops/cli/setup/member_options.h"
#include "proto/hosted.grpc.pb.h"
#include "proto/members.grpc.pb.h"

namespace holdfast::cli {

void SetupMember::Read(const std::string& node_file) {
  admin::ClusterStatusResponse cluster;
  admin::MemberListResponse members;
  if (!session_.Ask(&admin::Admin::Stub::ClusterStatus, {}, &cluster).ok() ||
      cluster.node_id() != NodeIdOf(node_file) ||
      !session_.Ask(&admin::Members::Stub::MemberList, {}, &members).ok())
    return;
  settings_ = node::SettingsOfMember(members, cluster.node_id());
  settings_.set_node_id(cluster.node_id());
  report_ = node::ReportOfMember(members, cluster.node_id());
  if (cluster.feature_level() >= node::kMemberSettingsLevel &&
      session_.Ask(&admin::Admin::Stub::PolicyShow, {}, &policy_).ok())
    node_file_ = ReadWrittenText(node_file).text;
}

std::string SetupMember::InEffect(const std::string& node_file) const {
  return node::WithMemberSettings(node_file, settings_);
}

bool SetupMember::Handles(SetupAnswers given) const {
  SetupAnswers earlier;
  Recall(node_file_, earlier);
  const std::string all = Remark(given);
  given.trusted.clear();
  given.listen.clear();
  const std::string& policy = policy_.policy_text();
  // The first node of a backup MX records a new primary in its files while it can.
  const bool is_first_backup = earlier.role == "backup-mx";
  if (!is_first_backup && !given.next_hop.empty() && IsBackupMxPolicy(policy))
    given.domains.clear();
  const bool is_marked = policy.find(kAnswerMark) != std::string::npos;
  if (!is_first_backup || (is_marked && !SetupRelayDomains(policy).empty())) given.next_hop.clear();
  if (node_file_.empty() || Remark(given) != Remark(SetupAnswers())) return false;
  // With the mark, the options that the first node remembers are out of date.
  return has_services() ||
         (all != Remark(given) &&
          (ParseMemberFile(node_file_).value_or(config::NodeConfig()).cluster().join() ||
           is_marked));
}

bool SetupMember::ChooseBackupDomains(SetupAnswers& given) {
  given.next_hop = std::string(Trimmed(given.next_hop));
  if (given.next_hop.empty() || !IsBackupMxPolicy(policy_.policy_text())) return true;
  given.postmaster = PostmasterOf(policy_.policy_text());  // The contact of a new domain.
  for (std::string& domain : given.domains) {
    if (!session_.Check(ReadDomain(domain))) return false;
  }
  if (given.domains.empty()) given.domains = SetupRelayDomains(policy_.policy_text());
  if (!given.domains.empty()) return true;
  std::set<std::string> primaries;
  const auto take = [&](const admin::HostedListResponse& page) {
    for (const admin::HostedDomainState& one : page.domains()) {
      if (one.settings().profile() != kSetupProfile) continue;
      given.domains.push_back(one.settings().domain());
      primaries.insert(one.settings().primary());
    }
  };
  if (!ForEachPage(session_, &admin::Hosted::Stub::HostedList, admin::HostedListRequest(),
                   TimeLimit::kAllPages, take))
    return false;
  // Domains with different primaries may belong to different customers.
  if (primaries.size() == 1) return true;
  session_.Fail(
      "nothing was changed, because the hosted domains have no common primary. Name those for "
      "--next-hop with --domain; see `holdfast hosted list`");
  return false;
}

MemberStep SetupMember::StepTo(const std::string& node_file) const {
  MemberStep step;
  step.before = step.after = settings_;
  step.after.set_services(node::NodeFieldsText(node::ServiceFieldsOf(node_file)));
  step.after.set_adopted(node::MemberFieldsOf(settings_.adopted())["hostname"] +
                         node::NodeFieldsText(node::ServiceFieldsOf(node_file_)));
  step.after.set_revision(std::max(settings_.revision(), report_.revision()) + 1);
  step.restarts = true;
  DescribeServiceChange(report_.running(), node_file, step.change);
  return step;
}

bool SetupMember::Change(SetupAnswers given, SetupServices& services) {
  const auto accept = [this](const absl::Status& status) {
    return status.ok() || session_.Check(Annotate(status, "nothing was changed"));
  };
  if (!ChooseBackupDomains(given)) return false;
  given.return_domain = services.options().return_domain;
  given.ipv6 = !services.options().empty() && HasIpv6();
  SetupAnswers earlier;
  Recall(node_file_, earlier);
  const bool keeps_listener = given.listen.empty() && !earlier.listen.empty();
  const std::string before = InEffect(node_file_);
  const absl::StatusOr<std::string> policy = PolicyWithAnswers(policy_.policy_text(), given);
  absl::StatusOr<std::string> after =
      NodeFileWithAnswers(before, keeps_listener ? SetupAnswers() : given);
  if (!accept(policy.status()) || !accept(after.status()) ||
      !services.ExtendNodeFile(before, *after) ||
      !accept(CheckPolicyAllowsServices(*policy, before, *after)))
    return false;
  MemberPlan plan;
  const MemberStep& step = plan.steps.emplace_back(StepTo(*after));
  // An interrupted run may have stored services that are not in effect yet.
  const bool restarts = !step.change.details().empty() &&
                        (*after != before || !given.listen.empty() || !given.trusted.empty() ||
                         services.options().concern_node_file());
  RestartLease lease(LockCallsOf(session_));
  if (restarts && !steps_.dry_run() &&
      !(accept(lease.Acquire().status()) && accept(CheckMemberPlan(session_, plan))))
    return false;
  if (!given.domains.empty() && !AddBackupDomains(steps_, given, given)) return false;
  if (*policy != policy_.policy_text()) {
    if (!ApplySetupPolicy(steps_, policy_, *policy, "policy")) return false;
    if (!steps_.dry_run()) NoteRemovedSettings(session_, policy_.policy_text(), *policy);
  } else if (!restarts && given.domains.empty()) {
    steps_.Say("Settings", "those from the cluster are kept");
  }
  if (!restarts) return true;
  const std::string ports = format("{}", fmt::join(step.change.details(), " "));
  if (steps_.BeginChange("Node", "restart with " + ports)) {
    if (!session_.Check(ChangeMember(session_, step, lease, "holdfast setup"))) return false;
    steps_.Say("Node", "restarted with " + ports);
  }
  settings_ = step.after;
  return true;
}

}  // namespace holdfast::cli
