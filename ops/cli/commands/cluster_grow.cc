// `holdfast cluster grow` and `holdfast cluster replace`: write a bundle with all the files that
// each new node needs, and announce the nodes to the cluster. With --ssh they also set up the
// machines. Mail keeps flowing meanwhile.
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <memory>

#include "base/shell_word.h"
#include "base/text.h"
#include "node/common/cluster_health.h"
#include "node/common/member_settings.h"
#include "node/common/new_file.h"
#include "ops/cli/apply/cluster_state.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/commands/ssh_options.h"
#include "ops/cli/core/diagnosis.h"
#include "ops/cli/core/members.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/provision/join_checks.h"
#include "ops/cli/provision/local_restart.h"
#include "ops/cli/provision/member_files.h"
#include "ops/cli/provision/new_nodes.h"
#include "ops/cli/provision/ssh_steps.h"
#include "ops/cli/remote/contexts.h"
#include "ops/cli/remote/remote_node.h"
#include "ops/cli/setup/authority_files.h"
#include "ops/cli/setup/certificates.h"
#include "ops/cli/setup/grow_plan.h"
#include "ops/cli/setup/node_program.h"
#include "ops/cli/setup/secrets_key.h"
#include "ops/cli/setup/setup_plan.h"
#include "proto/maintenance.grpc.pb.h"
#include "proto/members.grpc.pb.h"

namespace holdfast::cli {
namespace {

using Stub = admin::Admin::Stub;

// Includes the restart of a single node.
constexpr double kGrowSeconds = 600;
// ClusterJoin waits for a replacement until its deadline, but the node cannot start before it has
// its bundle. This is enough to commit the announcement.
constexpr double kAnnounceSeconds = 8;

struct GrowRequest : NewNodeArguments {
  std::string replaced;  // The id or name that gives `replaces`.
  std::string peer_address;
  std::string authority;
  std::string config = kServiceConfig;
  std::string host;
  std::string port;  // Empty: the current port, or the default.
  std::string out = ".";
  std::string service = "holdfastd";
  std::string reason = "the cluster grows";
  uint16_t admin_port = kAdminPort;
  bool force = false;
  bool over_ssh = false;
  SshOptions ssh;
  std::string package;

  std::string directory() const {
    return std::filesystem::absolute(config).parent_path().lexically_normal().string();
  }
  std::string default_authority() const {
    return format("{}/{}", directory(), kAuthorityDirectory);
  }
};

// False means that an error was printed.
class Growth {
 public:
  Growth(Session& session, const GrowRequest& request) : session_(session), request_(request) {}

  void Run() {
    const LocalService local{request_.config, request_.service, request_.authority,
                             request_.admin_port};
    if (!Plan() || ReportIfDone() || !MayReplace() ||
        (!session_.is_remote() && !ReadLocalFiles()) ||
        (!alone_ && !HasExistingAuthority(session_, request_.authority)) ||
        !OpenAuthority(session_, request_.authority, cluster_.cluster_id(), &files_.authority) ||
        !(session_.is_remote() ? FetchFiles() : FindSecretsKey()) ||
        !session_.Check(request_.over_ssh ? CheckMachines() : MakeDirectory(request_.out)) ||
        (alone_ && !EnableClustering(session_, self_, local, files_)) ||
        !(request_.over_ssh ? InstallAndCheckPorts() : WriteBundles()) || !StoreSettings() ||
        !Announce()) {
      return;
    }
    NoteDifferences();
    if (request_.over_ssh && !SetUpMachines()) {
      return session_.Fail("not finished; run this command again to resume");
    }
    Report();
    if (request_.over_ssh) PrintDoctorProblems(session_);
  }

