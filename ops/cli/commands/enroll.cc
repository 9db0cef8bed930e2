// `holdfast enroll`: prepares a container's volume before holdfastd starts. The node file that it
// writes there is also the record of the node's id. It never deletes data.
#include <google/protobuf/text_format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <csignal>
#include <filesystem>
#include <memory>

#include "base/text.h"
#include "node/common/new_file.h"
#include "node/config/config_reader.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/remote/contexts.h"
#include "ops/cli/remote/enrollment.h"
#include "ops/cli/setup/authority_files.h"
#include "ops/cli/setup/enroll_plan.h"

namespace holdfast::cli {
namespace {

struct EnrollRequest {
  std::string slot;
  std::vector<std::string> peers;
  std::string authority;
  std::string pattern;
  std::string volume = "/var/lib/holdfast";
  std::string hostname;
  std::vector<std::string> hosts;
};

absl::StatusOr<std::string> EnrollInput(const std::string& path) {
  node::FileText file = node::ReadConfigFile(path);
  if (file.problems.empty()) return std::move(file.text);
  return absl::InvalidArgumentError(file.problems.front().ToString(path));
}

absl::StatusOr<config::NodeConfig> ParseNodeFile(const std::string& path) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string text, EnrollInput(path));
  const google::protobuf::LogSilencer silencer;
  config::NodeConfig parsed;
  if (google::protobuf::TextFormat::ParseFromString(text, &parsed)) return parsed;
  const auto read = node::ReadNodeConfig(text, {.check_files = false});
  return absl::InvalidArgumentError(read.ok() ? path + " has a syntax error"
                                              : read.problems.front().ToString(path));
}

class Enroller {
 public:
  Enroller(Session& session, const EnrollRequest& request, bool has_timeout)
      : session_(session),
        request_(request),
        has_timeout_(has_timeout),
        volume_(std::filesystem::absolute(request.volume).lexically_normal()) {}

  absl::Status Run() {
    HOLDFAST_ASSIGN_OR_RETURN(slots_, ReadSlots(request_.slot, request_.peers));
    HOLDFAST_ASSIGN_OR_RETURN(authority_.certificate_pem,
                              EnrollInput(format("{}/{}", request_.authority, kAuthorityFile)));
    HOLDFAST_ASSIGN_OR_RETURN(authority_.key_pem,
                              EnrollInput(format("{}/{}", request_.authority, kAuthorityKeyFile)));
    HOLDFAST_RETURN_IF_ERROR(ReadTemplate());
    HOLDFAST_ASSIGN_OR_RETURN(const Enrollment plan,
                              FileExists(Own("node.textproto")) ? Recall() : EnrollAnew());
    HOLDFAST_RETURN_IF_ERROR(WriteFiles(plan));
    admin::EnrollReport report;
    report.set_node_id(plan.node_id);
    report.set_node_file(Own("node.textproto"));
    if (session_.json()) {
      session_.PrintJson(report);
    } else {
      session_.out() << format("{} is node {}; its node file is {}\n", host(), plan.node_id,
                               report.node_file());
    }
    return absl::OkStatus();
  }

 private:
  std::string Own(const char* name) const { return volume_ / "enrollment" / name; }
  const std::string& host() const { return slots_.hosts[slots_.own]; }

  std::string NodeFileText() const {
    std::string text;
    google::protobuf::TextFormat::PrintToString(node_, &text);
    return "# Written by `holdfast enroll` at every start. Change its template instead.\n" + text;
  }

