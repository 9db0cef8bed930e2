// `holdfast hosted ...`: domains for which the cluster is a backup MX or an inbound gateway.
#include <CLI/CLI.hpp>
#include <map>
#include <memory>
#include <utility>

#include "base/text.h"
#include "node/lists/domain_list.h"
#include "ops/cli/commands.h"
#include "ops/cli/list_input.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/session.h"

namespace holdfast::cli {
namespace {

void AddHostedSettings(CLI::App* verb, admin::HostedDomain* settings, std::string_view scope) {
  verb->add_option("--primary", *settings->mutable_primary(),
                   format("server with the mailboxes{}: [mail.example.com], [192.0.2.1]:2525 or "
                          "lmtp:[store.example]:24",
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

void AddHostedAdd(CLI::App* hosted, Session& session) {
  CLI::App* const verb =
      hosted->add_subcommand("add", "Accept mail for a domain and deliver it to its primary");
  const auto request = std::make_shared<admin::HostedAddRequest>();
  admin::HostedDomain* const settings = request->mutable_domain();
  verb->add_option("DOMAIN", *settings->mutable_domain(), "such as example.com")->required();
  AddHostedSettings(verb, settings, "");
  verb->get_option("--primary")->required();
  verb->add_flag_callback(
      "--force,--replace", [request] { request->set_replace(true); },
      "replace all settings of a domain that is already hosted; its lists are kept");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(
      "Examples:\n"
      "  holdfast hosted add example.com --primary '[mail.example.com]' --profile backup\n"
      "  holdfast hosted add example.com --primary '[192.0.2.25]' --contact it@example.org "
      "--force");
  session.OnChange(verb, [&session, request] {
    admin::HostedChangeResponse response;
    if (!session.Call(&HostedStub::HostedAdd, *request, &response)) return;
    if (!ReportListChange(session, response)) return;
    PrintHostedNotes(session, response);
    session.out() << format("{} {}\n", Shown(request->domain().domain()),
                            response.added() > 0     ? "was added"
                            : response.changed() > 0 ? "was changed"
                                                     : "is unchanged");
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
  admin::HostedLoadRequest request;
};

// Adds the rows to the request. What neither a row nor an option gives keeps its stored value.
bool AddDomainRows(Session& session, lists::DomainFile* file, HostedLoadOptions* options) {
  std::map<std::string, admin::HostedDomain> stored;
  const std::function<void(const admin::HostedExportResponse&)> take =
      [&stored](const admin::HostedExportResponse& part) {
        for (const admin::HostedDomain& one : part.domains()) stored[one.domain()] = one;
      };
  if (!session.Stream(&HostedStub::HostedExport, admin::HostedExportRequest(), take)) return false;
  const admin::HostedDomain& defaults = options->defaults;
  for (const lists::DomainRow& row : file->rows) {
    admin::HostedDomain& domain = *options->request.add_domains() = stored[row.domain];
    domain.set_domain(row.domain);
    if (!row.primary.empty() || !defaults.primary().empty()) {
      domain.set_primary(row.primary.empty() ? defaults.primary() : row.primary);
    }
    if (row.has_profile || options->has_profile) {
      domain.set_profile(row.profile.empty() ? defaults.profile() : row.profile);
    }
    if (row.has_contact || options->has_contact) {
      domain.set_contact(row.contact.empty() ? defaults.contact() : row.contact);
    }
    if (!domain.primary().empty()) continue;
    file->problems.Add(
        row.line, format("{} has no primary; add it to the line or use --primary", row.domain));
  }
  return true;
}

void LoadHostedDomains(const CLI::App& app, Session& session, HostedLoadOptions options) {
  const std::optional<std::string> bytes = ReadListFile(session, options.path);
  if (!bytes) return;
  lists::DomainFile file = lists::ReadDomainFile(*bytes);
  for (const std::string& note : file.notes) session.err() << "note: " << Shown(note) << '\n';
  if (file.rows.empty() && file.problems.empty()) file.problems.Add(0, "the file has no domains");
  AllowTimeForLists(app, session);
  if (file.problems.empty() && !AddDomainRows(session, &file, &options)) return;
  admin::HostedChangeResponse response;
  if (file.problems.empty()) {
    if (!session.Call(&HostedStub::HostedLoad, options.request, &response)) return;
    for (admin::HostedProblem& problem : *response.mutable_problems()) {
      const size_t line = problem.index() < file.rows.size() ? file.rows[problem.index()].line : 0;
      problem.set_text(format("{}: {}", ListLocation(options.path, line), problem.text()));
    }
  } else {
    AddListProblems(options.path, file.problems, &response);
  }
  if (!ReportListChange(session, response)) return;
  PrintHostedNotes(session, response);
  session.out() << format("{}: {} added, {} changed, {} unchanged{}\n",
                          CountOf(file.rows.size(), "domain"), CountText(response.added()),
                          CountText(response.changed()), CountText(response.unchanged()),
                          options.request.dry_run() ? " (dry run: nothing was changed)" : "");
  if (!options.request.dry_run()) session.TellWhere();
}

void AddHostedLoad(const CLI::App& app, CLI::App* hosted, Session& session) {
  CLI::App* const verb = hosted->add_subcommand("import", "Add or update the domains of a file");
  const auto options = std::make_shared<HostedLoadOptions>();
  verb->add_option("FILE", options->path,
                   "CSV or a Postfix transport map, with the columns domain, primary, profile and "
                   "contact; - for standard input")
      ->required();
  AddHostedSettings(verb, &options->defaults, " where the file has none");
  verb->add_flag_callback(
      "--dry-run", [options] { options->request.set_dry_run(true); },
      "check the file and count the changes, but change nothing");
  verb->add_option("--reason", *options->request.mutable_reason(), "recorded in the audit log");
  verb->footer(
      "Domains that the file does not name are kept, and so are the values of columns that it\n"
      "lacks. If any line is invalid, nothing changes.\n"
      "Examples:\n"
      "  holdfast hosted import domains.csv --dry-run\n"
      "  holdfast hosted import domains.txt --primary '[mail.example.com]' --profile backup");
  session.OnRun(verb, [&app, &session, verb, options] {
    options->has_profile = verb->count("--profile") > 0;
    options->has_contact = verb->count("--contact") > 0;
    LoadHostedDomains(app, session, *options);
  });
}

std::string HostedStateText(const admin::HostedDomainState& state) {
  std::string text = state.primary_state().empty() ? "-" : state.primary_state();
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
               {down ? "DOWN SINCE" : "PROFILE"},
               {down ? "FIRST EXPIRY" : "RECIPIENTS", down ? Align::kLeft : Align::kRight},
               {"WAITING", Align::kRight},
               {"SIZE", Align::kRight},
               {"STATE"}});
  for (const admin::HostedDomainState& one : all.domains()) {
    const std::string listed = one.has_recipient_list() ? CountText(one.recipients()) : "no list";
    table.AddRow({Shown(one.settings().domain()), CellText(one.settings().primary(), 40),
                  down ? TimeText(one.down_since()) : Shown(one.settings().profile()),
                  down ? TimeText(one.first_expiry()) : listed, CountText(one.waiting_messages()),
                  BytesText(one.waiting_bytes()), ReasonText(HostedStateText(one))});
  }
  table.Print(session.out());
}

bool FetchHostedList(Session& session, admin::HostedListRequest request,
                     admin::HostedListResponse* all) {
  do {
    admin::HostedListResponse page;
    if (!session.Call(&HostedStub::HostedList, request, &page)) return false;
    request.set_after(page.next());
    page.clear_next();
    all->MergeFrom(page);
  } while (!request.after().empty());
  return true;
}

// A primary counts as down only after its profile's down_after.
void MentionUnreachablePrimaries(Session& session, admin::HostedListRequest request) {
  request.set_down(false);
  admin::HostedListResponse all;
  if (!FetchHostedList(session, request, &all)) return;
  std::map<std::string, uint64_t> waiting;  // By primary.
  for (const admin::HostedDomainState& one : all.domains()) {
    if (one.primary_state() != "unreachable") continue;
    waiting[one.settings().primary()] += one.waiting_messages();
  }
  for (const auto& [primary, messages] : waiting) {
    session.out() << format("{} is unreachable, with {} waiting, but does not count as down yet\n",
                            Shown(primary), CountOf(messages, "message"));
  }
}

void AddHostedList(CLI::App* hosted, Session& session) {
  CLI::App* const verb =
      hosted->add_subcommand("list", "List domains with their primaries and queued mail");
  const auto request = std::make_shared<admin::HostedListRequest>();
  verb->add_flag_callback(
      "--down", [request] { request->set_down(true); },
      "only domains whose primary is down: since when, and when the first message expires");
  verb->add_option("--primary", *request->mutable_primary(), "only domains with this primary");
  verb->footer("Examples:\n  holdfast hosted list\n  holdfast hosted list --down");
  session.OnRun(verb, [&session, request] {
    admin::HostedListResponse all;
    if (!FetchHostedList(session, *request, &all)) return;
    if (session.json()) return session.PrintJson(all);
    PrintHostedDomains(session, all, request->down());
    if (request->down()) MentionUnreachablePrimaries(session, *request);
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
    admin::HostedShowResponse response;
    if (!session.Call(&HostedStub::HostedShow, *request, &response)) return;
    if (session.json()) return session.PrintJson(response);
    PrintHostedDomain(session, response);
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
  AddHostedList(hosted, session);
  AddHostedShow(hosted, session);
  AddHostedExport(hosted, session);
}

}  // namespace holdfast::cli