 private:
  // Determines the current members and the new nodes, and validates the request.
  bool Plan() {
    if (!ReadMembers(session_, &cluster_, &settings_)) return false;
    if (!HasMinimumLevel(session_, cluster_)) return false;
    const absl::StatusOr<std::vector<NewNode>> fresh = ReadNewNodes(request_, cluster_, settings_);
    if (!session_.Check(fresh.status())) return false;
    fresh_ = *fresh;
    std::vector<uint64_t> others;
    for (const admin::ClusterNode& node : cluster_.nodes()) {
      if (node.node_id() == cluster_.node_id()) SetSelf(node);
      if (IsRequested(node)) continue;
      others.push_back(node.node_id());
      // The new node does not need the replaced one as a peer, and may take over its address.
      if (node.node_id() == cluster_.node_id() || node.node_id() == request_.replaces) continue;
      if (absl::StatusOr<NewNode> member =
              ReadNewNode(format("{}={}", node.node_id(), node.address()));
          member.ok()) {
        members_.push_back(*std::move(member));
      }
    }
    if (!session_.Check(SetOwnPeerAddress())) return false;
    members_.insert(members_.begin(), self_);
    if (alone_ && session_.is_remote() && request_.replaces == 0) {
      session_.Fail("this node has no cluster port yet: run this command on the node");
      return false;
    }
    if (self_.host.starts_with('[') || !self_.host.contains('.')) {
      session_.Fail(
          format("other nodes cannot reach this node as `{}`: specify its full name with --host",
                 self_.host));
      return false;
    }
    const absl::Status possible =
        request_.replaces == 0 ? CheckGrowth(others, fresh_) : CheckReplacement(others);
    return session_.Check(possible) && AddressesAreFree();
  }

  absl::Status SetOwnPeerAddress() {
    std::string address = request_.peer_address;
    if (address.empty() && request_.host.empty())
      address = node::SettingsOfMember(settings_, self_.node_id).peer_address();
    if (address.empty()) return absl::OkStatus();
    HOLDFAST_ASSIGN_OR_RETURN(
        self_, ReadNewNode(format("{}={},peer={}", self_.node_id, self_.address(), address)));
    return absl::OkStatus();
  }

  // A repeated command needs no CA, which may have moved. A repeated replacement by name finds
  // the new node under that name.
  bool ReportIfDone() {
    if (request_.replaces != 0) {
      NewNode named = fresh_.front();
      named.node_id = request_.replaces;
      if (request_.replaced == std::to_string(named.node_id) ||
          AddressOf(MemberOf(named)) != named.address() || !HasJoined(named) ||
          MemberOf(named).state() == admin::SILENT)
        return false;
      // The loss of its machine may not have been noticed yet.
      if (request_.over_ssh &&
          SshHost{request_.ssh, named.host}.Read(request_.config).value_or("").empty())
        return false;
      fresh_ = {named};
    } else if (FileExists(format("{}/{}", request_.authority, kAuthorityKeyFile)) ||
               !std::ranges::all_of(fresh_,
                                    [this](const NewNode& one) { return HasJoined(one); })) {
      return false;
    }
    if (session_.json()) Report();
    for (const NewNode& one : fresh_) {
      (session_.json() ? session_.err() : session_.out()) << format(
          "Node {} ({}) has already joined; nothing was changed.\n", one.node_id, one.host);
    }
    return true;
  }

  // Empty if it is not announced.
  const admin::ClusterNode& MemberOf(const NewNode& one) const {
    const auto found =
        std::ranges::find(cluster_.nodes(), one.node_id, &admin::ClusterNode::node_id);
    return found == cluster_.nodes().end() ? admin::ClusterNode::default_instance() : *found;
  }

  std::string NodeFileInEffect() const {
    return node::WithMemberSettings(files_.node_file,
                                    node::SettingsOfMember(settings_, self_.node_id));
  }

  bool ReadLocalFiles() {
    if (!session_.ReadFile(request_.config, SavedFormat::kConfiguration, &files_.node_file) ||
        !CanBeWritten())
      return false;
    files_.tls_files = ReadTlsFilesOf(NodeFileInEffect());
    const std::string authority = AdminAuthorityFileOf(files_.node_file);
    return IsNodeFileOf(session_, request_.config, cluster_.node_id()) &&
           (authority.empty() || session_.ReadPem(authority, &files_.admin_authority));
  }

