#include "ops/cli/remote/rolling_restart.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <map>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/common/cluster_health.h"
#include "node/common/member_settings.h"
#include "node/common/minimum_level.h"
#include "ops/cli/output/node_names.h"
#include "ops/cli/remote/contexts.h"
#include "ops/cli/remote/remote_node.h"
#include "ops/cli/remote/restart_lease.h"
#include "ops/cli/setup/run_program.h"
#include "proto/maintenance.grpc.pb.h"
#include "proto/members.grpc.pb.h"

namespace holdfast::cli {
namespace {

using Maintenance = admin::Maintenance::Stub;
using std::chrono::steady_clock;

constexpr std::chrono::milliseconds kRollingPoll(500);
// While groups return to a restarted node, the leaders' reports lag behind for several seconds.
constexpr std::chrono::seconds kDegradedGrace(10);
constexpr double kLockCallSeconds = 8;
constexpr double kRestartCallSeconds = 300;

template <typename... Args>
absl::Status Refusal(fmt::format_string<Args...> text, Args&&... args) {
  return MakeStatus(absl::StatusCode::kFailedPrecondition, text, std::forward<Args>(args)...);
}

admin::ClusterNode MemberOf(const admin::ClusterStatusResponse& cluster, uint64_t id) {
  for (const admin::ClusterNode& node : cluster.nodes()) {
    if (node.node_id() == id) return node;
  }
  return {};
}

int64_t StartOf(const admin::ClusterNode& node) {
  return node.started().seconds() * 1'000'000 + node.started().nanos() / 1000;
}

// Host names come from the cluster, and must not become shell syntax or options.
bool IsShellWord(const std::string& word) {
  return !word.starts_with('-') && std::ranges::all_of(word, [](unsigned char c) {
    return std::isalnum(c) != 0 || std::string_view(".-_:~+").contains(c);
  });
}

class RollingRestart {
 public:
  RollingRestart(const RollingOptions& options, const admin::AdminBundle& context,
                 const std::function<void(const std::string&)>& say, const RemoteNode& first)
      : options_(options),
        context_(context),
        say_([&say, names = MemberNames(first.cluster.nodes())](const std::string& line) {
          say(names.In(line));
        }),
        cluster_(first.cluster),
        candidates_(AdminAddresses(context)),
        lease_([this](const admin::RestartLockRequest& request) { return SendLock(request); }) {
    for (const admin::ClusterNode& node : cluster_.nodes()) {
      const std::string address = AdminAddressOf(node, first);
      if (!std::ranges::contains(candidates_, address)) candidates_.push_back(address);
    }
    // It is known to answer, whereas a context may begin with a node that is gone.
    std::iter_swap(candidates_.begin(), std::ranges::find(candidates_, first.address));
  }

  absl::Status Run(admin::RollingRestartReport* report) {
    HOLDFAST_RETURN_IF_ERROR(Prepare());
    const std::vector<uint64_t> pending = Pending();
    for (const auto& [id, address] : addresses_) {
      if (std::ranges::contains(pending, id)) continue;
      say_(format("node {}: skipped, because it is done; --all includes it", id));
    }
    // An interrupted run may not have watched its last node for long enough.
    if (pending.size() < addresses_.size() && (resumed_ || !pending.empty())) {
      HOLDFAST_RETURN_IF_ERROR(Settle());
    }
    for (const uint64_t id : pending) {
      HOLDFAST_RETURN_IF_ERROR(LendLock());
      HOLDFAST_RETURN_IF_ERROR(Annotate(RestartNode(id), format("node {}", id)));
      report->add_restarted_node_ids(id);
      HOLDFAST_RETURN_IF_ERROR(Settle());
    }
    HOLDFAST_RETURN_IF_ERROR(LendLock());
    return locked_ ? lease_.SavePlan({}) : absl::OkStatus();
  }

  // The node itself refuses while another one is down or behind.
  absl::Status RunOnFirstNode() {
    const uint64_t id = cluster_.node_id();
    const std::string needed = node::WhyIndispensable(cluster_, id);
    if (!needed.empty()) return Refusal("{}; use `holdfast node restart` on it", needed);
    if (cluster_.feature_level() >= node::kRestartLockLevel) {
      HOLDFAST_RETURN_IF_ERROR(lease_.Acquire().status());
    }
    addresses_[id] = candidates_.front();
    return Annotate(RestartNode(id), format("node {}", id));
  }

 private:
  // Requests for the lock are idempotent, so any node may get one again.
  absl::StatusOr<admin::RestartLockResponse> SendLock(const admin::RestartLockRequest& request) {
    HOLDFAST_ASSIGN_OR_RETURN(const RemoteNode node, ChooseNode(candidates_, context_));
    return node.Call(&Maintenance::RestartLock, request, kLockCallSeconds);
  }

