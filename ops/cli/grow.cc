// `holdfast cluster grow` and `holdfast cluster replace`: write a bundle with all the files that
// each new node needs, and announce the nodes to the cluster. Mail keeps flowing meanwhile.
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <memory>

#include "base/text.h"
#include "ops/cli/commands.h"
#include "ops/cli/member_files.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/remote/contexts.h"
#include "ops/cli/remote/remote_node.h"
#include "ops/cli/session.h"
#include "ops/cli/setup/authority_files.h"
#include "ops/cli/setup/certificates.h"
#include "ops/cli/setup/grow_plan.h"
#include "ops/cli/setup/new_file.h"
#include "ops/cli/setup/node_program.h"
#include "ops/cli/setup/secrets_key.h"
#include "ops/cli/setup/setup_plan.h"
#include "proto/maintenance.grpc.pb.h"

namespace holdfast::cli {
namespace {

using Stub = admin::Admin::Stub;

// Needed for learners that wait until they make an odd number of voters.
constexpr uint32_t kFeatureLevel = 2;
// Includes the restart of a single node.
constexpr double kGrowSeconds = 600;
// ClusterJoin waits for a replacement until its deadline, but the node cannot start before it has
// its bundle. This is enough to commit the announcement.
constexpr double kAnnounceSeconds = 8;

struct GrowRequest {
  uint64_t replaces = 0;  // For `cluster replace`: the member that the one new node replaces.
  std::vector<std::string> nodes;
  std::vector<uint64_t> store_only;  // For `cluster grow`: the ids of store-only nodes.
  bool replacement_store_only = false;
  std::string authority;
  std::string config = kServiceConfig;
  std::string host;
  std::string port;  // Empty: the current port, or the default.
  std::string out = ".";
  std::string service = "holdfastd";
  std::string reason = "the cluster grows";

  std::string directory() const {
    return std::filesystem::absolute(config).parent_path().lexically_normal().string();
  }
};

// False means that an error was printed.
class Growth {
 public:
  Growth(Session& session, const GrowRequest& request) : session_(session), request_(request) {}

  void Run() {
    if (!Plan() || (!session_.is_remote() && !ReadLocalFiles()) || !HasExistingAuthority() ||
        !OpenAuthority(session_, request_.authority, cluster_.cluster_id(), &files_.authority) ||
        !session_.Check(MakeDirectory(request_.out)) ||
        !(session_.is_remote() ? FetchFiles() : FindSecretsKey()) ||
        (alone_ &&
         !EnableClustering(session_, self_, {request_.config, request_.service}, files_)) ||
        !WriteBundles() || !Announce()) {
      return;
    }
    Report();
  }

 private:
  // Determines the current members and the new nodes, and validates the request.
  bool Plan() {
    if (!session_.Call(&Stub::ClusterStatus, admin::ClusterStatusRequest(), &cluster_))
      return false;
    if (cluster_.feature_level() == 0) {
      session_.Fail("this node is still starting: see `holdfast status`, then try again");
      return false;
    }
    if (request_.replaces == 0 && cluster_.feature_level() < kFeatureLevel) {
      session_.Fail(
          format("this command needs feature level {}: run `holdfast cluster raise-level`",
                 kFeatureLevel));
      return false;
    }
    if (!session_.Check(ReadNewNodes())) return false;
    std::vector<uint64_t> others;
    for (const admin::ClusterNode& node : cluster_.nodes()) {
      if (IsRequested(node)) continue;
      others.push_back(node.node_id());
      if (node.node_id() == cluster_.node_id()) {
        SetSelf(node);
      } else if (node.node_id() == request_.replaces) {
        continue;  // The new node does not need it as a peer, and may take over its address.
      } else if (absl::StatusOr<NewNode> member =
                     ReadNewNode(format("{}={}", node.node_id(), node.address()));
                 member.ok()) {
        members_.push_back(*std::move(member));
      }
    }
    members_.insert(members_.begin(), self_);
    if (self_.host.starts_with('[') || self_.host.find('.') == std::string::npos) {
      session_.Fail(
          format("other nodes cannot reach this node as `{}`: specify its full name with --host",
                 self_.host));
      return false;
    }
    const absl::Status possible =
        request_.replaces == 0 ? CheckGrowth(others, fresh_) : CheckReplacement(others);
    return session_.Check(possible) && AddressesAreFree();
  }