  // Only a node certificate may read the secrets key, so one is issued for this call.
  bool FetchFiles() {
    const absl::StatusOr<KeyedCertificate> made =
        CertificateOf({kTransientNodeId, fresh_.front().host}, files_.authority);
    admin::AdminBundle own;
    if (!session_.Check(made.status()) || !session_.ReadCredentials(&own)) return false;
    const absl::StatusOr<RemoteNode> node =
        ReachNode(session_.connected_address(), CredentialsOf(*made, own.authority()));
    const absl::StatusOr<admin::NodeFilesResponse> files =
        node.ok() ? node->Call(&admin::Maintenance::Stub::NodeFiles, admin::NodeFilesRequest(),
                               kAnnounceSeconds)
                  : node.status();
    if (!files.ok()) {
      session_.Fail(
          format("cannot read the files of node {}: {}. Run this command on a node instead",
                 cluster_.node_id(), Message(files.status())));
      return false;
    }
    if (files->secrets_key().empty() && !not_ready_reason_.empty()) {
      session_.Fail(
          format("node {} has no secrets key and is not ready: {}. Choose another with --address",
                 cluster_.node_id(), not_ready_reason_));
      return false;
    }
    files_.node_file = files->node_file();
    files_.directory = files->directory();
    files_.secrets_key = files->secrets_key();
    files_.admin_authority = files->admin_authority();
    files_.tls_files.insert(files->tls_files().begin(), files->tls_files().end());
    return CanBeWritten();
  }

  absl::Status CheckReplacement(const std::vector<uint64_t>& members) const {
    const auto is_member = [&members](uint64_t id) {
      return std::find(members.begin(), members.end(), id) != members.end();
    };
    if (alone_) {
      return absl::FailedPreconditionError(
          "this node is not part of a cluster; see `holdfast cluster grow`");
    }
    if (request_.over_ssh && !session_.is_remote() && request_.replaces == self_.node_id) {
      return absl::FailedPreconditionError(
          "this node would not see its own replacement finish: run this command on another member, "
          "or with --context");
    }
    const NewNode& node = fresh_.front();
    if (node.node_id == request_.replaces || is_member(node.node_id)) {
      return MakeStatus(
          absl::StatusCode::kInvalidArgument,
          "node id {} is in use: the new node needs an id that this cluster has never had",
          node.node_id);
    }
    if (node.store_only && std::ranges::all_of(cluster_.nodes(), [this](const auto& other) {
          return other.node_id() == request_.replaces || other.store_only();
        })) {
      return absl::FailedPreconditionError(
          "all nodes would be store-only, so none would accept mail");
    }
    if (is_member(request_.replaces) || IsAnnounced(node)) return absl::OkStatus();
    return MakeStatus(absl::StatusCode::kNotFound,
                      "node {} is not a member of this cluster; see `holdfast cluster status`",
                      request_.replaces);
  }

  bool IsAnnounced(const NewNode& fresh) const { return MemberOf(fresh).node_id() != 0; }

  // Checked before anything is changed.
  bool CanBeWritten() {
    return std::all_of(fresh_.begin(), fresh_.end(), [this](const NewNode& one) {
      return session_.Check(
          NodeFileLike(files_.node_file, one, members_, files_.directory).status());
    });
  }

  std::string AddressOf(const admin::ClusterNode& node) const {
    return PeerAddressOf(node, cluster_, settings_);
  }

  // True for a member that an earlier run of the same command announced.
  bool IsRequested(const admin::ClusterNode& node) const {
    return std::any_of(fresh_.begin(), fresh_.end(), [&](const NewNode& one) {
      return one.node_id == node.node_id() && one.address() == AddressOf(node);
    });
  }