  // Everything that can be checked before a node is touched.
  absl::Status Prepare() {
    HOLDFAST_RETURN_IF_ERROR(CheckUpgradeStep(cluster_, options_.version));
    locked_ = cluster_.feature_level() >= node::kRestartLockLevel;
    if (!locked_ && !options_.no_lock) {
      return Refusal(
          "below feature level {} the cluster has no restart lock, so two operators could stop a "
          "majority. Make sure that nobody else restarts nodes, and add --no-lock",
          node::kRestartLockLevel);
    }
    if (locked_) {
      HOLDFAST_ASSIGN_OR_RETURN(plan_, lease_.Acquire());
    }
    const std::string job = options_.version.empty() ? "restart" : "upgrade to " + options_.version;
    resumed_ = plan_.job() == job && !options_.all;
    if (resumed_) say_(format("resuming the {}", job));
    HOLDFAST_RETURN_IF_ERROR(
        AwaitHealthy(resumed_ ? std::chrono::seconds(options_.wait_seconds) : kDegradedGrace));
    if (!resumed_) MakePlan(job);
    HOLDFAST_RETURN_IF_ERROR(FindAddresses());
    for (const uint64_t id : Pending()) {
      const std::string needed = node::WhyIndispensable(cluster_, id);
      if (!needed.empty()) return Refusal("{}; use `holdfast node restart` on it", needed);
      admin::RestartCheckRequest check;
      check.set_version(options_.version);
      check.set_supervisor_only(Installs());
      HOLDFAST_RETURN_IF_ERROR(Annotate(HasRestartCall(id, check).status(), format("node {}", id)));
    }
    return locked_ ? lease_.SavePlan(plan_) : absl::OkStatus();
  }

  void MakePlan(const std::string& job) {
    plan_.Clear();
    plan_.set_job(job);
    for (const admin::ClusterNode& node : cluster_.nodes()) {
      if (options_.all || node.version() != options_.version || node.program_replaced()) {
        (*plan_.mutable_started_us())[node.node_id()] = StartOf(node);
      }
    }
  }

  std::vector<uint64_t> Pending() const {
    std::vector<uint64_t> ids;
    for (const admin::ClusterNode& node : cluster_.nodes()) {
      const auto planned = plan_.started_us().find(node.node_id());
      const bool untouched =
          planned != plan_.started_us().end() && planned->second == StartOf(node);
      if (untouched || !HasVersion(node)) ids.push_back(node.node_id());
    }
    return ids;
  }

  bool HasVersion(const admin::ClusterNode& node) const {
    return options_.version.empty() || node.version() == options_.version;
  }

  absl::Status FindAddresses() {
    std::map<uint64_t, std::string> found;
    std::string causes;
    for (const std::string& address : candidates_) {
      const absl::StatusOr<RemoteNode> node = ReachNode(address, context_);
      if (!node.ok()) {
        causes += format("; {}: {}", address, Message(node.status()));
      } else if (node->cluster.cluster_id() == cluster_.cluster_id()) {
        found.emplace(node->cluster.node_id(), address);
      }
    }
    for (const admin::ClusterNode& node : cluster_.nodes()) {
      if (!found.contains(node.node_id())) {
        return Refusal(
            "cannot reach the admin API of node {}: set admin.tcp in its node file, or "
            "add its address to the context{}",
            node.node_id(), causes);
      }
      addresses_[node.node_id()] = found[node.node_id()];
    }
    return absl::OkStatus();
  }

  // An error if `check` fails, or if the node can be restarted in neither way.
  absl::StatusOr<bool> HasRestartCall(uint64_t id, const admin::RestartCheckRequest& check) const {
    HOLDFAST_ASSIGN_OR_RETURN(const RemoteNode node, ReachNode(addresses_.at(id), context_));
    const absl::Status status =
        node.Call(&Maintenance::RestartCheck, check, kRestartCallSeconds).status();
    if (status.ok()) return true;
    if (!absl::IsUnimplemented(status)) return status;
    if (!options_.restart_command.empty()) return false;
    return Refusal(
        "version {} cannot restart itself; add --restart 'ssh {{host}} holdfast node "
        "restart{}'",
        MemberOf(cluster_, id).version(),
        options_.version.empty() ? "" : " --expect-version {version}");
  }

  std::string HostOf(uint64_t id) const { return HostOfAddress(addresses_.at(id)); }

  bool Installs() const { return !options_.install_command.empty() || !options_.package.empty(); }

  absl::Status Install(uint64_t id) const {
    if (options_.package.empty()) return RunCommand(options_.install_command, id);
    say_(format("node {}: installing the package on {}", id, HostOf(id)));
    return SshHost{options_.ssh, HostOf(id), id == options_.local_node_id}.Install(
        options_.package);
  }

