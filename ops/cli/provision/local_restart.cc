#include "ops/cli/provision/local_restart.h"

#include <unistd.h>

#include <functional>

#include "base/text.h"
#include "node/common/cluster_health.h"
#include "node/common/new_file.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/remote/remote_node.h"
#include "ops/cli/remote/restart_lease.h"
#include "ops/cli/setup/node_program.h"
#include "ops/cli/setup/run_program.h"
#include "ops/cli/setup/setup_plan.h"
#include "proto/maintenance.grpc.pb.h"

namespace holdfast::cli {
namespace {

using node::ClusterProblem;
using Stub = admin::Admin::Stub;

constexpr useconds_t kRestartPollMicroseconds = 200'000;

admin::ClusterStatusRequest QuestionToAllNodes() {
  admin::ClusterStatusRequest request;
  request.set_ask_nodes(true);
  return request;
}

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
  if (!status.ok()) {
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
  while (session.Call(&Stub::ClusterStatus, QuestionToAllNodes(), &cluster)) {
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

}  // namespace

admin::ClusterNode NodeWithId(const admin::ClusterStatusResponse& cluster, uint64_t id) {
  for (const admin::ClusterNode& one : cluster.nodes()) {
    if (one.node_id() == id) return one;
  }
  return {};
}

bool AwaitHealthyCluster(Session& session, const admin::ClusterNode* old) {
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

bool RestartThisNode(Session& session, const RestartRequest& request) {
  admin::ClusterStatusResponse cluster;
  if (!session.Call(&Stub::ClusterStatus, QuestionToAllNodes(), &cluster)) return false;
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

bool RestartThisNode(Session& session, const std::string& service, const std::string& config) {
  return RestartThisNode(session, {.service = service, .config = config, .drain = {}});
}

}  // namespace holdfast::cli
