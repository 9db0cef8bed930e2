// `holdfast apply`: makes a cluster match one file. ops/cli/apply plans the changes.
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <span>
#include <tuple>

#include "base/clock.h"
#include "base/saved_text.h"
#include "base/text.h"
#include "ops/cli/apply/apply_plan.h"
#include "ops/cli/commands/cluster_renew_certificates.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/commands/export.h"
#include "ops/cli/commands/ssh_options.h"
#include "ops/cli/core/confirmation.h"
#include "ops/cli/core/members.h"
#include "ops/cli/core/read_secret.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/output/where_text.h"
#include "ops/cli/provision/member_changes.h"
#include "ops/cli/remote/remote_node.h"
#include "ops/cli/remote/restart_lease.h"
#include "proto/accounts.grpc.pb.h"
#include "proto/acme.grpc.pb.h"
#include "proto/dkim.grpc.pb.h"
#include "proto/members.grpc.pb.h"
#include "proto/secrets.grpc.pb.h"
#include "proto/users.grpc.pb.h"
#include "proto/webhook.grpc.pb.h"

namespace holdfast::cli {
namespace {

constexpr size_t kOmittedCharactersMax = 500;

// One for each kind of ApplyStep::Request.
constexpr std::tuple kApplyMethods = {
    &admin::Admin::Stub::PolicyApply,      &admin::Secrets::Stub::SecretSet,
    &admin::Secrets::Stub::SecretRemove,   &admin::Users::Stub::UserAdd,
    &admin::Users::Stub::UserChange,       &admin::Users::Stub::UserPassword,
    &admin::Users::Stub::UserRemove,       &admin::Dkim::Stub::DkimAdd,
    &admin::Dkim::Stub::DkimRemove,        &admin::Acme::Stub::AcmeEnable,
    &admin::Acme::Stub::AcmeDisable,       &admin::Webhooks::Stub::WebhookAdd,
    &admin::Webhooks::Stub::WebhookUpdate, &admin::Webhooks::Stub::WebhookChange,
    &admin::Accounts::Stub::AccountAdd,    &admin::Accounts::Stub::AccountChange,
    &admin::Accounts::Stub::AccountRemove};
static_assert(std::tuple_size_v<decltype(kApplyMethods)> ==
              std::variant_size_v<ApplyStep::Request>);

absl::StatusOr<std::string> ReadReferencedSecret(const std::filesystem::path& cluster_file,
                                                 const config::SecretReference& reference) {
  if (reference.has_env()) {
    if (const char* const value = std::getenv(reference.env().c_str())) return TrimSecret(value);
    return MakeStatus(absl::StatusCode::kNotFound, "the variable {} is not set", reference.env());
  }
  const std::string path = cluster_file.parent_path() / reference.file();
  const node::FileText file = node::ReadWholeFile(path);
  if (!file.problems.empty()) return absl::NotFoundError(file.problems.front().ToString(path));
  HOLDFAST_ASSIGN_OR_RETURN(const std::string text,
                            SavedTextOf(path, file.text, SavedFormat::kPlain));
  return TrimSecret(text);
}

std::string ChangeLines(const std::string& title, const admin::ApplyChange& change) {
  std::string lines = Shown(title) + '\n';
  for (const std::string& line : change.details()) lines += format("  {}\n", Shown(line));
  return lines;
}

bool RemovesFromMember(const MemberStep& step) {
  const auto is_removal = [](const std::string& line) { return line.starts_with("- "); };
  const auto is_dropped = [&step](const std::string& address) {
    return !std::ranges::contains(step.after.source_addresses(), address);
  };
  return std::ranges::any_of(step.change.details(), is_removal) ||
         std::ranges::any_of(step.before.source_addresses(), is_dropped);
}

// New ports may need the policy, and users and ACME need the ports.
bool PrecedesMembers(const ApplyStep& step) {
  return std::holds_alternative<admin::SecretSetRequest>(step.request) ||
         std::holds_alternative<admin::PolicyApplyRequest>(step.request);
}

// Whether a new run may succeed although nobody has corrected anything.
bool IsPassingFailure(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
         absl::IsCancelled(status) || absl::IsAlreadyExists(status);
}

struct ApplyArguments {
  std::string file;
  bool dry_run = false;
  bool adopt = false;
  bool asks = false;
  bool warns = false;  // Of removals, instead of the question.
  ApplyOptions options;
  NodeRenewalRequest renewal;
};

// Methods that return false have printed why.
class ApplyRun {
 public:
  ApplyRun(Session& session, const ApplyArguments& arguments)
      : session_(session), arguments_(arguments) {}

