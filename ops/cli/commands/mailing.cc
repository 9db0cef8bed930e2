// `holdfast mailing ...`: all subcommands but `send`.
#include "ops/cli/commands/mailing.h"

#include <absl/time/clock.h>

#include <CLI/CLI.hpp>
#include <deque>
#include <memory>
#include <utility>

#include <absl/strings/str_replace.h>
#include <unordered_set>
#include "base/text.h"
#include "node/config/sender_key.h"
#include "node/lists/csv_rows.h"
#include "node/lists/mailing_list.h"
#include "ops/cli/commands/list_input.h"
#include "ops/cli/core/confirmation.h"
#include "ops/cli/core/pages.h"
#include "ops/cli/output/mailing_print.h"
#include "ops/cli/output/table_print.h"

namespace holdfast::cli {
namespace {

using MailingLateGroups = google::protobuf::RepeatedPtrField<admin::MailingLateGroup>;

void NoteLateMailingGroups(Session& session, const MailingLateGroups& groups) {
  google::protobuf::RepeatedPtrField<admin::LateGroup> late;
  for (const admin::MailingLateGroup& one : groups) {
    admin::LateGroup& added = *late.Add();
    added.set_group(one.group());
    added.set_reason(one.reason());
  }
  session.NoteLate(late);
}

bool MailingHasEnded(const admin::Mailing& mailing) {
  return mailing.state() == "finished" ||
         (mailing.state() == "cancelled" && mailing.counts().waiting() == 0);
}

// Redraws one line on a terminal; elsewhere it writes a line now and then, if something changed.
class MailingProgressDisplay {
 public:
  explicit MailingProgressDisplay(Session& session) : session_(session) {}
  ~MailingProgressDisplay() {
    if (drawn_) session_.err() << "\r\x1B[K" << std::flush;
  }

  void Show(const admin::Mailing& mailing) {
    constexpr absl::Duration kRateWindow = absl::Seconds(10);
    constexpr absl::Duration kLineInterval = absl::Seconds(5);
    constexpr absl::Duration kStalledAfter = absl::Seconds(3);
    const absl::Time now = absl::Now();
    const uint32_t ended = mailing.counts().accepted() - mailing.counts().waiting();
    if (samples_.empty() || ended != samples_.back().second) moved_ = now;
    samples_.emplace_back(now, ended);
    while (now - samples_.front().first > kRateWindow) samples_.pop_front();
    const double seconds = absl::ToDoubleSeconds(now - samples_.front().first);
    const double gained = static_cast<double>(ended) - samples_.front().second;
    const std::string line = MailingProgressLine(mailing, seconds > 0 ? gained / seconds : 0);
    const bool on_terminal = session_.to_terminal();
    if (now - moved_ > kStalledAfter && !mailing.waiting_reasons().empty() && !explained_) {
      session_.err() << format("{}waiting: {}\n", drawn_ ? "\r\x1B[K" : "",
                               Shown(mailing.waiting_reasons(0)));
      explained_ = true;
    }
    if (moved_ == now) explained_ = false;
    if (on_terminal) {
      session_.err() << '\r' << line << "\x1B[K" << std::flush;
      drawn_ = true;
    } else if (line != last_line_ && now - written_ >= kLineInterval) {
      session_.err() << line << std::endl;
      last_line_ = line;
      written_ = now;
    }
  }

