#include "node/admin/core/policy_handlers.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "base/text.h"
#include "node/admin/core/admin_requests.h"
#include "node/admin/core/admin_views.h"
#include "node/common/error_detail.h"
#include "node/config/config_reader.h"
#include "node/config/domain_profiles.h"
#include "node/inbound/streams/streams.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/groups/propose_and_wait.h"
#include "node/replication/peers/member_ports.h"
#include "proto/admin.pb.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

constexpr std::chrono::milliseconds kLevelCheckInterval(20);
constexpr absl::Duration kLevelWaitMax = absl::Seconds(5);

void AddProblems(const std::vector<ConfigProblem>& problems,
                 google::protobuf::RepeatedPtrField<admin::PolicyProblem>* out) {
  for (const ConfigProblem& problem : problems) {
    admin::PolicyProblem& one = *out->Add();
    one.set_line(static_cast<uint32_t>(problem.line));
    one.set_column(static_cast<uint32_t>(problem.column));
    one.set_text(problem.text);
    if (HasDetail(problem.detailed)) *one.mutable_detail() = DetailOf(problem.detailed);
  }
}

void FillVersion(const PolicyVersionRow& row, admin::PolicyVersion* out) {
  out->set_version(row.version);
  SetTimestamp(absl::FromUnixMicros(row.stamped_us), out->mutable_applied());
  out->set_actor(row.actor);
  out->set_comment(row.comment);
}

void FillPolicySummary(const PolicySettings& policy, admin::PolicySummary* out) {
  for (const auto& [name, stream] : policy.streams->by_name) out->add_streams(name);
  for (const auto& [name, profile] : policy.domain_profiles->by_name) {
    out->add_domain_profiles(name);
  }
  out->set_postmaster_address(policy.postmaster_address);
  out->set_smarthost(policy.routes.at("*").host);
  const bool trusts_others = std::ranges::any_of(
      policy.trusted_networks, [](const Network& one) { return !IsLoopback(one.base); });
  out->set_accepts_remote_mail(trusts_others || !policy.clients.empty() ||
                               !policy.relay_domains.empty());
  out->set_filters_incoming_mail(policy.inbound_checks || policy.blocklists || policy.milters ||
                                 policy.policy_servers);
}

// A provider's addresses also send the mail of its other customers.
void WarnOfSharedClients(const PolicySettings& policy,
                         google::protobuf::RepeatedPtrField<admin::PolicyProblem>* warnings) {
  for (const ClientSettings& client : policy.clients) {
    const auto shared = std::ranges::find_if(
        client.networks, [](const Network& network) { return !IsPrivate(network.base); });
    if (shared == client.networks.end()) continue;
    warnings->Add()->set_text(
        format("other senders at {} get 553 because of the client `{}`, also for hosted and relay "
               "domains; if others share that network, set ignore_trusted_networks on the MX "
               "listener, and let the client use another listener",
               shared->ToString(), client.name));
  }
}

// A misspelt domain would leave the list of the intended one without updates.
void WarnOfUnhostedDomains(const PolicySettings& policy, const HostedDomains& hosted,
                           google::protobuf::RepeatedPtrField<admin::PolicyProblem>* warnings) {
  for (const DirectorySettings& directory : policy.directories) {
    for (const std::string& name : directory.Domains()) {
      if (hosted.Find(name) != nullptr) continue;
      warnings->Add()->set_text(
          format("directory {} names {}, which is not a hosted domain; nothing is copied for it "
                 "until it is",
                 directory.name, name));
    }
  }
}

// Adds a new policy's problems to `response`, and returns its text in the form to replicate.
template <typename Response>
std::string ValidatePolicy(const AdminParts& parts, const AdminCall& call, const std::string& text,
                           bool is_earlier, Response* response) {
  FileText plain = PlainConfigText(text);
  AddProblems(plain.problems, response->mutable_problems());
  if (!plain.problems.empty()) return "";
  const absl::Time until = std::min(call.deadline, parts.clock.Now() + kLevelWaitMax);
  while (true) {
    PolicyReadOptions options;
    options.beyond_loopback = parts.beyond_loopback;
    options.proxies_at_open_doors = parts.proxies_at_open_doors;
    options.feature_level = parts.cluster.feature_level();
    options.secrets.emplace();
    const std::shared_ptr<const RecordSnapshot> records = parts.records.Current();
    for (const RecordRow& row : records->All("secret")) options.secrets->insert(row.name);
    options.is_earlier = is_earlier;
    options.now = parts.clock.Now();
    const auto policy = ReadPolicy(plain.text, options);
    // A node that has just started or joined does not know the cluster's feature level yet.
    if (!policy.ok() && !parts.policy.known() && parts.clock.Now() < until) {
      std::this_thread::sleep_for(kLevelCheckInterval);
      continue;
    }
    AddProblems(policy.problems, response->mutable_problems());
    if (policy.ok()) {
      AddProblems(HostedConflicts(policy.settings, *parts.policy.Current()->hosted_domains()),
                  response->mutable_problems());
      const bool has_incoming = !policy.settings.relay_domains.empty() ||
                                !parts.policy.Current()->hosted_domains()->empty();
      if (has_incoming && parts.mx_trusts_networks)
        WarnOfSharedClients(policy.settings, response->mutable_warnings());
      WarnOfUnhostedDomains(policy.settings, *parts.policy.Current()->hosted_domains(),
                            response->mutable_warnings());
      const absl::Status removed =
          CheckRemovedStreams(parts.groups, parts.policy.Current()->settings(), policy.settings);
      if (!removed.ok()) response->add_problems()->set_text(std::string(Message(removed)));
      for (const auto& [name, stream] : policy.settings.streams->by_name) {
        if (stream.unsubscribe_url.empty() || !parts.no_member_has_api()) continue;
        response->add_warnings()->set_text(DeadLinkText(name));
      }
    }
    AddProblems(policy.warnings, response->mutable_warnings());
    return std::move(plain.text);
  }
}

}  // namespace