  void Run() {
    const bool done = ReadAndApply();
    if (session_.json()) session_.PrintJson(report_);
    if (!done) return;
    if (!session_.json()) PrintSummary();
    if (arguments_.dry_run ? Differs() : !report_.different_secrets().empty())
      session_.ReportDifference();
    if (!arguments_.dry_run && !report_.overrides().empty())
      session_.Fail("the file is not in effect, because node files override it; see --adopt");
  }

 private:
  bool Differs() const {
    return report_.changed() || !report_.membership_commands().empty() ||
           !report_.overrides().empty() || !report_.different_secrets().empty();
  }

  // The lock is free while the question waits, so the plan is made again afterwards.
  bool ReadAndApply() {
    std::string bytes;
    if (!session_.ReadBytes(arguments_.file, &bytes)) return false;
    const ClusterFile file(bytes);
    while (LockAndApply(file)) {
      if (unconfirmed_.empty()) return true;
      session_.out() << (confirmed_.empty() ? "" : "the cluster has changed meanwhile\n")
                     << unconfirmed_;
      if (!Confirm(session_, "Apply this plan", "It removes or replaces settings.")) return false;
      confirmed_ = std::exchange(unconfirmed_, "");
    }
    return false;
  }

  bool NeedsConfirmation(const ApplyPlan& plan, const MemberPlan& members) {
    if (!arguments_.asks || (std::ranges::none_of(plan.steps, &ApplyStep::removes) &&
                             std::ranges::none_of(members.steps, RemovesFromMember)))
      return false;
    std::string text;
    for (const ApplyStep& step : plan.steps) text += ChangeLines(step.place.text, step.change);
    for (const MemberStep& step : members.steps) text += ChangeLines(step.place.text, step.change);
    if (text != confirmed_) unconfirmed_ = text;
    return text != confirmed_;
  }

  // Whole objects are removed only with --prune, which needs no warning.
  void WarnOfRemovals(const ApplyPlan& plan, const MemberPlan& members) {
    std::vector<std::string> titles;
    for (const ApplyStep& step : plan.steps) {
      if (step.removes && step.change.action() != "remove") titles.push_back(step.place.text);
    }
    for (const MemberStep& step : members.steps) {
      if (RemovesFromMember(step)) titles.push_back(step.place.text);
    }
    if (titles.empty()) return;
    session_.err() << format(
        "warning: these steps remove or replace settings: {}. To keep the others when you add one, "
        "edit the output of `holdfast export`\n",
        Shown(format("{}", fmt::join(titles, ", ")), kOmittedCharactersMax));
  }

  // Each is read once, because it may be a pipe.
  absl::StatusOr<std::string> SecretAt(const config::SecretReference& reference) {
    const auto [entry, is_new] = secrets_.try_emplace(reference.SerializeAsString());
    if (is_new) entry->second = ReadReferencedSecret(arguments_.file, reference);
    if (entry->second.ok() && entry->second->empty()) return absl::NotFoundError("it is empty");
    return entry->second;
  }

  absl::StatusOr<bool> IsStored(const admin::SecretCompareRequest& request) {
    // Otherwise each further secret would wait for its own timeout.
    if (absl::IsDeadlineExceeded(compared_)) return compared_;
    admin::SecretCompareResponse response;
    compared_ = Ask(&admin::Secrets::Stub::SecretCompare, request, &response);
    HOLDFAST_RETURN_IF_ERROR(compared_);
    return response.same();
  }

