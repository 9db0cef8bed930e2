// `holdfast kept ...`: copies of delivered mail, and dead letters.
#include "ops/cli/commands/kept.h"

#include <absl/time/clock.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <string>
#include <tuple>
#include <vector>

#include "base/text.h"
#include "ops/cli/core/confirmation.h"
#include "ops/cli/core/time_span.h"
#include "ops/cli/output/table_print.h"

namespace holdfast::cli {
namespace {

std::string CopiesText(uint64_t count) {
  return format("{} {}", CountText(count), count == 1 ? "copy" : "copies");
}

void AddDomainOptions(CLI::App* verb, const SharedSelection& selection) {
  verb->add_option_function<std::vector<std::string>>(
      "--domain",
      [selection](const std::vector<std::string>& domains) {
        for (const std::string& list : domains) {
          // A list without a domain is passed on and refused; it must not select all domains.
          if (list.find_first_not_of(',') == std::string::npos) selection->add_domains(list);
          for (const std::string& domain : CLI::detail::split(list, ',')) {
            if (!domain.empty()) selection->add_domains(domain);
          }
        }
      },
      "mail to this domain; may be repeated, or a comma-separated list");
  verb->add_option("--primary", *selection->mutable_primary(),
                   "mail to all hosted domains of this primary, as in `hosted list`");
}

void AddKeptShow(CLI::App* kept, Session& session) {
  CLI::App* const verb =
      kept->add_subcommand("show", "Show how many copies are kept, and how far back they reach");
  const auto request = std::make_shared<admin::KeptShowRequest>();
  const SharedSelection selection(request, request->mutable_selection());
  AddDomainOptions(verb, selection);
  verb->footer("Examples:\n  holdfast kept show\n  holdfast kept show --domain customer.example");
  session.OnRun(verb, [&session, request, selection] {
    DefaultToAllDomains(selection.get());
    admin::KeptShowResponse response;
    if (!session.Call(&KeptStub::KeptShow, *request, &response)) return;
    if (session.json()) return session.PrintJson(response);
    session.out() << format("{}, {}\n", CopiesText(response.copies()), BytesText(response.bytes()));
    if (response.has_oldest()) {
      session.out() << format("The oldest is from {}.\n", TimeText(response.oldest()));
    }
    if (response.has_dropped_until()) {
      session.out() << format("Copies up to {} have expired or were evicted.\n",
                              TimeText(response.dropped_until()));
    }
    if (response.evicted_bytes() > 0) {
      session.out() << format("The cluster has evicted {} so far because disk space ran short.\n",
                              BytesText(response.evicted_bytes()));
    }
  });
}

std::string CopyOutcomeText(const admin::KeptCopy& copy) {
  if (!copy.redelivery().empty()) return "requeued";
  if (!copy.redirected_to().empty()) return "redirected";
  return copy.in_doubt() ? "in-doubt" : copy.outcome();
}

void PrintCopies(const admin::KeptListResponse& page, std::ostream& out) {
  Table table(
      {{"ID"}, {"ENDED"}, {"OUTCOME"}, {"DSN"}, {"SENDER"}, {"RECIPIENT"}, {"CAUSE"}, {"REASON"}});
  for (const admin::KeptCopy& copy : page.copies()) {
    const auto cell = [](const std::string& text, const char* none) {
      return text.empty() ? none : CellText(text, 40);
    };
    table.AddRow({copy.queue_id(), TimeText(copy.ended()), CopyOutcomeText(copy),
                  cell(copy.dsn(), "-"), cell(copy.sender(), "<>"), cell(copy.recipient(), "-"),
                  cell(copy.cause(), "-"), ReasonText(copy.reason())});
  }
  table.Print(out);
}

void RunKeptList(Session& session, admin::KeptListRequest request, uint64_t limit) {
  constexpr uint64_t kPageMax = 1000;
  DefaultToAllDomains(request.mutable_selection());
  uint64_t shown = 0;
  do {
    request.set_page_size(
        static_cast<uint32_t>(limit == 0 ? kPageMax : std::min(kPageMax, limit - shown)));
    admin::KeptListResponse page;
    if (!CallWithRetries(session, &KeptStub::KeptList, request, &page)) return;
    if (session.json()) session.PrintJson(page);
    if (!session.json() && page.copies_size() > 0) PrintCopies(page, session.out());
    shown += static_cast<uint64_t>(page.copies_size());
    request.set_page_token(page.next_page_token());
  } while (!request.page_token().empty() && (limit == 0 || shown < limit));
  if (session.json()) return;
  if (shown == 0) session.err() << "no copies\n";
  if (!request.page_token().empty()) {
    session.err() << format("there are more than {} (see --limit)\n", CountText(shown));
  }
}

void AddKeptList(CLI::App* kept, Session& session) {
  CLI::App* const verb =
      kept->add_subcommand("list", "List kept copies, with the reason and the state of the DSN");
  const auto request = std::make_shared<admin::KeptListRequest>();
  const SharedSelection selection(request, request->mutable_selection());
  const auto limit = std::make_shared<uint64_t>(100);
  AddCopyIds(verb, selection);
  AddCopyOptions(verb, selection);
  verb->add_option("--limit", *limit, "number of copies to show; 0 for all")->capture_default_str();
  verb->footer(
      "Without options it lists delivered and failed mail, the oldest first.\n"
      "With --output json each line is one page of at most 1000 copies.\n"
      "Examples:\n"
      "  holdfast kept list --unreported\n"
      "  holdfast kept list --failed --removed --sender @shop.example --since 2h");
  session.OnRun(verb, [&session, request, limit] { RunKeptList(session, *request, *limit); });
}

std::string JobStateText(const admin::RedeliveryJob& job) {
  if (!job.done()) return "unfinished";
  if (job.waiting() > 0) return "delivering";
  return job.failed() > 0 ? "done with failures" : "done";
}

std::string SelectedText(const admin::RedeliveryJob& job) {
  const admin::KeptSelection& selection = job.selection();
  std::string whose = selection.recipient().empty() ? selection.primary() : selection.recipient();
  if (whose.empty() && selection.domains().empty()) whose = "all domains";
  if (whose.empty()) {
    whose = selection.domains_size() == 1
                ? selection.domains(0)
                : CountOf(static_cast<uint64_t>(selection.domains_size()), "domain");
  }
  const char* kind = selection.failed() || HasLetterConditions(selection) ? "failed" : "delivered";
  if (selection.removed()) kind = selection.failed() ? "failed and removed" : "removed";
  if (selection.quarantined()) kind = "quarantined";
  if (selection.waiting()) kind = "waiting";
  return Shown(format("{} mail of {}{}{}", kind, whose, job.to().empty() ? "" : " to ", job.to()));
}

void AddKeptJobs(CLI::App* kept, Session& session) {
  CLI::App* const verb = kept->add_subcommand("jobs", "List the last 100 redelivery jobs");
  verb->footer(
      "QUEUED counts messages, and the other columns count recipients. SKIPPED includes "
      "suppressed\n"
      "and removed ones. `holdfast redeliver --job JOB` repeats those that failed.\n"
      "Examples:\n  holdfast kept jobs");
  session.OnRun(verb, [&session] {
    admin::RedeliverListResponse response;
    if (!session.Call(&KeptStub::RedeliverList, admin::RedeliverListRequest(), &response)) return;
    if (session.json()) return session.PrintJson(response);
    Table table({{"JOB"},
                 {"BEGUN"},
                 {"STATE"},
                 {"QUEUED", Align::kRight},
                 {"WAITING", Align::kRight},
                 {"DELIVERED", Align::kRight},
                 {"FAILED", Align::kRight},
                 {"SKIPPED", Align::kRight},
                 {"SINCE"},
                 {"SELECTION"}});
    for (const admin::RedeliveryJob& job : response.jobs()) {
      table.AddRow({job.job(), TimeText(job.begun()), JobStateText(job), CountText(job.messages()),
                    CountText(job.waiting()), CountText(job.delivered()), CountText(job.failed()),
                    CountText(job.skipped() + job.suppressed() + job.removed()),
                    TimeText(job.selection().since()), SelectedText(job)});
    }
    table.Print(session.out());
    if (std::ranges::any_of(response.jobs(),
                            [](const auto& job) { return job.skipped() + job.suppressed() > 0; })) {
      session.err() << "note: `holdfast redeliver --dry-run` with a job's selection says why mail "
                       "is skipped, such as for a suppressed address\n";
    }
  });
}

bool PurgeAllPages(Session& session, admin::KeptPurgeRequest request,
                   admin::KeptPurgeResponse& total) {
  do {
    admin::KeptPurgeResponse part;
    if (!CallWithRetries(session, &KeptStub::KeptPurge, request, &part)) return false;
    total.set_copies(total.copies() + part.copies());
    total.set_told(total.told() + part.told());
    request.set_page_token(part.next_page_token());
  } while (!request.page_token().empty());
  return true;
}

void RunPurge(Session& session, const CLI::App& verb, admin::KeptPurgeRequest request) {
  const bool asks = !request.dry_run() && ShouldAsk(session, verb);
  if (!request.dry_run() && !asks && !IsDeliberate(verb)) return session.Fail(kUnconfirmed);
  // Copies that are made while the question is open were not counted.
  if (asks && !request.selection().has_until()) {
    const int64_t now_us = absl::ToUnixMicros(absl::Now());
    request.mutable_selection()->mutable_until()->set_seconds(now_us / 1'000'000);
    request.mutable_selection()->mutable_until()->set_nanos(
        static_cast<int32_t>(now_us % 1'000'000) * 1000);
  }
  admin::KeptPurgeRequest first = request;
  if (asks) first.set_dry_run(true);
  admin::KeptPurgeResponse total;
  if (!PurgeAllPages(session, first, total)) return;
  if (asks && total.copies() > 0) {
    if (!Confirm(session, "Erase " + CopiesText(total.copies()))) return;
    total.Clear();
    if (!PurgeAllPages(session, request, total)) return;
  }
  if (session.json()) return session.PrintJson(total);
  session.out() << format("{} {}\n", request.dry_run() ? "would erase" : "erased",
                          CopiesText(total.copies()));
  if (request.dry_run()) PrintTold(total.told(), session);
}

void AddKeptPurge(CLI::App* kept, Session& session) {
  CLI::App* const verb = kept->add_subcommand("purge", "Erase kept copies on all nodes");
  const auto request = std::make_shared<admin::KeptPurgeRequest>();
  const SharedSelection selection(request, request->mutable_selection());
  AddCopyIds(verb, selection);
  AddCopyOptions(verb, selection);
  verb->add_flag_callback(
      "--all", [selection] { selection->set_all(true); }, "copies of all domains");
  verb->add_flag_callback(
      "--dry-run", [request] { request->set_dry_run(true); }, "only count the copies");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  request->set_reason(kNoReason);
  AddYesFlag(verb);
  verb->footer(
      "This cannot be undone. Queued mail is not affected. If it is interrupted, run it again.\n"
      "Removed and quarantined mail is erased only with --removed and --quarantined.\n"
      "Examples:\n"
      "  holdfast kept purge --domain customer.example --reason \"contract ended\"\n"
      "  holdfast kept purge --recipient anna@customer.example --reason \"erasure request\"\n"
      "  holdfast kept purge --all --until 3d --dry-run");
  session.OnRun(verb, [&session, request, verb] { RunPurge(session, *verb, *request); });
}

}  // namespace

void PrintTold(uint64_t told, Session& session) {
  if (told == 0) return;
  session.out() << format("the sender was already told about {}\n", CountOf(told, "recipient"));
}

void DefaultToAllDomains(admin::KeptSelection* selection) {
  if (selection->domains().empty() && selection->primary().empty() &&
      selection->recipient().empty()) {
    selection->set_all(true);
  }
}

bool HasLetterConditions(const admin::KeptSelection& selection) {
  return selection.delivered() || selection.removed() || selection.quarantined() ||
         selection.unreported() || !selection.queue_ids().empty() || !selection.sender().empty() ||
         !selection.user().empty() || !selection.cause().empty() || !selection.job().empty();
}

void AddCopyIds(CLI::App* verb, const SharedSelection& selection) {
  verb->add_option_function<std::vector<std::string>>(
          "ID",
          [selection](const std::vector<std::string>& ids) {
            selection->mutable_queue_ids()->Add(ids.begin(), ids.end());
          },
          "only the undelivered mail with these queue ids")
      ->check(RefuseEmptySelector);
  verb->add_flag_callback(
      "--delivered", [selection] { selection->set_delivered(true); },
      "with ID: the copies of delivered mail instead");
}

void AddCopyOptions(CLI::App* verb, const SharedSelection& selection, const char* recipient_names) {
  using Selection = admin::KeptSelection;
  for (const auto& [name, set, text] :
       {std::tuple{"--failed", &Selection::set_failed, "mail that bounced or expired"},
        {"--removed", &Selection::set_removed, "mail that an operator removed"},
        {"--quarantined", &Selection::set_quarantined, "mail whose quarantine expired"},
        {"--unreported", &Selection::set_unreported,
         "only undelivered mail whose DSN was withheld, was impossible or failed"}}) {
    verb->add_flag_callback(name, [selection, set = set] { ((*selection).*set)(true); }, text);
  }
  AddDomainOptions(verb, selection);
  verb->get_option("--primary")->check(RefuseEmptySelector);
  for (const auto& [name, field, text] :
       {std::tuple{recipient_names, selection->mutable_recipient(),
                   "only mail to this address, including its extensions such as user+tag"},
        {"--sender,--from", selection->mutable_sender(),
         "only undelivered mail from this address, @example.com, or <>"},
        {"--user", selection->mutable_user(), "only undelivered mail of this SMTP AUTH user"},
        {"--cause", selection->mutable_cause(),
         "only undelivered mail with this cause, as in `kept list`"},
        {"--job", selection->mutable_job(), "only mail that failed in this redelivery job"}}) {
    verb->add_option(name, *field, text)->check(RefuseEmptySelector);
  }
  verb->add_option_function<std::string>(
      "--since",
      [selection](const std::string& text) {
        selection->mutable_since()->set_seconds(MomentOf("--since", text));
      },
      "from this time on: 2027-01-04T02:00Z, \"2027-01-04 03:00\" in local time, or 26h ago");
  verb->add_option_function<std::string>(
      "--until",
      [selection](const std::string& text) {
        selection->mutable_until()->set_seconds(MomentOf("--until", text));
      },
      "before this time");
}

void AddKept(CLI::App& app, Session& session) {
  AddRedeliver(app, session);
  CLI::App* const kept = app.add_subcommand(
      "kept", "List and erase kept copies of delivered, failed and removed mail");
  kept->require_subcommand(1);
  kept->footer(
      "Examples:\n"
      "  holdfast kept show\n"
      "  holdfast kept purge --domain customer.example --reason \"contract ended\"");
  AddKeptShow(kept, session);
  AddKeptList(kept, session);
  AddKeptJobs(kept, session);
  AddKeptPurge(kept, session);
}

}  // namespace holdfast::cli
