// `holdfast recipients ...`: the recipient and alias lists of hosted domains.
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <memory>
#include <set>
#include <utility>

#include "base/text.h"
#include "node/lists/alias_map.h"
#include "node/lists/recipient_list.h"
#include "ops/cli/commands.h"
#include "ops/cli/list_input.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/session.h"

namespace holdfast::cli {
namespace {

// "2 domains, 130 addresses, +12 -3", and a table of the domains that change.
void PrintRecipientsChange(Session& session, const admin::RecipientsChangeResponse& response,
                           bool aliases, bool dry_run) {
  if (dry_run && !response.changes().empty()) {
    Table table({{"DOMAIN"},
                 {"BEFORE", Align::kRight},
                 {"ADDED", Align::kRight},
                 {"REMOVED", Align::kRight}});
    for (const admin::RecipientListChange& change : response.changes()) {
      table.AddRow({Shown(change.domain()),
                    change.first_list() ? "no list" : CountText(change.entries_before()),
                    CountText(change.added()), CountText(change.removed())});
    }
    table.Print(session.out());
    const auto shown = static_cast<uint32_t>(response.changes_size());
    if (response.domains_changed() > shown) {
      session.out() << format("and {} more\n", CountText(response.domains_changed() - shown));
    }
  }
  session.out() << format("{}, +{} -{}, {} {}{} in all{}\n", CountOf(response.domains(), "domain"),
                          CountText(response.added()), CountText(response.removed()),
                          CountText(response.entries()), aliases ? "alias" : "address",
                          response.entries() == 1 ? "" : "es",
                          dry_run ? " (dry run: nothing was changed)" : "");
}

struct RecipientsLoadOptions {
  std::string path;
  std::vector<std::string> domains;
  std::vector<std::string> columns;
  bool skip_unhosted = false;
  admin::RecipientsLoadRequest request;  // Without lists.
};

class RecipientsLoad {
 public:
  RecipientsLoad(const CLI::App& app, Session& session, RecipientsLoadOptions options)
      : app_(app), session_(session), options_(std::move(options)), requests_{options_.request} {
    requests_.front().set_source(ListLocation(options_.path, 0));
    for (const std::string& text : options_.domains) {
      const std::optional<std::string> domain = lists::ReadListDomain(text);
      if (!domain)
        throw CLI::ValidationError("--domain", lists::ListExcerpt(text) + " is not a domain");
      selected_.insert(*domain);
    }
  }

  void Run() {
    lists::ListProblems problems;
    if (!Read(&problems)) return;
    AllowTimeForLists(app_, session_);
    if (problems.empty()) {
      if (options_.skip_unhosted && !FetchHostedDomains()) return;
      Pack(&problems);
    }
    const bool checks_targets = problems.empty() && !options_.request.force();
    if (checks_targets && !FindRemovedTargets(&problems)) return;
    admin::RecipientsChangeResponse response;
    if (problems.empty()) {
      requests_.back().set_complete(true);
      if (!session_.Send(&HostedStub::RecipientsLoad, requests_, &response)) return;
      for (admin::HostedProblem& problem : *response.mutable_problems()) {
        problem.set_text(
            format("{}: {}", ListLocation(options_.path, LineOf(problem)), problem.text()));
      }
    } else {
      AddListProblems(options_.path, problems, &response);
      for (admin::HostedProblem& problem : *response.mutable_problems()) {
        problem.set_needs_force(checks_targets);
      }
    }
    if (!ReportListChange(session_, response)) return;
    PrintRecipientsChange(session_, response, options_.request.aliases(),
                          options_.request.dry_run());
    if (!options_.request.dry_run()) session_.TellWhere();
  }

 private:
  void Note(std::string_view text) { session_.err() << "note: " << Shown(text) << '\n'; }

  bool Read(lists::ListProblems* problems) {
    const std::optional<std::string> bytes = ReadListFile(session_, options_.path);
    if (!bytes) return false;
    const std::string default_domain = selected_.size() == 1 ? *selected_.begin() : "";
    if (options_.request.aliases()) {
      aliases_ = lists::ReadAliasFile(*bytes, default_domain);
      *problems = aliases_.problems;
      return true;
    }
    recipients_ = lists::ReadRecipientFile(*bytes, {default_domain, options_.columns});
    *problems = recipients_.problems;
    if (options_.request.dry_run() && !recipients_.format.empty()) {
      Note(format("{} was read as {}", ListLocation(options_.path, 0), recipients_.format));
    }
    for (const std::string& note : recipients_.notes) Note(note);
    return true;
  }