  absl::Status RunCommand(const std::string& pattern, uint64_t id) const {
    const std::string host = HostOf(id);
    for (const std::string& word : {host, options_.version}) {
      if (!IsShellWord(word)) return Refusal("`{}` cannot be used in a shell command", word);
    }
    const std::string command = absl::StrReplaceAll(
        pattern,
        {{"{host}", host}, {"{node}", std::to_string(id)}, {"{version}", options_.version}});
    say_(format("node {}: running {}", id, command));
    if (RunProgram({"sh", "-c", command}, ProgramOutput::kToErrors).ok()) return absl::OkStatus();
    return Refusal("the command failed: {}", command);
  }

  absl::Status RequestRestart(uint64_t id) const {
    say_(format("node {}: draining and restarting", id));
    HOLDFAST_ASSIGN_OR_RETURN(const RemoteNode node, ReachNode(addresses_.at(id), context_));
    admin::NodeRestartRequest request;
    request.set_node_id(id);
    request.set_version(options_.version);
    request.set_token(lease_.token());
    request.set_deadline_seconds(options_.drain_seconds);
    request.set_reason(options_.reason.empty() ? plan_.job() : options_.reason);
    absl::Status status =
        node.Call(&Maintenance::NodeRestart, request, kRestartCallSeconds).status();
    if (absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
        absl::IsCancelled(status)) {
      return Annotate(status, "the outcome is unknown; the node may still restart");
    }
    return status;
  }

  absl::Status RestartNode(uint64_t id) {
    const int64_t started = StartOf(MemberOf(cluster_, id));
    if (Installs()) {
      HOLDFAST_RETURN_IF_ERROR(Install(id));
      HOLDFAST_RETURN_IF_ERROR(AwaitHealthy(kDegradedGrace));
    }
    admin::RestartCheckRequest check;
    check.set_version(options_.version);
    HOLDFAST_ASSIGN_OR_RETURN(const bool has_call, HasRestartCall(id, check));
    HOLDFAST_RETURN_IF_ERROR(has_call ? RequestRestart(id)
                                      : RunCommand(options_.restart_command, id));
    HOLDFAST_RETURN_IF_ERROR(AwaitHealthy(std::chrono::seconds(options_.wait_seconds), [&] {
      return StartOf(MemberOf(cluster_, id)) == started ? "it has not restarted" : "";
    }));
    const admin::ClusterNode node = MemberOf(cluster_, id);
    if (!HasVersion(node)) {
      return Refusal("it runs version {} after the restart, not {}", node.version(),
                     options_.version);
    }
    say_(format("node {}: runs version {} and has caught up", id, node.version()));
    return absl::OkStatus();
  }

  absl::StatusOr<admin::MemberListResponse> ListMembers() const {
    HOLDFAST_ASSIGN_OR_RETURN(const RemoteNode node, ChooseNode(candidates_, context_));
    return node.Call(&admin::Members::Stub::MemberList, {}, kLockCallSeconds);
  }

  // A node that has lost its data directory lacks its ports until it has restarted for its stored
  // settings, and needs this run's lock for that.
  absl::Status LendLock() {
    if (cluster_.feature_level() < node::kMinimumLevel) return absl::OkStatus();
    HOLDFAST_ASSIGN_OR_RETURN(const admin::MemberListResponse members, ListMembers());
    for (admin::MemberSettings settings : members.settings()) {
      const uint64_t id = settings.node_id();
      if (!addresses_.contains(id) || node::ReportOfMember(members, id).waiting().empty()) continue;
      say_(format("node {}: restarting for its stored settings", id));
      settings.set_revision(settings.revision() + 1);
      settings.set_token(lease_.token());
      admin::MemberSetRequest request;
      *request.add_settings() = settings;
      request.set_reason(plan_.job());
      HOLDFAST_ASSIGN_OR_RETURN(const RemoteNode any, ChooseNode(candidates_, context_));
      HOLDFAST_RETURN_IF_ERROR(
          any.Call(&admin::Members::Stub::MemberSet, request, kLockCallSeconds).status());
      const std::chrono::seconds patience(options_.wait_seconds);
      HOLDFAST_RETURN_IF_ERROR(AwaitHealthy(patience, [&]() -> std::string {
        const admin::MemberReport report =
            node::ReportOfMember(ListMembers().value_or(members), id);
        if (report.revision() >= settings.revision()) return "";
        return format("node {} has not restarted: {}", id, report.waiting());
      }));
      HOLDFAST_RETURN_IF_ERROR(AwaitHealthy(patience));  // The last check preceded the report.
    }
    return absl::OkStatus();
  }

