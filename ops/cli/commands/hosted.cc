// `holdfast hosted ...`: domains for which the cluster is a backup MX or an inbound gateway.
#include <CLI/CLI.hpp>
#include <map>
#include <memory>
#include <utility>

#include "base/text.h"
#include "node/lists/domain_list.h"
#include "node/lists/list_loss.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/commands/list_input.h"
#include "ops/cli/core/diagnosis.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"

namespace holdfast::cli {
namespace {

void AddHostedSettings(CLI::App* verb, admin::HostedDomain* settings, std::string_view scope) {
  verb->add_option("--primary", *settings->mutable_primary(),
                   format("server with the mailboxes{}: [mail.example.com], [192.0.2.1]:2525, "
                          "lmtp:[store.example]:24, mx for the domain's own MX hosts, or none if "
                          "it has only aliases",
                          scope));
  verb->add_option("--profile", *settings->mutable_profile(),
                   format("entry of the policy's domain_profiles{}; `default` and `backup` are "
                          "built in",
                          scope));
  verb->add_option("--contact", *settings->mutable_contact(),
                   format("address in another domain that is notified of outages{}", scope));
}

void PrintHostedNotes(Session& session, const admin::HostedChangeResponse& response) {
  for (const std::string& note : response.notes()) session.err() << "note: " << Shown(note) << '\n';
}

// On the error stream, so that the output and the exit code are those of the change.
void PrintReadiness(Session& session, const std::string& domain) {
  session.out() << std::flush;
  for (const admin::DomainReport& report : CheckReadiness(session, {domain})) {
    PrintDomainFindings(report.findings(), /*problems=*/false, session.err());
    if (report.verdict() == "ok") continue;
    session.err() << format("warning: {} {}; to check it again, run `holdfast domain check {}`\n",
                            Shown(report.domain()),
                            report.verdict() == "fail" ? "is not ready" : "may not be ready",
                            Shown(report.domain()));
  }
}

// Gives the settings that no option names their stored values. False: a failure was reported.
bool KeepUnnamedSettings(Session& session, const CLI::App& verb, admin::HostedDomain* settings) {
  const auto is_named = [&verb](const char* option) { return verb.count(option) > 0; };
  admin::HostedShowRequest request;
  request.set_domain(settings->domain());
  admin::HostedShowResponse response;
  const grpc::StatusCode code =
      session.Ask(&HostedStub::HostedShow, request, &response).error_code();
  const bool is_new =
      code == grpc::StatusCode::NOT_FOUND || code == grpc::StatusCode::INVALID_ARGUMENT;
  if (is_new && is_named("--primary")) return true;
  if (is_new) throw CLI::ValidationError("--primary", "required for a domain that is not hosted");
  // Ask() has printed nothing.
  if (code != grpc::StatusCode::OK && !session.Call(&HostedStub::HostedShow, request, &response))
    return false;
  const admin::HostedDomain& stored = response.state().settings();
  if (!is_named("--primary")) settings->set_primary(stored.primary());
  if (!is_named("--profile")) settings->set_profile(stored.profile());
  if (!is_named("--contact")) settings->set_contact(stored.contact());
  return true;
}

void AddHostedAdd(CLI::App* hosted, Session& session) {
  CLI::App* const verb =
      hosted->add_subcommand("add", "Accept mail for a domain and deliver it to its primary");
  const auto request = std::make_shared<admin::HostedAddRequest>();
  admin::HostedDomain* const settings = request->mutable_domain();
  verb->add_option("DOMAIN", *settings->mutable_domain(), "such as example.com")->required();
  AddHostedSettings(verb, settings, "");
  verb->add_flag_callback(
      "--force,--replace", [request] { request->set_replace(true); },
      "change a domain that is already hosted; other settings and its lists are kept");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  const auto no_check = std::make_shared<bool>(false);
  verb->add_flag("--no-check", *no_check,
                 "do not check the MX records, the MX ports and the primary");
  verb->footer(
      "A new domain needs --primary. Until it has a recipient list, the primary is asked about\n"
      "its recipients. `--contact ''` removes the contact.\n"
      "Afterwards the domain is checked as by `holdfast domain check`. A failure is only a "
      "warning.\n"
      "Examples:\n"
      "  holdfast hosted add example.com --primary '[mail.example.com]' --profile backup\n"
      "  holdfast hosted add example.com --contact it@example.org --force");
  session.OnChange(verb, [&session, verb, request, no_check] {
    if (!request->replace() && verb->count("--primary") == 0) throw CLI::RequiredError("--primary");
    if (!KeepUnnamedSettings(session, *verb, request->mutable_domain())) return;
    admin::HostedChangeResponse response;
    if (!session.Call(&HostedStub::HostedAdd, *request, &response)) return;
    if (ReportListChange(session, response)) {
      PrintHostedNotes(session, response);
      session.out() << format("{} {}\n", Shown(request->domain().domain()),
                              response.added() > 0     ? "was added"
                              : response.changed() > 0 ? "was changed"
                                                       : "is unchanged");
    }
    if (!*no_check) PrintReadiness(session, request->domain().domain());
  });
}

void AddHostedRemove(CLI::App* hosted, Session& session) {
  CLI::App* const verb =
      hosted->add_subcommand("remove", "Remove domains, with their recipients and aliases");
  const auto request = std::make_shared<admin::HostedRemoveRequest>();
  const auto domains = std::make_shared<std::vector<std::string>>();
  verb->add_option("DOMAIN", *domains, "see `holdfast hosted list`")->required();
  verb->add_flag_callback(
      "--force", [request] { request->set_force(true); },
      "remove a domain although mail for it is queued");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer("Examples:\n  holdfast hosted remove example.com --reason \"contract ended\"");
  session.OnChange(verb, [&session, request, domains] {
    request->mutable_domains()->Add(domains->begin(), domains->end());
    admin::HostedChangeResponse response;
    if (!session.Call(&HostedStub::HostedRemove, *request, &response)) return;
    if (!ReportListChange(session, response)) return;
    session.out() << format("{} removed\n", CountOf(response.removed(), "domain"));
  });
}

struct HostedLoadOptions {
  std::string path;
  admin::HostedDomain defaults;
  bool has_profile = false;  // Whether the option was given; its value may be empty.
  bool has_contact = false;
  std::string format;
  bool complete = false;
  bool force = false;
  admin::HostedLoadRequest request;  // Without domains.
};

class HostedLoad {
 public:
  HostedLoad(Session& session, HostedLoadOptions options)
      : session_(session), options_(std::move(options)), skipped_(options_.path) {}

