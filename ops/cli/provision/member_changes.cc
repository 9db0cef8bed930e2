#include "ops/cli/provision/member_changes.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <thread>

#include "base/random.h"
#include "base/text.h"
#include "node/common/cluster_health.h"
#include "node/common/member_settings.h"
#include "node/common/peer_reach.h"
#include "node/config/saved_settings.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/remote/remote_node.h"
#include "proto/maintenance.grpc.pb.h"
#include "proto/members.grpc.pb.h"

namespace holdfast::cli {
namespace {

constexpr std::chrono::milliseconds kMemberPoll(300);
constexpr double kHealthyBeforeSeconds = 30;
constexpr double kMemberCheckSeconds = 90;
constexpr double kMemberRestartSeconds = 600;

// Refreshes the membership in `state` until `missing` returns no text.
absl::Status AwaitMembers(Session& session, double seconds, ClusterState& state,
                          const std::function<std::string()>& missing) {
  const CallDeadline until = SecondsFromNow(seconds);
  while (true) {
    session.RenewDefaultTimeout();
    const bool answered =
        session.Ask(&admin::Admin::Stub::ClusterStatus, {}, &state.cluster).ok() &&
        session.Ask(&admin::Members::Stub::MemberList, {}, &state.members).ok();
    const std::string text = answered ? missing() : "no node answers";
    if (text.empty()) return absl::OkStatus();
    if (!answered) session.Disconnect();
    if (SecondsFromNow(0) >= until || (session.options().timeout_is_given && session.TimeIsUp()))
      return absl::DeadlineExceededError(text);
    std::this_thread::sleep_for(kMemberPoll);
  }
}

absl::Status AwaitHealthyMembers(Session& session, double seconds) {
  ClusterState state;
  return Annotate(
      AwaitMembers(session, seconds, state,
                   [&state] { return node::ClusterProblem(state.cluster, /*spared=*/0); }),
      "the cluster is degraded");
}

absl::Status SetMembers(Session& session, const admin::MemberSetRequest& request) {
  session.RenewDefaultTimeout();
  admin::MemberSetResponse response;
  return FromGrpc(session.Ask(&admin::Members::Stub::MemberSet, request, &response));
}

}  // namespace

// The lease calls from its own thread too, so each call has a copy of the connected session.
RestartLease::Send LockCallsOf(const Session& session) {
  return [session](const auto& request) -> absl::StatusOr<admin::RestartLockResponse> {
    Session own = session;
    own.RenewDefaultTimeout();
    admin::RestartLockResponse response;
    grpc::Status status = own.Ask(&admin::Maintenance::Stub::RestartLock, request, &response);
    if (status.error_code() == grpc::StatusCode::UNAVAILABLE) {  // The run restarts that node too.
      own.Disconnect();
      status = own.Ask(&admin::Maintenance::Stub::RestartLock, request, &response);
    }
    HOLDFAST_RETURN_IF_ERROR(Annotate(FromGrpc(status), "cannot take the restart lock"));
    return response;
  };
}

void CheckPeerAddressesDiffer(const ClusterState& state, MemberPlan& plan) {
  const auto resolve = [](const std::string& address) {
    return node::ResolvePeer(address).value_or(std::vector{address});
  };
  for (const MemberStep& step : plan.steps) {
    if (step.after.peer_address() == step.before.peer_address()) continue;
    const std::vector<std::string> own = resolve(step.after.peer_address());
    for (const admin::ClusterNode& other : state.cluster.nodes()) {
      if (other.node_id() == step.after.node_id()) continue;
      std::string address = PeerAddressOf(other, state.cluster, state.members);
      for (const MemberStep& one : plan.steps) {
        if (one.after.node_id() == other.node_id() && !one.after.peer_address().empty())
          address = one.after.peer_address();
      }
      if (std::ranges::find_first_of(own, resolve(address)) == own.end()) continue;
      plan.problems.emplace_back(step.place).text =
          format("{} is the peer address of {}; correct it, or use --force",
                 step.after.peer_address(), MemberHostname(other));
    }
  }
}

absl::Status AwaitMemberReports(Session& session) {
  admin::MemberSetRequest request;  // Without TLS, nodes report only once there is such a record.
  request.set_check_only(true);
  request.set_services("");
  HOLDFAST_RETURN_IF_ERROR(SetMembers(session, request));
  ClusterState state;
  return AwaitMembers(session, kMemberCheckSeconds, state, [&state]() -> std::string {
    for (const admin::ClusterNode& one : state.cluster.nodes()) {
      if (one.state() != admin::SILENT &&
          node::ReportOfMember(state.members, one.node_id()).node_id() == 0)
        return MemberHostname(one) + " has not reported its services";
    }
    return "";
  });
}

absl::Status CheckMemberPlan(Session& session, const MemberPlan& plan) {
  if (plan.steps.empty()) return absl::OkStatus();
  if (std::ranges::any_of(plan.steps, &MemberStep::restarts)) {
    HOLDFAST_RETURN_IF_ERROR(AwaitHealthyMembers(session, kHealthyBeforeSeconds));
  }
  const uint64_t revision = Random::FromKernel().Next() | 1;
  admin::MemberSetRequest request;
  request.set_check_only(true);
  for (const MemberStep& step : plan.steps)
    (*request.add_settings() = step.after).set_revision(revision);
  HOLDFAST_RETURN_IF_ERROR(SetMembers(session, request));
  ClusterState state;
  std::vector<std::string> errors;
  const auto unanswered = [&]() -> std::string {
    errors.clear();
    for (const admin::ClusterNode& one : state.cluster.nodes()) {
      if (one.state() == admin::SILENT) continue;  // A new peer address may be the cure.
      const admin::MemberReport& report = node::ReportOfMember(state.members, one.node_id());
      if (report.checked_revision() != revision)
        return MemberHostname(one) + " has not checked the change";
      if (!report.check_error().empty())
        errors.push_back(format("{}: {}", MemberHostname(one), report.check_error()));
    }
    return "";
  };
  HOLDFAST_RETURN_IF_ERROR(AwaitMembers(session, kMemberCheckSeconds, state, unanswered));
  if (errors.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(format("{}", fmt::join(errors, "; ")));
}

absl::Status ChangeMember(Session& session, const MemberStep& step, const RestartLease& lease,
                          const std::string& reason) {
  HOLDFAST_RETURN_IF_ERROR(lease.CheckHeld());
  admin::MemberSetRequest request;
  request.set_reason(reason);
  (*request.add_settings() = step.after).set_token(lease.token());
  HOLDFAST_RETURN_IF_ERROR(SetMembers(session, request));
  if (!step.restarts) return absl::OkStatus();
  ClusterState state;
  admin::MemberReport report;
  absl::Status status = AwaitMembers(session, kMemberRestartSeconds, state, [&]() -> std::string {
    report = node::ReportOfMember(state.members, step.after.node_id());
    if (report.revision() >= step.after.revision()) return "";
    return "it has not restarted: " + (report.waiting().empty() ? "see its log" : report.waiting());
  });
  if (status.ok() && report.error().empty())
    return AwaitHealthyMembers(session, kMemberRestartSeconds);
  status.Update(absl::AbortedError(report.error()));
  (*request.mutable_settings(0) = step.before).set_revision(step.after.revision() + 1);
  session.AllowSeconds(session.options().timeout_seconds);
  if (SetMembers(session, request).ok()) return status;
  return Annotate(status, "the change stays stored, and may still take effect");
}

void WarnOfClosedPorts(Session& session) {
  ClusterState state;
  if (!AwaitMembers(session, /*seconds=*/0, state, [] { return std::string(); }).ok()) return;
  for (const admin::ClusterNode& one : state.cluster.nodes()) {
    const std::string text =
        node::ClosedPortsText(node::ReportOfMember(state.members, one.node_id()).file(),
                              node::SettingsOfMember(state.members, one.node_id()));
    if (text.empty()) continue;
    session.err() << Shown(format("warning: {}: {}", MemberHostname(one), text)) << '\n';
  }
}

}  // namespace holdfast::cli
