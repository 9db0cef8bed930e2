// `holdfast cluster upgrade` and `cluster restart`; ops/cli/remote/rolling_restart.h does the work.
#include <CLI/CLI.hpp>
#include <memory>

#include "base/text.h"
#include "ops/cli/commands.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/remote/rolling_restart.h"
#include "ops/cli/session.h"

namespace holdfast::cli {
namespace {

void RunRolling(Session& session, const RollingOptions& options) {
  if (!session.is_remote()) {
    throw CLI::ValidationError(
        "--context", "this command calls every node over TCP, so it needs --context or --address");
  }
  admin::AdminBundle context;
  if (!session.ReadCredentials(&context)) return;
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
                       const std::shared_ptr<RollingOptions>& options) {
  verb->add_option("--restart", options->restart_command,
                   "shell command that restarts a node of version 0.2.0 or older");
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
                 "run below feature level 3, where no lock excludes a second operator");
  verb->add_option("--reason", options->reason, "recorded in the audit log");
  session.OnRun(verb, [&session, options] { RunRolling(session, *options); });
}

}  // namespace

void AddRollingRestarts(CLI::App& cluster, Session& session) {
  const auto options = std::make_shared<RollingOptions>();
  CLI::App* const upgrade =
      cluster.add_subcommand("upgrade", "Install a version and restart the nodes, one at a time");
  upgrade
      ->add_option("--release,--to", options->version,
                   "the version, as `holdfastd --version` prints it")
      ->required()
      ->check([](const std::string& text) { return text.empty() ? "must not be empty" : ""; });
  upgrade->add_option("--install", options->install_command,
                      "shell command that installs it on one node; default: it is installed");
  AddRollingOptions(upgrade, session, options);
  upgrade->footer(
      "Commands run on this machine, with {host}, {node} and {version} replaced.\n"
      "The first failure stops the run; repeat the command to resume. --timeout does not apply.\n"
      "Examples:\n"
      "  holdfast --context prod cluster upgrade --release 0.3.1 --install 'scp holdfast.deb "
      "{host}: && ssh {host} apt-get install -y ./holdfast.deb'");
  CLI::App* const restart = cluster.add_subcommand("restart", "Restart all nodes, one at a time");
  AddRollingOptions(restart, session, options);
  restart->footer(
      "The first failure stops the run; repeat the command to resume. --timeout does not apply.\n"
      "Examples:\n  holdfast --context prod cluster restart --reason 'new node files'");
}

}  // namespace holdfast::cli