  void SetSelf(const admin::ClusterNode& node) {
    alone_ = node.address().empty();
    not_ready_reason_ = node.not_ready_reason();
    self_.node_id = node.node_id();
    self_.host = request_.host.empty() ? node.hostname() : request_.host;
    if (!request_.port.empty()) {
      self_.port = request_.port;
    } else if (!alone_) {
      self_.port = node.address().substr(node.address().rfind(':') + 1);
    }
  }

  // The node judges the announcement. While a member is down, its refusal is foreseeable before any
  // bundle is written or any machine changed.
  bool MayReplace() {
    if (request_.replaces == 0 || IsAnnounced(fresh_.front()) ||
        !std::ranges::contains(cluster_.nodes(), admin::SILENT, &admin::ClusterNode::state))
      return true;
    return session_.Check(node::JudgeNodeCommand(cluster_, node::NodeCommand::kReplace,
                                                 request_.replaces, request_.force)
                              .status());
  }

  bool AddressesAreFree() {
    for (const NewNode& one : fresh_) {
      for (const NewNode& member : members_) {
        if (one.address() != member.address() || one.node_id == member.node_id) continue;
        session_.Fail(format("{} is already the address of node {}: node {} needs its own",
                             one.address(), member.node_id, one.node_id));
        return false;
      }
    }
    return true;
  }

  bool FindSecretsKey() {
    const std::string file = SecretsKeyFileOf(files_.node_file);
    // A node that lacks the key of existing secrets is not ready, and a new key would not fit them.
    if (!FileExists(file) && !not_ready_reason_.empty()) {
      session_.Fail(
          format("{} is missing, and this node is not ready: {}. Restore the file, or run this "
                 "command on another node",
                 file, not_ready_reason_));
      return false;
    }
    return (FileExists(file) || session_.Check(CreateSecretsKey(file))) &&
           session_.ReadFile(file, SavedFormat::kCommentLines, &files_.secrets_key);
  }

  std::string BundleFile(const NewNode& node) const {
    return format("{}/node{}.bundle", request_.out, node.node_id);
  }

  // Over ssh, a node that has stopped since is started again.
  bool HasJoined(const NewNode& node) const {
    return std::ranges::any_of(cluster_.nodes(), [&](const admin::ClusterNode& one) {
      return one.node_id() == node.node_id && one.has_heard_ms_ago() &&
             !(request_.over_ssh && one.state() == admin::SILENT);
    });
  }

  bool WriteBundles() {
    for (const NewNode& one : fresh_) {
      if (HasJoined(one)) continue;
      const absl::StatusOr<admin::Bundle> bundle = MakeBundle(files_, one, members_);
      if (!session_.Check(bundle.status()) || !WriteBundle(session_, *bundle, BundleFile(one)))
        return false;
    }
    return true;
  }

  // Before the announcement, so that a mistyped name does not become a member.
  absl::Status CheckMachines() {
    if (!request_.package.empty()) {
      HOLDFAST_ASSIGN_OR_RETURN(package_, ReadPackage(request_.package));
    }
    for (const NewNode& one : fresh_) {
      if (HasJoined(one)) continue;
      HOLDFAST_RETURN_IF_ERROR(CheckNewMachine({request_.ssh, one.host}, one.node_id,
                                               files_.directory, !package_.empty(),
                                               IsAnnounced(one) && !MemberOf(one).awaited()));
    }
    session_.AllowSeconds(timeout_seconds_);  // ssh may have waited at a prompt.
    return absl::OkStatus();
  }

  // Reports the problems of all machines in one run.
  bool InstallAndCheckPorts() {
    std::vector<NewNode> running = members_;
    std::erase_if(running,
                  [this](const NewNode& one) { return MemberOf(one).state() == admin::SILENT; });
    std::vector<NewNode> unannounced;
    for (const NewNode& one : fresh_) {
      if (HasJoined(one)) continue;
      const SshHost host{request_.ssh, one.host};
      if (!InstallOnMachine(session_, host, one.node_id, package_)) return false;
      if (!IsAnnounced(one)) unannounced.push_back(one);
    }
    const auto node_file = [this](const NewNode& one, const std::vector<NewNode>& peers) {
      return NodeFileLike(files_.node_file, one, peers, files_.directory).value_or("");
    };
    const bool usable = CheckPortsOverSsh(session_, request_.ssh, unannounced, running, node_file);
    session_.AllowSeconds(timeout_seconds_);
    if (!usable) session_.Fail("no node was added; correct that, and run this command again");
    return usable;
  }

