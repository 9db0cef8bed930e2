#include "ops/cli/provision/join_checks.h"

#include <algorithm>
#include <cstdlib>
#include <future>
#include <thread>

#include "base/text.h"
#include "node/common/cluster_health.h"
#include "node/common/member_settings.h"
#include "node/common/peer_reach.h"
#include "node/config/config_reader.h"
#include "node/config/listen_check.h"
#include "ops/cli/core/diagnosis.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/setup/bundle.h"
#include "proto/members.grpc.pb.h"
#include "raft/transport/peer_address.h"

namespace holdfast::cli {
namespace {

constexpr std::chrono::milliseconds kJoinProbePause(300);
constexpr double kJoinCheckSeconds = 60;
// The members keep connecting to a node that was announced.
constexpr int kMemberConnectSeconds = 10;

// Prints nothing if the package is not installed yet.
constexpr const char* kCheckScript = R"sh(
if command -v holdfast >/dev/null; then
  holdfast setup --bundle - --dry-run --wait 15 >&2; echo checked
else
  cat >/dev/null
fi)sh";
// Listens in the background, because two ssh clients could not prompt at the same time.
constexpr const char* kListenScript = R"sh(
bundle=$(cat)
exec >/dev/null 2>&1
printf %s "$bundle" | nohup holdfast setup --bundle - --dry-run --wait 120 &)sh";
// The listener may still be starting.
constexpr const char* kConnectScript = R"sh(
bundle=$(cat)
connect() { printf %s "$bundle" | holdfast setup --bundle - --dry-run; }
connect 2>/dev/null || { sleep 2; connect; })sh";

node::ConfigResult<node::NodeSettings> BundledSettings(const admin::Bundle& bundle) {
  // The node file is the last file.
  std::string text = bundle.files().rbegin()->text();
  for (const admin::BundledFile& file : bundle.files()) {
    if (file.name() == kBundledServices) text = node::WithServicesCopy(text, file.text());
  }
  return node::ReadNodeConfig(text, {.check_files = false});
}

std::vector<std::string> PortProblems(const node::NodeSettings& settings) {
  std::vector<std::string> problems;
  for (const node::ListenAddress& one : node::ListenAddressesOf(settings)) {
    const absl::Status status = node::CheckListenAddress(one, /*running=*/nullptr);
    if (!status.ok()) problems.emplace_back(Message(status));
  }
  if (!problems.empty()) {
    problems.push_back(
        format("free these ports, or give `cluster grow` or `replace` others with listen=, "
               "acme=, api= or console=, as in "
               "--new-node {},acme=127.0.0.1:8080",
               settings.hostname));
  }
  return problems;
}

struct MachineCheck {
  std::vector<std::string> problems;
  bool can_become_ready = true;
};

MachineCheck CheckThisMachine(const node::NodeSettings& settings, int wait_seconds) {
  MachineCheck check{PortProblems(settings)};
  check.can_become_ready = check.problems.empty();
  if (!settings.cluster) return check;
  const node::ClusterSettings& cluster = *settings.cluster;
  const absl::Status inbound = wait_seconds == 0
                                   ? absl::OkStatus()
                                   : node::AwaitPeerConnection(cluster.address.port, wait_seconds);
  if (!inbound.ok()) {
    check.problems.push_back(
        format("{}; open that port to the other nodes, or name a private address with peer=",
               Message(inbound)));
  }
  bool reaches_any = cluster.peers.empty();
  for (const node::PeerSettings& peer : cluster.peers) {
    const std::string address = raft::HostAndPort{peer.host, peer.port}.ToString();
    const absl::Status status = node::ConnectToPeer(address).status();
    reaches_any |= status.ok();
    if (status.ok()) continue;
    check.problems.push_back(
        format("cannot connect to node {} at {}: {}; open that port in the firewall",
               peer.node_id.value(), address, Message(status)));
  }
  // `setup` does not wait for a store-only node to reach the cluster.
  check.can_become_ready &= reaches_any || settings.store_only;
  return check;
}

void ReportMachineCheck(Steps& steps, const std::string& host, const MachineCheck& check,
                        bool fails) {
  if (check.problems.empty())
    steps.Say("Ports", format("those of {} are free, and it reaches its peers", host));
  for (const std::string& one : check.problems) {
    if (fails) steps.session().Fail(format("{}: {}", host, one));
    if (!fails || steps.session().json()) steps.Say("Ports", one, /*ok=*/false);
  }
}

// Without keys, because the machine may never join.
std::string TrialBundle(const NewNode& node, const std::string& node_file) {
  admin::Bundle bundle;
  bundle.set_node_id(node.node_id);
  bundle.set_directory("/");
  admin::BundledFile& file = *bundle.add_files();
  file.set_name("node.textproto");
  file.set_text(node_file);
  return BundleText(bundle);
}

// Ends the wait of a check on that machine. Only the machine knows whether it was the one that got
// the connection.
void ConnectFromMember(Session session, const NewNode& node) {
  admin::JoinCheckRequest request;
  request.set_peer_address(node.address());
  admin::JoinCheckResponse response;
  session.AllowSeconds(kJoinCheckSeconds);
  (void)session.Ask(&admin::Members::Stub::JoinCheck, request, &response);
}