  // Changes nothing if it sets `unconfirmed_`.
  bool LockAndApply(const ClusterFile& file) {
    ClusterState state;
    if (!IsValid(file.problems()) || !ReadMembership(session_, &state)) return false;
    RestartLease lease(LockCallsOf(session_));
    if (!arguments_.dry_run && !session_.Check(lease.Acquire().status())) return false;
    admin::PolicyDiffResponse diff;
    // The members are read again, because the previous holder of the lock may have changed them.
    if (!AwaitReports(file, state) || !ReadClusterObjects(session_, &state) ||
        !ReadMembers(session_, &state.cluster, &state.members) || !ComparePolicy(file, &diff))
      return false;
    ApplyOptions options = arguments_.options;
    options.read_secret = std::bind_front(&ApplyRun::SecretAt, this);
    options.is_stored = std::bind_front(&ApplyRun::IsStored, this);
    ApplyPlan plan = PlanApply(file, state, diff, options);
    MemberPlan members =
        PlanMemberSettings(file, state, arguments_.adopt, arguments_.options.force);
    if (!arguments_.options.force) CheckPeerAddressesDiffer(state, members);
    plan.problems.insert(plan.problems.end(), members.problems.begin(), members.problems.end());
    if (!IsValid(plan.problems) || (!arguments_.dry_run && !PrepareMembers(members))) return false;
    if (NeedsConfirmation(plan, members)) return true;
    if (arguments_.warns) WarnOfRemovals(plan, members);
    for (const std::string& one : plan.uncompared_secrets) {
      report_.add_uncompared_secrets(Shown(one));
      session_.err() << format("note: not compared: {}\n", Shown(one));
    }
    for (const std::string& one : plan.different_secrets) report_.add_different_secrets(one);
    for (const std::string& one : plan.omitted) report_.add_omitted(one);
    for (const std::string& one : plan.membership_commands) report_.add_membership_commands(one);
    const auto rest = std::ranges::find_if_not(plan.steps, PrecedesMembers);
    return ChangeObjects({plan.steps.begin(), rest}, lease) && ChangeMembers(members, lease) &&
           ChangeObjects({rest, plan.steps.end()}, lease);
  }

  bool ChangeObjects(std::span<ApplyStep> steps, RestartLease& lease) {
    for (ApplyStep& step : steps) {
      if (!arguments_.dry_run && !Succeeded(Execute(step, lease), step.place)) return false;
      Record(step.place.text, step.change);
    }
    return true;
  }

  bool AwaitReports(const ClusterFile& file, const ClusterState& state) {
    const MemberPlan plan =
        PlanMemberSettings(file, state, arguments_.adopt, arguments_.options.force);
    return arguments_.dry_run || plan.unreported.empty() || !plan.problems.empty() ||
           session_.Check(AwaitMemberReports(session_));
  }

  bool Succeeded(const absl::Status& status, const node::ConfigProblem& place) {
    return session_.Check(status) || StopAt(place, IsPassingFailure(status));
  }

  bool StopAt(node::ConfigProblem place, bool may_pass) {
    place.text =
        format("stopped at `{}`, after {}; {}", place.text, ChangeCount(),
               may_pass ? "run the command again to continue" : "correct this error to continue");
    PrintProblem(place);
    return false;
  }

  void Record(const std::string& title, const admin::ApplyChange& change) {
    report_.set_changed(true);
    *report_.add_changes() = change;
    if (!session_.json()) session_.out() << ChangeLines(title, change) << std::flush;
  }

  bool PrepareMembers(const MemberPlan& plan) {
    for (const MemberStep& step : plan.steps) {
      if (step.certificate_hosts.empty() || !arguments_.renewal.authority.empty()) continue;
      return IsValid({{step.place.line, step.place.column,
                       "a new name or peer address must be added to the node's certificate over "
                       "ssh; add --ca DIR"}});
    }
    const absl::Status checked = CheckMemberPlan(session_, plan);
    return checked.ok() || IsValid({{0, 0, std::string(Message(checked))}});
  }

  bool ChangeMembers(const MemberPlan& plan, const RestartLease& lease) {
    for (const std::string& one : plan.overrides) report_.add_overrides(one);
    for (const std::string& one : plan.notes) session_.err() << "note: " << Shown(one) << '\n';
    for (const std::string& one : plan.unreported) {
      session_.err() << format(
          "note: {} is skipped, because it has not reported its services yet\n", Shown(one));
    }
    const std::string& reason = arguments_.options.reason;
    for (const MemberStep& step : plan.steps) {
      if (!arguments_.dry_run) {
        if (!AddCertificateHosts(session_, arguments_.renewal, step.after.node_id(),
                                 step.certificate_hosts))
          return StopAt(step.place, /*may_pass=*/false);
        const absl::Status changed = ChangeMember(session_, step, lease, reason);
        if (!Succeeded(Annotate(changed, step.change.name()), step.place)) return false;
      }
      Record(step.place.text, step.change);
    }
    if (!plan.services) return true;
    admin::MemberSetRequest request;
    request.set_services(*plan.services);
    request.set_reason(reason);
    admin::MemberSetResponse response;
    if (!arguments_.dry_run && !session_.Call(&admin::Members::Stub::MemberSet, request, &response))
      return false;
    admin::ApplyChange change;
    change.set_action("change");
    change.set_kind("services");
    Record("change services of new nodes", change);
    return true;
  }

