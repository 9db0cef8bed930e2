// `holdfast redeliver`: sends kept copies again.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "base/shell_word.h"
#include "base/text.h"
#include "ops/cli/commands/kept.h"
#include "ops/cli/output/table_print.h"

namespace holdfast::cli {
namespace {

constexpr std::chrono::seconds kProgressInterval(5);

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

}  // namespace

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

}  // namespace holdfast::cli