 private:
  Session& session_;
  std::deque<std::pair<absl::Time, uint32_t>> samples_;  // Recipients that had ended.
  absl::Time moved_;
  absl::Time written_ = absl::InfinitePast();
  std::string last_line_;
  bool drawn_ = false;
  bool explained_ = false;
};

void AddMailingList(CLI::App& mailing, Session& session) {
  CLI::App* const verb = mailing.add_subcommand("list", "List mailings, the newest first");
  const auto request = std::make_shared<admin::ListMailingsRequest>();
  verb->add_option("--user", *request->mutable_user(), "only the mailings of this user");
  verb->add_option_function<uint32_t>(
          "--limit", [request](uint32_t limit) { request->set_limit(limit); },
          "number of mailings; default: 50")
      ->check(CLI::Range(1, 1000));
  verb->add_option("--after", *request->mutable_after(), "continue a previous list");
  verb->footer("Examples:\n  holdfast mailing list\n  holdfast mailing list --user shop");
  session.OnRun(verb, [&session, request] {
    session.Show(&MailingStub::ListMailings, *request, [&](const auto& response) {
      PrintMailings(response, session.out());
      NoteLateMailingGroups(session, response.late_groups());
      if (!response.next().empty()) {
        session.err() << format("note: there are more; continue with --after {}\n",
                                response.next());
      }
    });
  });
}

void AddMailingStatus(CLI::App& mailing, Session& session) {
  CLI::App* const verb = mailing.add_subcommand(
      "status", "Show a mailing's progress, receivers, failure reasons, and why mail waits");
  const auto request = std::make_shared<admin::GetMailingRequest>();
  const auto watch = std::make_shared<bool>(false);
  verb->add_option("ID", *request->mutable_id(), "the mailing")->required();
  verb->add_flag("--watch", *watch, "show a progress bar until the mailing has ended");
  verb->footer("Examples:\n  holdfast mailing status 0M3KQ7T2V8X1B4CD --watch");
  session.OnRun(verb, [&session, request, watch] {
    admin::MailingResponse response;
    if (!session.Call(&MailingStub::GetMailing, *request, &response)) return;
    if (*watch && !WatchMailing(session, &response)) return;
    if (session.json()) return session.PrintJson(response);
    PrintMailing(response.mailing(), session.out());
    NoteLateMailingGroups(session, response.late_groups());
  });
}

// A list of a cancelled mailing that lacks recipients must not pass for a complete one, nor
// a recipient in doubt for one without mail.
void CheckCancelled(Session& session, const std::string& id, uint64_t listed) {
  admin::GetMailingRequest request;
  request.set_id(id);
  admin::MailingResponse response;
  session.AllowSeconds(session.options().timeout_seconds);
  if (!session.Call(&MailingStub::GetMailing, request, &response)) return;
  const auto& counts = response.mailing().counts();
  if (listed > 0 && counts.in_doubt() > 0) {
    session.err() << format(
        "warning: this mailing had {} in doubt. Such recipients may be listed although their "
        "message has arrived; `holdfast trace ADDRESS` shows the attempt\n",
        CountOf(counts.in_doubt(), "attempt"));
  }
  const uint64_t unsent = counts.cancelled() + counts.waiting();
  if (response.mailing().state() != "cancelled" || listed >= unsent) return;
  session.Fail(
      format("the list lacks {}; if the cancellation was still in progress, repeat the command",
             CountOf(unsent - listed, "cancelled recipient")));
}

void PrintMailingFailures(Session& session, admin::ListMailingFailuresRequest request, bool csv) {
  constexpr uint32_t kPageRows = 5000;
  request.set_limit(kPageRows);
  admin::ListMailingFailuresResponse all;
  Table table({{"ADDRESS"}, {"OUTCOME"}, {"REASON"}, {"REPLY"}});
  size_t rows = 0;
  uint64_t removed = 0;
  bool needs_header = csv;
  const auto add = [&](admin::ListMailingFailuresResponse& page) {
    if (std::exchange(needs_header, false)) session.out() << lists::kFailureColumns << '\n';
    all.mutable_late_groups()->MergeFrom(page.late_groups());
    for (admin::MailingFailure& one : *page.mutable_failures()) {
      ++rows;
      removed += one.outcome() == "removed";
      if (csv) {
        session.out() << format("{},{},{},{},{},{}\n", lists::SpreadsheetCell(one.address()),
                                one.outcome(), one.reason(), lists::SpreadsheetCell(one.reply()),
                                TimeText(one.at()), one.queue_id());
      } else if (session.json()) {
        *all.add_failures() = std::move(one);
      } else {
        table.AddRow({Shown(one.address()), one.outcome(), one.reason(), ReasonText(one.reply())});
      }
    }
  };
  if (!ForEachPage(session, &MailingStub::ListMailingFailures, request, TimeLimit::kEachPage, add))
    return;
  if (request.removed()) CheckCancelled(session, request.id(), removed);
  if (!csv && session.json()) return session.PrintJson(all);
  if (!csv && rows == 0) session.out() << "no failures\n";
  if (!csv && rows > 0) table.Print(session.out());
  NoteLateMailingGroups(session, all.late_groups());
}

// Writes the values as `list` had them.
std::string QuotedCsvRow(const lists::MailingList& list, const std::vector<std::string>& cells) {
  std::string row;
  for (const std::string& cell : cells) {
    const std::string text = list.has_guards ? lists::WithFormulaGuards(cell) : cell;
    row += format("{}\"{}\"", row.empty() ? "" : ",", absl::StrReplaceAll(text, {{"\"", "\"\""}}));
  }
  return row + '\n';
}

// Writes the rows of the list at `path` whose recipients have failed.
void PrintFailedRows(Session& session, admin::ListMailingFailuresRequest request,
                     const std::string& path, const lists::MailingListOptions& options) {
  const std::optional<std::string> bytes = ReadListFile(session, path);
  if (!bytes) return;
  std::unordered_set<std::string> failed;
  uint64_t removed = 0;
  const auto add = [&](admin::ListMailingFailuresResponse& page) {
    NoteLateMailingGroups(session, page.late_groups());
    for (const admin::MailingFailure& one : page.failures()) {
      removed += one.outcome() == "removed";
      failed.insert(node::SenderKey(one.address()).value_or(one.address()));
    }
  };
  if (!ForEachPage(session, &MailingStub::ListMailingFailures, request, TimeLimit::kEachPage, add))
    return;
  if (request.removed()) CheckCancelled(session, request.id(), removed);
  std::string rows;
  lists::MailingList list;
  const auto take = [&](const lists::MailingRow& row) {
    if (row.address.ok() && failed.erase(row.address->Key()) > 0) {
      rows += QuotedCsvRow(list, row.cells);
    }
  };
  const lists::ListProblems problems = lists::ReadMailingList(*bytes, options, take, &list);
  for (const lists::ListProblem& problem : problems.first()) {
    session.Fail(format("{}: {}", ListLocation(path, problem.line), problem.text));
  }
  if (!problems.empty()) return;
  session.out() << QuotedCsvRow(list, list.columns) << rows;
  if (!session.out().flush()) session.Fail("the list could not be written completely");
  if (failed.empty()) return;
  session.Fail(format("{} lacks {}; give the list that the mailing was sent to",
                      ListLocation(path, 0), CountOf(failed.size(), "failed recipient")));
}

void AddMailingFailures(CLI::App& mailing, Session& session) {
  CLI::App* const verb = mailing.add_subcommand(
      "failures", "List the recipients that a mailing has not reached, with the reasons");
  const auto request = std::make_shared<admin::ListMailingFailuresRequest>();
  const auto csv = std::make_shared<bool>(false);
  verb->add_option("ID", *request->mutable_id(), "the mailing")->required();
  verb->add_flag("--csv", *csv,
                 "write CSV; an apostrophe precedes text that a spreadsheet would evaluate");
  const auto list = std::make_shared<std::string>();
  const auto options = std::make_shared<lists::MailingListOptions>();
  verb->add_option("--list", *list, "the mailing's list; write its failed rows, for `mailing send`")
      ->excludes("--csv");
  verb->add_option("--column", options->address_column,
                   "the list's address column, if it is not recognized")
      ->needs("--list");
  verb->add_flag_callback(
      "--removed", [request] { request->set_removed(true); },
      "also the recipients that were removed or cancelled");
  verb->footer(
      "Examples:\n"
      "  holdfast mailing failures 0M3KQ7T2V8X1B4CD --csv > failures.csv\n"
      "  holdfast mailing failures 0M3KQ7T2V8X1B4CD --list people.csv > again.csv");
  session.OnRun(verb, [&session, request, csv, list, options] {
    if (list->empty()) return PrintMailingFailures(session, *request, *csv);
    PrintFailedRows(session, *request, *list, *options);
  });
}

bool ConfirmCancellation(Session& session, const std::string& id) {
  admin::GetMailingRequest request;
  request.set_id(id);
  admin::MailingResponse response;
  return session.Call(&MailingStub::GetMailing, request, &response) &&
         Confirm(session,
                 format("Cancel the mailing for {}",
                        CountOf(response.mailing().counts().waiting(), "waiting recipient")));
}

void AddMailingChange(CLI::App& mailing, Session& session,
                      admin::ChangeMailingRequest::Action action, const std::string& name,
                      const std::string& description) {
  CLI::App* const verb = mailing.add_subcommand(name, description);
  const auto request = std::make_shared<admin::ChangeMailingRequest>();
  request->set_action(action);
  verb->add_option("ID", *request->mutable_id(), "the mailing")->required();
  verb->add_option("--reason", *request->mutable_reason(), "for the status and the audit log");
  verb->footer(
      format("Examples:\n  holdfast mailing {} 0M3KQ7T2V8X1B4CD\n"
             "Exit code 1 if a queue group has not confirmed the change yet.",
             name));
  const bool cancels = action == admin::ChangeMailingRequest::CANCEL;
  if (cancels) AddYesFlag(verb);
  session.OnRun(verb, [&session, request, verb, cancels] {
    if (cancels && ShouldAsk(session, *verb) && !ConfirmCancellation(session, request->id())) {
      return;
    }
    admin::MailingResponse response;
    if (!session.Call(&MailingStub::ChangeMailing, *request, &response)) return;
    const admin::Mailing& changed = response.mailing();
    if (session.json()) {
      session.PrintJson(response);
    } else {
      session.out() << format(
          "mailing {}: {}; {}\n", changed.id(), changed.state(),
          changed.counts().accepted() == 0 ? "no recipients" : MailingCountsText(changed.counts()));
    }
    for (const admin::MailingLateGroup& late : response.late_groups()) {
      session.Fail(
          format("group {} has not confirmed the change: {}; its leader applies it as soon "
                 "as it can, or repeat the command",
                 late.group(), late.reason()));
    }
  });
}

}  // namespace

bool WatchMailing(Session& session, admin::MailingResponse* response) {
  constexpr absl::Duration kPollInterval = absl::Milliseconds(500);
  const double patience_seconds = session.options().timeout_seconds;
  admin::GetMailingRequest request;
  request.set_id(response->mailing().id());
  grpc::Status status;
  {
    MailingProgressDisplay display(session);
    session.AllowSeconds(patience_seconds);
    while (!MailingHasEnded(response->mailing()) && (status.ok() || !session.TimeIsUp())) {
      if (!session.json()) display.Show(response->mailing());
      absl::SleepFor(kPollInterval);
      if (status.ok()) session.AllowSeconds(patience_seconds);
      admin::MailingResponse latest;
      status = session.Ask(&MailingStub::GetMailing, request, &latest);
      if (status.ok()) {
        response->mutable_mailing()->Swap(latest.mutable_mailing());
        response->mutable_late_groups()->Swap(latest.mutable_late_groups());
      } else {
        session.Disconnect();
      }
    }
  }
  if (status.ok()) return true;
  session.Fail(
      format("cannot watch the mailing: {}; the mailing is not affected. On any node, "
             "run: holdfast mailing status {} --watch",
             status.error_message(), request.id()));
  return false;
}

void NoteMailingsOf(const std::string& user, Session& session) {
  admin::ListMailingsRequest request;
  request.set_user(user);
  request.set_limit(1000);
  admin::ListMailingsResponse response;
  if (user.empty() || !session.Ask(&MailingStub::ListMailings, request, &response).ok()) return;
  for (const admin::Mailing& one : response.mailings()) {
    if (one.counts().waiting() == 0) continue;
    session.err() << format("note: mailing {} ({}) has {}, which may not all be in the queue yet\n",
                            one.id(), one.state(),
                            CountOf(one.counts().waiting(), "waiting recipient"));
  }
}

void AddMailing(CLI::App& app, Session& session) {
  CLI::App* const mailing =
      app.add_subcommand("mailing", "Send one template to a list of recipients, and follow it");
  mailing->require_subcommand(1);
  mailing->footer(
      "Examples:\n"
      "  holdfast mailing send --list people.csv --from news@shop.example --subject News "
      "--html news.html\n"
      "  holdfast mailing list");
  AddMailingSend(*mailing, session);
  AddMailingList(*mailing, session);
  AddMailingStatus(*mailing, session);
  AddMailingFailures(*mailing, session);
  AddMailingChange(*mailing, session, admin::ChangeMailingRequest::PAUSE, "pause",
                   "Stop a mailing until it is resumed; deliveries in progress finish");
  AddMailingChange(*mailing, session, admin::ChangeMailingRequest::RESUME, "resume",
                   "Continue a paused mailing");
  AddMailingChange(*mailing, session, admin::ChangeMailingRequest::CANCEL, "cancel",
                   "Stop a mailing permanently, and remove its waiting recipients");
}

}  // namespace holdfast::cli