  bool ComparePolicy(const ClusterFile& file, admin::PolicyDiffResponse* diff) {
    if (!file.content().has_policy()) return true;
    admin::PolicyDiffRequest request;
    request.set_policy_text(file.policy_in_place());
    if (!session_.Call(&admin::Admin::Stub::PolicyDiff, request, diff)) return false;
    if (confirmed_.empty()) PrintProblems(diff->warnings(), arguments_.file, "warning: ", session_);
    return true;
  }

  void PrintProblem(const node::ConfigProblem& problem) {
    const std::string line = Shown(problem.ToString(arguments_.file));
    report_.add_problems(line);
    session_.err() << line << '\n';
  }

  bool IsValid(std::vector<node::ConfigProblem> problems) {
    if (problems.empty()) return true;
    std::ranges::stable_sort(problems, {}, &node::ConfigProblem::line);
    for (const node::ConfigProblem& problem : problems) PrintProblem(problem);
    session_.Fail(format("{}; nothing was changed", CountOf(problems.size(), "error")));
    return false;
  }

  template <typename Service, typename Request, typename Response>
  absl::Status Ask(Session::Method<Service, Request, Response> method, const Request& request,
                   Response* response) {
    session_.RenewDefaultTimeout();
    return FromGrpc(session_.Ask(method, request, response));
  }

  absl::Status Execute(ApplyStep& step, RestartLease& lease) {
    HOLDFAST_RETURN_IF_ERROR(lease.Renew());
    absl::Status status;
    std::apply([&](auto... method) { (status.Update(CallIfItsMethod(method, step)), ...); },
               kApplyMethods);
    return absl::IsDeadlineExceeded(status) ? Annotate(status, "the outcome is unknown") : status;
  }

  template <typename Service, typename Request, typename Response>
  absl::Status CallIfItsMethod(Session::Method<Service, Request, Response> method,
                               ApplyStep& step) {
    const Request* const request = std::get_if<Request>(&step.request);
    if (request == nullptr) return absl::OkStatus();
    Response response;
    HOLDFAST_RETURN_IF_ERROR(Ask(method, *request, &response));
    return Finish(response, step);
  }

  absl::Status Finish(const google::protobuf::Message&, ApplyStep&) { return absl::OkStatus(); }

  absl::Status Finish(const admin::PolicyApplyResponse& response, ApplyStep&) {
    for (const admin::PolicyProblem& problem : response.problems()) session_.Fail(problem.text());
    return response.problems().empty() ? absl::OkStatus()
                                       : absl::InvalidArgumentError("the policy was refused");
  }

  absl::Status Finish(const admin::UserAddResponse& response, ApplyStep& step) {
    for (const std::string& text : response.warnings()) step.change.add_details("note: " + text);
    return absl::OkStatus();
  }

  absl::Status Finish(const admin::DkimAddResponse& response, ApplyStep& step) {
    for (const admin::DkimRecord& record : response.key().records()) {
      step.change.add_details(
          format("publish: {}. IN {} {}", record.name(), record.type(), record.zone_value()));
    }
    return absl::OkStatus();
  }

  // While ACME is off, the API hides the shared names, so no plan can know them.
  absl::Status Finish(admin::AcmeStatusResponse response, ApplyStep& step) {
    const auto* const enable = std::get_if<admin::AcmeEnableRequest>(&step.request);
    if (enable == nullptr) return absl::OkStatus();
    for (const std::string& text : response.warnings()) step.change.add_details("note: " + text);
    admin::AcmeDisableRequest surplus;
    surplus.set_reason(enable->reason());
    for (const admin::AcmeName& one : response.names()) {
      if (one.node_id() == 0 && !std::ranges::contains(enable->names(), one.name())) {
        surplus.add_names(one.name());
      }
    }
    if (surplus.names().empty()) return absl::OkStatus();
    return Ask(&admin::Acme::Stub::AcmeDisable, surplus, &response);
  }

  std::string ChangeCount() const {
    return CountOf(static_cast<uint64_t>(report_.changes_size()), "change");
  }

