// `holdfast recipients ...`: the recipient and alias lists of hosted domains.
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <memory>
#include <set>
#include <utility>

#include "base/text.h"
#include "node/lists/alias_map.h"
#include "node/lists/list_loss.h"
#include "node/lists/recipient_list.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/commands/list_input.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"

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
  bool complete = false;
  admin::RecipientsLoadRequest request;  // Without lists.
};

class RecipientsLoad {
 public:
  RecipientsLoad(const CLI::App& app, Session& session, RecipientsLoadOptions options)
      : app_(app), session_(session), options_(std::move(options)), skipped_(options_.path) {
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
    if (problems.empty() || options_.complete) {
      if (!FetchHostedDomains()) return;
      SkipDomainsWith(&problems);
    }
    if (problems.empty()) SelectDomains(&problems);
    const bool checks_targets = problems.empty() && !options_.request.force();
    if (checks_targets && !FindRemovedTargets(&problems)) return;
    if (checks_targets && options_.complete) skipped_.Take(&problems, /*needs_force=*/true);
    admin::RecipientsChangeResponse response;
    if (problems.empty()) {
      if (!Load(&response)) return;
    } else {
      AddListProblems(options_.path, problems, &response);
      for (admin::HostedProblem& problem : *response.mutable_problems()) {
        problem.set_needs_force(checks_targets);
      }
    }
    skipped_.Report(session_, response.mutable_skipped());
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
    skipped_.FindUnterminatedLine(*bytes);
    const std::string default_domain = selected_.size() == 1 ? *selected_.begin() : "";
    if (options_.request.aliases()) {
      aliases_ = lists::ReadAliasFile(*bytes, default_domain);
      *problems = aliases_.problems;
      for (const std::string& note : aliases_.notes) Note(note);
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
    admin::HostedListResponse all;
    if (!FetchHostedList(session_, {}, &all)) return false;
    for (const admin::HostedDomainState& one : all.domains()) {
      hosted_[one.settings().domain()] =
          options_.request.aliases() ? one.aliases() : one.recipients();
    }
    for (const auto& [attribute, lines] : recipients_.unread) {
      for (const auto& [domain, line] : lines) {
        if (!hosted_.contains(domain) || !IsWanted(domain)) continue;
        Note(format(
            "addresses in attribute {} were not read (see line {}); --column selects attributes",
            lists::ListExcerpt(attribute), line));
        break;
      }
    }
    return true;
  }

  void SkipDomainsWith(lists::ListProblems* problems) {
    if (problems->by_domain().contains("")) return;
    for (const auto& [domain, problem] : problems->by_domain()) {
      skipped_.SuspectTruncation(problem.line);
      if (IsWanted(domain)) skipped_.Add(domain, problem.line, problem.text);
    }
    *problems = {};
  }

  // A virtual map that is loaded without --aliases would replace the mailboxes by their aliases.
  bool FindRemovedTargets(lists::ListProblems* problems) {
    admin::RecipientsExportRequest request;
    for (const auto& [domain, list] : recipients_.domains) {
      if (list.only_targets.empty() || list.accepts_all) continue;
      if (!selected_.empty() && !selected_.contains(domain)) continue;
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
                                 name, stored.domain()),
                          stored.domain());
          }
        };
    return session_.Stream(&HostedStub::RecipientsExport, request, take);
  }

  bool IsWanted(const std::string& domain) const {
    return (selected_.empty() || selected_.contains(domain)) &&
           (!options_.skip_unhosted || hosted_.contains(domain));
  }

  void SelectDomains(lists::ListProblems* problems) {
    std::vector<std::string> unwanted;
    const auto select = [&](const std::string& domain, size_t line) {
      if (!IsWanted(domain)) return unwanted.push_back(domain);
      loaded_.insert(domain);
      if (!options_.complete || hosted_.contains(domain)) return;
      skipped_.Add(domain, line, "it is not a hosted domain; add it, or use --skip-unhosted");
    };
    for (const auto& [domain, list] : recipients_.domains) {
      select(domain, list.first_line);
      if (!list.accepts_all || !IsWanted(domain)) continue;
      Note(format("@{} matches every address, so this domain gets no recipient list", domain));
    }
    for (const auto& [domain, list] : aliases_.domains) select(domain, list.begin()->second.line);
    loaded_.insert(selected_.begin(), selected_.end());
    if (!unwanted.empty()) {
      Note(format("{} of the file skipped: {}", CountOf(unwanted.size(), "domain"),
                  DomainsText(unwanted)));
    }
    if (loaded_.empty() && !(options_.complete && options_.request.force())) {
      if (skipped_.size() > 0) return;
      problems->Add(0, unwanted.empty()
                           ? "the file has no addresses; to empty a list, name its domain with "
                             "--domain and add --force"
                           : "none of its domains is hosted; see `holdfast hosted list`");
    } else if (selected_.empty()) {
      SelectAbsentDomains();
    }
  }

  // The domains that have entries, but none in the file.
  void SelectAbsentDomains() {
    std::vector<std::string> absent;
    uint64_t lost = 0;
    uint64_t stored = 0;
    for (const auto& [domain, entries] : hosted_) {
      stored += entries;
      if (entries == 0 || loaded_.contains(domain) || skipped_.contains(domain)) continue;
      absent.push_back(domain);
      lost += entries;
    }
    if (absent.empty()) return;
    if (!options_.complete) {
      return Note(format("not in the file, and kept without --complete: the lists of {}",
                         DomainsText(absent)));
    }
    // An empty recipient list refuses all mail.
    const bool is_risky = !options_.request.aliases() || lists::IsLargeLoss(lost, stored);
    for (const std::string& domain : absent) {
      loaded_.insert(domain);
      if (!is_risky || options_.request.force()) continue;
      skipped_.Add(
          domain, 0,
          format("it is not in the file; to empty its list, add --domain {} --force", domain),
          /*needs_force=*/true);
    }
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

  void PackRecipients(const std::string& domain, const lists::DomainRecipients& list) {
    if (list.accepts_all) return ListWithSpace(domain, 0).set_delete_list(true);
    for (const std::string& name : list.local_parts) {
      ListWithSpace(domain, name.size()).add_local_parts(lists::QuotedLocalPart(name));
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

  void Pack() {
    requests_ = {options_.request};
    requests_.front().set_source(ListLocation(options_.path, 0));
    bytes_ = 0;
    for (const std::string& domain : loaded_) {
      if (skipped_.contains(domain)) continue;
      if (recipients_.domains.contains(domain)) {
        PackRecipients(domain, recipients_.domains.at(domain));
      } else if (aliases_.domains.contains(domain)) {
        PackAliases(domain, aliases_.domains.at(domain));
      } else {
        ListWithSpace(domain, 0).set_delete_list(options_.complete && options_.request.aliases());
      }
    }
    requests_.back().set_complete(true);
  }

  // With --complete, the load is repeated without the domains that the node has refused. The node
  // thus checks the aliases of the others against the lists that these keep.
  bool Load(admin::RecipientsChangeResponse* response) {
    size_t skipped = 0;
    do {
      skipped = skipped_.size();
      Pack();
      response->Clear();
      AddListProblems(options_.path, skipped_.truncation(), response);
      if (!response->problems().empty()) return true;
      if (!session_.Send(&HostedStub::RecipientsLoad, requests_, response)) return false;
      for (admin::HostedProblem& problem : *response->mutable_problems()) {
        const size_t line = LineOf(problem);
        if (options_.complete)
          skipped_.Add(problem.domain(), line, problem.text(), problem.needs_force());
        problem.set_text(format("{}: {}", ListLocation(options_.path, line), problem.text()));
      }
    } while (skipped_.size() > skipped);
    return true;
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
  std::map<std::string, uint64_t> hosted_;  // With the sizes of their lists.
  std::set<std::string> loaded_;            // Their lists are replaced, unless they are skipped.
  lists::RecipientFile recipients_;         // One of these two stays empty.
  lists::AliasFile aliases_;
  std::vector<admin::RecipientsLoadRequest> requests_;
  size_t bytes_ = 0;  // In the last request.
  SkippedDomains skipped_;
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
      "allow a list to become empty, or to lose more than a fifth and more than ten, and allow "
      "alias targets that are not in the recipient list");
  CLI::Option* const aliases = verb->add_flag_callback(
      "--aliases", [request] { request->set_aliases(true); },
      "replace the alias lists instead; FILE is a Postfix virtual map");
  verb->add_option("--domain", options->domains,
                   "load only these domains; with one, names without @ belong to it")
      ->delimiter(',')
      ->allow_extra_args(false);
  verb->add_flag("--complete", options->complete,
                 "the file has all domains: empty the lists of the others, and skip only the "
                 "domains that have a problem");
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
      "Each list is replaced atomically. Without --complete, an invalid line changes nothing.\n"
      "Examples:\n"
      "  holdfast recipients import addresses.txt --dry-run\n"
      "  holdfast recipients import exchange.ldif --skip-unhosted\n"
      "  holdfast recipients import /etc/postfix/virtual --aliases --complete");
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