  absl::Status ReadTemplate() {
    HOLDFAST_ASSIGN_OR_RETURN(node_, ParseNodeFile(request_.pattern));
    config::ClusterConfig& cluster = *node_.mutable_cluster();
    if (node_.has_node_id() || node_.has_data_dir() || !cluster.peers().empty() ||
        cluster.has_tls() || node_.admin().tcp().has_tls()) {
      return absl::InvalidArgumentError(
          request_.pattern +
          " must not set node_id, data_dir, cluster.peers, cluster.tls or "
          "admin.tcp.tls: enrollment sets them");
    }
    node_.set_data_dir(volume_);
    if (!request_.hostname.empty()) node_.set_hostname(request_.hostname);
    if (!node_.has_hostname()) node_.set_hostname(host());
    cluster.mutable_tls()->set_certificate_file(Own("node.pem"));
    cluster.mutable_tls()->set_key_file(Own("node.key"));
    cluster.mutable_tls()->set_authority_file(Own(kAuthorityFile));
    config::AdminTcp& tcp = *node_.mutable_admin()->mutable_tcp();
    if (!tcp.has_address()) tcp.set_address(format("0.0.0.0:{}", kAdminPort));
    const auto read = node::ReadNodeConfig(NodeFileText(), {.check_files = false});
    if (!read.ok()) {
      return absl::InvalidArgumentError(
          format("{}: {}", request_.pattern, read.problems.front().text));
    }
    slots_.cluster_port = read.settings.cluster->address.port;
    admin_address_ = {read.settings.admin.tcp->address.ip, read.settings.admin.tcp->address.port};
    return absl::OkStatus();
  }

  absl::StatusOr<KeyedCertificate> Issue(uint64_t node_id) const {
    NodeNames names{node_id, request_.hosts};
    names.hosts.insert(names.hosts.begin(), host());  // First, where Recall() looks for it.
    // A CA that expires soon must not keep the node from starting.
    return NewNodeCertificate(authority_, names, NodeValidity(node_id));
  }

  absl::StatusOr<Enrollment> Recall() {
    HOLDFAST_ASSIGN_OR_RETURN(const std::string pem, EnrollInput(Own("node.pem")));
    HOLDFAST_ASSIGN_OR_RETURN(const admin::CertificateList held,
                              ReadCertificates(pem, SystemClock().Now()));
    HOLDFAST_ASSIGN_OR_RETURN(const std::string cluster_id,
                              ClusterIdOf(authority_.certificate_pem));
    const admin::Certificate& last = held.certificates(0);
    if (last.cluster_id() != cluster_id || !IsIssuedBy(pem, authority_.certificate_pem)) {
      return absl::FailedPreconditionError(format(
          "the volume {} belongs to another cluster: its certificate (cluster {}) was not issued "
          "by the CA in {} (cluster {}). Nothing was changed",
          request_.volume, last.cluster_id(), request_.authority, cluster_id));
    }
    if (!last.hosts().empty() && last.hosts(0) != host()) {
      return absl::FailedPreconditionError(
          format("the volume {} belongs to the slot {}, not to {}. Nothing was changed",
                 request_.volume, last.hosts(0), host()));
    }
    HOLDFAST_ASSIGN_OR_RETURN(const config::NodeConfig before,
                              ParseNodeFile(Own("node.textproto")));
    const auto is_listed = [this](const config::Peer& peer) {
      const size_t slot = peer.node_id() - 1;
      return slot < slots_.hosts.size() && peer.address() == slots_.AddressOf(slot);
    };
    const auto& peers = before.cluster().peers();
    const bool same_slots = static_cast<size_t>(peers.size()) + 1 == slots_.hosts.size() &&
                            std::ranges::all_of(peers, is_listed);
    // --peers was corrected before the cluster could form.
    if (!same_slots && !before.cluster().join() && !FileExists(volume_ / "store"))
      return AskSlots();
    return Enrollment{before.node_id(), before.cluster(), std::nullopt};
  }

  absl::StatusOr<Enrollment> EnrollAnew() {
    if (FileExists(volume_ / "store") || FileExists(volume_ / "forming")) {
      return absl::FailedPreconditionError(
          format("the volume {} has the data of a node that was not enrolled, possibly of another "
                 "cluster. Nothing was changed",
                 request_.volume));
    }
    return AskSlots();
  }

