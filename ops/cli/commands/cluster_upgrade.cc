// `holdfast cluster upgrade` and `cluster restart`; ops/cli/remote/rolling_restart.h does the work.
#include <CLI/CLI.hpp>
#include <memory>

#include "base/clock.h"
#include "base/text.h"
#include "node/common/new_file.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/commands/ssh_options.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/provision/local_restart.h"
#include "ops/cli/remote/remote_node.h"
#include "ops/cli/remote/rolling_restart.h"
#include "ops/cli/setup/certificates.h"
#include "ops/cli/setup/grow_plan.h"
#include "ops/cli/setup/node_program.h"

namespace holdfast::cli {
namespace {

struct RollingRequest : RollingOptions {
  std::string config = kServiceConfig;
  std::string package_file;
};

// A member calls all nodes, itself included, with its own certificate.
bool ReadMemberCredentials(Session& session, RollingRequest& request, admin::AdminBundle* own) {
  std::string text;
  if (FileExists(request.config) && !session.ReadBytes(request.config, &text)) return false;
  const absl::StatusOr<config::NodeConfig> node = ParseMemberFile(text);
  if (!session.Check(node.status())) return false;
  if (!node->admin().has_tcp() || !node->cluster().has_tls()) {
    throw CLI::ValidationError("--context",
                               "this command calls every node over TCP, so it needs --context or "
                               "--address, or must run as root on a member with admin.tcp");
  }
  admin::ClusterStatusResponse cluster;
  const config::MutualTls& tls = node->cluster().tls();
  if (!session.Call(&admin::Admin::Stub::ClusterStatus, {}, &cluster) ||
      !IsNodeFileOf(session, request.config, cluster.node_id()) ||
      !session.ReadPem(tls.authority_file(), own->mutable_authority()) ||
      !session.ReadPem(tls.certificate_file(), own->mutable_certificate()) ||
      !session.ReadPem(tls.key_file(), own->mutable_key())) {
    return false;
  }
  const absl::StatusOr<admin::CertificateList> list =
      ReadCertificates(own->certificate(), SystemClock().Now());
  if (!session.Check(Annotate(list.status(), tls.certificate_file()))) return false;
  const auto& hosts = list->certificates(0).hosts();
  own->add_addresses(
      AdminAddressAt(hosts.empty() ? node->hostname() : hosts[0], node->admin().tcp().address()));
  request.local_node_id = cluster.node_id();
  return true;
}

absl::Status LoadUpgradePackage(RollingRequest& request) {
  if (request.package_file.empty()) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(request.package, ReadPackage(request.package_file));
  if (!request.version.empty()) return absl::OkStatus();
  const absl::StatusOr<std::string> version = PackageVersion(request.package_file, request.package);
  request.version = version.value_or("");
  return Annotate(version.status(), "cannot read the package's version; add --release");
}

void RunRolling(Session& session, RollingRequest& options) {
  admin::AdminBundle context;
  if (!(session.is_remote() ? session.ReadCredentials(&context)
                            : ReadMemberCredentials(session, options, &context)) ||
      !session.Check(LoadUpgradePackage(options))) {
    return;
  }
  std::ostream& progress = session.json() ? session.err() : session.out();
  admin::RollingRestartReport report;
  const absl::Status status = RunRollingRestart(
      options, context, [&](const std::string& line) { progress << Shown(line) << std::endl; },
      &report);
  if (absl::IsUnavailable(status)) return session.FailToReach(Message(status));
  if (session.json()) session.PrintJson(report);
  if (!status.ok()) return session.Fail(format("stopped: {}", Message(status)));
  progress << format("done: {} restarted{}\n",
                     CountOf(static_cast<uint64_t>(report.restarted_node_ids_size()), "node"),
                     options.version.empty() ? "" : "; all run version " + Shown(options.version));
}

void AddRollingOptions(CLI::App* verb, Session& session,
                       const std::shared_ptr<RollingRequest>& options) {
  verb->add_option("--restart", options->restart_command,
                   "shell command that restarts a node whose version cannot restart itself");
  verb->add_option("--settle", options->settle_seconds,
                   "time that the cluster must stay healthy after each node")
      ->check(CLI::Range(0, 86400))
      ->capture_default_str();
  verb->add_option("--wait", options->wait_seconds, "time for a node to restart and catch up")
      ->check(CLI::Range(1, 86400))
      ->capture_default_str();
  verb->add_option("--deadline", options->drain_seconds,
                   "time to wait for attempts and sessions; default: the node's drain_deadline")
      ->check(CLI::Range(uint32_t{1}, RollingOptions::kDrainSecondsMax));
  verb->add_flag("--all", options->all, "also restart the nodes that are already done");
  verb->add_flag("--no-lock", options->no_lock,
                 "run although the cluster's feature level has no restart lock yet");
  verb->add_option("--reason", options->reason, "recorded in the audit log");
  verb->add_option("--config", options->config, "on a member: its node file")
      ->capture_default_str();
  session.OnRun(verb, [&session, options, verb] {
    if (verb->get_name() == "upgrade" && options->version.empty() &&
        options->package_file.empty()) {
      throw CLI::ValidationError("--release is required without --package");
    }
    if (verb->count("--config") > 0) session.PreferLocalNode();
    RunRolling(session, *options);
  });
}

}  // namespace

void AddRollingRestarts(CLI::App& cluster, Session& session) {
  const auto options = std::make_shared<RollingRequest>();
  CLI::App* const upgrade =
      cluster.add_subcommand("upgrade", "Install a version and restart the nodes, one at a time");
  upgrade
      ->add_option("--release,--to", options->version,
                   "the version, as `holdfastd --version` prints it; default: that of --package")
      ->check([](const std::string& text) { return text.empty() ? "must not be empty" : ""; });
  upgrade->add_option("--install", options->install_command,
                      "shell command that installs it on one node; default: it is installed");
  AddSshOptions(upgrade, &options->ssh,
                upgrade
                    ->add_option("--package", options->package_file,
                                 "Debian package or RPM to install on each node over ssh")
                    ->excludes("--install"));
  AddRollingOptions(upgrade, session, options);
  upgrade->footer(
      "Commands run on this machine, with {host}, {node} and {version} replaced.\n"
      "The first failure stops the run; repeat the command to resume. --timeout does not apply.\n"
      "Examples:\n"
      "  holdfast --context prod cluster upgrade --package holdfast.deb");
  CLI::App* const restart = cluster.add_subcommand("restart", "Restart all nodes, one at a time");
  AddRollingOptions(restart, session, options);
  restart->footer(
      "The first failure stops the run; repeat the command to resume. --timeout does not apply.\n"
      "Examples:\n  holdfast --context prod cluster restart --reason 'new node files'");
}

}  // namespace holdfast::cli