  void Run(const CLI::App& app) {
    const std::optional<std::string> bytes = ReadListFile(session_, options_.path);
    if (!bytes) return;
    skipped_.FindUnterminatedLine(*bytes);
    file_ = lists::ReadDomainFile(*bytes, Pairs());
    for (const std::string& note : file_.notes) session_.err() << "note: " << Shown(note) << '\n';
    if (file_.rows.empty() && file_.problems.empty())
      file_.problems.Add(0, "the file has no domains");
    AllowTimeForLists(app, session_);
    if (IsUsable() && !MergeWithStored()) return;
    if (!IsUsable()) {
      AddListProblems(options_.path, file_.problems, &response_);
    } else if (!Load() || (response_.problems().empty() && !RemoveAbsent())) {
      return;
    }
    skipped_.Report(session_, response_.mutable_skipped());
    if (!ReportListChange(session_, response_)) return;
    PrintHostedNotes(session_, response_);
    session_.out() << format(
        "{}: {} added, {} changed, {} unchanged{}{}\n", CountOf(file_.rows.size(), "domain"),
        CountText(response_.added()), CountText(response_.changed()),
        CountText(response_.unchanged()),
        options_.complete ? format(", {} removed", CountText(response_.removed())) : "",
        options_.request.dry_run() ? " (dry run: nothing was changed)" : "");
    if (!options_.request.dry_run()) session_.TellWhere();
  }

 private:
  lists::DomainPairs Pairs() const {
    using enum lists::DomainPairs;
    if (!options_.format.empty()) return options_.format == "list" ? kDomains : kPrimary;
    // A file without primaries needs --primary, and --complete would remove a missed domain.
    return options_.defaults.primary().empty() && !options_.complete ? kAssumePrimary : kAmbiguous;
  }

  bool IsUsable() {
    if (options_.complete) skipped_.Take(&file_.problems);
    return file_.problems.empty();
  }

