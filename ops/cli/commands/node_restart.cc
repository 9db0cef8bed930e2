// `holdfast node restart`: loads a new version or a changed node file without delaying mail.
// systemd does the restart. This checks that the cluster can tolerate it, and waits until the
// cluster is healthy again, so that the next node can follow.
#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "base/text.h"
#include "node/common/cluster_health.h"
#include "node/common/key_file.h"
#include "node/common/new_file.h"
#include "node/common/version.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/members.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/provision/local_restart.h"
#include "ops/cli/provision/member_changes.h"
#include "ops/cli/remote/rolling_restart.h"
#include "ops/cli/setup/node_program.h"
#include "ops/cli/setup/setup_plan.h"
#include "proto/maintenance.grpc.pb.h"

namespace holdfast::cli {
namespace {

using Stub = admin::Admin::Stub;

// For the drain, the stop, the start and catching up.
constexpr double kRestartSeconds = 600;

bool RestartOverTcp(Session& session, const RestartRequest& request) {
  if (request.service != kService || !request.config.empty()) {
    throw CLI::ValidationError("--service and --config apply only to the local node");
  }
  RollingOptions options;
  options.version = request.version;
  options.drain_seconds = request.drain.deadline_seconds();
  if (options.drain_seconds > RollingOptions::kDrainSecondsMax) {
    throw CLI::ValidationError(
        "--deadline", format("at most {}s with --address", RollingOptions::kDrainSecondsMax));
  }
  options.wait_seconds = static_cast<uint32_t>(session.options().timeout_seconds);
  admin::AdminBundle context;
  if (!session.ReadCredentials(&context)) return false;
  const absl::Status status = RestartRemoteNode(
      options, context,
      [&session](const std::string& line) { session.err() << Shown(line) << '\n'; });
  session.AllowSeconds(session.options().timeout_seconds);
  if (!absl::IsUnavailable(status)) return session.Check(status);
  session.FailToReach(Message(status));
  return false;
}

void PrintRestarted(Session& session, const admin::StatusResponse& status) {
  WarnOfClosedPorts(session);
  if (session.json()) return session.PrintJson(status);
  session.out() << format("restarted: node {} runs version {}{}\n",
                          MemberNames::Text(status.node_id(), status.hostname()),
                          Shown(status.version()), status.store_only() ? "" : " and accepts mail");
}

// Has the node that answers restart `other`, or else itself. The restarted node makes the checks.
void RestartMember(Session& session, const RestartRequest& asked, std::optional<uint64_t> other) {
  if (asked.service != kService || !asked.config.empty())
    throw CLI::ValidationError("--service and --config apply only to the local node");
  if (!asked.version.empty())
    throw CLI::ValidationError("--release", "name the node with --address instead of --node");
  admin::ClusterStatusResponse cluster;
  if (!session.Call(&Stub::ClusterStatus, {}, &cluster)) return;
  admin::NodeMaintainRequest request;
  request.set_node_id(other.value_or(cluster.node_id()));
  request.set_action(admin::NodeMaintainRequest::RESTART);
  request.set_deadline_seconds(asked.drain.deadline_seconds());
  admin::ClusterNode member = NodeWithId(cluster, request.node_id());
  admin::NodeMaintainResponse response;
  if (!session.Call(&admin::Maintenance::Stub::NodeMaintain, request, &response) ||
      !AwaitHealthyCluster(session, &member) || !session.Call(&Stub::ClusterStatus, {}, &cluster))
    return;
  admin::RestartLockRequest release;
  release.set_token(node::OwnRestartToken(request.node_id()));
  admin::RestartLockResponse released;
  // If this fails, the lock expires.
  (void)session.Ask(&admin::Maintenance::Stub::RestartLock, release, &released);
  member = NodeWithId(cluster, request.node_id());
  admin::StatusResponse status;
  status.set_node_id(member.node_id());
  status.set_hostname(member.hostname());
  status.set_version(member.version());
  status.set_ready(member.state() == admin::UP);
  status.set_store_only(member.store_only());
  status.set_policy_version(member.policy_version());
  *status.mutable_started() = member.started();
  PrintRestarted(session, status);
}

void RunRestart(Session& session, const RestartRequest& request) {
  // The service, if there is one, is another node.
  if (!session.is_remote() && session.options().socket == kSocketHere &&
      request.service == kService && FileExists(kStandaloneKeyFile)) {
    return session.Fail("the node in this directory is no service: stop it, and start it again");
  }
  if (!session.is_remote() && !request.version.empty() && request.version != node::kVersion) {
    return session.Fail(
        format("not restarted: version {} is installed, not {}", node::kVersion, request.version));
  }
  const bool restarted =
      session.is_remote() ? RestartOverTcp(session, request) : RestartThisNode(session, request);
  admin::StatusResponse status;
  if (!restarted || !session.Call(&Stub::Status, admin::StatusRequest(), &status)) {
    return;
  }
  PrintRestarted(session, status);
}

}  // namespace

void AddRestart(CLI::App& node, Session& session) {
  CLI::App* const restart = node.add_subcommand(
      "restart", "Drain a node, restart it, and wait until the cluster is healthy");
  const auto request = std::make_shared<RestartRequest>();
  restart->add_option("--service", request->service, "name of the systemd service")
      ->capture_default_str();
  restart->add_option("--config", request->config,
                      "node file, which is checked first; default: /etc/holdfast/node.textproto");
  restart->add_option_function<uint32_t>(
      "--deadline", [request](uint32_t seconds) { request->drain.set_deadline_seconds(seconds); },
      "time to wait for attempts and sessions; default: the node's drain_deadline");
  restart->add_option("--release,--expect-version", request->version,
                      "refuse unless this version is installed");
  restart->footer(
      "The restart is refused while another node is down or behind, or if the node file has an "
      "error.\n"
      "The default --timeout is ten minutes.\n"
      "Examples:\n"
      "  holdfast node restart\n"
      "  holdfast node restart --node mx2");
  CLI::App* const app = node.get_parent();
  session.OnOneNode(restart, [&session, request, app](const std::string& name) {
    if (app->count("--timeout") == 0) session.AllowSeconds(kRestartSeconds);
    std::optional<uint64_t> other;
    if (!FindOtherNode(session, name, &other)) return;
    if (other || (session.is_remote() && session.options().address.empty()))
      return RestartMember(session, *request, other);
    RunRestart(session, *request);
  });
}

}  // namespace holdfast::cli
