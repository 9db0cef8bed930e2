// `holdfast redeliver` and `holdfast kept ...`: the copies that keep_delivered retains.
#include "ops/cli/kept.h"

#include <CLI/CLI.hpp>
#include <chrono>
#include <string>
#include <thread>
#include <vector>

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
            selection->mutable_domains()->Add(domains.begin(), domains.end());
          },
          "mail to this domain; may be repeated, or a comma-separated list")
      ->delimiter(',');
  verb->add_option("--primary", *selection->mutable_primary(),
                   "mail to all hosted domains of this primary, as in `hosted list`");
}

void AddMailOptions(CLI::App* verb, const SharedSelection& selection, const char* recipient_names,
                    const char* failed) {
  AddDomainOptions(verb, selection);
  verb->add_option(recipient_names, *selection->mutable_recipient(),
                   "only mail to this address, including its extensions such as user+tag");
  AddTimeOptions(verb, selection);
  verb->add_flag_callback(
      "--failed", [selection] { selection->set_failed(true); }, failed);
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

void CountRedelivery(Session& session, admin::RedeliverBeginRequest request) {
  admin::RedeliverBeginResponse total;
  do {
    admin::RedeliverBeginResponse part;
    if (!CallWithRetries(session, &KeptStub::RedeliverBegin, request, &part)) return;
    total.set_messages(total.messages() + part.messages());
    total.set_recipients(total.recipients() + part.recipients());
    total.set_bytes(total.bytes() + part.bytes());
    total.set_incomplete(part.incomplete());
    request.set_page_token(part.next_page_token());
  } while (!request.page_token().empty());
  if (session.json()) return session.PrintJson(total);
  if (!total.incomplete().empty()) session.err() << "note: " << Shown(total.incomplete()) << '\n';
  session.out() << format("would queue {} ({}) for {}\n", CountOf(total.messages(), "message"),
                          BytesText(total.bytes()), CountOf(total.recipients(), "recipient"));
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
  session.out() << format("job {} has queued {}; `holdfast queue summary` shows what still waits\n",
                          job.job(), CountOf(job.messages(), "message"));
}

void RunRedeliver(Session& session, const admin::RedeliverBeginRequest& request) {
  if (request.dry_run()) return CountRedelivery(session, request);
  admin::RedeliverBeginResponse begun;
  if (!CallWithRetries(session, &KeptStub::RedeliverBegin, request, &begun)) return;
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
  CLI::App* const verb =
      app.add_subcommand("redeliver", "Deliver kept copies again, after a primary has lost mail");
  const auto request = std::make_shared<admin::RedeliverBeginRequest>();
  const SharedSelection selection(request, request->mutable_selection());
  AddMailOptions(verb, selection, "--recipient",
                 "refused and expired mail, instead of delivered mail");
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
      "  holdfast redeliver --recipient anna@customer.example --failed\n"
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
    selection->set_all(selection->domains().empty() && selection->primary().empty());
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

std::string SelectedText(const admin::RedeliveryJob& job) {
  const admin::KeptSelection& selection = job.selection();
  std::string whose = selection.recipient().empty() ? selection.primary() : selection.recipient();
  if (whose.empty()) {
    whose = selection.domains_size() == 1
                ? selection.domains(0)
                : CountOf(static_cast<uint64_t>(selection.domains_size()), "domain");
  }
  const char* kind = selection.failed() ? "failed" : "delivered";
  if (selection.waiting()) kind = "waiting";
  return Shown(format("{} mail of {}{}{}", kind, whose, job.to().empty() ? "" : " to ", job.to()));
}

void AddKeptJobs(CLI::App* kept, Session& session) {
  CLI::App* const verb = kept->add_subcommand("jobs", "List the last 100 redelivery jobs");
  verb->footer("Examples:\n  holdfast kept jobs");
  session.OnRun(verb, [&session] {
    admin::RedeliverListResponse response;
    if (!session.Call(&KeptStub::RedeliverList, admin::RedeliverListRequest(), &response)) return;
    if (session.json()) return session.PrintJson(response);
    Table table(
        {{"JOB"}, {"BEGUN"}, {"STATE"}, {"QUEUED", Align::kRight}, {"SINCE"}, {"SELECTION"}});
    for (const admin::RedeliveryJob& job : response.jobs()) {
      table.AddRow({job.job(), TimeText(job.begun()), job.done() ? "done" : "unfinished",
                    CountText(job.messages()), TimeText(job.selection().since()),
                    SelectedText(job)});
    }
    table.Print(session.out());
  });
}

bool PurgeAllPages(Session& session, admin::KeptPurgeRequest request,
                   admin::KeptPurgeResponse& total) {
  do {
    admin::KeptPurgeResponse part;
    if (!CallWithRetries(session, &KeptStub::KeptPurge, request, &part)) return false;
    total.set_copies(total.copies() + part.copies());
    request.set_page_token(part.next_page_token());
  } while (!request.page_token().empty());
  return true;
}

void RunPurge(Session& session, const CLI::App& verb, const admin::KeptPurgeRequest& request) {
  const bool asks = !request.dry_run() && ShouldAsk(session, verb);
  if (!request.dry_run() && !asks && !IsDeliberate(verb)) return session.Fail(kUnconfirmed);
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
}

void AddKeptPurge(CLI::App* kept, Session& session) {
  CLI::App* const verb = kept->add_subcommand("purge", "Erase kept copies on all nodes");
  const auto request = std::make_shared<admin::KeptPurgeRequest>();
  const SharedSelection selection(request, request->mutable_selection());
  AddMailOptions(verb, selection, "--recipient,--to", "only copies of refused and expired mail");
  verb->add_flag_callback(
      "--all", [selection] { selection->set_all(true); }, "copies of all domains");
  verb->add_flag_callback(
      "--dry-run", [request] { request->set_dry_run(true); }, "only count the copies");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  request->set_reason(kNoReason);
  AddYesFlag(verb);
  verb->footer(
      "This cannot be undone. Queued mail is not affected. If it is interrupted, run it again.\n"
      "Examples:\n"
      "  holdfast kept purge --domain customer.example --reason \"contract ended\"\n"
      "  holdfast kept purge --recipient anna@customer.example --reason \"erasure request\"\n"
      "  holdfast kept purge --all --until 3d --dry-run");
  session.OnRun(verb, [&session, request, verb] { RunPurge(session, *verb, *request); });
}

}  // namespace

void AddTimeOptions(CLI::App* verb, const std::shared_ptr<admin::KeptSelection>& selection) {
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
  AddQueueExport(*app.get_subcommand("queue"), session);
  AddRedeliver(app, session);
  CLI::App* const kept =
      app.add_subcommand("kept", "Show and erase the kept copies of delivered and failed mail");
  kept->require_subcommand(1);
  kept->footer(
      "Examples:\n"
      "  holdfast kept show\n"
      "  holdfast kept purge --domain customer.example --reason \"contract ended\"");
  AddKeptShow(kept, session);
  AddKeptJobs(kept, session);
  AddKeptPurge(kept, session);
}

}  // namespace holdfast::cli
