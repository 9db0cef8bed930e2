// `holdfast cluster renew-certificates`: signs each node's certificate again. The key stays, so
// only one file changes, and an interruption cannot leave a mismatched pair. It uses ssh,
// because a node may not write its own configuration, and because that works after the expiry too.
#include "ops/cli/commands/cluster_renew_certificates.h"

#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <filesystem>
#include <memory>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/commands/ssh_options.h"
#include "ops/cli/core/members.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/provision/member_files.h"
#include "ops/cli/remote/remote_node.h"
#include "ops/cli/setup/authority_files.h"
#include "ops/cli/setup/node_program.h"

namespace holdfast::cli {
namespace {

class NodeRenewal {
 public:
  NodeRenewal(Session& session, const NodeRenewalRequest& request)
      : session_(session), request_(request) {}

  bool ReadAuthority() {
    return HasExistingAuthority(session_, request_.authority) &&
           session_.ReadPem(format("{}/{}", request_.authority, kAuthorityFile),
                            &authority_.certificate_pem) &&
           session_.ReadPem(format("{}/{}", request_.authority, kAuthorityKeyFile),
                            &authority_.key_pem);
  }

  absl::Status AddHosts(uint64_t node_id, const std::vector<std::string>& hosts) {
    const SshHost host{request_.ssh, hosts.front()};
    HOLDFAST_ASSIGN_OR_RETURN(const std::string text, host.Read(request_.config));
    if (NodeIdOf(text) == node_id) return Renew(host, hosts);
    return absl::FailedPreconditionError(
        format("{} is not the machine of node {}", host.name, node_id));
  }

  void Run() {
    if (!ReadAuthority()) return;
    std::vector<std::string> failed;
    for (const SshHost& host : Hosts()) {
      if (!session_.Check(Renew(host))) failed.push_back(host.name);
    }
    if (session_.json()) session_.PrintJson(renewed_);
    if (failed.empty()) return;
    session_.Fail(format("not finished on {}; correct the cause, and run this command again",
                         fmt::join(failed, ", ")));
  }

 private:
  // Empty after an error.
  std::vector<SshHost> Hosts() {
    std::vector<SshHost> hosts;
    for (const std::string& name : request_.hosts) hosts.push_back({request_.ssh, name});
    if (!hosts.empty()) return hosts;
    admin::ClusterStatusResponse cluster;
    admin::MemberListResponse members;
    if (!ReadMembers(session_, &cluster, &members)) {
      session_.err() << "note: if the certificates have expired, name all nodes with --host\n";
    }
    for (const admin::ClusterNode& node : cluster.nodes()) {
      if (node.node_id() != cluster.node_id()) {
        if (!node.awaited()) hosts.push_back({request_.ssh, AdminHostOf(node, members)});
      } else if (session_.is_remote()) {
        hosts.push_back({request_.ssh, HostOfAddress(session_.connected_address())});
      } else {
        hosts.push_back({request_.ssh, "localhost", /*is_local=*/true});
      }
    }
    return hosts;
  }

  absl::Status Renew(const SshHost& host, const std::vector<std::string>& added = {}) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::string text, host.Read(request_.config));
    const absl::StatusOr<config::NodeConfig> node = ParseMemberFile(text);
    HOLDFAST_RETURN_IF_ERROR(Annotate(node.status(), host.name));
    const config::AdminTcp& tcp = node->admin().tcp();
    const std::string& file =
        (node->has_cluster() ? node->cluster().tls() : tcp.tls()).certificate_file();
    if (!file.starts_with('/')) {
      return absl::FailedPreconditionError(
          format("{}:{} is missing or has no absolute path in cluster.tls.certificate_file",
                 host.name, request_.config));
    }
    const std::string place = format("{}:{}", host.name, file);
    HOLDFAST_ASSIGN_OR_RETURN(const std::string before, host.Read(file));
    if (before.contains("PRIVATE KEY")) {
      return absl::FailedPreconditionError(place +
                                           " also contains the key; give that its own file");
    }
    const Validity validity = NodeValidity(NodeIdOf(text));
    const absl::StatusOr<std::string> after =
        RenewedCertificate(authority_, before, validity, added);
    HOLDFAST_RETURN_IF_ERROR(Annotate(after.status(), "cannot renew " + place));
    HOLDFAST_ASSIGN_OR_RETURN(const admin::CertificateList list,
                              ReadCertificates(*after, SystemClock().Now()));
    HOLDFAST_RETURN_IF_ERROR(host.Replace(file, *after));
    admin::Certificate& made = *renewed_.add_certificates() = list.certificates(0);
    made.set_file(place);
    if (!session_.json()) {
      const bool shortened = made.not_after().seconds() < absl::ToUnixSeconds(validity.until);
      session_.out() << format("node {}: {} is valid until {}{}\n", made.node_id(), Shown(place),
                               TimeText(made.not_after()),
                               shortened ? ", when the CA expires; replace the CA before then" : "")
                     << std::flush;
    }
    if (!tcp.has_address() || (tcp.has_tls() && tcp.tls().certificate_file() != file))
      return absl::OkStatus();
    const bool needs_name = host.is_local && !made.hosts().empty();
    return CheckPresented(AdminAddressAt(needs_name ? made.hosts(0) : host.name, tcp.address()),
                          *after);
  }

  absl::Status CheckPresented(const std::string& address, const std::string& pem) {
    HOLDFAST_ASSIGN_OR_RETURN(const KeyedCertificate own,
                              CertificateOf({kTransientNodeId, "localhost"}, authority_));
    const absl::StatusOr<RemoteNode> node =
        ReachNode(address, CredentialsOf(own, authority_.certificate_pem));
    if (!node.ok()) {
      session_.err() << Shown(format("note: cannot check that {} presents it: {}", address,
                                     Message(node.status())))
                     << '\n';
      return absl::OkStatus();
    }
    if (PresentedCertificate(*node) == pem) return absl::OkStatus();
    return absl::FailedPreconditionError(
        format("{} still presents the old certificate; see `holdfast status` there", address));
  }

  Session& session_;
  const NodeRenewalRequest& request_;
  KeyedCertificate authority_;
  admin::CertificateList renewed_;
};

}  // namespace

bool AddCertificateHosts(Session& session, const NodeRenewalRequest& request, uint64_t node_id,
                         const std::vector<std::string>& hosts) {
  NodeRenewal renewal(session, request);
  return hosts.empty() ||
         (renewal.ReadAuthority() && session.Check(renewal.AddHosts(node_id, hosts)));
}

void AddRenewCertificates(CLI::App& cluster, Session& session) {
  CLI::App* const renew = cluster.add_subcommand(
      "renew-certificates", "Renew the cluster certificates of all nodes over ssh");
  const auto request = std::make_shared<NodeRenewalRequest>();
  renew->add_option("--ca", request->authority,
                    "directory of the cluster CA; default: ca beside the node file");
  renew->add_option("--host", request->hosts, "the nodes' machines; default: those of all members")
      ->delimiter(',');
  renew->add_option("--config", request->config, "node file on each machine")
      ->capture_default_str();
  AddSshOptions(renew, &request->ssh, nullptr);
  renew->footer(
      "Keys and names are kept, and no node is restarted. The certificates expire a week apart.\n"
      "Examples:\n  holdfast --context prod cluster renew-certificates --ca ca");
  session.OnRun(renew, [&session, request] {
    if (request->authority.empty())
      request->authority =
          std::filesystem::path(request->config).replace_filename(kAuthorityDirectory);
    NodeRenewal(session, *request).Run();
  });
}

}  // namespace holdfast::cli