absl::Status PolicyHandlers::Check(const AdminCall& call, const admin::PolicyCheckRequest& request,
                                   admin::PolicyCheckResponse* response) const {
  HOLDFAST_RETURN_IF_ERROR(CheckPolicyText(request.policy_text()));
  (void)ValidatePolicy(parts_, call, request.policy_text(), /*is_earlier=*/false, response);
  return absl::OkStatus();
}

absl::Status PolicyHandlers::Diff(const AdminCall& call, const admin::PolicyDiffRequest& request,
                                  admin::PolicyDiffResponse* response) const {
  HOLDFAST_RETURN_IF_ERROR(CheckPolicyText(request.policy_text()));
  const auto text_of = [this](uint64_t version) -> absl::StatusOr<std::string> {
    if (version == 0) return std::string();
    const std::optional<PolicyVersionRow> row = parts_.control.FindPolicy(version);
    if (!row) return MakeStatus(absl::StatusCode::kNotFound, "no policy version {}", version);
    return row->text;
  };
  const uint64_t from =
      request.from_version() == 0 ? parts_.control.PolicyVersion() : request.from_version();
  response->set_from_version(from);
  HOLDFAST_ASSIGN_OR_RETURN(const std::string from_text, text_of(from));
  std::string to_text = request.policy_text();
  std::string to_name = "given";
  if (to_text.empty() && request.to_version() != 0) {
    HOLDFAST_ASSIGN_OR_RETURN(to_text, text_of(request.to_version()));
    to_name = format("version {}", request.to_version());
  }
  // Stored versions are not validated.
  if (!request.policy_text().empty()) {
    to_text = ValidatePolicy(parts_, call, to_text, /*is_earlier=*/false, response);
  }
  response->set_diff(PolicyDiff(from_text, format("version {}", from), to_text, to_name));
  return absl::OkStatus();
}

absl::Status PolicyHandlers::Apply(const AdminCall& call, const admin::PolicyApplyRequest& request,
                                   admin::PolicyApplyResponse* response) const {
  HOLDFAST_RETURN_IF_ERROR(CheckPolicyText(request.policy_text()));
  HOLDFAST_RETURN_IF_ERROR(CheckReason(request.comment(), /*required=*/false));
  const std::string text =
      ValidatePolicy(parts_, call, request.policy_text(), request.earlier(), response);
  if (response->problems_size() > 0) return absl::OkStatus();
  const uint64_t current = parts_.control.PolicyVersion();
  const bool is_conditional = request.expected_version() != 0 || request.expect_default();
  const uint64_t expected = is_conditional ? request.expected_version() : current;
  if (current != 0 && expected == current) {
    const std::optional<PolicyVersionRow> row = parts_.control.FindPolicy(current);
    if (row && CanonicalPolicyText(row->text) == CanonicalPolicyText(text)) {
      response->set_version(current);
      response->set_unchanged(true);
      return absl::OkStatus();
    }
  }
  HOLDFAST_RETURN_IF_ERROR(parts_.health.MayStamp());
  command::Command command;
  command::SetPolicy& set = *command.mutable_set_policy();
  set.set_expected_version(expected);
  set.set_policy_text(text);
  set.set_actor(call.Audited());
  set.set_comment(request.comment());
  set.set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
  const raft::ProposeResult result = ProposeAndWait(parts_.groups, parts_.clock, kControlGroup,
                                                    std::move(command), {}, call.deadline);
  if (!result.status.ok()) return result.status;
  response->set_version(expected + 1);
  return absl::OkStatus();
}

absl::Status PolicyHandlers::Show(const AdminCall& /*call*/,
                                  const admin::PolicyShowRequest& request,
                                  admin::PolicyShowResponse* response) const {
  const uint64_t version =
      request.version() == 0 ? parts_.control.PolicyVersion() : request.version();
  response->mutable_version()->set_version(version);
  if (request.version() == 0 && parts_.policy.known()) {
    FillPolicySummary(parts_.policy.Current()->settings(), response->mutable_summary());
  }
  if (version == 0) return absl::OkStatus();
  const std::optional<PolicyVersionRow> row = parts_.control.FindPolicy(version);
  if (!row) return MakeStatus(absl::StatusCode::kNotFound, "no policy version {}", version);
  FillVersion(*row, response->mutable_version());
  response->set_policy_text(row->text);
  return absl::OkStatus();
}

absl::Status PolicyHandlers::ListVersions(const AdminCall& /*call*/,
                                          admin::PolicyHistoryRequest request,
                                          admin::PolicyHistoryResponse* response) const {
  HOLDFAST_RETURN_IF_ERROR(CheckPolicyHistory(&request));
  for (const PolicyVersionRow& row : parts_.control.PolicyHistory(request.versions_max())) {
    FillVersion(row, response->add_versions());
  }
  return absl::OkStatus();
}

}  // namespace holdfast::node