  bool FetchHostedDomains() {
    const std::function<void(const admin::HostedExportResponse&)> take =
        [this](const admin::HostedExportResponse& part) {
          for (const admin::HostedDomain& one : part.domains()) hosted_.insert(one.domain());
        };
    return session_.Stream(&HostedStub::HostedExport, admin::HostedExportRequest(), take);
  }

  // A virtual map that is loaded without --aliases would replace the mailboxes by their aliases.
  bool FindRemovedTargets(lists::ListProblems* problems) {
    admin::RecipientsExportRequest request;
    for (const auto& [domain, list] : recipients_.domains) {
      if (list.only_targets.empty() || list.accepts_all) continue;
      if (!selected_.empty() && !selected_.contains(domain)) continue;
      if (hosted_.empty() && !FetchHostedDomains()) return false;
      if (hosted_.empty()) break;
      if (hosted_.contains(domain)) request.add_domains(domain);
    }
    if (request.domains().empty()) return true;
    const std::function<void(const admin::RecipientList&)> take =
        [this, problems](const admin::RecipientList& stored) {
          const auto& targets = recipients_.domains[stored.domain()].only_targets;
          for (const std::string& name : stored.local_parts()) {
            const auto found = targets.find(name);
            if (found == targets.end()) continue;
            problems->Add(found->second,
                          format("the target {}@{} would be removed from the recipient list; load "
                                 "a virtual map with --aliases, or use --force",
                                 name, stored.domain()));
          }
        };
    return session_.Stream(&HostedStub::RecipientsExport, request, take);
  }

  bool IsWanted(const std::string& domain) {
    const bool is_wanted = (selected_.empty() || selected_.contains(domain)) &&
                           (!options_.skip_unhosted || hosted_.contains(domain));
    if (!is_wanted && skipped_++ == 0) first_skipped_ = domain;
    return is_wanted;
  }

  // The part of the domain's list to which `bytes` more can be added.
  admin::RecipientList& ListWithSpace(const std::string& domain, size_t bytes) {
    constexpr size_t kMessageBytes = 256 << 10;
    constexpr size_t kFieldBytes = 8;
    if (bytes_ > kMessageBytes) {
      requests_.emplace_back();
      bytes_ = 0;
    }
    auto& lists = *requests_.back().mutable_lists();
    if (lists.empty() || lists.rbegin()->domain() != domain) {
      lists.Add()->set_domain(domain);
      bytes_ += domain.size() + kFieldBytes;
    }
    bytes_ += bytes + kFieldBytes;
    return *lists.rbegin();
  }

  void PackRecipients(const std::string& domain, lists::DomainRecipients& list) {
    if (list.accepts_all) {
      Note(format("@{} matches every address, so this domain gets no recipient list", domain));
      return ListWithSpace(domain, 0).set_delete_list(true);
    }
    for (std::string& name : std::exchange(list.local_parts, {})) {
      admin::RecipientList& part = ListWithSpace(domain, name.size());
      part.add_local_parts(lists::QuotedLocalPart(std::move(name)));
    }
  }

  void PackAliases(const std::string& domain, const lists::DomainAliases& list) {
    for (const auto& [name, entry] : list) {
      admin::RecipientAlias alias;
      alias.set_local_part(lists::QuotedLocalPart(name));
      alias.mutable_targets()->Add(entry.targets.begin(), entry.targets.end());
      admin::RecipientList& part = ListWithSpace(domain, alias.ByteSizeLong());
      *part.add_aliases() = std::move(alias);
    }
  }

  void Pack(lists::ListProblems* problems) {
    for (auto& [domain, list] : recipients_.domains) {
      if (IsWanted(domain)) PackRecipients(domain, list);
    }
    for (const auto& [domain, list] : aliases_.domains) {
      if (IsWanted(domain)) PackAliases(domain, list);
    }
    for (const std::string& domain : selected_) {
      const bool is_in_file =
          recipients_.domains.contains(domain) || aliases_.domains.contains(domain);
      if (!is_in_file) ListWithSpace(domain, 0);
    }
    if (skipped_ > 0) {
      Note(format("{} of the file skipped, such as {}", CountOf(skipped_, "domain"),
                  first_skipped_));
    }
    if (!requests_.front().lists().empty()) return;
    problems->Add(0, skipped_ > 0 ? "none of its domains is hosted; see `holdfast hosted list`"
                                  : "the file has no addresses; to empty a list, name its domain "
                                    "with --domain and add --force");
  }