  // What neither a row nor an option gives keeps its stored value.
  bool MergeWithStored() {
    const std::function<void(const admin::HostedExportResponse&)> take =
        [this](const admin::HostedExportResponse& part) {
          for (const admin::HostedDomain& one : part.domains()) absent_[one.domain()] = one;
        };
    if (!session_.Stream(&HostedStub::HostedExport, admin::HostedExportRequest(), take))
      return false;
    stored_count_ = absent_.size();
    const admin::HostedDomain& defaults = options_.defaults;
    for (lists::DomainRow& row : file_.rows) {
      const admin::HostedDomain stored = absent_[row.domain];
      absent_.erase(row.domain);
      if (row.primary.empty())
        row.primary = (defaults.primary().empty() ? stored : defaults).primary();
      if (row.profile.empty())
        row.profile = (row.has_profile || options_.has_profile ? defaults : stored).profile();
      if (row.contact.empty())
        row.contact = (row.has_contact || options_.has_contact ? defaults : stored).contact();
      if (!row.primary.empty()) continue;
      file_.problems.Add(
          row.line, format("{} has no primary; add it to the line or use --primary", row.domain),
          row.domain);
    }
    return true;
  }

  // With --complete, the request is repeated without the domains that the node has refused.
  bool Load() {
    size_t skipped = 0;
    do {
      skipped = skipped_.size();
      admin::HostedLoadRequest request = options_.request;
      std::vector<const lists::DomainRow*> sent;
      for (const lists::DomainRow& row : file_.rows) {
        if (skipped_.contains(row.domain)) continue;
        sent.push_back(&row);
        admin::HostedDomain& domain = *request.add_domains();
        domain.set_domain(row.domain);
        domain.set_primary(row.primary);
        domain.set_profile(row.profile);
        domain.set_contact(row.contact);
      }
      response_.Clear();
      AddListProblems(options_.path, skipped_.truncation(), &response_);
      if (!response_.problems().empty()) return true;
      if (!session_.Call(&HostedStub::HostedLoad, request, &response_)) return false;
      for (admin::HostedProblem& problem : *response_.mutable_problems()) {
        const size_t line = problem.index() < sent.size() ? sent[problem.index()]->line : 0;
        if (options_.complete) skipped_.Add(problem.domain(), line, problem.text());
        problem.set_text(format("{}: {}", ListLocation(options_.path, line), problem.text()));
      }
    } while (skipped_.size() > skipped);
    return true;
  }

  bool SkipRiskyRemovals() {
    admin::HostedListResponse all;
    if (!FetchHostedList(session_, {}, &all)) return false;
    const bool is_large =
        lists::IsLargeLoss(absent_.size(), stored_count_) || absent_.size() == stored_count_;
    for (const admin::HostedDomainState& one : all.domains()) {
      const std::string& domain = one.settings().domain();
      if (!absent_.contains(domain) || (!is_large && one.waiting_messages() == 0)) continue;
      const std::string why = is_large ? format("the file lacks {} of {}", absent_.size(),
                                                CountOf(stored_count_, "domain"))
                                       : "it is not in the file, but has queued mail";
      skipped_.Add(domain, 0, format("{}; --force removes it", why), /*needs_force=*/true);
    }
    return true;
  }

  bool RemoveAbsent() {
    std::erase_if(absent_, [this](const auto& one) { return skipped_.contains(one.first); });
    if (options_.complete && !options_.force && !absent_.empty() && !SkipRiskyRemovals())
      return false;
    std::vector<std::string> names;
    for (const auto& [domain, settings] : absent_) {
      if (!skipped_.contains(domain)) names.push_back(domain);
    }
    if (names.empty()) return true;
    session_.err() << format(
        "note: not in the file, {}: {}\n",
        options_.complete ? "and therefore removed" : "and kept without --complete",
        DomainsText(names));
    if (!options_.complete) return true;
    response_.set_removed(static_cast<uint32_t>(names.size()));
    admin::HostedRemoveRequest request;
    request.mutable_domains()->Assign(names.begin(), names.end());
    request.set_force(options_.force);
    request.set_reason(options_.request.reason());
    admin::HostedChangeResponse removed;
    if (options_.request.dry_run() || session_.Call(&HostedStub::HostedRemove, request, &removed))
      return true;
    session_.Fail("the file's domains were imported, but the removal failed; repeat the command");
    return false;
  }

