// `holdfast queue ...`: what waits, and what to do with it.
#include <absl/time/time.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <vector>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/commands/kept.h"
#include "ops/cli/commands/mailing.h"
#include "ops/cli/commands/queue_mailq.h"
#include "ops/cli/core/confirmation.h"
#include "ops/cli/core/session.h"
#include "ops/cli/core/time_span.h"
#include "ops/cli/output/table_print.h"

namespace holdfast::cli {
namespace {

using Stub = admin::Admin::Stub;

constexpr size_t kColumnCharactersMax = 40;
constexpr int kIdsShownMax = 1000;

const std::map<std::string, admin::MessageState>& States() {
  static const auto* const kStates =
      new std::map<std::string, admin::MessageState>{{"active", admin::ACTIVE},
                                                     {"deferred", admin::DEFERRED},
                                                     {"held", admin::HELD},
                                                     {"in-doubt", admin::IN_DOUBT}};
  return *kStates;
}

std::string MessageStateText(admin::MessageState state) {
  for (const auto& [name, value] : States()) {
    if (value == state) return name;
  }
  return "-";
}

std::string SenderText(const std::string& sender) { return sender.empty() ? "<>" : sender; }

// The options by which messages are chosen.
struct Choice {
  admin::QueueFilter filter;
  std::string older_than;