  // The node knows no line numbers. A list that shrinks is not the fault of any line.
  size_t LineOf(const admin::HostedProblem& problem) const {
    if (const size_t line = aliases_.LineMentionedIn(problem.text()); line != 0) return line;
    if (problem.needs_force()) return 0;
    if (const auto found = aliases_.domains.find(problem.domain());
        found != aliases_.domains.end()) {
      return found->second.begin()->second.line;
    }
    const auto found = recipients_.domains.find(problem.domain());
    return found == recipients_.domains.end() ? 0 : found->second.first_line;
  }

  const CLI::App& app_;
  Session& session_;
  const RecipientsLoadOptions options_;
  std::set<std::string> selected_;
  std::set<std::string> hosted_;
  lists::RecipientFile recipients_;  // One of these two stays empty.
  lists::AliasFile aliases_;
  std::vector<admin::RecipientsLoadRequest> requests_;
  size_t bytes_ = 0;  // In the last request.
  size_t skipped_ = 0;
  std::string first_skipped_;
};

constexpr const char* kRecipientsForceHelp =
    "allow a list to become empty, or to lose more than a fifth and more than ten of its entries";

void AddRecipientsLoad(const CLI::App& app, CLI::App* recipients, Session& session) {
  CLI::App* const verb =
      recipients->add_subcommand("import", "Replace the lists of the domains that a file names");
  const auto options = std::make_shared<RecipientsLoadOptions>();
  admin::RecipientsLoadRequest* const request = &options->request;
  verb->add_option("FILE", options->path,
                   "list of addresses, Postfix map, password file, CSV or LDIF; - for standard "
                   "input")
      ->required();
  verb->add_flag_callback(
      "--dry-run", [request] { request->set_dry_run(true); },
      "check the file and show the changes, but change nothing");
  verb->add_flag_callback(
      "--force", [request] { request->set_force(true); },
      "allow a list to lose all its entries, or more than a fifth and more than ten, and allow "
      "alias targets that are not in the recipient list");
  CLI::Option* const aliases = verb->add_flag_callback(
      "--aliases", [request] { request->set_aliases(true); },
      "replace the alias lists instead; FILE is a Postfix virtual map");
  verb->add_option("--domain", options->domains,
                   "load only these domains; with one, names without @ belong to it")
      ->delimiter(',')
      ->allow_extra_args(false);
  verb->add_flag("--skip-unhosted", options->skip_unhosted,
                 "skip addresses in domains that are not hosted, instead of refusing the file");
  verb->add_option("--column", options->columns,
                   "CSV columns (names, or numbers from 1) or LDIF attributes with the addresses; "
                   "default: detected")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->excludes(aliases);
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(
      "Each list is replaced atomically. If any line is invalid, nothing changes.\n"
      "Examples:\n"
      "  holdfast recipients import addresses.txt --dry-run\n"
      "  holdfast recipients import exchange.ldif --skip-unhosted\n"
      "  holdfast recipients import /etc/postfix/virtual --aliases");
  session.OnRun(verb, [&app, &session, options] { RecipientsLoad(app, session, *options).Run(); });
}

void AddRecipientsEdit(CLI::App* recipients, Session& session, bool is_add) {
  CLI::App* const verb = recipients->add_subcommand(
      is_add ? "add" : "remove",
      is_add ? "Add addresses to the recipient lists of their domains"
             : "Remove addresses from the recipient lists, and end their confirmations");
  const auto request = std::make_shared<admin::RecipientsEditRequest>();
  const auto addresses = std::make_shared<std::vector<std::string>>();
  verb->add_option("ADDRESS", *addresses, "address in a hosted domain")->required();
  verb->add_flag_callback(
      "--force", [request] { request->set_force(true); },
      is_add ? "start a list for a domain that has none" : kRecipientsForceHelp);
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(format("Examples:\n  holdfast recipients {} anna@example.com ben@example.com",
                      verb->get_name()));
  session.OnChange(verb, [&session, request, addresses, is_add] {
    request->mutable_addresses()->Add(addresses->begin(), addresses->end());
    admin::RecipientsChangeResponse response;
    const auto method = is_add ? &HostedStub::RecipientsAdd : &HostedStub::RecipientsRemove;
    if (!session.Call(method, *request, &response)) return;
    if (!ReportListChange(session, response)) return;
    PrintRecipientsChange(session, response, /*aliases=*/false, /*dry_run=*/false);
    if (response.confirmations_ended() > 0 && !session.json()) {
      session.out() << format("ended {}; the primary will be asked again\n",
                              CountOf(response.confirmations_ended(), "confirmation"));
    }
    const size_t named = std::set(addresses->begin(), addresses->end()).size();
    const uint64_t changed = response.added() + response.removed() + response.confirmations_ended();
    if (changed >= named) return;
    session.err() << format(
        "note: {} {} {} in the recipient list\n",
        named == 1 ? Shown(addresses->front()) : format("{} of the addresses", named - changed),
        named - changed == 1 ? "was" : "were", is_add ? "already" : "not");
  });
}

void PrintRecipientList(std::ostream& out, const admin::RecipientList& list) {
  // The node quotes what SMTP requires. In a list, "#" and "|" also have a meaning.
  const auto address = [&list](const std::string& name) {
    return format("{}@{}", name.starts_with('"') ? name : lists::QuotedLocalPart(name),
                  list.domain());
  };
  if (list.local_parts().empty() && list.aliases().empty()) {
    out << format("# The list of {} is empty.\n", list.domain());
  }
  for (const std::string& name : list.local_parts()) {
    out << address(name) << '\n';
  }
  for (const admin::RecipientAlias& alias : list.aliases()) {
    out << format("{} {}\n", address(alias.local_part()), fmt::join(alias.targets(), ", "));
  }
}

void AddRecipientsExport(const CLI::App& app, CLI::App* recipients, Session& session) {
  CLI::App* const verb = recipients->add_subcommand(
      "export", "Print lists in the form that `recipients import` reads");
  const auto request = std::make_shared<admin::RecipientsExportRequest>();
  const auto domains = std::make_shared<std::vector<std::string>>();
  verb->add_option("DOMAIN", *domains, "default: all domains that have a list");
  verb->add_flag_callback(
      "--aliases", [request] { request->set_aliases(true); },
      "print the alias lists instead, as a Postfix virtual map");
  verb->footer(
      "Examples:\n"
      "  holdfast recipients export > addresses.txt\n"
      "  holdfast recipients export example.com --aliases");
  session.OnRun(verb, [&app, &session, request, domains] {
    request->mutable_domains()->Add(domains->begin(), domains->end());
    AllowTimeForLists(app, session);
    const std::function<void(const admin::RecipientList&)> print =
        [&session](const admin::RecipientList& list) {
          if (session.json()) return session.PrintJson(list);
          PrintRecipientList(session.out(), list);
        };
    if (!session.Stream(&HostedStub::RecipientsExport, *request, print)) return;
    if (!session.out().flush()) session.Fail("cannot write the output, so it is incomplete");
  });
}

void AddRecipientsCheck(CLI::App* recipients, Session& session) {
  CLI::App* const verb = recipients->add_subcommand(
      "check", "Explain the reply that an untrusted client gets for an address");
  const auto request = std::make_shared<admin::RecipientsCheckRequest>();
  verb->add_option("ADDRESS", *request->mutable_address(), "the address in RCPT TO")->required();
  verb->footer(
      "The exit code is 0 for a refused address too.\n"
      "Examples:\n"
      "  holdfast recipients check anna@example.com");
  session.OnRun(verb, [&session, request] {
    admin::RecipientsCheckResponse response;
    if (!session.Call(&HostedStub::RecipientsCheck, *request, &response)) return;
    if (session.json()) return session.PrintJson(response);
    session.out() << format("{} is {}: {}\n", Shown(request->address()),
                            response.accepted()     ? "accepted"
                            : response.code() < 500 ? "deferred"
                                                    : "refused",
                            Shown(response.reply()));
    for (const std::string& step : response.steps()) session.out() << "  " << Shown(step) << '\n';
    for (const std::string& target : response.targets()) {
      session.out() << "  delivered to " << Shown(target) << '\n';
    }
  });
}

}  // namespace

void AddRecipients(CLI::App& app, Session& session) {
  CLI::App* const recipients =
      app.add_subcommand("recipients", "Manage the recipients and aliases of hosted domains");
  recipients->require_subcommand(1);
  recipients->footer(
      "Examples:\n"
      "  holdfast recipients import addresses.txt --dry-run\n"
      "  holdfast recipients add anna@example.com\n"
      "  holdfast recipients check anna@example.com");
  AddRecipientsLoad(app, recipients, session);
  AddRecipientsEdit(recipients, session, /*is_add=*/true);
  AddRecipientsEdit(recipients, session, /*is_add=*/false);
  AddRecipientsExport(app, recipients, session);
  AddRecipientsCheck(recipients, session);
}

}  // namespace holdfast::cli