  bool StoreSettings() {
    admin::MemberSetRequest request;
    request.set_reason(request_.reason);
    for (const NewNode& one : fresh_) {
      if (IsAnnounced(one)) continue;
      AddJoinSettings(settings_, one,
                      NodeFileLike(files_.node_file, one, members_, files_.directory).value_or(""),
                      &request);
    }
    admin::MemberSettings own = node::SettingsOfMember(settings_, self_.node_id);
    if (!request_.peer_address.empty() && own.peer_address() != self_.address()) {
      own.set_node_id(self_.node_id);
      own.set_revision(own.revision() + 1);
      own.set_peer_address(self_.address());
      *request.add_settings() = own;
    }
    admin::MemberSetResponse response;
    return request.settings().empty() ||
           session_.Call(&admin::Members::Stub::MemberSet, request, &response);
  }

  bool SetUpMachines() {
    for (const NewNode& one : fresh_) {
      if (HasJoined(one)) continue;
      const absl::StatusOr<admin::Bundle> bundle = MakeBundle(files_, one, members_);
      if (!session_.Check(bundle.status()) ||
          !SetUpMachine(session_, {request_.ssh, one.host}, *bundle))
        return false;
    }
    session_.AllowSeconds(timeout_seconds_);
    return AwaitVoters(session_, fresh_, request_.replaces);
  }

  // The cluster admits only nodes that were announced.
  bool Announce() {
    WarnOfSpf(session_, fresh_);
    session_.AllowSeconds(timeout_seconds_);
    for (const NewNode& one : fresh_) {
      if (IsAnnounced(one)) continue;
      admin::ClusterJoinRequest join;
      join.set_node_id(one.node_id);
      join.set_address(one.address());
      join.set_odd_voters(request_.replaces == 0);
      join.set_replaces_node_id(request_.replaces);
      if (request_.replaces != 0) session_.AllowSeconds(kAnnounceSeconds);
      join.set_reason(request_.reason);
      join.set_force(request_.force);
      admin::ClusterMembersResponse response;
      if (!session_.Call(&Stub::ClusterJoin, join, &response)) return false;
    }
    return true;
  }

  void NoteDifferences() {
    if (!alone_ &&
        !ParseMemberFile(files_.node_file).value_or(config::NodeConfig()).admin().has_tcp()) {
      session_.err() << "note: this member has no admin port, so new nodes get none; `holdfast "
                        "setup --remote-admin` on each node opens it\n";
    } else if (!alone_ && request_.admin_port != kAdminPort) {
      session_.err() << "note: --admin-port applies only to a single node; new nodes get this "
                        "member's admin port\n";
    }
    for (const std::string& setting : SettingsNotCopied(NodeFileInEffect())) {
      session_.err() << format("note: not copied, because it is specific to the machine: {}\n",
                               Shown(setting));
    }
    if (std::ranges::all_of(fresh_, &NewNode::store_only)) return;
    const NodeFacts facts = FactsOf(NodeFileInEffect()).value_or(NodeFacts());
    for (const std::string& file : facts.tls_files) {
      if (file.starts_with('/') && files_.tls_files.contains(file)) continue;
      session_.err() << format("note: a new node needs {}, which cannot be copied\n", Shown(file));
    }
    if (files_.tls_files.empty()) return;
    session_.err() << format(
        "note: a machine without TLS certificate files gets a copy of those of node {}. The copy "
        "is not "
        "renewed, and may lack the new host name; see docs/guides/public-certificates.md for "
        "certificates that serve all nodes\n",
        self_.node_id);
  }

