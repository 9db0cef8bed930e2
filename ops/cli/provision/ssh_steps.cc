#include "ops/cli/provision/ssh_steps.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <thread>

#include "base/random.h"
#include "base/shell_word.h"
#include "base/text.h"
#include "node/common/cluster_health.h"
#include "node/common/new_file.h"
#include "ops/cli/provision/join_checks.h"
#include "ops/cli/setup/authority_files.h"
#include "ops/cli/setup/bundle.h"

namespace holdfast::cli {
namespace {

constexpr std::chrono::milliseconds kVoterPoll(500);

void SayProgress(Session& session, const std::string& line) {
  (session.json() ? session.err() : session.out()) << line << '\n' << std::flush;
}

// Empty if the change is complete.
std::string PendingMembership(const admin::ClusterStatusResponse& cluster,
                              const std::vector<NewNode>& nodes, uint64_t replaced) {
  for (const admin::ClusterNode& member : cluster.nodes()) {
    if (member.state() == admin::SILENT &&
        std::ranges::contains(nodes, member.node_id(), &NewNode::node_id)) {
      return format("node {} does not answer at {}; check its log and the firewall",
                    member.node_id(), member.address());
    }
  }
  for (const NewNode& one : nodes) {
    if (!node::HasCaughtUp(cluster, one.node_id))
      return format("node {} is not yet a voter of all groups", one.node_id);
  }
  const bool has_left =
      !std::ranges::contains(cluster.nodes(), replaced, &admin::ClusterNode::node_id);
  return has_left ? "" : format("node {} is still a member", replaced);
}

}  // namespace

absl::Status CheckNewMachine(const SshHost& host, uint64_t node_id, const std::string& directory,
                             bool gets_package, bool has_begun) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string program,
                            host.Run("run commands", "command -v holdfast || true"));
  if (program.empty() && !gets_package) {
    return absl::FailedPreconditionError(
        format("holdfast is not installed on {}; add --package FILE", host.name));
  }
  HOLDFAST_ASSIGN_OR_RETURN(const std::string node_file, host.Read(directory + "/node.textproto"));
  if (node_file.empty() && has_begun) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "{0} has joined as node {1}, and has lost its files since; use `holdfast "
                      "cluster replace --node {1} --new-node {0}`",
                      host.name, node_id);
  }
  if (node_file.empty() || NodeIdOf(node_file) == node_id) return absl::OkStatus();
  return MakeStatus(
      absl::StatusCode::kAlreadyExists,
      "{} has the node file of another node. If this is the machine for node {}, stop "
      "the node that runs there, and move {} and its data directory away",
      host.name, node_id, directory);
}

bool InstallOnMachine(Session& session, const SshHost& host, uint64_t node_id,
                      const std::string& package) {
  if (package.empty()) return true;
  SayProgress(session, format("node {}: installing the package on {}", node_id, host.name));
  return session.Check(host.Install(package));
}

bool SetUpMachine(Session& session, const SshHost& host, const admin::Bundle& bundle) {
  SayProgress(session,
              format("node {}: running `holdfast setup` on {}", bundle.node_id(), host.name));
  const std::string script =
      format("{}=1 holdfast setup --bundle - --yes >&2", kJoinCheckedVariable);
  return session.Check(host.Run("set up the node", script, BundleText(bundle)).status());
}

bool AwaitVoters(Session& session, const std::vector<NewNode>& nodes, uint64_t replaced) {
  SayProgress(session, "waiting for replication to catch up");
  std::string pending = "no node answers";
  while (!session.TimeIsUp()) {
    admin::ClusterStatusResponse cluster;
    const bool answered = session.Ask(&admin::Admin::Stub::ClusterStatus, {}, &cluster).ok();
    if (answered) pending = PendingMembership(cluster, nodes, replaced);
    if (!answered || cluster.node_id() == replaced || pending.empty()) session.Disconnect();
    if (pending.empty()) {
      // A context learns the new addresses when it connects.
      (void)session.Ask(&admin::Admin::Stub::ClusterStatus, {}, &cluster);
      return true;
    }
    std::this_thread::sleep_for(kVoterPoll);
  }
  session.Fail(format("timed out: {}. The change continues in the background", pending));
  return false;
}

absl::StatusOr<bool> MoveAuthority(const SshHost& host, const std::string& from,
                                   const std::string& to) {
  std::string copied;
  for (const char* const name :
       {kAuthorityFile, kAuthorityKeyFile, kAdminAuthorityFile, kAdminAuthorityKeyFile}) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::string text, host.Read(format("{}/{}", from, name)));
    if (text.empty()) continue;
    const std::string path = format("{}/{}", to, name);
    HOLDFAST_RETURN_IF_ERROR(MakeDirectory(to));
    if (ReadRegularFile(path).value_or("") != text) {
      HOLDFAST_RETURN_IF_ERROR(
          Annotate(WriteNewFile(path, text, {.secret = path.ends_with(".key")}),
                   "choose another directory with --ca"));
    }
    copied += format(" {}", name);
  }
  if (copied.empty()) return false;
  // If the host sees this file, both directories are the same, and there is no copy.
  const std::string probe = format("probe-{:x}", Random::FromKernel().Next());
  const std::string probe_path = format("{}/{}", to, probe);
  HOLDFAST_RETURN_IF_ERROR(WriteNewFile(probe_path, "", {}));
  const absl::StatusOr<std::string> moved =
      host.Run("delete " + from,
               format("cd {}; [ ! -e {} ] || exit 0; rm{}; rmdir \"$PWD\" || true; echo moved",
                      ShellWord(from), probe, copied));
  std::remove(probe_path.c_str());
  HOLDFAST_RETURN_IF_ERROR(moved.status());
  return !moved->empty();
}

}  // namespace holdfast::cli