  absl::StatusOr<Enrollment> AskSlots() {
    HOLDFAST_ASSIGN_OR_RETURN(const KeyedCertificate own, Issue(kTransientNodeId));
    HOLDFAST_RETURN_IF_ERROR(MakeDirectory(volume_ / "enrollment"));
    std::string said;
    absl::StatusOr<Enrollment> plan =
        EnrollEmptySlot(slots_, admin_address_, CredentialsOf(own, authority_.certificate_pem),
                        [&](const std::string& reason) {
                          if (reason != said)
                            session_.err() << "waiting: " << Shown(reason) << std::endl;
                          said = reason;
                          return !has_timeout_ || !session_.TimeIsUp();
                        });
    if (plan.ok() && plan->join && plan->join->replaces_node_id() != 0) {
      session_.err() << format("node {} replaces node {}\n", plan->node_id,
                               plan->join->replaces_node_id());
    }
    return plan;
  }

  absl::Status WriteFiles(const Enrollment& plan) {
    HOLDFAST_ASSIGN_OR_RETURN(const KeyedCertificate own, Issue(plan.node_id));
    node_.set_node_id(plan.node_id);
    *node_.mutable_cluster()->mutable_peers() = plan.cluster.peers();
    node_.mutable_cluster()->set_join(plan.cluster.join());
    const NewFileOptions options{.secret = true, .replace = true};
    HOLDFAST_RETURN_IF_ERROR(
        WriteNewFile(Own(kAuthorityFile), authority_.certificate_pem, options));
    HOLDFAST_RETURN_IF_ERROR(WriteNewFile(Own("node.key"), own.key_pem, options));
    HOLDFAST_RETURN_IF_ERROR(WriteNewFile(Own("node.pem"), own.certificate_pem, options));
    // Last, because its presence means that the volume is enrolled.
    return WriteNewFile(Own("node.textproto"), NodeFileText(), options);
  }

  Session& session_;
  const EnrollRequest& request_;
  const bool has_timeout_;
  const std::filesystem::path volume_;
  Slots slots_;
  KeyedCertificate authority_;
  config::NodeConfig node_;
  raft::HostAndPort admin_address_;
};

}  // namespace

void AddEnroll(CLI::App& app, Session& session) {
  CLI::App* const verb = app.add_subcommand(
      "enroll", "Prepare a container's volume: form a cluster, join it, or renew the certificate");
  const auto request = std::make_shared<EnrollRequest>();
  verb->add_option("--slot", request->slot, "this slot: one of --peers, or its first label")
      ->required();
  verb->add_option("--peers", request->peers, "DNS names of all slots, including this one")
      ->required()
      ->delimiter(',');
  verb->add_option("--ca", request->authority, "directory of ca.pem and ca.key")->required();
  verb->add_option("--template", request->pattern, "node file without node_id, data_dir and peers")
      ->required();
  verb->add_option("--data", request->volume, "the volume")
      ->check(CLI::ExistingDirectory)
      ->capture_default_str();
  verb->add_option("--hostname", request->hostname,
                   "SMTP host name; default: the template's, or else the slot's DNS name");
  verb->add_option("--host", request->hosts, "further names and addresses for the certificate")
      ->delimiter(',');
  verb->footer(
      "Writes enrollment/node.textproto on the volume. With an empty volume it waits for the "
      "other\n"
      "slots, without a limit unless --timeout is given.\n"
      "Examples:\n"
      "  holdfast enroll --slot mx-1 --peers mx-0.mx,mx-1.mx,mx-2.mx --ca ca --template "
      "node.textproto");
  session.OnLocal(verb, [&session, &app, request] {
    // Process 1 of a container ignores signals that have no handler.
    for (const int number : {SIGTERM, SIGINT})
      (void)std::signal(number, [](int) { _exit(kFailed); });
    session.Check(Enroller(session, *request, app.count("--timeout") > 0).Run());
  });
}

}  // namespace holdfast::cli