  absl::Status ReadNewNodes() {
    for (const std::string& text : request_.nodes) {
      const bool lacks_id = request_.replaces != 0 && text.find('=') == std::string::npos &&
                            cluster_.next_node_id() != 0;
      HOLDFAST_ASSIGN_OR_RETURN(
          NewNode fresh,
          ReadNewNode(lacks_id ? format("{}={}", cluster_.next_node_id(), text) : text));
      for (const admin::ClusterNode& node : cluster_.nodes()) {
        if (node.node_id() == request_.replaces) fresh.store_only = node.store_only();
        if (node.replaces_node_id() != request_.replaces || !lacks_id) continue;
        fresh.node_id = node.node_id();  // An earlier run announced it.
        if (node.address() == fresh.address()) continue;
        return MakeStatus(absl::StatusCode::kFailedPrecondition,
                          "node {0} at {1} was already added to replace node {2}; to correct that, "
                          "use --node {0}",
                          node.node_id(), node.address(), request_.replaces);
      }
      fresh.store_only |= request_.replacement_store_only;
      fresh_.push_back(std::move(fresh));
    }
    for (const uint64_t id : request_.store_only) {
      const auto named = std::ranges::find(fresh_, id, &NewNode::node_id);
      if (named == fresh_.end()) {
        return absl::InvalidArgumentError(
            format("--store-only-node {} is not one of the new nodes", id));
      }
      named->store_only = true;
    }
    return absl::OkStatus();
  }

  bool ReadLocalFiles() {
    if (!session_.ReadFile(request_.config, &files_.node_file) || !CanBeWritten()) return false;
    const std::string authority = AdminAuthorityFileOf(files_.node_file);
    return IsNodeFileOf(session_, request_.config, cluster_.node_id()) &&
           (authority.empty() || session_.ReadFile(authority, &files_.admin_authority));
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
                 cluster_.node_id(),
                 absl::IsUnimplemented(files.status()) ? "its version is too old"
                                                       : Message(files.status())));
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

  // The members of a cluster would reject certificates from a newly created CA.
  bool HasExistingAuthority() {
    if (alone_ || FileExists(format("{}/{}", request_.authority, kAuthorityKeyFile))) return true;
    session_.Fail(
        format("{} has no {}: --ca must name the directory of the CA that signed the certificates "
               "of this cluster",
               request_.authority, kAuthorityKeyFile));
    return false;
  }

  bool IsAnnounced(const NewNode& fresh) const {
    return std::any_of(
        cluster_.nodes().begin(), cluster_.nodes().end(),
        [&fresh](const admin::ClusterNode& node) { return node.node_id() == fresh.node_id; });
  }

  // Checked before anything is changed.
  bool CanBeWritten() {
    return std::all_of(fresh_.begin(), fresh_.end(), [this](const NewNode& one) {
      return session_.Check(
          NodeFileLike(files_.node_file, one, members_, files_.directory).status());
    });
  }