  std::string ManualSteps() const {
    std::string steps;
    std::vector<std::string> bundles;
    for (const NewNode& one : fresh_) {
      if (HasJoined(one)) {
        steps += format("Node {} has already joined.\n", one.node_id);
        continue;
      }
      bundles.push_back(ShellWord(BundleFile(one)));
      steps += format(
          "Install the package on {}, copy {} to it, and run there:\n"
          "  holdfast setup --bundle node{}.bundle\n",
          one.host, BundleFile(one), one.node_id);
    }
    if (!bundles.empty()) {
      steps += format(
          "A bundle contains private keys. After copying, delete it on this machine:\n  rm {}\n",
          fmt::join(bundles, " "));
    }
    steps +=
        request_.replaces == 0
            ? "The new nodes join as learners and become voters together when all have caught up.\n"
            : format(
                  "Node {0} replaces node {1} when it has caught up. Then stop node {1} if it "
                  "still runs.\n",
                  fresh_.front().node_id, request_.replaces);
    return steps + "`holdfast cluster status` shows the progress.\n";
  }

  std::string AuthorityAdvice() const {
    std::string advice = format(
        "Keep {}, the cluster's certificate authority, in a safe place that is not a node.\n"
        "Without it, no node can be replaced and no certificate renewed.\n",
        request_.authority);
    if (request_.authority != request_.default_authority() || files_.admin_authority.empty())
      return advice;
    return advice +
           format(
               "To move it to your workstation and administer the cluster from there, run there:\n"
               "  holdfast context add prod --ssh --host {} --ca ca{}\n",
               self_.host,
               request_.config == kServiceConfig
                   ? ""
                   : " --config " + ShellWord(std::filesystem::absolute(request_.config).string()));
  }

  void Report() {
    admin::GrowReport report;
    report.set_authority(request_.authority);
    std::string done;
    for (const NewNode& one : fresh_) {
      admin::NewNode& node = *report.add_nodes();
      node.set_node_id(one.node_id);
      node.set_address(one.address());
      if (!request_.over_ssh && !HasJoined(one)) node.set_bundle_file(BundleFile(one));
      done += format("Node {} ({}) is a voter of all groups.\n", one.node_id, one.host);
    }
    if (session_.json()) return session_.PrintJson(report);
    if (request_.replaces != 0) {
      done += format("Node {} was removed and its certificate revoked. Stop it if it still runs.\n",
                     request_.replaces);
    }
    session_.out() << (request_.over_ssh ? done : ManualSteps())
                   << (session_.is_remote() ? "" : AuthorityAdvice());
  }

