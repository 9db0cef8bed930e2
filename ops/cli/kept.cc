// `holdfast redeliver` and `holdfast kept ...`: copies of delivered mail, and dead letters.
#include "ops/cli/kept.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <string>
#include <thread>
#include <tuple>
#include <vector>

#include "base/shell_word.h"
#include "base/text.h"
#include "ops/cli/confirmation.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/time_span.h"

namespace holdfast::cli {
namespace {

using KeptStub = admin::Kept::Stub;
using SharedSelection = std::shared_ptr<admin::KeptSelection>;

constexpr std::chrono::milliseconds kKeptRetryPause(500);
constexpr std::chrono::seconds kProgressInterval(5);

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

// For calls that are safe to repeat: they are repeated while leaders change, for up to --timeout.
template <typename Request, typename Response>
bool CallWithRetries(Session& session, Session::Method<KeptStub, Request, Response> method,
                     const Request& request, Response* response) {
  session.AllowSeconds(session.options().timeout_seconds);
  const bool is_local = !session.is_remote();
  while (!session.TimeIsUp() && !(is_local && session.NoNodeRuns())) {
    const grpc::Status status = session.Ask(method, request, response);
    if (status.ok()) return true;
    if (status.error_code() != grpc::StatusCode::UNAVAILABLE &&
        status.error_code() != grpc::StatusCode::DEADLINE_EXCEEDED) {
      break;
    }
    std::this_thread::sleep_for(kKeptRetryPause);
  }
  // The last try reports the failure.
  session.AllowSeconds(session.options().timeout_seconds);
  return session.Call(method, request, response);
}

void PrintTold(uint64_t told, Session& session) {
  if (told == 0) return;
  session.out() << format("the sender was already told about {}\n", CountOf(told, "recipient"));
}

// The command removes no opt-outs, because it names no address.
std::string SuppressedText(const admin::KeptSelection& selection, const std::string& to) {
  const std::string& address = to.empty() ? selection.recipient() : to;
  std::string domain = address.substr(address.rfind('@') + 1);
  if (domain.empty()) domain = selection.domains_size() == 1 ? selection.domains(0) : "DOMAIN";
  return format(
      "the address is suppressed (after wrong bounces, run `holdfast suppression remove "
      "--domain {}` and redeliver again)",
      ShellWord(Shown(domain)));
}

void PrintSkipped(const admin::SkippedCopies& skipped, const admin::RedeliverBeginRequest& request,
                  std::string_view verb, Session& session) {
  const std::string suppressed = SuppressedText(request.selection(), request.to());
  for (const auto& [count, why] :
       {std::pair{skipped.told(), "the sender was already told (add --include told)"},
        {skipped.spam(), "refused as spam (add --include spam)"},
        {skipped.dsn(), "the cluster's own DSNs and notifications (add --include dsn)"},
        {skipped.never_known(),
         "the address was never listed or verified (add --include never-known)"},
        {skipped.in_doubt(),
         "removed during delivery, so it may or may not have arrived (add --include in-doubt)"},
        {skipped.suppressed(), suppressed.c_str()},
        {skipped.suppressed_by_policy(), "the address is in the policy's `suppressions`"},
        {skipped.suspended(), "the user is paused or was removed"},
        {skipped.waiting(), "an earlier redelivery is still queued"}}) {
    if (count > 0) session.out() << format("{} {}: {}\n", verb, CountOf(count, "recipient"), why);
  }
}

void WarnOfRepeats(const admin::RedeliverBeginResponse& response, Session& session) {
  if (response.redelivered_before() == 0) return;
  session.err() << format("warning: the mail of {} was redelivered before, and may arrive twice\n",
                          CountOf(response.redelivered_before(), "recipient"));
}

// A redelivered copy has the time of its new delivery, and so leaves a period that ends earlier.
void WarnOfMovedCopies(const admin::KeptSelection& selection, Session& session) {
  admin::RedeliverListResponse list;
  if (!selection.has_until() || selection.failed() || selection.waiting() ||
      !session.Ask(&KeptStub::RedeliverList, admin::RedeliverListRequest(), &list).ok()) {
    return;
  }
  for (const admin::RedeliveryJob& job : list.jobs()) {
    const admin::KeptSelection& earlier = job.selection();
    const bool shares_domains =
        selection.domains().empty() || earlier.domains().empty() ||
        std::ranges::find_first_of(selection.domains(), earlier.domains()) !=
            selection.domains().end();
    if (job.messages() == 0 || !job.to().empty() || earlier.failed() || !shares_domains ||
        earlier.since().seconds() >= selection.until().seconds() ||
        earlier.until().seconds() < selection.since().seconds() ||
        job.begun().seconds() < selection.until().seconds()) {
      continue;
    }
    session.err() << format(
        "warning: job {} redelivered mail of this period at {}. Those copies now have that time; "
        "give a later --until to select them\n",
        job.job(), TimeText(job.begun()));
  }
}

void CountRedelivery(Session& session, admin::RedeliverBeginRequest request) {
  admin::RedeliverBeginResponse total;
  do {
    admin::RedeliverBeginResponse part;
    if (!CallWithRetries(session, &KeptStub::RedeliverBegin, request, &part)) return;
    total.set_messages(total.messages() + part.messages());
    total.set_recipients(total.recipients() + part.recipients());
    total.set_bytes(total.bytes() + part.bytes());
    total.set_told(total.told() + part.told());
    total.set_redelivered_before(total.redelivered_before() + part.redelivered_before());
    admin::SkippedCopies& skipped = *total.mutable_skipped();
    skipped.set_told(skipped.told() + part.skipped().told());
    skipped.set_spam(skipped.spam() + part.skipped().spam());
    skipped.set_dsn(skipped.dsn() + part.skipped().dsn());
    skipped.set_never_known(skipped.never_known() + part.skipped().never_known());
    skipped.set_in_doubt(skipped.in_doubt() + part.skipped().in_doubt());
    skipped.set_suspended(skipped.suspended() + part.skipped().suspended());
    skipped.set_suppressed(skipped.suppressed() + part.skipped().suppressed());
    skipped.set_suppressed_by_policy(skipped.suppressed_by_policy() +
                                     part.skipped().suppressed_by_policy());
    skipped.set_waiting(skipped.waiting() + part.skipped().waiting());
    total.set_incomplete(part.incomplete());
    request.set_page_token(part.next_page_token());
  } while (!request.page_token().empty());
  if (session.json()) return session.PrintJson(total);
  if (!total.incomplete().empty()) session.err() << "note: " << Shown(total.incomplete()) << '\n';
  session.out() << format("would queue {} ({}) for {}\n", CountOf(total.messages(), "message"),
                          BytesText(total.bytes()), CountOf(total.recipients(), "recipient"));
  PrintTold(total.told(), session);
  WarnOfRepeats(total, session);
  PrintSkipped(total.skipped(), request, "would skip", session);
}

// A job only counts what it skips. A dry run finds the reasons, unless that takes long.
void ExplainSkipped(Session& session, const admin::RedeliveryJob& job) {
  session.out() << format("skipped {}; --dry-run lists all reasons\n",
                          CountOf(job.skipped(), "recipient"));
  admin::RedeliverBeginRequest request;
  *request.mutable_selection() = job.selection();
  if (job.selection().until().seconds() == job.begun().seconds()) {
    request.mutable_selection()->clear_until();
  }
  request.set_to(job.to());
  request.set_partial(true);
  request.set_dry_run(true);
  admin::RedeliverBeginResponse left;
  session.AllowSeconds(session.options().timeout_seconds);
  if (!session.Ask(&KeptStub::RedeliverBegin, request, &left).ok()) return;
  left.mutable_skipped()->clear_waiting();  // By now that includes the job's own mail.
  if (left.next_page_token().empty()) PrintSkipped(left.skipped(), request, " ", session);
}

void FinishRedelivery(Session& session, const std::string& id, bool is_new) {
  admin::RedeliverStepRequest request;
  request.set_job(id);
  admin::RedeliveryJob job;
  auto reported = std::chrono::steady_clock::now();
  while (!job.done()) {
    if (!CallWithRetries(session, &KeptStub::RedeliverStep, request, &job)) {
      if (!is_new && job.job().empty()) return;
      session.err() << format("To continue on any node: holdfast redeliver --resume {}\n", id);
      return;
    }
    if (job.done() || std::chrono::steady_clock::now() - reported < kProgressInterval) continue;
    reported = std::chrono::steady_clock::now();
    session.err() << format("{} queued so far\n", CountOf(job.messages(), "message"));
  }
  if (session.json()) return session.PrintJson(job);
  session.out() << format("job {} has queued {}; `holdfast kept jobs` shows the outcome\n",
                          job.job(), CountOf(job.messages(), "message"));
  if (job.skipped() > 0) ExplainSkipped(session, job);
}

void RunRedeliver(Session& session, admin::RedeliverBeginRequest request) {
  if (HasLetterConditions(request.selection()) && !NodeKnowsDeadLetters(session)) return;
  if (request.selection().failed()) DefaultToAllDomains(request.mutable_selection());
  WarnOfMovedCopies(request.selection(), session);
  if (request.dry_run()) return CountRedelivery(session, request);
  admin::RedeliverBeginResponse begun;
  if (!CallWithRetries(session, &KeptStub::RedeliverBegin, request, &begun)) return;
  WarnOfRepeats(begun, session);
  if (!begun.incomplete().empty()) session.err() << "note: " << Shown(begun.incomplete()) << '\n';
  if (!session.json()) {
    session.out() << format(
                         "job {0} has begun; if it is interrupted: holdfast redeliver --resume {0}",
                         begun.job())
                  << std::endl;
  }
  FinishRedelivery(session, begun.job(), /*is_new=*/true);
}

void AddRedeliver(CLI::App& app, Session& session) {
  CLI::App* const verb = app.add_subcommand(
      "redeliver", "Deliver failed or removed mail again, or mail that a primary has lost");
  const auto request = std::make_shared<admin::RedeliverBeginRequest>();
  const SharedSelection selection(request, request->mutable_selection());
  AddCopyIds(verb, selection);
  AddCopyOptions(verb, selection, "--recipient");
  verb->add_flag_callback(
      "--all", [selection] { selection->set_all(true); },
      "all domains; the default for undelivered mail");
  verb->add_option_function<std::vector<std::string>>(
          "--include",
          [selection](const std::vector<std::string>& kinds) {
            selection->mutable_include()->Add(kinds.begin(), kinds.end());
          },
          "also what is skipped: told (the sender has a DSN), spam, dsn, never-known, in-doubt")
      ->delimiter(',');
  verb->add_flag_callback(
      "--waiting", [selection] { selection->set_waiting(true); },
      "copy queued mail to the mailbox of --deliver-to; the originals stay queued");
  verb->add_option("--deliver-to,--to", *request->mutable_to(), "deliver to this mailbox instead");
  verb->add_flag_callback(
      "--partial", [request] { request->set_partial(true); },
      "proceed although the copies do not reach back to --since");
  verb->add_flag_callback(
      "--dry-run", [request] { request->set_dry_run(true); }, "only count the messages");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  const std::vector<CLI::Option*> others = verb->get_options();
  const auto job = std::make_shared<std::string>();
  CLI::Option* const resume =
      verb->add_option("--resume", *job, "continue an interrupted job; see `holdfast kept jobs`");
  verb->footer(
      "Times select by delivery, not by arrival. Each copy is queued once for each job, with the\n"
      "same bytes under a new queue id, and causes no DSN. --timeout limits each step.\n"
      "Examples:\n"
      "  holdfast redeliver --domain customer.example --since 2027-01-04T02:00Z --dry-run\n"
      "  holdfast redeliver --primary '[mail.hoster.example]' --since 26h --reason \"restore\"\n"
      "  holdfast redeliver --failed --unreported --dry-run\n"
      "  holdfast redeliver --removed --since 1h\n"
      "  holdfast redeliver --recipient anna@customer.example --waiting --deliver-to "
      "anna@other.example");
  session.OnRun(verb, [&session, request, job, resume, others] {
    if (resume->count() == 0) return RunRedeliver(session, *request);
    for (const CLI::Option* other : others) {
      if (other->count() > 0) throw CLI::ExcludesError("--resume", other->get_name());
    }
    FinishRedelivery(session, *job, /*is_new=*/false);
  });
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

void RunPurge(Session& session, const CLI::App& verb, const admin::KeptPurgeRequest& request) {
  const bool asks = !request.dry_run() && ShouldAsk(session, verb);
  if (!request.dry_run() && !asks && !IsDeliberate(verb)) return session.Fail(kUnconfirmed);
  if (HasLetterConditions(request.selection()) && !NodeKnowsDeadLetters(session)) return;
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

bool NodeKnowsDeadLetters(Session& session) {
  admin::KeptListRequest request;
  request.mutable_selection()->add_queue_ids(std::string(16, '0'));
  admin::KeptListResponse response;
  return CallWithRetries(session, &KeptStub::KeptList, request, &response);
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
    verb->add_flag_callback(
        name, [selection, set = set] { ((*selection).*set)(true); }, text);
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
