// `holdfast doctor`: all checks of the installation, on all nodes.
#include <CLI/CLI.hpp>
#include <memory>

#include "ops/cli/commands/commands.h"
#include "ops/cli/core/diagnosis.h"
#include "ops/cli/core/session.h"

namespace holdfast::cli {

void AddDoctor(CLI::App& app, Session& session) {
  CLI::App* const verb =
      app.add_subcommand("doctor", "Check ports, certificates, DNS and backups on all nodes");
  const auto request = std::make_shared<admin::DiagnoseRequest>();
  const auto problems = std::make_shared<bool>(false);
  verb->add_option("--destination", *request->mutable_destination(),
                   "have each node connect to this domain's mail server, without sending mail");
  verb->add_flag("--problems", *problems, "show only problems");
  verb->footer(
      "Exit code 1 if a check fails. Run the commands for a node on that node.\n"
      "Examples:\n"
      "  holdfast doctor\n"
      "  holdfast doctor --problems --output json\n"
      "  holdfast doctor --destination example.net");
  session.OnRun(verb, [&session, request, problems] { RunDoctor(*request, *problems, session); });
}

}  // namespace holdfast::cli