  Session& session_;
  const GrowRequest& request_;
  const double timeout_seconds_ = session_.options().timeout_seconds;
  std::string package_;
  admin::ClusterStatusResponse cluster_;
  admin::MemberListResponse settings_;
  std::vector<NewNode> fresh_;
  std::vector<NewNode> members_;  // This node first.
  NewNode self_;
  MemberFiles files_{.directory = request_.directory()};
  std::string not_ready_reason_;  // Of this node.
  bool alone_ = false;
};

// The options and the action that `grow` and `replace` share.
void AddBundleCommand(CLI::App* command, Session& session,
                      const std::shared_ptr<GrowRequest>& request) {
  command->add_option("--ca", request->authority,
                      "directory of the cluster CA, which is created for a single node; default: "
                      "ca beside the node file");
  CLI::Option* const ssh =
      command->add_flag("--ssh", request->over_ssh,
                        "set up the machines over ssh, and wait until the new nodes are voters");
  command
      ->add_option("--package", request->package, "Debian package or RPM to install on them first")
      ->needs(ssh);
  AddSshOptions(command, &request->ssh, ssh);
  command->add_option("--out", request->out, "directory for the bundles")
      ->capture_default_str()
      ->excludes(ssh);
  command->add_option("--config", request->config, "node file of this node")->capture_default_str();
  command->add_option("--host", request->host,
                      "name by which new nodes reach this one; default: its hostname");
  command->add_option("--port", request->port,
                      "cluster port of this node; default: the current one, or 7026");
  command->add_option("--reason", request->reason, "recorded in the audit log");
  CLI::App* const app = command->get_parent()->get_parent();
  session.OnRun(command, [&session, request, app, command] {
    // `grow` may have to change this node's files and restart it.
    const bool is_local = request->replaced.empty() && !request->over_ssh;
    if (is_local || command->count("--config") > 0) session.PreferLocalNode();
    if (is_local && session.is_remote()) {
      throw CLI::ValidationError(
          "without --ssh, this command acts on the local machine. Run it on a node, without "
          "--address, --context and HOLDFAST_CONTEXT");
    }
    if (app->count("--timeout") == 0) session.AllowSeconds(kGrowSeconds);
    if (request->authority.empty()) request->authority = request->default_authority();
    if (FindNodeId(session, request->replaced, &request->replaces)) Growth(session, *request).Run();
  });
}

}  // namespace

void AddGrow(CLI::App& cluster, Session& session) {
  CLI::App* const grow =
      cluster.add_subcommand("grow", "Grow from one node to three, or from three to five");
  const auto request = std::make_shared<GrowRequest>();
  grow->add_option("--new-node,--node", request->nodes,
                   "a new node's host name, optionally after an unused id: 2=mail2.example.com")
      ->required();
  grow->add_option("--admin-port", request->admin_port,
                   "admin port that a single node opens, as do the new nodes; 0: none")
      ->capture_default_str();
  grow->add_option("--service", request->service, "name of the systemd service")
      ->capture_default_str();
  grow->add_option("--store-only-node,--store-only", request->store_only,
                   "id or name of a new node that only votes and stores mail");
  AddBundleCommand(grow, session, request);
  grow->add_option("--peer-address", request->peer_address,
                   "where the other nodes reach this one, such as its private IP address")
      ->excludes("--host");
  grow->footer(
      "Without --ssh, it writes a bundle for each new node. A single node is restarted once.\n"
      "After a node's name, `,peer=HOST` gives its address for other nodes, `,source=IP` a public "
      "source\n"
      "address, and `,listen=`, `,acme=`, `,api=` or `,console=` its own IP:PORT for a service.\n"
      "New nodes stay learners until they make an odd number of voters.\n"
      "If the command is interrupted, run it again to resume. Afterwards, move the CA off the "
      "node.\n"
      "Examples:\n"
      "  holdfast cluster grow --new-node mail2.example.com --new-node mail3.example.com --ssh "
      "--package holdfast.deb");
}

void AddReplace(CLI::App& cluster, Session& session) {
  CLI::App* const replace = cluster.add_subcommand(
      "replace", "Replace a member with a new node; run it remotely or on another member");
  const auto request = std::make_shared<GrowRequest>();
  request->reason = "a node is replaced";
  replace
      ->add_option("--node", request->replaced,
                   "id or name of the member to replace, running or not")
      ->required()
      ->check(CheckNodeWord);
  replace
      ->add_option("--new-node,--with", request->nodes,
                   "the new node's host name, optionally after an unused id: 4=mail4.example.com")
      ->required()
      ->expected(1);
  replace->add_flag(
      "--store-only", request->replacement_store_only,
      "the new node only votes and stores mail; default: like the old one, if that is known");
  replace->add_flag("--force", request->force, "also if that member works while another does not");
  AddBundleCommand(replace, session, request);
  replace->footer(
      "Without --ssh, it writes a bundle with the new node's files.\n"
      "The new node may have the host name of the old one, if that is gone.\n"
      "It gets the old one's ports, and with its name also its addresses; see `cluster grow` for "
      "others.\n"
      "If the command is interrupted, run it again to resume.\n"
      "Examples:\n"
      "  holdfast --context prod cluster replace --node 2 --new-node mail4.example.com --ca ca "
      "--ssh --package holdfast.deb");
}

}  // namespace holdfast::cli