  // True for a member that an earlier run of the same command announced.
  bool IsRequested(const admin::ClusterNode& node) const {
    return std::any_of(fresh_.begin(), fresh_.end(), [&node](const NewNode& one) {
      return one.node_id == node.node_id() && one.address() == node.address();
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

  bool AddressesAreFree() {
    for (const NewNode& one : fresh_) {
      for (const NewNode& member : members_) {
        if (one.address() != member.address()) continue;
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
           session_.ReadFile(file, &files_.secrets_key);
  }

  std::string BundleFile(const NewNode& node) const {
    return format("{}/node{}.bundle", request_.out, node.node_id);
  }

  bool HasJoined(const NewNode& node) const {
    return std::any_of(cluster_.nodes().begin(), cluster_.nodes().end(),
                       [&node](const admin::ClusterNode& one) {
                         return one.node_id() == node.node_id && one.has_heard_ms_ago();
                       });
  }

  bool WriteBundles() {
    for (const NewNode& one : fresh_) {
      if (!HasJoined(one) && !WriteBundle(session_, files_, one, members_, BundleFile(one))) {
        return false;
      }
    }
    return true;
  }

  // The cluster admits only nodes that were announced.
  bool Announce() {
    for (const NewNode& one : fresh_) {
      if (IsAnnounced(one)) continue;
      admin::ClusterJoinRequest join;
      join.set_node_id(one.node_id);
      join.set_address(one.address());
      join.set_odd_voters(request_.replaces == 0);
      join.set_replaces_node_id(request_.replaces);
      if (request_.replaces != 0) session_.AllowSeconds(kAnnounceSeconds);
      join.set_reason(request_.reason);
      admin::ClusterMembersResponse response;
      if (!session_.Call(&Stub::ClusterJoin, join, &response)) return false;
    }
    return true;
  }

  void Report() {
    admin::GrowReport report;
    report.set_authority(request_.authority);
    std::string steps;
    std::vector<std::string> bundles;
    const NodeFacts facts = FactsOf(files_.node_file).value_or(NodeFacts());
    for (const NewNode& one : fresh_) {
      admin::NewNode& node = *report.add_nodes();
      node.set_node_id(one.node_id);
      node.set_address(one.address());
      if (HasJoined(one)) {
        steps += format("Node {} has already joined.\n", one.node_id);
        continue;
      }
      node.set_bundle_file(BundleFile(one));
      bundles.push_back(BundleFile(one));
      steps += format(
          "Install the package on {}, copy {} to it, and run there:\n"
          "  holdfast setup --bundle node{}.bundle\n",
          one.host, BundleFile(one), one.node_id);
      if (one.store_only || facts.tls_files.empty()) continue;
      steps += format("It first needs a TLS certificate, which is not in the bundle: {}\n",
                      fmt::join(facts.tls_files, ", "));
    }
    if (session_.json()) return session_.PrintJson(report);
    if (!bundles.empty()) {
      steps += format(
          "A bundle contains private keys. After copying, delete it on this machine:\n  rm {}\n",
          fmt::join(bundles, " "));
    }
    steps +=
        request_.replaces == 0
            ? "The new nodes join as learners and become voters together when all have caught up.\n"
            : format(
                  "Node {} replaces node {} when it has caught up. Then stop node {} if it still "
                  "runs.\n",
                  fresh_.front().node_id, request_.replaces, request_.replaces);
    session_.out() << format(
        "{}`holdfast cluster status` shows the progress.\n"
        "Keep {}, the cluster's certificate authority, in a safe place that is not a node.\n",
        steps, request_.authority);
  }

  Session& session_;
  const GrowRequest& request_;
  admin::ClusterStatusResponse cluster_;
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
  command->add_option("--out", request->out, "directory for the bundles")->capture_default_str();
  command->add_option("--config", request->config, "node file of this node")->capture_default_str();
  command->add_option("--host", request->host,
                      "name by which new nodes reach this one; default: its hostname");
  command->add_option("--port", request->port,
                      "cluster port of this node; default: the current one, or 7026");
  command->add_option("--reason", request->reason, "recorded in the audit log");
  CLI::App* const app = command->get_parent()->get_parent();
  const auto action = [&session, request, app, command] {
    if (command->count("--config") > 0) session.PreferLocalNode();
    if (app->count("--timeout") == 0) session.AllowSeconds(kGrowSeconds);
    Growth(session, *request).Run();
  };
  // `grow` may have to change this node's files and restart it.
  if (command->get_name() == "grow") return session.OnLocal(command, action);
  session.OnRun(command, action);
}

}  // namespace

void AddGrow(CLI::App& cluster, Session& session) {
  CLI::App* const grow = cluster.add_subcommand(
      "grow", "Grow from one node to three, or from three to five; run it on a node");
  const auto request = std::make_shared<GrowRequest>();
  grow->add_option("--new-node,--node", request->nodes,
                   "a new node: an unused id and its host name, such as 2=mail2.example.com")
      ->required();
  grow->add_option(
          "--ca", request->authority,
          "directory of the cluster CA (ca.pem, ca.key); created for a single node if missing")
      ->required();
  grow->add_option("--service", request->service, "name of the systemd service")
      ->capture_default_str();
  grow->add_option("--store-only-node,--store-only", request->store_only,
                   "id of a new node that only votes and stores mail");
  AddBundleCommand(grow, session, request);
  grow->footer(
      "Writes a bundle for each new node. A single node is restarted once. New nodes stay "
      "learners\n"
      "until they make an odd number of voters, because two voters tolerate no failure.\n"
      "If the command is interrupted, run it again to resume. Afterwards, move ca.key off the "
      "node.\n"
      "Examples:\n"
      "  holdfast cluster grow --new-node 2=mail2.example.com --new-node 3=mail3.example.com --ca "
      "ca");
}

void AddReplace(CLI::App& cluster, Session& session) {
  CLI::App* const replace = cluster.add_subcommand(
      "replace", "Replace a member with a new node; run it remotely or on another member");
  const auto request = std::make_shared<GrowRequest>();
  request->reason = "a node is replaced";
  replace->add_option("--node", request->replaces, "id of the member to replace, running or not")
      ->required()
      ->check(CLI::Range(uint64_t{1}, uint64_t{UINT32_MAX}));
  replace
      ->add_option("--new-node,--with", request->nodes,
                   "the new node's host name, optionally after an unused id: 4=mail4.example.com")
      ->required()
      ->expected(1);
  replace->add_option("--ca", request->authority, "directory of the cluster CA (ca.pem, ca.key)")
      ->required();
  replace->add_flag(
      "--store-only", request->replacement_store_only,
      "the new node only votes and stores mail; default: like the old one, if that is known");
  AddBundleCommand(replace, session, request);
  replace->footer(
      "Writes a bundle with the new node's node file, certificate and secrets key, and announces "
      "the\n"
      "node to the cluster. It may have the host name of the old one, if that is gone.\n"
      "If the command is interrupted, run it again to resume.\n"
      "Examples:\n"
      "  holdfast cluster replace --node 2 --new-node 4=mail4.example.com --ca ca --reason 'disk "
      "lost'");
}

}  // namespace holdfast::cli