  // Refreshes cluster_. Once all addresses are known, every node must find the cluster healthy.
  std::string FindProblem() {
    if (addresses_.empty()) return ProblemSeenBy(ChooseNode(candidates_, context_));
    for (const auto& [id, address] : addresses_) {
      const absl::StatusOr<RemoteNode> node = ReachNode(address, context_);
      if (!node.ok()) return format("node {} does not answer: {}", id, Message(node.status()));
      if (std::string problem = ProblemSeenBy(node); !problem.empty()) return problem;
    }
    return "";
  }

  std::string ProblemSeenBy(const absl::StatusOr<RemoteNode>& from) {
    if (!from.ok()) return std::string(Message(from.status()));
    std::string problem = node::ClusterProblem(from->cluster, /*spared=*/0);
    for (const admin::ClusterGroup& group : from->cluster.groups()) {
      if (!problem.empty() || !group.members().empty()) continue;
      problem = format("the leader of group {} has not reported", group.group());
    }
    if (problem.empty()) cluster_ = from->cluster;
    return problem;
  }

  // `missing` names a further condition that does not hold yet.
  absl::Status AwaitHealthy(std::chrono::seconds patience,
                            const std::function<std::string()>& missing = nullptr) {
    const steady_clock::time_point until = steady_clock::now() + patience;
    while (true) {
      HOLDFAST_RETURN_IF_ERROR(lease_.CheckHeld());
      std::string problem = FindProblem();
      if (!problem.empty()) problem.insert(0, "the cluster is degraded: ");
      if (problem.empty() && missing != nullptr) problem = missing();
      if (problem.empty()) return absl::OkStatus();
      if (steady_clock::now() >= until) return absl::FailedPreconditionError(problem);
      std::this_thread::sleep_for(kRollingPoll);
    }
  }

  absl::Status Settle() {
    say_(format("watching the cluster for {} s", options_.settle_seconds));
    const admin::ClusterStatusResponse before = cluster_;
    const auto until = steady_clock::now() + std::chrono::seconds(options_.settle_seconds);
    while (steady_clock::now() < until) {
      std::this_thread::sleep_for(kRollingPoll);
      HOLDFAST_RETURN_IF_ERROR(AwaitHealthy(kDegradedGrace));
      for (const admin::ClusterNode& node : before.nodes()) {
        if (StartOf(MemberOf(cluster_, node.node_id())) == StartOf(node)) continue;
        return Refusal("node {} restarted unexpectedly; see its log", node.node_id());
      }
    }
    return absl::OkStatus();
  }

  const RollingOptions& options_;
  const admin::AdminBundle& context_;
  const std::function<void(const std::string&)> say_;
  admin::ClusterStatusResponse cluster_;
  std::vector<std::string> candidates_;  // Constant once the lease's thread runs.
  std::map<uint64_t, std::string> addresses_;
  admin::RestartPlan plan_;
  bool locked_ = false;
  bool resumed_ = false;
  RestartLease lease_;
};

}  // namespace

absl::Status CheckUpgradeStep(const admin::ClusterStatusResponse& cluster,
                              const std::string& version) {
  // The patch releases of the minimum release run beside older ones, as it does.
  const std::string series(node::kMinimumRelease.substr(0, node::kMinimumRelease.rfind('.') + 1));
  if (version.starts_with(series) || strverscmp(version.c_str(), series.c_str()) < 0)
    return absl::OkStatus();
  for (const admin::ClusterNode& one : cluster.nodes()) {
    if (one.feature_level() != 0 && one.feature_level() < node::kMinimumLevel)
      return Refusal("{}", node::OldMemberText(one.node_id(), one.version()));
  }
  return absl::OkStatus();
}

absl::Status RunRollingRestart(const RollingOptions& options, const admin::AdminBundle& context,
                               const std::function<void(const std::string&)>& say,
                               admin::RollingRestartReport* report) {
  HOLDFAST_ASSIGN_OR_RETURN(const RemoteNode first, ChooseNode(AdminAddresses(context), context));
  const absl::Status status = RollingRestart(options, context, say, first).Run(report);
  report->set_done(status.ok());
  return status.ok() ? status
                     : absl::AbortedError(MemberNames(first.cluster.nodes()).In(Message(status)));
}

absl::Status RestartRemoteNode(const RollingOptions& options, const admin::AdminBundle& context,
                               const std::function<void(const std::string&)>& say) {
  HOLDFAST_ASSIGN_OR_RETURN(const RemoteNode node, ChooseNode({context.addresses(0)}, context));
  const absl::Status status = RollingRestart(options, context, say, node).RunOnFirstNode();
  return status.ok() ? status
                     : absl::AbortedError(MemberNames(node.cluster.nodes()).In(Message(status)));
}

}  // namespace holdfast::cli