  void PrintSummary() {
    if (report_.changed()) {
      session_.out() << ChangeCount() << (arguments_.dry_run ? " would be made\n" : " made\n");
      if (!arguments_.dry_run) session_.TellWhere();
    } else if (!Differs()) {
      session_.out() << (report_.uncompared_secrets().empty()
                             ? "no difference\n"
                             : "no difference in what could be compared\n");
    }
    if (!report_.different_secrets().empty()) {
      session_.out() << format(
          "these secrets differ, and the old values stay in effect without --set-secrets:\n  {}\n",
          fmt::join(report_.different_secrets(), "\n  "));
    }
    if (!report_.overrides().empty()) {
      session_.out()
          << "not in effect, because node files override it; --adopt lets this file decide:\n";
      for (const std::string& one : report_.overrides())
        session_.out() << "  " << Shown(one) << '\n';
    }
    if (!report_.membership_commands().empty()) {
      session_.out() << format("the membership differs; to change it, run:\n  {}\n",
                               fmt::join(report_.membership_commands(), "\n  "));
    }
    if (report_.omitted().empty()) return;
    session_.err() << "note: not in the file, and kept without --prune: "
                   << Shown(format("{}", fmt::join(report_.omitted(), ", ")), kOmittedCharactersMax)
                   << '\n';
  }

  Session& session_;
  const ApplyArguments& arguments_;
  admin::ApplyReport report_;
  std::map<std::string, absl::StatusOr<std::string>> secrets_;
  absl::Status compared_;  // Of the last comparison.
  // Plans, as they are shown.
  std::string confirmed_;
  std::string unconfirmed_;
};

}  // namespace

void AddClusterApply(CLI::App& app, Session& session) {
  CLI::App* const verb = app.add_subcommand("apply", "Make the cluster match a cluster file");
  const auto arguments = std::make_shared<ApplyArguments>();
  ApplyOptions& options = arguments->options;
  verb->add_option("FILE", arguments->file, "see `holdfast export`; - for standard input")
      ->required();
  verb->add_flag("--dry-run", arguments->dry_run,
                 "only print the difference, and exit with 4 if there is one");
  verb->add_flag("--prune", options.prune,
                 "remove what the file omits; it must end with `complete: true`");
  verb->add_flag("--set-secrets", options.set_secrets,
                 "replace the passwords and secrets that differ, instead of exiting with 4");
  verb->add_flag("--force", options.force,
                 "accept an empty or incomplete file, an empty policy, a shared peer address, and "
                 "the removal of signing "
                 "DKIM keys or of the last operator");
  verb->add_flag("--adopt", arguments->adopt,
                 "let the file's services replace those that are now in the node files");
  CLI::Option* const authority =
      verb->add_option("--ca", arguments->renewal.authority,
                       "directory of the cluster CA, to add a member's new name or address to its "
                       "certificate over ssh");
  verb->add_option("--config", arguments->renewal.config, "node file on that machine")
      ->capture_default_str()
      ->needs(authority);
  AddSshOptions(verb, &arguments->renewal.ssh, authority);
  verb->add_option("--reason", options.reason, "recorded in the audit log");
  AddYesFlag(verb);
  verb->footer(
      "The file has the policy, secrets, users, DKIM domains, ACME, webhooks and administrators.\n"
      "It also has the services and the members' names; changing those restarts one node at a "
      "time.\n"
      "It is checked before the first change. Changes of membership are printed as commands.\n"
      "Each block replaces all of its settings, so start from the output of `holdfast export`.\n"
      "On a terminal it asks before it removes anything. If it is interrupted, run it again.\n"
      "`holdfast policy check` checks the file without a cluster.\n"
      "Examples:\n"
      "  holdfast export > cluster.textproto    # then edit it\n"
      "  holdfast apply cluster.textproto --dry-run\n"
      "  holdfast apply cluster.textproto --prune --reason \"ticket 4711\"");
  session.OnRun(verb, [&session, arguments, verb] {
    arguments->options.now = SystemClock().Now();
    arguments->asks = !arguments->dry_run && ShouldAskAbout(session, *verb, arguments->file);
    arguments->warns = !arguments->dry_run && !arguments->asks && verb->count("--yes") == 0;
    ApplyRun(session, *arguments).Run();
  });
}

}  // namespace holdfast::cli