  Session& session_;
  const HostedLoadOptions options_;
  lists::DomainFile file_;
  std::map<std::string, admin::HostedDomain> absent_;  // Hosted, but not in the file.
  size_t stored_count_ = 0;
  SkippedDomains skipped_;
  admin::HostedChangeResponse response_;
};

void AddHostedLoad(const CLI::App& app, CLI::App* hosted, Session& session) {
  CLI::App* const verb = hosted->add_subcommand("import", "Add or update the domains of a file");
  const auto options = std::make_shared<HostedLoadOptions>();
  verb->add_option("FILE", options->path,
                   "CSV or a Postfix transport map, with the columns domain, primary, profile and "
                   "contact; - for standard input")
      ->required();
  AddHostedSettings(verb, &options->defaults, " where the file has none");
  verb->add_option("--format", options->format,
                   "list: every word is a domain; table: the second cell of a line is its primary; "
                   "default: detected")
      ->check(CLI::IsMember({"list", "table"}));
  CLI::Option* const complete = verb->add_flag(
      "--complete", options->complete,
      "the file has all domains: remove the others, and skip only the domains that have a problem");
  verb->add_flag("--force", options->force,
                 "remove domains that have queued mail, or are more than a fifth and more than ten")
      ->needs(complete);
  verb->add_flag_callback(
      "--dry-run", [options] { options->request.set_dry_run(true); },
      "check the file and count the changes, but change nothing");
  verb->add_option("--reason", *options->request.mutable_reason(), "recorded in the audit log");
  verb->footer(
      "The values of columns that the file lacks are kept. Without --complete, so are the\n"
      "domains that it does not name, and nothing changes if any line is invalid.\n"
      "Examples:\n"
      "  holdfast hosted import domains.csv --dry-run\n"
      "  holdfast hosted import domains.txt --primary '[mail.example.com]' --profile backup");
  session.OnRun(verb, [&app, &session, verb, options] {
    options->has_profile = verb->count("--profile") > 0;
    options->has_contact = verb->count("--contact") > 0;
    HostedLoad(session, *options).Run(app);
  });
}

std::string HostedStateText(const admin::HostedDomainState& state) {
  std::string text = state.primary_state().empty() ? "-" : state.primary_state();
  if (text == "returning" && state.waiting_messages() == 0) text = "up";
  if (state.primary_not_reached()) text = "not contacted yet";
  if (state.over_quota()) text += ", over quota";
  return text;
}

void PrintHostedDomains(Session& session, const admin::HostedListResponse& all, bool down) {
  if (all.domains().empty()) {
    session.out() << (all.total() == 0 ? "no hosted domains; add one with `holdfast hosted add`\n"
                      : down           ? "no primary is down\n"
                                       : "no domain has this primary\n");
    return;
  }
  Table table({{"DOMAIN"},
               {"PRIMARY"},
               {down ? "SINCE" : "PROFILE"},
               {down ? "FIRST EXPIRY" : "RECIPIENTS", down ? Align::kLeft : Align::kRight},
               {"WAITING", Align::kRight},
               {"SIZE", Align::kRight},
               {"STATE"}});
  for (const admin::HostedDomainState& one : all.domains()) {
    const std::string listed = one.has_recipient_list() ? CountText(one.recipients()) : "no list";
    const auto& since = one.has_down_since() ? one.down_since() : one.unreachable_since();
    table.AddRow({Shown(one.settings().domain()), CellText(one.settings().primary(), 40),
                  down ? TimeText(since) : Shown(one.settings().profile()),
                  down ? TimeText(one.first_expiry()) : listed, CountText(one.waiting_messages()),
                  BytesText(one.waiting_bytes()), ReasonText(HostedStateText(one))});
  }
  table.Print(session.out());
  const std::map<std::string, std::string> outages(all.outages().begin(), all.outages().end());
  for (const auto& [primary, text] : outages) session.out() << Shown(text) << "\n";
}

void AddHostedList(CLI::App* hosted, Session& session) {
  CLI::App* const verb =
      hosted->add_subcommand("list", "List domains with their primaries and queued mail");
  const auto request = std::make_shared<admin::HostedListRequest>();
  verb->add_flag_callback(
      "--down", [request] { request->set_down(true); },
      "only domains whose primary is down: since when, and when the first message expires; the "
      "table also has those whose primary is unreachable");
  verb->add_option("--primary", *request->mutable_primary(), "only domains with this primary");
  verb->footer("Examples:\n  holdfast hosted list\n  holdfast hosted list --down");
  session.OnRun(verb, [&session, request] {
    admin::HostedListResponse all;
    // A script may take any entry for an alarm, which a brief failure must not raise.
    request->set_unreachable(!session.json());
    if (!FetchHostedList(session, *request, &all)) return;
    if (session.json()) return session.PrintJson(all);
    PrintHostedDomains(session, all, request->down());
  });
}

void PrintHostedDomain(Session& session, const admin::HostedShowResponse& response) {
  const auto line = [&session](std::string_view name, const std::string& value) {
    if (!value.empty()) session.out() << format("{:<14}{}\n", name, Shown(value));
  };
  const admin::HostedDomainState& state = response.state();
  const admin::HostedProfile& profile = response.profile();
  line("domain", state.settings().domain());
  line("primary", state.settings().primary());
  line("state", HostedStateText(state));
  if (!state.paused_reason().empty()) line("reason", state.paused_reason());
  if (state.has_down_since()) line("down since", TimeText(state.down_since()));
  line("contact", state.settings().contact());
  line("profile", format("{}{}: verify {}, dsn {}, expiry {}", profile.name(),
                         profile.built_in() ? " (built in)" : "", profile.verify(), profile.dsn(),
                         profile.expiry()));
  line("recipients", state.has_recipient_list() ? CountText(state.recipients()) : "no list");
  if (state.aliases() > 0) line("aliases", CountText(state.aliases()));
  if (state.verified_recipients() > 0) line("verified", CountText(state.verified_recipients()));
  line("waiting", format("{}, {} of at most {}", CountOf(state.waiting_messages(), "message"),
                         BytesText(state.waiting_bytes()), BytesText(profile.queue_bytes_max())));
  if (state.has_first_expiry()) line("first expiry", TimeText(state.first_expiry()));
  if (profile.keep_delivered() != "0s") line("keep for", profile.keep_delivered());
  if (state.kept_messages() > 0) {
    line("kept", format("{}, {}, back to {}", CountOf(state.kept_messages(), "message"),
                        BytesText(state.kept_bytes()), TimeText(state.kept_since())));
  }
  for (const std::string& note : response.notes()) line("note", note);
}

void AddHostedShow(CLI::App* hosted, Session& session) {
  CLI::App* const verb =
      hosted->add_subcommand("show", "Show the settings and the state of a domain");
  const auto request = std::make_shared<admin::HostedShowRequest>();
  verb->add_option("DOMAIN", *request->mutable_domain(), "see `holdfast hosted list`")->required();
  verb->footer("Examples:\n  holdfast hosted show example.com");
  session.OnRun(verb, [&session, request] {
    session.Show(&HostedStub::HostedShow, *request,
                 [&](const auto& response) { PrintHostedDomain(session, response); });
  });
}

void AddHostedExport(CLI::App* hosted, Session& session) {
  CLI::App* const verb =
      hosted->add_subcommand("export", "Print all domains as CSV, which `hosted import` reads");
  verb->footer("Examples:\n  holdfast hosted export > domains.csv");
  session.OnRun(verb, [&session] {
    admin::HostedExportResponse all;
    const std::function<void(const admin::HostedExportResponse&)> take =
        [&all](const admin::HostedExportResponse& part) { all.MergeFrom(part); };
    if (!session.Stream(&HostedStub::HostedExport, admin::HostedExportRequest(), take)) return;
    if (session.json()) return session.PrintJson(all);
    session.out() << lists::kDomainFileHeader;
    for (const admin::HostedDomain& one : all.domains()) {
      session.out() << lists::DomainFileLine(
          {0, one.domain(), one.primary(), one.profile(), one.contact()});
    }
    if (!session.out().flush()) session.Fail("cannot write the output, so it is incomplete");
  });
}

}  // namespace

void AddHosted(CLI::App& app, Session& session) {
  CLI::App* const hosted =
      app.add_subcommand("hosted", "Manage the domains of a backup MX or inbound gateway");
  hosted->require_subcommand(1);
  hosted->footer(
      "Examples:\n"
      "  holdfast hosted add example.com --primary '[mail.example.com]' --profile backup\n"
      "  holdfast hosted import domains.csv\n"
      "  holdfast hosted list --down");
  AddHostedAdd(hosted, session);
  AddHostedRemove(hosted, session);
  AddHostedLoad(app, hosted, session);
  AddHostedConvert(app, hosted, session);
  AddHostedList(hosted, session);
  AddHostedShow(hosted, session);
  AddHostedExport(hosted, session);
}

}  // namespace holdfast::cli
