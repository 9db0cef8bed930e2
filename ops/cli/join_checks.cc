#include "ops/cli/join_checks.h"

#include <future>

#include "base/text.h"
#include "node/common/peer_reach.h"
#include "node/config/config_reader.h"
#include "node/config/listen_check.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/setup/bundle.h"
#include "ops/cli/setup_steps.h"
#include "proto/members.grpc.pb.h"
#include "raft/transport/peer_address.h"

namespace holdfast::cli {
namespace {

constexpr std::chrono::milliseconds kJoinProbePause(300);
constexpr double kJoinCheckSeconds = 60;
constexpr const char* kCheckScript =
    "case $(holdfast setup --help) in *--dry-run*) holdfast setup --bundle - --dry-run --wait 15 "
    ">&2;; *) cat >/dev/null;; esac";

// CheckListenAddresses() stops at the first address that fails.
std::vector<std::string> PortProblems(const node::NodeSettings& settings) {
  std::vector<std::string> problems;
  for (const node::ListenAddress& one : node::ListenAddressesOf(settings)) {
    node::NodeSettings single;
    single.listeners.clear();
    single.http_address.reset();
    single.acme_addresses = {one.address};
    const std::string text(Message(node::CheckListenAddresses(single, /*running=*/nullptr)));
    if (!text.empty()) problems.push_back(one.setting + text.substr(text.find(':')));
  }
  if (!problems.empty()) {
    problems.push_back(
        format("free these ports, or name others with listen=, acme=, api= or console=, as in "
               "--new-node {},acme=127.0.0.1:8080",
               settings.hostname));
  }
  return problems;
}

void AddPeerProblems(const node::ClusterSettings& cluster, int wait_seconds,
                     std::vector<std::string>& problems) {
  for (const node::PeerSettings& peer : cluster.peers) {
    const std::string address = raft::HostAndPort{peer.host, peer.port}.ToString();
    const absl::Status status = node::ConnectToPeer(address).status();
    if (status.ok()) continue;
    problems.push_back(format("cannot connect to node {} at {}: {}; open that port in the firewall",
                              peer.node_id.value(), address, Message(status)));
  }
  if (wait_seconds == 0) return;
  if (const absl::Status status = node::AwaitPeerConnection(cluster.address.port, wait_seconds);
      !status.ok()) {
    problems.push_back(
        format("{}; open that port to the other nodes, or name a private address with peer=",
               Message(status)));
  }
}

}  // namespace

void CheckBundleHere(Session& session, const std::string& path, int wait_seconds) {
  std::string text;
  if (!session.ReadFile(path, &text)) return;
  const absl::StatusOr<admin::Bundle> bundle = ReadBundle(text);
  if (!session.Check(bundle.status())) return;
  // The node file is the last file.
  const auto read = node::ReadNodeConfig(bundle->files().rbegin()->text(), {.check_files = false});
  if (!read.ok())
    return session.Fail("the node file would be invalid: " + read.problems.front().text);
  std::vector<std::string> problems = PortProblems(read.settings);
  if (read.settings.cluster) AddPeerProblems(*read.settings.cluster, wait_seconds, problems);
  for (const std::string& one : problems)
    session.Fail(format("{}: {}", read.settings.hostname, one));
  Steps steps(session);
  if (problems.empty())
    steps.Say("Ports",
              format("those of {} are free, and it reaches its peers", read.settings.hostname));
  steps.End();
}

bool CheckPortsOf(Session& session, const SshHost& host, const NewNode& node,
                  const std::string& node_file) {
  admin::Bundle bundle;  // Without keys, because the machine may never join.
  bundle.set_node_id(node.node_id);
  bundle.set_directory("/");
  admin::BundledFile& file = *bundle.add_files();
  file.set_name("node.textproto");
  file.set_text(node_file);
  auto checked = std::async(std::launch::async, [&] {
    return host.Run("use the ports", kCheckScript, BundleText(bundle)).status();
  });
  admin::JoinCheckRequest request;
  request.set_peer_address(node.address());
  Session prober = session;
  while (checked.wait_for(kJoinProbePause) == std::future_status::timeout) {
    admin::JoinCheckResponse response;
    prober.AllowSeconds(kJoinCheckSeconds);
    // Only the machine knows whether it was the one that got the connection.
    (void)prober.Ask(&admin::Members::Stub::JoinCheck, request, &response);
  }
  return session.Check(checked.get());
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