// The output of kCheckScript.
absl::StatusOr<std::string> CheckWithMembers(const Session& session, const SshOptions& ssh,
                                             const NewNode& node, const std::string& bundle) {
  ConnectFromMember(session, node);  // An interrupted run may have left a listener.
  auto output = std::async(std::launch::async, [&] {
    return SshHost{ssh, node.host}.Run("use the ports", kCheckScript, bundle);
  });
  while (output.wait_for(kJoinProbePause) == std::future_status::timeout)
    ConnectFromMember(session, node);
  return output.get();
}

}  // namespace

void CheckBundleHere(Session& session, const std::string& path, int wait_seconds) {
  std::string text;
  if (!session.ReadFile(path, SavedFormat::kConfiguration, &text)) return;
  const absl::StatusOr<admin::Bundle> bundle = ReadBundle(text);
  if (!session.Check(bundle.status())) return;
  const auto read = BundledSettings(*bundle);
  if (!read.ok())
    return session.Fail("the node file would be invalid: " + read.problems.front().text);
  Steps steps(session);
  ReportMachineCheck(steps, read.settings.hostname, CheckThisMachine(read.settings, wait_seconds),
                     /*fails=*/true);
  steps.End();
}

bool CheckBeforeUnpacking(Steps& steps, const admin::Bundle& bundle, const std::string& config) {
  const auto read = BundledSettings(bundle);
  // An invalid node file is reported when it has been written and can be corrected.
  if (!read.ok() || std::getenv(kJoinCheckedVariable) != nullptr) return true;
  const bool starts = CanStartNode(config);
  const MachineCheck check = CheckThisMachine(read.settings, starts ? kMemberConnectSeconds : 0);
  const bool fails = starts && !check.can_become_ready;
  ReportMachineCheck(steps, read.settings.hostname, check, fails);
  Session& session = steps.session();
  if (fails) session.Fail("nothing was changed; correct that, and run this command again");
  session.AllowSeconds(session.options().timeout_seconds);  // The checks do not count.
  return !fails;
}

void CheckAfterJoining(Steps& steps) {
  if (std::getenv(kJoinCheckedVariable) != nullptr) return;
  Session brief = steps.session();
  brief.AllowSeconds(kJoinCheckSeconds);
  for (; !brief.TimeIsUp() && !steps.session().TimeIsUp();
       std::this_thread::sleep_for(kJoinProbePause)) {
    admin::ClusterStatusResponse cluster;
    if (!brief.Ask(&admin::Admin::Stub::ClusterStatus, {}, &cluster).ok()) continue;
    const auto& all = cluster.nodes();
    const auto own = std::ranges::find(all, cluster.node_id(), &admin::ClusterNode::node_id);
    // Until it has applied its own start, the node may not know of earlier ones.
    if (own == all.end() || own->awaited()) continue;
    for (const admin::ClusterNode& one : all) {
      if (!one.awaited() || one.has_heard_ms_ago()) continue;
      return steps.Say("Next", format("set up node {} ({}); the last node runs `holdfast doctor`",
                                      one.node_id(), one.address()));
    }
    if (node::HasCaughtUp(cluster, own->node_id()) &&
        !std::ranges::contains(all, own->replaces_node_id(), &admin::ClusterNode::node_id))
      break;
  }
  PrintDoctorProblems(steps.session());
}

bool CheckPortsOverSsh(Session& session, const SshOptions& ssh, const std::vector<NewNode>& nodes,
                       const std::vector<NewNode>& members, const NodeFileWithPeers& node_file) {
  const auto bundle = [&node_file](const NewNode& one, const std::vector<NewNode>& peers) {
    return TrialBundle(one, node_file(one, peers));
  };
  bool usable = true;
  std::vector<NewNode> passed;
  for (const NewNode& one : nodes) {
    const auto output = CheckWithMembers(session, ssh, one, bundle(one, members));
    usable &= session.Check(output.status());
    if (!output.value_or("").empty()) passed.push_back(one);
  }
  for (const NewNode& to : passed) {
    for (const NewNode& from : passed) {
      if (from.node_id == to.node_id) continue;
      auto run =
          SshHost{ssh, to.host}.Run("listen on the peer port", kListenScript, bundle(to, members));
      if (run.ok())
        run = SshHost{ssh, from.host}.Run("connect to " + to.address(), kConnectScript,
                                          bundle(from, {to}));
      usable &= session.Check(run.status());
      ConnectFromMember(session, to);
    }
  }
  return usable;
}

void WarnOfSpf(Session& session, const std::vector<NewNode>& nodes) {
  admin::JoinCheckRequest request;
  for (const NewNode& one : nodes) {
    if (one.store_only) continue;
    admin::MemberSettings& sender = *request.add_senders();
    sender.set_node_id(one.node_id);
    sender.set_hostname(one.host);
    sender.mutable_source_addresses()->Assign(one.sources.begin(), one.sources.end());
  }
  admin::JoinCheckResponse response;
  Session brief = session;
  brief.AllowSeconds(kJoinCheckSeconds);
  const grpc::Status status = brief.Ask(&admin::Members::Stub::JoinCheck, request, &response);
  if (!status.ok())
    session.err() << "note: SPF was not checked: " << Shown(status.error_message()) << '\n';
  for (const admin::DomainReport& domain : response.domains()) {
    for (const admin::DomainFinding& finding : domain.findings()) {
      session.err() << Shown(format("warning: SPF of {}: {}. Publish now:", domain.domain(),
                                    finding.text()))
                    << '\n';
      for (const admin::DomainRecord& record : finding.publish()) {
        session.err() << Shown(format("  {}. IN {} {}", record.name(), record.type(),
                                      record.zone_value()))
                      << '\n';
      }
    }
  }
}

}  // namespace holdfast::cli
