#include "ops/cli/provision/setup_member.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "base/text.h"
#include "base/written_text.h"
#include "node/common/member_settings.h"
#include "ops/cli/core/members.h"
#include "ops/cli/core/pages.h"
#include "ops/cli/core/policy_changes.h"
#include "ops/cli/provision/member_changes.h"
#include "ops/cli/setup/grow_plan.h"
#include "ops/cli/setup/member_options.h"
#include "proto/hosted.grpc.pb.h"
#include "proto/members.grpc.pb.h"

namespace holdfast::cli {

bool SetupMember::Read(const std::string& node_file, const std::string& config) {
  node_file_ = ReadWrittenText(node_file).text;
  config_ = config;
  if (!ReadMembers(session_, &cluster_, &members_) || !HasMinimumLevel(session_, cluster_))
    return false;
  settings_ = node::SettingsOfMember(members_, cluster_.node_id());
  settings_.set_node_id(cluster_.node_id());
  report_ = node::ReportOfMember(members_, cluster_.node_id());
  awaits_start_ = report_.has_next();
  return session_.Call(&admin::Admin::Stub::PolicyShow, {}, &policy_);
}

std::string SetupMember::InEffect(const std::string& node_file) const {
  return node::WithMemberSettings(ReadWrittenText(node_file).text, settings_);
}

std::string SetupMember::RanWith() const {
  return node::WithServicesCopy(node_file_, report_.running());
}

bool SetupMember::Accept(const absl::Status& status) {
  return status.ok() || session_.Check(Annotate(status, "nothing was changed"));
}

bool SetupMember::ChooseBackupDomains(SetupAnswers& given) {
  if (given.next_hop.empty() && given.domains.empty()) return true;
  if (!IsBackupMxPolicy(policy())) {
    const auto relays = [this](const std::string& one) { return HasRelayDomain(policy(), one); };
    return std::ranges::all_of(given.domains, relays) ||
           Accept(absl::FailedPreconditionError(
               "--domain needs the role backup-mx; see `holdfast hosted add --help`"));
  }
  if (given.domains.empty()) given.domains = SetupRelayDomains(policy());
  if (!SetupRelayDomains(policy()).empty()) return true;
  std::vector<std::string> hosted;
  std::set<std::string> primaries;
  const auto take = [&](const admin::HostedListResponse& page) {
    for (const admin::HostedDomainState& one : page.domains()) {
      if (one.settings().profile() != kSetupProfile) continue;
      hosted.push_back(one.settings().domain());
      primaries.insert(one.settings().primary());
    }
  };
  if (!ForEachPage(session_, &admin::Hosted::Stub::HostedList, admin::HostedListRequest(),
                   TimeLimit::kAllPages, take))
    return false;
  if (primaries.size() == 1 && primaries.begin()->starts_with('[')) primary_ = *primaries.begin();
  if (!given.domains.empty()) return true;
  SetupAnswers first;
  Recall(node_file_, first);
  // Domains with different primaries may belong to different customers.
  if (primaries.size() != 1) {
    std::erase_if(hosted,
                  [&](const auto& one) { return !std::ranges::contains(first.domains, one); });
  }
  given.domains = hosted;
  if (!hosted.empty()) return true;
  session_.Fail(
      "nothing was changed, because the hosted domains have no common primary. Name those for "
      "--next-hop with --domain; see `holdfast hosted list`");
  return false;
}

absl::Status SetupMember::PlanName(const std::string& hostname, MemberStep& step) const {
  const std::string present = node::HostnameIn(node::SettledFieldsOf(report_));
  if (hostname.empty() || hostname == present) return absl::OkStatus();
  if (ParseMemberFile(node_file_).value_or(config::NodeConfig()).has_cluster()) {
    return MakeStatus(
        absl::StatusCode::kFailedPrecondition,
        "--hostname: this node's certificate is for {}; rename it with `renamed_from` "
        "and `holdfast apply`",
        present);
  }
  step.after.set_hostname(hostname);
  step.after.set_adopted(node::MemberFieldsOf(node_file_)["hostname"] +
                         node::ServicesIn(step.after.adopted()));
  step.change.add_details("hostname: " + hostname);
  step.restarts = true;
  return absl::OkStatus();
}

bool SetupMember::PlanPorts(SetupAnswers given, SetupServices& services, const std::string& policy,
                            MemberStep& step) {
  given.return_domain = services.options().return_domain;
  given.ipv6 = !services.options().empty() && HasIpv6();
  given.dual_stack = true;
  SetupAnswers earlier;
  Recall(node_file_, earlier);
  const bool keeps_listener = given.listen.empty() && !earlier.listen.empty();
  const std::string before = InEffect(node_file_);
  absl::StatusOr<std::string> after =
      NodeFileWithAnswers(before, keeps_listener ? SetupAnswers() : given);
  if (!Accept(after.status()) || !services.ExtendNodeFile(RanWith(), *after, given.dual_stack) ||
      !Accept(CheckPolicyAllowsServices(policy, before, *after)))
    return false;
  const auto next = WithChangedServices(settings_, node_file_, *after);
  if (!Accept(next.status())) return false;
  step.before = settings_;
  step.after = *next;
  step.after.set_revision(std::max(settings_.revision(), report_.revision()) + 1);
  // An interrupted run may have stored services that are not in effect yet.
  DescribeServiceChange(node::SettledFieldsOf(report_), *after, step.change);
  if (step.change.details().empty()) DescribeServiceChange(before, *after, step.change);
  step.restarts = !step.change.details().empty() &&
                  (*after != before || !given.listen.empty() || !given.trusted.empty() ||
                   services.options().concern_node_file());
  return Accept(PlanName(given.hostname, step));
}

// Services that every node has are also those of new nodes, and an export has them once.
bool SetupMember::UpdateCommonServices() {
  const auto agrees = [this](const admin::ClusterNode& one) {
    const admin::MemberReport& report = node::ReportOfMember(members_, one.node_id());
    return one.node_id() == cluster_.node_id() || one.store_only() ||
           node::ServicesIn(node::SettledFieldsOf(report)) == settings_.services();
  };
  if (!members_.has_services() || !std::ranges::all_of(cluster_.nodes(), agrees)) return true;
  admin::MemberSetRequest request;
  request.set_services(settings_.services());
  request.set_reason("holdfast setup");
  admin::MemberSetResponse response;
  return session_.Call(&admin::Members::Stub::MemberSet, request, &response);
}

bool SetupMember::ChangePorts(const MemberStep& step, const RestartLease& lease) {
  settings_ = step.after;
  changed_ports_ = true;
  awaits_start_ = report_.unsupervised() && node::MemberFieldsOf(InEffect(node_file_)) !=
                                                node::MemberFieldsOf(report_.running());
  const std::string ports = format("{}", fmt::join(step.change.details(), " "));
  if (!steps_.BeginChange("Node", (report_.unsupervised() ? "store " : "restart with ") + ports))
    return true;
  // Without the copy, `sendmail` would use the outdated port of an older node file.
  if (const absl::Status made = ProvideServicesCopy(node_file_, config_); !made.ok())
    steps_.Say("Settings", Message(made), /*ok=*/false);
  if (!session_.Check(ChangeMember(session_, step, lease, "holdfast setup"))) return false;
  steps_.Say("Node", (report_.unsupervised() ? "stored " : "restarted with ") + ports);
  return UpdateCommonServices();
}

bool SetupMember::Change(SetupAnswers given, SetupServices& services,
                         const std::optional<std::string>& whole_policy) {
  if (whole_policy) given.domains.clear();
  if (!whole_policy && !ChooseBackupDomains(given)) return false;
  const absl::StatusOr<std::string> text = whole_policy ? absl::StatusOr<std::string>(*whole_policy)
                                                        : PolicyWithAnswers(policy(), given);
  MemberPlan plan;
  MemberStep& step = plan.steps.emplace_back();
  if (!Accept(text.status()) || !PlanPorts(given, services, *text, step)) return false;
  RestartLease lease(LockCallsOf(session_));
  if (step.restarts && !steps_.dry_run() &&
      !(Accept(lease.Acquire().status()) && Accept(CheckMemberPlan(session_, plan))))
    return false;
  if (!services.ImportCertificate()) return false;
  SetupAnswers all = given;
  all.postmaster = PostmasterOf(*text);  // The contact of a new domain.
  if (all.next_hop.empty()) all.next_hop = primary_;
  if (!given.domains.empty() && !AddBackupDomains(steps_, all, given)) return false;
  if (*text != policy()) {
    if (!ApplySetupPolicy(steps_, policy_, *text, "policy")) return false;
    if (!steps_.dry_run()) NoteRemovedSettings(session_, policy(), *text);
  } else if (!step.restarts && given.domains.empty()) {
    steps_.Say("Settings", "those from the cluster are kept");
  }
  return !step.restarts || ChangePorts(step, lease);
}

}  // namespace holdfast::cli
