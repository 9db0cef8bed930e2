#include "ops/cli/cli.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <new>
#include <sstream>

#include "base/text.h"
#include "base/utf8.h"
#include "node/common/version.h"
#include "ops/cli/commands.h"
#include "ops/cli/help_format.h"
#include "ops/cli/kept.h"
#include "ops/cli/mailing.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/session.h"
#include "ops/cli/suggestions.h"
#include "ops/cli/vocabulary.h"

namespace holdfast::cli {
namespace {

void AddGlobalOptions(CLI::App& app, GlobalOptions& options) {
  app.add_option("--socket", options.socket,
                 "the node's admin socket; default: holdfast-data/admin.sock, or else "
                 "/var/lib/holdfast/admin.sock")
      ->envname("HOLDFAST_SOCKET");
  CLI::Option* const address =
      app.add_option("--address", options.address, "the node's admin address over TCP, HOST:PORT");
  CLI::Option* const context =
      app.add_option("--context", options.context,
                     "administer a cluster over TCP with this saved context; default: "
                     "$HOLDFAST_CONTEXT, or else that of `context use`");
  for (auto& [name, file, text] :
       {std::tuple<const char*, std::string&, const char*>{
            "--authority", options.authority_file,
            "CA certificate that signed the node's certificate (PEM file)"},
        {"--certificate", options.certificate_file, "client certificate (PEM file)"},
        {"--key", options.key_file, "private key of the client certificate (PEM file)"}}) {
    app.add_option(name, file, text)->needs(address)->excludes(context);
  }
  app.add_option("-o,--output", options.output,
                 "output format; json writes 64-bit integers as strings (safe for JavaScript), "
                 "json-numbers as numbers")
      ->check(CLI::IsMember({"table", "json", "json-numbers"}))
      ->capture_default_str();
  app.add_option("--timeout", options.timeout_seconds,
                 "time limit for the whole command, such as 10s or 5m; in queue commands, "
                 "the default applies to each page")
      ->check(CLI::Range(0.001, 3600.0))
      ->each([&options](const std::string&) { options.timeout_is_given = true; })
      ->capture_default_str();
}

void AddVersion(CLI::App& app, Session& session) {
  CLI::App* const version = app.add_subcommand("version", "Show the version of this program");
  version->footer(
      "`holdfast status` shows the version of the running node.\nExamples:\n  holdfast version");
  session.OnRun(version, [&session] {
    session.out() << (session.json() ? format("{{\"version\":\"{}\"}}", node::kVersion)
                                     : node::kVersion)
                  << '\n';
  });
}

void AddHelp(CLI::App& app, Session& session) {
  CLI::App* const help = app.add_subcommand("help", "Show the help of a command");
  const auto words = std::make_shared<std::vector<std::string>>();
  help->add_option("COMMAND", *words, "command, such as `queue list`; default: list all commands");
  help->footer(
      "For the complete reference, see: man holdfast\n"
      "Examples:\n"
      "  holdfast help queue list");
  session.OnRun(help, [&app, &session, words] {
    CLI::App* command = &app;
    std::string path = app.get_name();
    for (const std::string& word : *words) {
      const std::vector<CLI::App*> found = command->get_subcommands(
          [&word](const CLI::App* below) { return below->check_name(word); });
      if (found.empty()) throw CLI::ValidationError(UnknownCommandText(*command, word));
      path += ' ' + found.front()->get_name();
      command = found.front();
    }
    session.out() << app.get_formatter()->make_help(command, path, CLI::AppFormatMode::Normal);
  });
}

void PrintDailyCommands(CLI::App& app, std::ostream& out) {
  out << app.get_description() << "\n\n";
  for (const char* const name : {"setup", "console", "overview", "doctor", "trace", "queue", "user",
                                 "dkim", "policy", "export", "apply", "node"}) {
    out << format("  {:<10}{}\n", name, app.get_subcommand(std::string(name))->get_description());
  }
  out << "\n`holdfast help` lists all commands, and `holdfast help COMMAND` describes one.\n";
}

// Says which is not.
bool AreUtf8(const std::vector<std::string>& arguments, std::ostream& err) {
  for (const std::string& argument : arguments) {
    if (IsUtf8(argument)) continue;
    err << format("`{}` is not valid UTF-8\n", Shown(MendUtf8(argument), 40));
    return false;
  }
  return true;
}

void AddVerbs(CLI::App& app, Session& session) {
  const auto add = [&](const char* task, std::initializer_list<void (*)(CLI::App&, Session&)> all) {
    const size_t before = app.get_subcommands({}).size();
    for (const auto add_commands : all) add_commands(app, session);
    const std::vector<CLI::App*> commands = app.get_subcommands({});
    for (size_t i = before; i < commands.size(); ++i) {
      commands[i]->group(format("Commands for {}", task));
    }
  };
  add("installation", {AddSetup, AddImport, AddEnroll});
  add("monitoring", {AddConsole, AddOverview, AddTop, AddStats, AddStatus, AddEvents, AddAudit});
  add("troubleshooting", {AddDoctor, AddTrace, AddExplain, AddRoute, AddDebug});
  add("the queue and delivery", {AddQueue, AddDestination, AddPool, AddAutomaticActions});
  add("policy and senders", {AddPolicy, AddUser, AddAuth, AddSecret, AddDkim, AddDomain});
  add("a backup MX", {AddHosted, AddRecipients, AddKept});
  add("bulk mail", {AddMailing, AddSuppression, AddWebhook});
  add("the cluster", {AddClusterApply, AddClusterExport, AddCluster, AddNode, AddCert, AddAdmin,
                      AddTls, AddAcme, AddBackup});
  add("this program", {AddContext, AddVersion, AddHelp});
}

void DefineCommands(CLI::App& app, Session& session) {
  app.name("holdfast")->description("holdfast: administer a Holdfast node or cluster");
  UsePlainHelp(app);
  // So that the options above are understood behind a verb too.
  app.fallthrough();
  app.require_subcommand(1);
  app.footer(
      "Examples:\n"
      "  holdfast overview\n"
      "  holdfast cluster status\n"
      "  holdfast queue summary\n"
      "  holdfast trace jane@big.example --since 3d\n"
      "  holdfast destination list\n"
      "  holdfast queue list --destination example.com --output json\n"
      "  holdfast policy apply policy.textproto --reason \"new smarthost\"\n"
      "  holdfast cert ca --out ca\n"
      "Exit codes: 0 done, 1 refused or failed, 2 wrong usage, 3 the node cannot be reached,\n"
      "4 a difference, with `apply --dry-run` and `policy diff --exit-code`.");
  app.set_version_flag("--version", node::kVersion);
  AddGlobalOptions(app, session.options());
  AddVerbs(app, session);
  ApplyVocabulary(app);
}

}  // namespace

void InspectCommands(const std::function<void(CLI::App&)>& inspect) {
  std::stringstream unused;
  Session session({unused, unused, unused});
  CLI::App app;
  DefineCommands(app, session);
  inspect(app);
}

int RunCli(const std::vector<std::string>& arguments, const Streams& streams) {
  Session session(streams);
  CLI::App app;
  DefineCommands(app, session);
  if (arguments.empty()) {
    PrintDailyCommands(app, streams.err);
    return kUsage;
  }
  // Whoever reads a file or a pipe wants all of a text.
  CutCells(session.to_terminal());
  if (!AreUtf8(arguments, streams.err)) return kUsage;
  try {
    // CLI11 takes them from the end.
    std::vector<std::string> reversed(arguments.rbegin(), arguments.rend());
    app.parse(std::move(reversed));
    // May find more that is wrong with the arguments.
    return session.Run(app.count("--socket") + app.count("--context") > 0);
  } catch (const CLI::ParseError& error) {
    // CLI11 only says that something is missing or surplus, also when it is misspelt.
    const bool may_be_misspelt = error.get_name() == "RequiredError" ||
                                 (error.get_exit_code() != 0 && app.remaining_size(true) > 0);
    if (const std::string problem = UnknownWordText(app, arguments);
        may_be_misspelt && !problem.empty()) {
      streams.err << problem << "\nRun with --help for more information.\n";
      return kUsage;
    }
    return app.exit(error, streams.out, streams.err) == 0 ? kDone : kUsage;
  } catch (const std::bad_alloc&) {
    session.Fail("out of memory; split the input, or use a machine with more memory");
    return kFailed;
  }
}

}  // namespace holdfast::cli
