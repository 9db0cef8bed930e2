// `holdfast node restart`: loads a new version or a changed node file without delaying mail.
// systemd does the restart. This checks that the cluster can tolerate it, and waits until the
// cluster is healthy again, so that the next node can follow.
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "base/text.h"
#include "node/common/cluster_health.h"
#include "node/common/key_file.h"
#include "node/common/new_file.h"
#include "node/common/version.h"
#include "ops/cli/commands.h"
#include "ops/cli/member_changes.h"
#include "ops/cli/members.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/remote/remote_node.h"
#include "ops/cli/remote/restart_lease.h"
#include "ops/cli/remote/rolling_restart.h"
#include "ops/cli/session.h"
#include "ops/cli/setup/node_program.h"
#include "ops/cli/setup/run_program.h"
#include "ops/cli/setup/setup_plan.h"
#include "proto/maintenance.grpc.pb.h"

namespace holdfast::cli {
namespace {

using node::ClusterProblem;
using Stub = admin::Admin::Stub;

// For the drain, the stop, the start and catching up.
constexpr double kRestartSeconds = 600;
constexpr const char* kService = "holdfastd";
constexpr useconds_t kRestartPollMicroseconds = 200'000;

struct RestartRequest {
  std::string service = kService;
  // Empty: kServiceConfig for the default service, otherwise none.
  std::string config;
  admin::NodeDrainRequest drain;
  std::string version = {};  // That must be installed; empty: any.
};

// Reverts the drain when the node was not restarted.
void Undrain(Session& session) {
  admin::NodeUndrainResponse response;
  (void)session.Call(&Stub::NodeUndrain, admin::NodeUndrainRequest(), &response);  // It says why.
}

// Here and below, false means that an error was printed.
bool Drain(Session& session, admin::NodeDrainRequest request) {
  request.set_force(true);  // A restart has its own check, and ends the drain.
  admin::NodeDrainResponse response;
  if (!session.Call(&Stub::NodeDrain, request, &response)) return false;
  if (response.done()) return true;
  session.Fail(format(
      "not restarted: the node was not idle at the deadline ({} led, {}, {}); allow more time with "
      "--deadline",
      CountOf(response.groups_led(), "group"), CountOf(response.attempts_running(), "attempt"),
      CountOf(response.sessions(), "session")));
  Undrain(session);
  return false;
}

// Returns when the service is ready or has failed.
bool RestartService(Session& session, const std::string& service, bool alone) {
  const absl::Status status = RunProgram({"systemctl", "restart", service});
  if (status.ok()) return true;
  session.Fail(format("{}; see `journalctl -u {}`", Message(status), service));
  if (!alone) Undrain(session);
  return false;
}

admin::ClusterNode NodeWithId(const admin::ClusterStatusResponse& cluster, uint64_t id) {
  for (const admin::ClusterNode& one : cluster.nodes()) {
    if (one.node_id() == id) return one;
  }
  return {};
}

// `old`: a member whose process must also have been replaced.
bool AwaitHealthyCluster(Session& session, const admin::ClusterNode* old = nullptr) {
  while (true) {
    admin::ClusterStatusResponse cluster;
    const grpc::Status asked =
        session.Ask(&Stub::ClusterStatus, admin::ClusterStatusRequest(), &cluster);
    std::string missing =
        asked.ok() ? ClusterProblem(cluster, /*spared=*/0) : "this node does not answer yet";
    if (missing.empty() && old != nullptr &&
        NodeWithId(cluster, old->node_id()).started().SerializeAsString() ==
            old->started().SerializeAsString())
      missing = format("node {} has not started again", old->node_id());
    if (missing.empty()) return true;
    if (!asked.ok()) session.Disconnect();
    if (session.TimeIsUp()) {
      session.Fail(format("restarted, but {}: do not restart the next node yet", missing));
      return false;
    }
    usleep(kRestartPollMicroseconds);
  }
}

// A node with an invalid node file would stay down until the file is fixed.
bool WouldStart(Session& session, const RestartRequest& request, uint64_t node_id) {
  const bool is_usual = request.config.empty() && request.service == kService;
  const std::string config = is_usual ? kServiceConfig : request.config;
  if (config.empty() || !FileExists(config)) return true;
  if (IsNodeFileRight(config)) return IsNodeFileOf(session, config, node_id);
  session.Fail("not restarted: the node file has the error shown above");
  return false;
}

absl::StatusOr<admin::RestartLockResponse> SendLocalLock(const std::string& socket,
                                                         const admin::RestartLockRequest& request) {
  constexpr double kSeconds = 8;
  RemoteNode node;
  HOLDFAST_ASSIGN_OR_RETURN(node.channel,
                            OpenChannel("unix:" + socket, nullptr, SecondsFromNow(kSeconds)));
  return node.Call(&admin::Maintenance::Stub::RestartLock, request, kSeconds);
}

// A node that cannot commit, as with a wrong clock, must still be restartable.
bool TakeRestartLock(Session& session, RestartLease& lease) {
  const absl::Status status = lease.Acquire().status();
  if (absl::IsAlreadyExists(status)) return session.Check(Annotate(status, "not restarted"));
  if (!status.ok() && !absl::IsUnimplemented(status)) {
    session.err() << format("note: continuing without the restart lock: {}\n",
                            Shown(Message(status)));
  }
  return true;
}

// Another node may have failed, or been drained by another operator, during the drain.
bool OthersStayHealthy(Session& session) {
  // The leadership transfers take a few heartbeats to show.
  const CallDeadline until = SecondsFromNow(5);
  admin::ClusterStatusResponse cluster;
  while (session.Call(&Stub::ClusterStatus, admin::ClusterStatusRequest(), &cluster)) {
    const std::string problem = ClusterProblem(cluster, cluster.node_id());
    if (problem.empty()) return true;
    if (SecondsFromNow(0) >= until) {
      session.Fail(format("not restarted, because the cluster is degraded: {}", problem));
      break;
    }
    usleep(kRestartPollMicroseconds);
  }
  Undrain(session);
  return false;
}

// Returns when the cluster is healthy again.
bool Restart(Session& session, const RestartRequest& request) {
  admin::ClusterStatusResponse cluster;
  if (!session.Call(&Stub::ClusterStatus, admin::ClusterStatusRequest(), &cluster)) return false;
  if (const std::string missing = ClusterProblem(cluster, cluster.node_id()); !missing.empty()) {
    session.Fail(format("not restarted, because the cluster is degraded: {}", missing));
    return false;
  }
  if (!WouldStart(session, request, cluster.node_id()) || !CanBindAfterRestart(session))
    return false;
  // A single node cannot hand over its groups. It finishes its work in progress when it is stopped,
  // and clients retry.
  const bool alone = cluster.nodes_size() == 1;
  RestartLease lease(std::bind_front(SendLocalLock, session.options().socket));
  const bool has_lock = !alone && cluster.feature_level() >= node::kRestartLockLevel;
  if (has_lock && !TakeRestartLock(session, lease)) return false;
  if (!alone && (!Drain(session, request.drain) || !OthersStayHealthy(session))) return false;
  if (!RestartService(session, request.service, alone)) return false;
  session.Disconnect();
  return AwaitHealthyCluster(session);
}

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
      session.is_remote() ? RestartOverTcp(session, request) : Restart(session, request);
  admin::StatusResponse status;
  if (!restarted || !session.Call(&Stub::Status, admin::StatusRequest(), &status)) {
    return;
  }
  PrintRestarted(session, status);
}

}  // namespace

bool IsNodeFileOf(Session& session, const std::string& config, uint64_t node_id) {
  std::string text;
  if (!session.ReadBytes(config, &text)) return false;
  const absl::StatusOr<NodeFacts> facts = FactsOf(text);
  if (!session.Check(facts.status())) return false;
  if (facts->node_id == node_id) return true;
  session.Fail(
      format("{} is the node file of node {}, but node {} answers on {}. Make --socket, --config "
             "and --service refer to the same node",
             config, facts->node_id, node_id, session.options().socket));
  return false;
}

bool CanBindAfterRestart(Session& session) {
  admin::RestartCheckResponse response;
  const grpc::Status checked =
      session.Ask(&admin::Maintenance::Stub::RestartCheck, admin::RestartCheckRequest(), &response);
  // The other refusals concern a node that restarts itself.
  if (checked.error_code() != grpc::StatusCode::ALREADY_EXISTS) return true;
  session.Fail(format("not restarted: {}", checked.error_message()));
  return false;
}

bool RestartThisNode(Session& session, const std::string& service, const std::string& config) {
  return Restart(session, {.service = service, .config = config, .drain = {}});
}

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
