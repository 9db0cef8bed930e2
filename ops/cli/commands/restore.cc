// `holdfast restore`: loads a backup into a new cluster.
#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/provision/backup_input.h"

namespace holdfast::cli {
namespace {

void PrintRestored(Session& session, const admin::BackupRestoreResponse& answer, bool dry_run) {
  std::ostream& out = session.out();
  out << format("{} the backup of {}, made {}\n", dry_run ? "would restore" : "restored",
                Shown(answer.cluster_id()), TimeText(answer.made()));
  if (answer.policy_version() != 0) {
    out << format("  policy     version {}, and {} earlier\n", answer.policy_version(),
                  answer.policies() - 1);
  } else if (answer.policies() != 0) {
    out << format("  policy     {} of its history\n", CountOf(answer.policies(), "version"));
  } else {
    out << "  policy     already present\n";
  }
  out << format("  secrets    {}\n  users      {}\n  DKIM keys  {}\n  pauses     {}\n",
                answer.secrets(), answer.users(), answer.dkim_keys(), answer.pauses());
  if (answer.accounts() != 0) out << format("  accounts   {}\n", answer.accounts());
  if (answer.certificates() != 0) {
    out << format("  TLS        {}\n", CountOf(answer.certificates(), "certificate"));
  }
  for (const admin::BackupTable& table : answer.tables()) {
    out << format("  table      {}: {}\n", Shown(table.name()), CountOf(table.rows(), "row"));
  }
  for (const std::string& name : answer.replaced()) {
    out << format("  {} {}\n", dry_run ? "would replace" : "replaced", Shown(name));
  }
  out << "\n"
         "Remaining steps:\n";
  for (const std::string& line : answer.left_to_do()) out << "- " << Shown(line) << '\n';
}

void Restore(Session& session, const std::string& path, const admin::BackupRestoreRequest& first,
             bool has_timeout) {
  const bool dry_run = first.dry_run();
  admin::BackupRestoreResponse answer;
  if (!SendBackup(session, path, first, has_timeout, &answer)) return;
  if (session.json()) return session.PrintJson(answer);
  PrintRestored(session, answer, dry_run);
  if (!dry_run) session.TellWhere();
}

}  // namespace

void AddRestore(CLI::App& app, Session& session) {
  CLI::App* const verb = app.add_subcommand("restore", "Restore a backup into a new cluster");
  const auto file = std::make_shared<std::string>();
  const auto request = std::make_shared<admin::BackupRestoreRequest>();
  verb->add_option("FILE", *file, "backup file; - for standard input")->required();
  verb->add_flag_callback(
      "--dry-run", [request] { request->set_dry_run(true); },
      "show what would be restored, and change nothing");
  verb->add_flag_callback(
      "--force", [request] { request->set_force(true); },
      "restore even if the cluster already has a policy, users or keys");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(
      "If the command is interrupted, run it again to resume.\n"
      "Examples:\n"
      "  holdfast restore holdfast.backup --dry-run\n"
      "  holdfast restore holdfast.backup --reason \"new machines\"");
  session.OnRun(verb, [&session, &app, file, request] {
    Restore(session, *file, *request, app.count("--timeout") != 0);
  });
}

}  // namespace holdfast::cli