  // In `queue reroute`, --to names the target.
  void AddOptions(CLI::App* verb, bool changes_mail = false, bool has_target = false) {
    for (const auto& [name, field, text] :
         {std::tuple{"--destination", filter.mutable_destination(),
                     "recipient domain, or .example.com for its subdomains"},
          {"--sender,--from", filter.mutable_sender(),
           "address, @example.com, or <> for the null sender"},
          {has_target ? "--recipient" : "--recipient,--to", filter.mutable_recipient(),
           "address, or @example.com"},
          {"--next-hop", filter.mutable_next_hop(),
           "host or address of the route or of the last attempt, with an optional :PORT"},
          {"--user", filter.mutable_user(), "SMTP AUTH user that submitted it"},
          {"--client", filter.mutable_client(),
           "client address or network, such as 10.1.2.0/24"}}) {
      CLI::Option* const option = verb->add_option(name, *field, text);
      if (changes_mail) option->check(RefuseEmptySelector);
    }
    verb->add_option_function<std::string>(
            "--state", [this](const std::string& name) { filter.set_state(States().at(name)); },
            "only messages in this state; active ones may wait for a limit or a pause")
        ->check(CLI::IsMember(States()));
    verb->add_option_function<std::string>(
        "--older-than",
        [this](const std::string& text) {
          filter.set_age_seconds_min(SecondsOf("--older-than", text));
        },
        "accepted at least this long ago: 30m, 4h, 2d");
    verb->add_option_function<std::string>(
        "--newer-than",
        [this](const std::string& text) {
          filter.set_age_seconds_max(SecondsOf("--newer-than", text));
          if (filter.age_seconds_max() == 0)
            throw CLI::ValidationError("--newer-than must be at least 1s");
        },
        "accepted less than this long ago");
    verb->add_flag_callback(
        "--quarantined", [this] { filter.set_quarantined(true); }, "only messages in quarantine");
  }
};

// ---- summary -----------------------------------------------------------------------------------

bool AnyWaits(const admin::QueueSummaryResponse& summary) {
  return std::any_of(summary.rows().begin(), summary.rows().end(),
                     [](const auto& row) { return !row.waits_for().empty(); });
}

void PrintSummary(const admin::QueueSummaryResponse& summary, bool by_sender, std::ostream& out) {
  std::vector<Column> columns = {{by_sender ? "SENDER" : "DESTINATION"}, {"TOTAL", Align::kRight}};
  for (const uint32_t minutes : summary.age_minutes()) {
    columns.push_back({format("<{}m", minutes), Align::kRight});
  }
  const int bounds = summary.age_minutes_size();
  columns.push_back(
      {bounds == 0 ? "ALL" : format("{}m+", summary.age_minutes(bounds - 1)), Align::kRight});
  const bool waits = AnyWaits(summary);
  if (waits) {
    columns.push_back({"WAITS UNTIL"});
    columns.push_back({"WAITS FOR"});
  }
  Table table(std::move(columns));
  const auto add = [&](const std::string& name, const admin::QueueSummaryRow& row) {
    std::vector<std::string> cells = {name, CountText(row.total())};
    for (int i = 0; i <= bounds; ++i) {
      cells.push_back(CountText(i < row.counts_size() ? row.counts(i) : 0));
    }
    if (waits) {
      cells.push_back(TimeText(row.waits_until()));
      cells.push_back(ReasonText(row.waits_for()));
    }
    table.AddRow(std::move(cells));
  };
  add("TOTAL", summary.total());
  for (const admin::QueueSummaryRow& row : summary.rows()) add(row.destination(), row);
  table.Print(out);
  if (summary.rows_omitted() > 0) {
    out << format("and {} more (see --limit)\n", CountText(summary.rows_omitted()));
  }
  if (summary.partial())
    out << "the counts are incomplete: the request timed out (see --timeout)\n";
}

void AddSummary(CLI::App* queue, Session& session) {
  CLI::App* const verb =
      queue->add_subcommand("summary", "Count queued recipients by destination and age in minutes");
  const auto request = std::make_shared<admin::QueueSummaryRequest>();
  verb->add_option_function<uint32_t>(
          "--limit,--rows", [request](const uint32_t& rows) { request->set_rows_max(rows); },
          "number of destinations to show, the largest first; default: 50")
      ->check(CLI::Range(1, 10000));
  verb->add_flag_callback(
      "--by-sender", [request] { request->set_by_sender(true); }, "count by sender domain instead");
  verb->add_option_function<std::string>(
          "--state", [request](const std::string& name) { request->set_state(States().at(name)); },
          "count only messages in this state; active ones may wait for a limit or a pause")
      ->check(CLI::IsMember(States()));
  verb->footer(
      "Examples:\n  holdfast queue summary\n  holdfast queue summary --state held --limit 10");
  session.OnRun(verb, [&session, request] {
    session.Show(&Stub::QueueSummary, *request, [&](const auto& response) {
      PrintSummary(response, request->by_sender(), session.out());
      session.NoteLate(response.late_groups());
    });
  });
}

// ---- list and show -----------------------------------------------------------------------------

// The first pending recipient, and the number of the others.
std::string RecipientCell(const admin::QueueEntry& entry) {
  const std::string first = CellText(entry.recipient(), kColumnCharactersMax);
  return entry.recipients_open() > 1 ? format("{} +{}", first, entry.recipients_open() - 1) : first;
}

void PrintList(const admin::QueueListResponse& page, std::ostream& out) {
  std::vector<Column> columns = {
      {"ID"},     {"STATE"},     {"ACCEPTED"},    {"SIZE", Align::kRight}, {"OPEN", Align::kRight},
      {"SENDER"}, {"RECIPIENT"}, {"DESTINATION"}, {"LAST STATUS"}};
  const auto reason_of = [](const admin::QueueEntry& entry) {
    if (entry.recipients_held() > 0 && entry.recipients_held() < entry.recipients_open()) {
      return format("{} held: {}", CountOf(entry.recipients_held(), "recipient"),
                    entry.held_reason());
    }
    return entry.state_reason().empty() ? entry.held_reason() : entry.state_reason();
  };
  const bool reasons = std::any_of(page.messages().begin(), page.messages().end(),
                                   [&](const auto& entry) { return !reason_of(entry).empty(); });
  if (reasons) columns.push_back({"REASON"});
  const bool subjects = std::any_of(page.messages().begin(), page.messages().end(),
                                    [](const auto& entry) { return !entry.subject().empty(); });
  if (subjects) columns.push_back({"SUBJECT"});
  Table table(std::move(columns));
  for (const admin::QueueEntry& entry : page.messages()) {
    std::vector<std::string> cells = {entry.queue_id(),
                                      MessageStateText(entry.state()),
                                      TimeText(entry.accepted()),
                                      BytesText(entry.bytes()),
                                      format("{}/{}", entry.recipients_open(), entry.recipients()),
                                      CellText(SenderText(entry.sender()), kColumnCharactersMax),
                                      RecipientCell(entry),
                                      CellText(entry.destination(), kColumnCharactersMax),
                                      CellText(entry.last_status(), kColumnCharactersMax)};
    if (reasons) cells.push_back(ReasonText(reason_of(entry)));
    if (subjects) cells.push_back(CellText(entry.subject(), kColumnCharactersMax));
    table.AddRow(std::move(cells));
  }
  table.Print(out);
}

// Page after page, so that memory does not grow with the queue.
void RunList(Session& session, admin::QueueListRequest request, uint64_t limit) {
  constexpr uint64_t kPageMax = 1000;
  uint64_t shown = 0;
  while (true) {
    const uint64_t wanted = limit == 0 ? kPageMax : std::min(kPageMax, limit - shown);
    request.set_page_size(static_cast<uint32_t>(wanted));
    admin::QueueListResponse page;
    session.RenewDefaultTimeout();
    if (!session.Call(&Stub::QueueList, request, &page)) return;
    if (!session.json()) session.NoteLate(page.late_groups());
    shown += static_cast<uint64_t>(page.messages_size());
    const bool more = !page.next_page_token().empty();
    if (session.json()) {
      session.PrintJson(page);
    } else if (page.messages_size() > 0) {
      PrintList(page, session.out());
    }
    if (!more) break;
    if (page.next_page_token() == request.page_token()) {
      session.Fail("the node returned the same page twice; the list is incomplete");
      return;
    }
    if (limit != 0 && shown >= limit) {
      if (!session.json()) {
        session.err() << format("there are more than {} (see --limit)\n", CountText(shown));
      }
      return;
    }
    request.set_page_token(page.next_page_token());
  }
  if (shown == 0 && !session.json()) session.err() << "no messages\n";
}

void AddList(CLI::App* queue, Session& session) {
  CLI::App* const verb = queue->add_subcommand("list", "List queued messages");
  const auto choice = std::make_shared<Choice>();
  const auto limit = std::make_shared<uint64_t>(100);
  choice->AddOptions(verb);
  CLI::Option* const limited =
      verb->add_option("--limit", *limit, "number of messages to show; 0 for all")
          ->capture_default_str();
  const auto layout = std::make_shared<std::string>("table");
  verb->add_option("--format", *layout, "postfix is that of mailq, with all pending recipients")
      ->check(CLI::IsMember({"table", "postfix"}))
      ->capture_default_str();
  verb->footer(
      "Messages are listed oldest first, with subjects if the policy has keep_subjects.\n"
      "RECIPIENT is the first pending recipient, followed by the number of the others.\n"
      "--format postfix has no limit, and ends with a total only if it lists the whole queue.\n"
      "With --output json each line is one page of at most 1000 messages.\n"
      "Examples:\n"
      "  holdfast queue list\n"
      "  holdfast queue list --destination example.com --state deferred --older-than 4h");
  session.OnRun(verb, [&session, choice, limit, limited, layout] {
    const bool like_postfix = *layout == "postfix";
    if (like_postfix && (session.json() || limited->count() > 0)) {
      throw CLI::ValidationError("--format", "postfix takes neither --limit nor JSON output");
    }
    admin::QueueListRequest request;
    request.set_oldest_first(true);
    *request.mutable_filter() = choice->filter;
    like_postfix ? ListLikePostfix(std::move(request), session)
                 : RunList(session, std::move(request), *limit);
    NoteMailingsOf(choice->filter.user(), session);
  });
}

void PrintMessage(const admin::QueueShowResponse& show, std::ostream& out) {
  const admin::QueueEntry& entry = show.message();
  const auto line = [&out](std::string_view name, const std::string& value) {
    if (!value.empty()) out << format("{:<14}{}\n", name, Shown(value));
  };
  line("queue id", entry.queue_id());
  line("state", MessageStateText(entry.state()));
  line("reason", entry.state_reason());
  line("hold reason", entry.held_reason());
  line("sender", SenderText(entry.sender()));
  line("message id", show.message_id());
  line("envelope id", show.envelope_id());
  line("size", format("{} ({} bytes)", BytesText(entry.bytes()), CountText(entry.bytes())));
  line("accepted", TimeText(entry.accepted()));
  line("expires", TimeText(show.expires()));
  line("client", show.client());
  line("EHLO name", show.ehlo());
  line("user", show.auth_user());
  line("stored in", format("group {}, index {}", entry.group(), show.log_index()));
  out << '\n';
  Table table({{"RECIPIENT"},
               {"OUTCOME"},
               {"ATTEMPTS", Align::kRight},
               {"LAST"},
               {"NEXT"},
               {"REMOTE"},
               {"LAST STATUS"}});
  for (const admin::RecipientStatus& recipient : show.recipients()) {
    const std::string alias =
        recipient.forwarded_for().empty() ? "" : format(" (for {})", recipient.forwarded_for());
    const bool is_held = recipient.held() && recipient.outcome() == "open";
    table.AddRow({recipient.address() + alias, is_held ? "held" : recipient.outcome(),
                  format("{}", recipient.attempts()), TimeText(recipient.last_attempt()),
                  TimeText(recipient.next_attempt()),
                  recipient.remote().empty() ? "-" : recipient.remote(), recipient.last_status()});
  }
  table.Print(out);
}

void AddQueueShow(CLI::App* queue, Session& session) {
  CLI::App* const verb =
      queue->add_subcommand("show", "Show a queued message and the status of its recipients");
  const auto request = std::make_shared<admin::QueueShowRequest>();
  verb->add_option("ID", *request->mutable_queue_id(), "queue id")->required();
  verb->footer("Examples:\n  holdfast queue show 01J9ABCDEFGHJKMN");
  session.OnRun(verb, [&session, request] {
    session.Show(&Stub::QueueShow, *request, [&](const auto& response) {
      PrintMessage(response, session.out());
      session.NoteLate(response.late_groups());
    });
  });
}

// ---- actions -----------------------------------------------------------------------------------

struct Action {
  const char* name;
  const char* done;  // "removed 3 messages".
  const char* text;
  bool needs_reason;  // In the admin API.
  bool needs_target;
  Session::Method<Stub, admin::QueueActionRequest, admin::QueueActionResponse> method;
  const char* question = nullptr;  // Only for actions that end or redirect mail.
};

constexpr Action kActions[] = {
    {"retry", "due now:", "Retry messages now; scheduled ones only by their ids", false, false,
     &Stub::QueueRetry},
    {"flush", "due now:", "The same as retry, but for all messages if none are selected", false,
     false, &Stub::QueueRetry},
    {"hold", "held", "Put messages on hold", true, false, &Stub::QueueHold},
    {"release", "released", "Release held messages", false, false, &Stub::QueueRelease},
    {"remove", "removed", "Delete messages without a bounce", true, false, &Stub::QueueRemove,
     "Remove"},
    {"bounce", "bounced", "Bounce messages to their senders", true, false, &Stub::QueueBounce,
     "Bounce"},
    {"reroute", "rerouted", "Deliver messages through another domain's route", true, true,
     &Stub::QueueReroute, "Reroute"},
};

void AddTo(admin::QueueActionResponse& sum, const admin::QueueActionResponse& part) {
  sum.set_messages_touched(sum.messages_touched() + part.messages_touched());
  sum.set_recipients_touched(sum.recipients_touched() + part.recipients_touched());
  sum.mutable_mailings()->MergeFrom(part.mailings());
  for (const std::string& id : part.queue_ids()) {
    if (sum.queue_ids_size() < kIdsShownMax) sum.add_queue_ids(id);
  }
  sum.set_kept_seconds(std::max(sum.kept_seconds(), part.kept_seconds()));
  sum.set_skipped_quarantined(sum.skipped_quarantined() + part.skipped_quarantined());
  sum.set_skipped_scheduled(sum.skipped_scheduled() + part.skipped_scheduled());
  sum.mutable_refused()->MergeFrom(part.refused());
  sum.mutable_late_groups()->MergeFrom(part.late_groups());
}

std::string TouchedText(const admin::QueueActionResponse& sum) {
  return format("{} ({}){}{}", CountOf(sum.messages_touched(), "message"),
                CountOf(sum.recipients_touched(), "recipient"),
                sum.mailings().empty() ? "" : " and mailing ", fmt::join(sum.mailings(), ", "));
}

void PrintUndo(const admin::QueueActionResponse& sum, Session& session) {
  if (sum.kept_seconds() == 0 || sum.messages_touched() == 0) return;
  session.err() << format(
      "note: removed mail is kept for {}; `holdfast redeliver --removed --since TIME` restores "
      "it\n",
      absl::FormatDuration(absl::Seconds(sum.kept_seconds())));
}

void PrintAction(const Action& action, bool dry_run, const admin::QueueActionResponse& sum,
                 Session& session) {
  if (session.json()) {
    session.PrintJson(sum);
  } else {
    const std::string touched = TouchedText(sum);
    if (dry_run) {
      session.out() << format("would {} {}; nothing was done\n", action.name, touched);
    } else {
      session.out() << format("{} {}\n", action.done, touched);
      PrintUndo(sum, session);
    }
    if (sum.skipped_scheduled() > 0) {
      session.err() << format("note: skipped {}; `holdfast queue retry ID` sends one early\n",
                              CountOf(sum.skipped_scheduled(), "scheduled message"));
    }
    if (sum.skipped_quarantined() == 0) return;
    session.err() << format(
        "note: skipped {} in quarantine; review with `holdfast queue list --quarantined`, and "
        "release by id or with --include-quarantined\n",
        CountOf(sum.skipped_quarantined(), "message"));
  }
}

// The mail that each call of a dry run has counted.
using CountedPages = std::vector<admin::CountedMail>;

// Changes only `confirmed`, unless that is empty. A dry run fills `counted`, unless that is null.
// False when it failed; `sum` then has what was done before.
bool CallForAllPages(const Action& action, admin::QueueActionRequest request, Session& session,
                     admin::QueueActionResponse& sum, const CountedPages& confirmed,
                     CountedPages* counted = nullptr) {
  for (size_t page = 0;; ++page) {
    if (page < confirmed.size()) *request.mutable_confirmed() = confirmed[page];
    admin::QueueActionResponse part;
    session.RenewDefaultTimeout();
    if (!session.Call(action.method, request, &part)) return false;
    AddTo(sum, part);
    if (counted != nullptr && part.has_as_of())
      *sum.mutable_as_of() = *request.mutable_as_of() = part.as_of();
    if (counted != nullptr && part.has_counted()) counted->push_back(part.counted());
    if (part.next_cursor().empty()) return true;
    if (page + 1 >= confirmed.size() && part.next_cursor() == request.cursor()) {
      session.Fail("the node returned the same cursor twice; not all messages were processed");
      return false;
    }
    request.set_cursor(part.next_cursor());
  }
}

void RunAction(const Action& action, const admin::QueueActionRequest& request, Session& session,
               const CountedPages& confirmed = {}) {
  admin::QueueActionResponse sum;
  const bool failed = !CallForAllPages(action, request, session, sum, confirmed);
  // What was done before a failure was done, and is said too.
  if (!failed || sum.messages_touched() > 0) PrintAction(action, request.dry_run(), sum, session);
  if (!request.dry_run() && sum.messages_touched() > 0) session.TellWhere();
  for (const admin::QueueRefusal& refusal : sum.refused()) {
    session.Fail(format("{}: {}", refusal.queue_id(), refusal.reason()));
  }
  session.FailLate(sum.late_groups());
}

// Counts the selected messages and asks. The action then changes only the counted mail.
bool ConfirmSelection(const Action& action, admin::QueueActionRequest& request, Session& session,
                      CountedPages& counted) {
  admin::QueueActionRequest count = request;
  count.set_dry_run(true);
  admin::QueueActionResponse sum;
  if (!CallForAllPages(action, count, session, sum, {}, &counted)) return false;
  if (!sum.late_groups().empty()) session.err() << "note: the count may be too low\n";
  session.NoteLate(sum.late_groups());
  if (sum.messages_touched() == 0 && sum.late_groups().empty() && sum.refused().empty() &&
      sum.mailings().empty()) {
    sum.clear_as_of();
    PrintAction(action, /*dry_run=*/false, sum, session);
    return false;
  }
  if (sum.has_as_of()) *request.mutable_as_of() = sum.as_of();
  return Confirm(session, format("{} {}", action.question, TouchedText(sum)));
}

std::string FooterOf(const Action& action) {
  return format(
      "--destination, --recipient and --next-hop select only the matching recipients of a "
      "message.\n"
      "Examples:\n"
      "  holdfast queue {0} 01J9ABCDEFGHJKMN{2}{1}\n"
      "  holdfast queue {0} --destination example.com{2}{1}\n"
      "  holdfast queue {0} --all{2} --dry-run",
      action.name, action.needs_reason ? " --reason \"asked by Alice\"" : "",
      action.needs_target ? " --via other.example" : "");
}

void AddAction(CLI::App* queue, const Action& action, Session& session) {
  CLI::App* const verb = queue->add_subcommand(action.name, action.text);
  const auto choice = std::make_shared<Choice>();
  const auto ids = std::make_shared<std::vector<std::string>>();
  const auto request = std::make_shared<admin::QueueActionRequest>();
  const auto all = std::make_shared<bool>(false);
  verb->add_option("ID", *ids, "queue ids; or select messages with the options below");
  choice->AddOptions(verb, /*changes_mail=*/true, action.needs_target);
  verb->add_flag("--all", *all, "every message in the queue");
  if (action.needs_target) {
    verb->add_option("--via,--to", *request->mutable_to_destination(),
                     "domain whose route or MX hosts are used; recipient addresses do not change")
        ->required();
  }
  if (action.needs_reason) request->set_reason(kNoReason);
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  if (action.question != nullptr) AddYesFlag(verb);
  if (action.method == &Stub::QueueRemove) {
    verb->add_flag_callback(
        "--purge", [request] { request->set_purge(true); },
        "erase the messages at once, instead of keeping them for `redeliver --removed`");
  }
  if (action.method == &Stub::QueueRelease) {
    verb->add_flag_callback(
        "--include-quarantined", [request] { request->set_include_quarantined(true); },
        "also release the selected messages that are in quarantine");
  }
  verb->add_flag_callback(
      "--dry-run", [request] { request->set_dry_run(true); },
      "show what would be done, and change nothing");
  verb->footer(FooterOf(action));
  session.OnRun(verb, [&session, &action, choice, ids, request, all, verb] {
    admin::QueueFilter filter = choice->filter;
    // An option with an empty value must not select everything.
    const bool has_selection =
        verb->count_all() > verb->count() + verb->count("--dry-run") + verb->count("--reason");
    filter.set_all(*all || (verb->get_name() == "flush" && !has_selection));
    const bool filtered = filter.ByteSizeLong() > 0;
    if (ids->empty() == !filtered) {
      throw CLI::ValidationError("ID", ids->empty()
                                           ? "give queue ids, or select messages with options"
                                           : "give queue ids or options, not both");
    }
    const bool is_guarded = action.question != nullptr && filtered && !request->dry_run();
    const bool asks = is_guarded && ShouldAsk(session, *verb);
    if (is_guarded && !asks && !IsDeliberate(*verb)) throw CLI::ValidationError(kUnconfirmed);
    for (const std::string& id : *ids) request->add_queue_ids(id);
    if (filtered) *request->mutable_filter() = filter;
    request->set_skip_scheduled(filtered && action.method == &Stub::QueueRetry);
    CountedPages confirmed;
    if (asks && !ConfirmSelection(action, *request, session, confirmed)) return;
    RunAction(action, *request, session, confirmed);
  });
}

}  // namespace

void HoldMailOf(const std::string& user, const std::string& reason, Session& session) {
  const auto* const hold =
      std::find_if(std::begin(kActions), std::end(kActions),
                   [](const Action& action) { return action.method == &Stub::QueueHold; });
  admin::QueueActionRequest request;
  request.mutable_filter()->set_user(user);
  request.set_reason(reason);
  RunAction(*hold, request, session);
}

void AddQueue(CLI::App& app, Session& session) {
  CLI::App* const queue = app.add_subcommand("queue", "Inspect and manage the mail queue");
  queue->require_subcommand(1);
  queue->footer(
      "Examples:\n"
      "  holdfast queue summary\n"
      "  holdfast queue list --state held\n"
      "  holdfast queue remove --sender spammer@example.com --reason \"spam run\"");
  AddSummary(queue, session);
  AddList(queue, session);
  AddQueueShow(queue, session);
  AddWhy(*queue, session);
  AddCat(*queue, session);
  AddQueueImport(*queue, session);
  for (const Action& action : kActions) AddAction(queue, action, session);
  AddQueueExport(*queue, session);
}

}  // namespace holdfast::cli
