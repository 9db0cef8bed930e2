// `holdfast policy ...`: what the cluster does with mail.
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <istream>
#include <ostream>
#include <utility>

#include "base/clock.h"
#include "base/text.h"
#include "base/written_text.h"
#include "node/common/new_file.h"
#include "node/config/config_reader.h"
#include "ops/cli/apply/member_plan.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/confirmation.h"
#include "ops/cli/core/policy_changes.h"
#include "ops/cli/core/session.h"
#include "ops/cli/formats/config_settings.h"
#include "ops/cli/formats/size_units.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/setup/run_program.h"

namespace holdfast::cli {
namespace {

using Stub = admin::Admin::Stub;
using Problems = google::protobuf::RepeatedPtrField<admin::PolicyProblem>;

// How many versions are searched for the one that a file was copied from.
constexpr uint32_t kBaseVersionsMax = 20;

template <typename Problem>
void AddPolicyProblems(const std::vector<Problem>& problems, Problems* out) {
  for (const Problem& problem : problems) {
    admin::PolicyProblem& one = *out->Add();
    one.set_line(static_cast<uint32_t>(problem.line));
    one.set_column(static_cast<uint32_t>(problem.column));
    one.set_text(problem.text);
  }
}

// Warnings are shown, too. False when there are mistakes.
template <typename Response>
bool NoProblems(const Response& response, const std::string& file, Session& session) {
  const Problems& problems = response.problems();
  PrintProblems(problems, file, "", session);
  PrintProblems(response.warnings(), file, "warning: ", session);
  if (problems.empty()) return true;
  session.Fail(
      format("{} in the policy", CountOf(static_cast<uint64_t>(problems.size()), "error")));
  return false;
}

// As the node takes it, whatever program saved it. False when that can't be, with the answer that a
// node would have given.
template <typename Response>
bool ReadPolicyFile(const std::string& file, Session& session, std::string* text) {
  std::string bytes;
  if (!session.ReadBytes(file, &bytes)) return false;
  const WrittenText written = ReadWrittenText(bytes);
  *text = ConvertSizeUnits(written.text);
  if (written.problems.empty()) return true;
  Response response;
  AddPolicyProblems(written.problems, response.mutable_problems());
  if (session.json()) session.PrintJson(response);
  return NoProblems(response, file, session);
}

admin::PolicyCheckResponse CheckOffline(const std::string& text) {
  node::PolicyReadOptions options;
  options.now = SystemClock().Now();
  const auto policy = node::ReadPolicy(text, options);
  admin::PolicyCheckResponse response;
  AddPolicyProblems(policy.problems, response.mutable_problems());
  AddPolicyProblems(policy.warnings, response.mutable_warnings());
  return response;
}

admin::PolicyCheckResponse CheckClusterFile(const std::string& text) {
  const ClusterFile file(text);
  admin::PolicyCheckResponse response = CheckOffline(file.policy_in_place());
  AddPolicyProblems(file.problems(), response.mutable_problems());
  if (!file.problems().empty()) return response;
  AddPolicyProblems(ServiceProblems(file), response.mutable_problems());
  return response;
}

void AddCheck(CLI::App* policy, Session& session) {
  CLI::App* const verb =
      policy->add_subcommand("check", "Check a policy or cluster file for errors");
  const auto file = std::make_shared<std::string>();
  const auto offline = std::make_shared<bool>(false);
  verb->add_option("FILE", *file, "policy or cluster file; - for standard input")->required();
  verb->add_flag("--offline", *offline,
                 "check without a node; the default if no node is specified and none runs here");
  verb->footer(
      "An offline check omits what depends on the cluster: secrets, feature level and listeners.\n"
      "A cluster file is always checked offline.\n"
      "Examples:\n"
      "  holdfast policy check policy.textproto\n"
      "  holdfast policy check policy.textproto --offline");
  session.OnRun(verb, [&session, file, offline] {
    admin::PolicyCheckRequest request;
    admin::PolicyCheckResponse response;
    if (!ReadPolicyFile<admin::PolicyCheckResponse>(*file, session,
                                                    request.mutable_policy_text())) {
      return;
    }
    if (IsClusterFile(request.policy_text())) {
      response = CheckClusterFile(request.policy_text());
      if (!*offline)
        session.err() << "note: `holdfast apply --dry-run` also checks the secrets, and what "
                         "depends on the cluster\n";
    } else if (*offline || (!session.node_is_named() && session.NoNodeRuns())) {
      response = CheckOffline(request.policy_text());
      if (!*offline) {
        session.err() << "note: no node is reachable, so secrets, feature level and listeners were "
                         "not checked\n";
      }
    } else if (!session.Call(&Stub::PolicyCheck, request, &response)) {
      return;
    }
    if (session.json()) session.PrintJson(response);
    if (NoProblems(response, *file, session) && !session.json()) {
      session.out() << *file << ": no errors\n";
    }
  });
}

void AddDiff(CLI::App* policy, Session& session) {
  CLI::App* const verb = policy->add_subcommand(
      "diff", "Show what a policy file would change, or compare two versions");
  const auto file = std::make_shared<std::string>();
  const auto from = std::make_shared<uint64_t>(0);
  const auto to = std::make_shared<uint64_t>(0);
  CLI::Option* const file_option =
      verb->add_option("FILE", *file, "policy file; - for standard input");
  verb->add_option("--from-version,--from", *from,
                   "version to compare with; default: the current one");
  verb->add_option("--to-version,--to", *to, "compare this version instead of a file")
      ->excludes(file_option);
  verb->add_flag("--exit-code")->description("exit with 4 if there is a difference");
  verb->footer(
      "Examples:\n  holdfast policy diff policy.textproto\n  holdfast policy diff --from-version 3 "
      "--to-version 4");
  session.OnRun(verb, [&session, file, from, to, verb] {
    if (file->empty() && *to == 0 && *from == 0) {
      throw CLI::ValidationError(
          "FILE", "specify a file, or versions with --from-version and --to-version");
    }
    admin::PolicyDiffRequest request;
    admin::PolicyDiffResponse response;
    request.set_from_version(*from);
    request.set_to_version(*to);
    if (!file->empty() &&
        !ReadPolicyFile<admin::PolicyDiffResponse>(*file, session, request.mutable_policy_text())) {
      return;
    }
    if (!session.Call(&Stub::PolicyDiff, request, &response)) return;
    if (session.json()) session.PrintJson(response);
    if (!NoProblems(response, *file, session)) return;
    if (verb->count("--exit-code") > 0 && !response.diff().empty()) session.ReportDifference();
    if (session.json()) return;
    session.out() << (response.diff().empty() ? "no difference\n" : response.diff());
  });
}

// Empty if the node does not have that version.
std::string PolicyTextOf(Session& session, uint64_t version) {
  admin::PolicyShowRequest request;
  request.set_version(version);
  admin::PolicyShowResponse response;
  return session.Ask(&Stub::PolicyShow, request, &response).ok() ? response.policy_text() : "";
}

// Whether `wanted` drops a route or most of the policy, as a fragment does. Smaller removals from a
// file are usually edits of a fresh copy.
bool MayBeFragment(const ConfigSettings& current, const ConfigSettings& wanted) {
  const ConfigSettings lost = SettingsWithout(current, wanted);
  const auto is_route = [](const ConfigSetting& one) {
    return one.block.starts_with("routes {") && one.field.empty();
  };
  return 2 * lost.size() > current.size() || std::ranges::any_of(lost, is_route);
}

// Asks before a fragment replaces the policy or a stale file reverts newer changes, and pins the
// version that was compared. A file does not record which version it was copied from, so the most
// similar one is assumed. False: do not apply.
bool ConfirmReplacement(Session& session, const std::string& file,
                        admin::PolicyApplyRequest* request) {
  const std::optional<ConfigSettings> wanted = PolicySettingsOf(request->policy_text());
  if (!wanted) return true;  // The node reports the syntax error.
  admin::PolicyHistoryRequest recent;
  recent.set_versions_max(kBaseVersionsMax);
  admin::PolicyHistoryResponse history;  // Newest first.
  if (!session.Call(&Stub::PolicyHistory, recent, &history)) return false;
  ConfigSettings current;
  int base = 0;
  size_t distance_min = SIZE_MAX;
  for (int i = 0; i < history.versions_size(); ++i) {
    const ConfigSettings settings =
        PolicySettingsOf(PolicyTextOf(session, history.versions(i).version()))
            .value_or(ConfigSettings());
    if (i == 0) current = settings;
    if (const size_t distance = SettingsDistance(settings, *wanted); distance < distance_min) {
      distance_min = distance;
      base = i;
    }
  }
  const ConfigSettings lost = SettingsWithout(current, *wanted);
  const bool is_piped = IsStandardInput(file);
  if (is_piped ? lost.empty() : base == 0 && !MayBeFragment(current, *wanted)) return true;
  if (is_piped || base == 0) {
    session.out() << format(
        "{} replaces the whole policy. To add a setting, use `holdfast policy edit`.\n",
        is_piped ? "The input" : file);
  } else {
    session.out() << format(
        "{} appears to be based on version {}. Unlike `holdfast policy edit`, it may revert these "
        "later changes:\n",
        file, history.versions(base).version());
    for (int i = base - 1; i >= 0; --i) {
      const admin::PolicyVersion& later = history.versions(i);
      session.out() << format("  version {}, {}, by {}{}{}\n", later.version(),
                              TimeText(later.applied()), Shown(later.actor()),
                              later.comment().empty() ? "" : ": ", Shown(later.comment()));
    }
  }
  PrintSettings(session.out(), "It removes or changes:", lost);
  PrintSettings(session.out(), "It adds:", SettingsWithout(*wanted, current));
  request->set_expected_version(history.versions(0).version());
  return Confirm(session, "Apply it anyway", "It takes effect at once.");
}

// Used by apply, edit and rollback. False: no new version was stored.
bool Apply(Session& session, const admin::PolicyApplyRequest& request, const std::string& file,
           std::string_view removals = "note") {
  admin::PolicyApplyResponse response;
  if (!session.Call(&Stub::PolicyApply, request, &response)) return false;
  if (session.json()) session.PrintJson(response);
  if (!NoProblems(response, file, session)) return false;
  if (!session.json()) {
    session.out() << (response.unchanged()
                          ? format("the policy is the same as version {}; nothing was changed\n",
                                   response.version())
                          : format("version {} applied\n", response.version()));
  }
  if (response.unchanged()) return false;
  if (response.version() > 1) {
    NoteRemovedSettings(session, PolicyTextOf(session, response.version() - 1),
                        request.policy_text(), removals);
  }
  session.TellWhere();
  return true;
}

// On a terminal, a policy with errors can be edited again. False: it failed.
bool RunPolicyEditor(Session& session, const std::string& file, std::string* text) {
  while (true) {
    // The variables may contain options and quotes.
    const char* const script = R"(eval "${VISUAL:-${EDITOR:-vi}}" '"$1"')";
    if (!RunProgram({"sh", "-c", script, "sh", file}, ProgramOutput::kPassedThrough).ok()) {
      session.Fail("not applied: the editor failed; VISUAL or EDITOR selects it");
      return false;
    }
    session.AllowSeconds(session.options().timeout_seconds);
    session.Disconnect();  // The node may have stopped meanwhile.
    if (!ReadPolicyFile<admin::PolicyApplyResponse>(file, session, text)) return false;
    if (!session.from_terminal()) return true;
    admin::PolicyCheckRequest check;
    check.set_policy_text(*text);
    admin::PolicyCheckResponse checked;
    if (!session.Call(&Stub::PolicyCheck, check, &checked)) return false;
    if (checked.problems().empty()) return true;
    PrintProblems(checked.problems(), file, "", session);
    session.err() << "Edit it again? [Y/n] " << std::flush;
    std::string answer;
    if (!std::getline(session.in(), answer) || answer.starts_with('n') || answer.starts_with('N')) {
      session.Fail("not applied");
      return false;
    }
  }
}

void EditPolicy(Session& session, admin::PolicyApplyRequest request) {
  admin::PolicyShowResponse current;
  if (!session.Call(&Stub::PolicyShow, admin::PolicyShowRequest(), &current)) return;
  request.set_expected_version(current.version().version());
  request.set_expect_default(request.expected_version() == 0);
  const char* const temporary = std::getenv("TMPDIR");
  std::string directory = format("{}/holdfast-XXXXXX", temporary == nullptr ? "/tmp" : temporary);
  if (mkdtemp(directory.data()) == nullptr) {
    return session.Fail(format("cannot create {}: {}", directory, std::strerror(errno)));
  }
  const std::string file = directory + "/policy.textproto";
  if (!session.Check(WriteNewFile(file, current.policy_text(), {}))) return;
  const bool edited = RunPolicyEditor(session, file, request.mutable_policy_text());
  if (edited && request.policy_text().find_first_not_of(" \t\r\n") == std::string::npos) {
    session.Fail("not applied: the file is empty");
  } else if (!edited ||
             (!Apply(session, request, file) && request.policy_text() != current.policy_text())) {
    session.err() << format("your changes are in {}\n", file);
    return;
  }
  unlink(file.c_str());
  rmdir(directory.c_str());
}

void AddPolicyEdit(CLI::App* policy, Session& session) {
  CLI::App* const verb = policy->add_subcommand("edit", "Edit the current policy and apply it");
  const auto request = std::make_shared<admin::PolicyApplyRequest>();
  verb->add_option("--reason,--comment", *request->mutable_comment(),
                   "reason for the change, recorded with the new version");
  verb->footer(
      "Runs $VISUAL, $EDITOR or vi. If the policy has errors or was changed meanwhile, nothing is\n"
      "applied and the edited file is kept. The same holds if only comments were changed.\n"
      "An empty file cancels the edit.\n"
      "Examples:\n  holdfast policy edit --reason \"new smarthost\"");
  session.OnRun(verb, [&session, request] { EditPolicy(session, *request); });
}

// A failed `policy show > FILE` leaves an empty file. False: do not apply.
bool CheckNotEmptied(Session& session, const std::string& file, std::string_view text) {
  const std::optional<ConfigSettings> wanted = PolicySettingsOf(text);
  if (!wanted || !wanted->empty()) return true;
  admin::PolicyShowResponse current;
  if (!session.Call(&Stub::PolicyShow, admin::PolicyShowRequest(), &current)) return false;
  const std::optional<ConfigSettings> present = PolicySettingsOf(current.policy_text());
  if (present && present->empty()) return true;
  session.Fail(format(
      "not applied: {} has no settings; to reset the whole policy to the defaults, use --force",
      file == "-" ? "the input" : file));
  return false;
}

void AddApply(CLI::App* policy, Session& session) {
  CLI::App* const verb =
      policy->add_subcommand("apply", "Apply a policy file to the whole cluster");
  const auto file = std::make_shared<std::string>();
  const auto request = std::make_shared<admin::PolicyApplyRequest>();
  verb->add_option("FILE", *file, "policy file; - for standard input")->required();
  verb->add_option("--reason,--comment", *request->mutable_comment(),
                   "reason for the change, recorded with the new version");
  verb->add_option_function<uint64_t>(
      "--expected-version",
      [request](const uint64_t& version) { request->set_expected_version(version); },
      "refuse if this version is no longer the current one");
  verb->add_flag("--force")->description("apply a file without settings, which resets the policy");
  AddYesFlag(verb);
  verb->footer(
      "The file replaces the whole policy, and removed settings are listed. To add a setting, use\n"
      "`holdfast policy edit`. On a terminal it asks if a file lacks recent changes, a route or "
      "most\n"
      "settings, or standard input lacks any. Sizes such as \"50M\" are stored as numbers.\n"
      "Examples:\n"
      "  holdfast policy show > policy.textproto    # then edit it\n"
      "  holdfast policy apply policy.textproto --reason \"new smarthost\"\n"
      "  holdfast policy apply policy.textproto --expected-version 7");
  session.OnRun(verb, [&session, file, request, verb] {
    if (!ReadPolicyFile<admin::PolicyApplyResponse>(*file, session,
                                                    request->mutable_policy_text())) {
      return;
    }
    if (verb->count("--force") == 0 && !CheckNotEmptied(session, *file, request->policy_text()))
      return;
    const bool is_meant = verb->count("--yes") > 0 || request->expected_version() != 0;
    const bool may_ask = !is_meant && ShouldAskAbout(session, *verb, *file);
    if (!may_ask || ConfirmReplacement(session, *file, request.get()))
      Apply(session, *request, *file, is_meant || may_ask ? "note" : "warning");
  });
}

void AddPolicyShow(CLI::App* policy, Session& session) {
  CLI::App* const verb = policy->add_subcommand("show", "Print the policy, including its comments");
  const auto request = std::make_shared<admin::PolicyShowRequest>();
  verb->add_option_function<uint64_t>(
      "--policy-version,--version",
      [request](const uint64_t& version) { request->set_version(version); },
      "version to print; default: the current one");
  verb->footer(
      "Examples:\n  holdfast policy show\n  holdfast policy show --policy-version 3 > "
      "policy.textproto");
  session.OnRun(verb, [&session, request] {
    admin::PolicyShowResponse response;
    if (!session.Call(&Stub::PolicyShow, *request, &response)) return;
    if (session.json()) {
      session.PrintJson(response);
      return;
    }
    const std::string& text = response.policy_text();
    session.out() << text << (text.empty() || text.back() == '\n' ? "" : "\n");
    if (text.empty())
      session.err() << "no policy has been applied yet; the defaults are in effect\n";
  });
}

void AddHistory(CLI::App* policy, Session& session) {
  CLI::App* const verb =
      policy->add_subcommand("history", "List policy versions with author, time and comment");
  const auto request = std::make_shared<admin::PolicyHistoryRequest>();
  verb->add_option_function<uint32_t>(
          "--limit", [request](const uint32_t& limit) { request->set_versions_max(limit); },
          "maximum number of versions, newest first; default: 20")
      ->check(CLI::Range(1, 100));
  verb->footer("Examples:\n  holdfast policy history --limit 5");
  session.OnRun(verb, [&session, request] {
    admin::PolicyHistoryResponse response;
    if (!session.Call(&Stub::PolicyHistory, *request, &response)) return;
    if (session.json()) {
      session.PrintJson(response);
      return;
    }
    Table table({{"VERSION", Align::kRight}, {"APPLIED"}, {"BY"}, {"COMMENT"}});
    for (const admin::PolicyVersion& version : response.versions()) {
      table.AddRow({format("{}", version.version()), TimeText(version.applied()), version.actor(),
                    version.comment()});
    }
    table.Print(session.out());
  });
}

void AddRollback(CLI::App* policy, Session& session) {
  CLI::App* const verb =
      policy->add_subcommand("rollback", "Apply an earlier policy version again");
  const auto version = std::make_shared<uint64_t>(0);
  const auto comment = std::make_shared<std::string>();
  verb->add_option("VERSION", *version, "see `holdfast policy history`")
      ->required()
      ->check(CLI::PositiveNumber);
  verb->add_option("--reason,--comment", *comment,
                   "reason for the change, recorded with the new version");
  verb->footer("Examples:\n  holdfast policy rollback 3 --reason \"4 broke the smarthost\"");
  session.OnRun(verb, [&session, version, comment] {
    admin::PolicyShowRequest show;
    show.set_version(*version);
    admin::PolicyShowResponse earlier;
    admin::PolicyShowResponse current;
    if (!session.Call(&Stub::PolicyShow, show, &earlier)) return;
    if (!session.Call(&Stub::PolicyShow, admin::PolicyShowRequest(), &current)) return;
    admin::PolicyApplyRequest request;
    request.set_policy_text(earlier.policy_text());
    request.set_earlier(true);
    request.set_expected_version(current.version().version());
    request.set_expect_default(request.expected_version() == 0);
    request.set_comment(comment->empty() ? format("rollback to version {}", *version) : *comment);
    Apply(session, request, format("version {}", *version));
  });
}

}  // namespace

void PrintProblems(const Problems& problems, const std::string& file, std::string_view sort,
                   Session& session) {
  for (const admin::PolicyProblem& problem : problems) {
    const std::string place =
        problem.line() == 0 ? file : format("{}:{}:{}", file, problem.line(), problem.column());
    session.err() << format("{}: {}{}\n", place, sort, Shown(problem.text()));
  }
}

void AddPolicy(CLI::App& app, Session& session) {
  CLI::App* const policy =
      app.add_subcommand("policy", "Show, check and change the cluster's mail policy");
  policy->require_subcommand(1);
  policy->footer(
      "Examples:\n"
      "  holdfast policy edit\n"
      "  holdfast policy show > policy.textproto    # then edit it\n"
      "  holdfast policy check policy.textproto\n"
      "  holdfast policy diff policy.textproto\n"
      "  holdfast policy apply policy.textproto --reason \"new smarthost\"");
  AddCheck(policy, session);
  AddDiff(policy, session);
  AddApply(policy, session);
  AddPolicyEdit(policy, session);
  AddPolicyShow(policy, session);
  AddHistory(policy, session);
  AddRollback(policy, session);
  AddProviders(*policy, session);
}

}  // namespace holdfast::cli
