// `holdfast suppression ...`: the table of addresses that our clients' mail is not sent to.
#include <absl/strings/match.h>
#include <absl/time/clock.h>
#include <absl/time/time.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "base/text.h"
#include "base/utf8.h"
#include "node/lists/csv_rows.h"
#include "node/lists/mailing_list.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/commands/list_input.h"
#include "ops/cli/core/pages.h"
#include "ops/cli/core/session.h"
#include "ops/cli/core/time_span.h"
#include "ops/cli/output/table_print.h"
#include "proto/suppression.grpc.pb.h"

namespace holdfast::cli {
namespace {

using SuppressionStub = admin::SuppressionTable::Stub;
using SuppressionChoice = std::shared_ptr<admin::SuppressionSelection>;

constexpr std::string_view kSuppressionColumns[] = {"address",   "hash",       "owner", "stream",
                                                    "reason",    "since",      "until", "note",
                                                    "forgotten", "only_stream"};
// An export of release 0.3.0 has only these.
constexpr size_t kSuppressionColumnsMin = 9;

// --user, --trusted-clients, --everybody, --stream and --cause.
SuppressionChoice AddSuppressionScope(CLI::App* verb, bool adds) {
  const auto scope = std::make_shared<admin::SuppressionSelection>();
  CLI::Option* const user = verb->add_option_function<std::string>(
      "--user", [scope](const std::string& name) { scope->set_owner(name); },
      adds ? "stop only this user's mail" : "only rows for this user's mail");
  CLI::Option* const trusted =
      verb->add_flag_callback(
              "--trusted-clients", [scope] { scope->set_owner(""); },
              adds ? "stop only mail that has no user" : "only rows for mail that has no user")
          ->excludes(user);
  verb->add_flag_callback(
          "--everybody", [scope] { scope->set_owner("*"); },
          adds ? "stop everybody's mail; the default" : "only rows for everybody's mail")
      ->excludes(user)
      ->excludes(trusted);
  verb->add_option_function<std::string>(
      "--stream", [scope](const std::string& name) { scope->set_stream(name); },
      adds ? "stop only this stream; default: all mail for a manual row, all streams for a bounce, "
             "and bulk mail for an opt-out"
           : "only rows for this stream");
  verb->add_option(
          "--cause,--reason", *scope->mutable_reason(),
          adds ? "why the address is suppressed; default: manual" : "only rows with this cause")
      ->check(CLI::IsMember(std::vector<std::string>{"manual", "unknown_recipient", "mailbox_full",
                                                     "complaint", "unsubscribe"}));
  return scope;
}

// --domain, --mailing, --since and --until.
std::vector<CLI::Option*> AddSuppressionSelectors(CLI::App* verb, const SuppressionChoice& scope) {
  std::vector<CLI::Option*> options = {
      verb->add_option("--domain", *scope->mutable_domain(), "only addresses at this domain"),
      verb->add_option("--mailing", *scope->mutable_mailing(),
                       "only rows that this mailing caused"),
      verb->add_option_function<std::string>(
          "--since",
          [scope](const std::string& text) {
            scope->mutable_since()->set_seconds(MomentOf("--since", text));
          },
          "only rows added since this time, or in this period, such as 2h"),
      verb->add_option_function<std::string>(
          "--until",
          [scope](const std::string& text) {
            scope->mutable_until()->set_seconds(MomentOf("--until", text));
          },
          "only rows added before this time")};
  // An empty shell variable must not widen a removal.
  for (CLI::Option* const option : options) {
    option->check([](const std::string& text) { return text.empty() ? "the value is empty" : ""; });
  }
  return options;
}

bool IsOptOutReason(const std::string& reason) {
  return reason == "complaint" || reason == "unsubscribe";
}

// Options that were given replace what the entry has.
void ApplySuppressionScope(const admin::SuppressionSelection& scope,
                           admin::SuppressionEntry* entry) {
  if (scope.has_owner()) entry->set_owner(scope.owner());
  if (scope.has_stream()) {
    entry->set_stream(scope.stream());
    entry->set_only_stream(true);
  }
  if (scope.reason().empty()) return;
  entry->set_reason(scope.reason());
  entry->set_outside_streams(scope.reason() == "manual");
}

std::string SuppressionOwnerText(const std::string& owner) {
  if (owner.empty()) return "trusted clients";
  return owner == "*" ? "everybody" : format("user {}", Shown(owner));
}

std::string PolicySuppressionText(const admin::PolicySuppression& entry) {
  return format(
      "the policy's `suppressions` entry {}{} stops all its mail; remove that entry with `holdfast "
      "policy edit`",
      Shown(entry.address()), entry.reason().empty() ? "" : format(" ({})", Shown(entry.reason())));
}

void WarnOfPolicySuppression(Session& session, const admin::SuppressionRemoveResponse& response) {
  if (!response.has_policy_entry()) return;
  session.err() << "warning: " << PolicySuppressionText(response.policy_entry()) << '\n';
}

bool ForEachSuppressionPage(Session& session, const admin::SuppressionListRequest& request,
                            const std::function<void(admin::SuppressionListResponse&)>& take) {
  return ForEachPage(session, &SuppressionStub::SuppressionList, request, TimeLimit::kEachPage,
                     take);
}

void RunSuppressionAdd(Session& session, const admin::SuppressionSelection& scope,
                       admin::SuppressionEntry entry) {
  entry.set_owner("*");
  ApplySuppressionScope(scope, &entry);
  admin::SuppressionAddRequest request;
  *request.add_entries() = entry;
  admin::SuppressionAddResponse response;
  if (!session.Call(&SuppressionStub::SuppressionAdd, request, &response)) return;
  if (!response.problems().empty()) return session.Fail(response.problems(0).text());
  if (entry.forgotten()) {
    admin::SuppressionRemoveRequest erase;
    erase.mutable_selection()->set_address(entry.address());
    if (scope.has_owner()) erase.mutable_selection()->set_owner(scope.owner());
    erase.set_forget(true);
    erase.set_keep_suppressed(true);
    admin::SuppressionRemoveResponse erased;
    if (!session.Call(&SuppressionStub::SuppressionRemove, erase, &erased)) return;
  }
  if (session.json()) return session.PrintJson(response);
  std::string where;
  if (!entry.stream().empty()) {
    where = format(", in stream {}", entry.stream());
  } else if (IsOptOutReason(entry.reason())) {
    where = ", in all bulk streams, mailings and messages with an unsubscribe link";
  } else if (!entry.reason().empty() && entry.reason() != "manual") {
    where = ", in all streams";
  }
  session.out() << format("{} {} suppressed for {}{}{}\n", Shown(entry.address()),
                          response.added() > 0 ? "is now" : "was already",
                          SuppressionOwnerText(entry.owner()), where,
                          entry.forgotten() ? "; only its hash is stored" : "");
}

void AddSuppressionAdd(CLI::App* group, Session& session) {
  CLI::App* const verb = group->add_subcommand("add", "Stop mail to an address");
  const auto entry = std::make_shared<admin::SuppressionEntry>();
  verb->add_option("ADDRESS", *entry->mutable_address(), "the recipient")->required();
  const SuppressionChoice scope = AddSuppressionScope(verb, /*adds=*/true);
  verb->add_option("--note", *entry->mutable_note(), "stored with the row; at most 200 bytes");
  verb->add_flag_callback(
      "--forget", [entry] { entry->set_forgotten(true); },
      "store only a hash of the address, and erase it from its other rows");
  verb->footer(
      "Queued mail is stopped too, and so is mail to extensions such as anna+shop@example.com.\n"
      "DSNs and the mail of untrusted clients are not.\n"
      "Examples:\n"
      "  holdfast suppression add anna@example.com --note \"asked by phone\"\n"
      "  holdfast suppression add anna@example.com --user shop --stream news --cause unsubscribe");
  session.OnChange(verb, [&session, scope, entry] { RunSuppressionAdd(session, *scope, *entry); });
}

void RemoveSelectedSuppressions(Session& session, admin::SuppressionRemoveRequest request,
                                bool dry_run) {
  admin::SuppressionSelection& selection = *request.mutable_selection();
  selection.set_only_bounces(selection.address().empty() && selection.reason().empty());
  admin::SuppressionRemoveResponse total;
  if (dry_run) {
    admin::SuppressionListRequest list;
    *list.mutable_selection() = selection;
    const auto count = [&total](const admin::SuppressionListResponse& page) {
      total.set_rows(total.rows() + static_cast<uint64_t>(page.entries_size()));
      if (page.has_policy_entry()) *total.mutable_policy_entry() = page.policy_entry();
    };
    if (!ForEachSuppressionPage(session, list, count)) return;
  }
  for (bool more = !dry_run; more; more = !request.page_token().empty()) {
    session.AllowSeconds(session.options().timeout_seconds);
    admin::SuppressionRemoveResponse page;
    if (!session.Call(&SuppressionStub::SuppressionRemove, request, &page)) {
      if (total.rows() > 0) session.Fail("the removal is incomplete; repeat the command");
      return;
    }
    total.set_rows(total.rows() + page.rows());
    if (page.has_policy_entry()) *total.mutable_policy_entry() = page.policy_entry();
    request.set_page_token(page.next_page_token());
  }
  WarnOfPolicySuppression(session, total);
  if (session.json()) return session.PrintJson(total);
  session.out() << format(
      "{} {}{}\n", dry_run ? "would remove" : "removed", CountOf(total.rows(), "suppression"),
      selection.only_bounces() ? "; opt-outs and manual rows need --cause" : "");
}

void AddSuppressionRemove(CLI::App* group, Session& session) {
  CLI::App* const verb = group->add_subcommand("remove", "Allow mail to addresses again");
  const auto request = std::make_shared<admin::SuppressionRemoveRequest>();
  const SuppressionChoice scope = AddSuppressionScope(verb, /*adds=*/false);
  CLI::Option* const address =
      verb->add_option("ADDRESS", *scope->mutable_address(), "the recipient, its hash, or @DOMAIN");
  for (CLI::Option* const option : AddSuppressionSelectors(verb, scope)) option->excludes(address);
  verb->add_flag("--dry-run")->description("count the suppressions, and change nothing");
  verb->add_flag("--all")
      ->description("all addresses; needed if --cause is the only selection")
      ->excludes(address)
      ->needs("--cause");
  verb->add_option("--note", *request->mutable_reason(), "recorded in the audit log");
  verb->add_flag_callback(
      "--forget", [request] { request->set_forget(true); }, "also erase the address from its rows");
  verb->footer(
      "Without options, the suppressions of all users and streams are removed.\n"
      "Without an address, only bounces are removed, unless --cause names another cause.\n"
      "Examples:\n"
      "  holdfast suppression remove --domain example.com --since 2h --dry-run\n"
      "  holdfast suppression remove anna@example.com --user shop --note \"subscribed again\"");
  session.OnChange(verb, [&session, scope, request, verb] {
    if (scope->address().starts_with('@')) {
      scope->set_domain(scope->address().substr(1));
      scope->clear_address();
    }
    if (scope->address().empty() && scope->domain().empty() && scope->mailing().empty() &&
        !scope->has_since() && !scope->has_until() && verb->count("--all") == 0) {
      throw CLI::ValidationError("ADDRESS",
                                 "give an address, --domain, --mailing, --since, --until or --all");
    }
    if (scope->has_until() && scope->since().seconds() >= scope->until().seconds()) {
      throw CLI::ValidationError("--since", "it must be before --until");
    }
    *request->mutable_selection() = *scope;
    if (const bool dry_run = verb->count("--dry-run") > 0; dry_run || scope->address().empty()) {
      return RemoveSelectedSuppressions(session, *request, dry_run);
    }
    admin::SuppressionRemoveResponse response;
    if (!session.Call(&SuppressionStub::SuppressionRemove, *request, &response)) return;
    WarnOfPolicySuppression(session, response);
    if (response.rows() == 0) {
      return session.Fail(
          format("{0} has no such suppression; `holdfast suppression show {0}` shows its rows",
                 Shown(scope->address())));
    }
    if (session.json()) return session.PrintJson(response);
    session.out() << format("removed {} of {}{}\n", CountOf(response.rows(), "suppression"),
                            Shown(scope->address()),
                            request->forget() ? ", and erased the address" : "");
  });
}

std::string SuppressionStreamText(const admin::SuppressionEntry& row) {
  if (row.outside_streams()) return "all mail";
  if (row.stream().empty()) return "all streams";
  return Shown(row.stream()) + (row.only_stream() ? " only" : "");
}

void PrintSuppressions(const admin::SuppressionListResponse& rows, bool with_address,
                       std::ostream& out) {
  std::vector<Column> columns = {{"MAIL OF"}, {"STREAM"}, {"REASON"},
                                 {"SINCE"},   {"STATE"},  {"NOTE"}};
  if (with_address) columns.insert(columns.begin(), Column{"ADDRESS"});
  Table table(std::move(columns));
  for (const admin::SuppressionEntry& row : rows.entries()) {
    std::string state = "suppressed";
    if (row.has_removed()) {
      state = format("removed {}", TimeText(row.removed()));
    } else if (row.has_until()) {
      const bool is_over = row.until().seconds() <= absl::ToUnixSeconds(absl::Now());
      state = format("{} {}", is_over ? "expired" : "suppressed until", TimeText(row.until()));
    }
    std::vector<std::string> cells = {
        SuppressionOwnerText(row.owner()),
        SuppressionStreamText(row),
        row.reason(),
        TimeText(row.since()),
        state,
        row.forgotten() ? "(address erased)" : ReasonText(row.note())};
    if (with_address) {
      cells.insert(cells.begin(), row.address().empty() ? row.hash() : Shown(row.address()));
    }
    table.AddRow(std::move(cells));
  }
  table.Print(out);
}

void AddSuppressionShow(CLI::App* group, Session& session) {
  CLI::App* const verb =
      group->add_subcommand("show", "Show whether, why and since when an address is suppressed");
  const SuppressionChoice scope = AddSuppressionScope(verb, /*adds=*/false);
  verb->add_option("ADDRESS", *scope->mutable_address(), "the recipient, its hash, or @DOMAIN")
      ->required();
  verb->footer("Examples:\n  holdfast suppression show anna@example.com");
  session.OnRun(verb, [&session, scope] {
    if (scope->address().empty()) return session.Fail("the address is empty");
    admin::SuppressionListRequest request;
    *request.mutable_selection() = *scope;
    const bool is_domain = scope->address().size() > 1 && scope->address().starts_with('@');
    if (is_domain) {
      request.mutable_selection()->set_domain(scope->address().substr(1));
      request.mutable_selection()->clear_address();
    }
    request.set_inactive(true);
    request.set_with_base_address(true);
    admin::SuppressionListResponse all;
    if (!ForEachSuppressionPage(session, request, [&all](auto& page) { all.MergeFrom(page); }))
      return;
    all.clear_next_page_token();
    if (session.json()) return session.PrintJson(all);
    if (all.entries().empty()) {
      session.out() << format("{} is not in the suppression table\n", Shown(scope->address()));
    } else {
      const bool has_base = std::ranges::any_of(all.entries(), [&scope](const auto& row) {
        return scope->address().contains('@') && !row.address().empty() &&
               !absl::EqualsIgnoreCase(row.address(), scope->address());
      });
      PrintSuppressions(all, /*with_address=*/is_domain || has_base, session.out());
    }
    if (all.has_policy_entry()) session.out() << PolicySuppressionText(all.policy_entry()) << '\n';
  });
}

void AddSuppressionList(CLI::App* group, Session& session) {
  CLI::App* const verb = group->add_subcommand("list", "List the suppressions in force");
  const SuppressionChoice scope = AddSuppressionScope(verb, /*adds=*/false);
  AddSuppressionSelectors(verb, scope);
  const auto limit = std::make_shared<uint32_t>(100);
  verb->add_option("--limit", *limit, "number of rows to show; 0 for all")->capture_default_str();
  verb->footer(
      "For a large table, use `holdfast suppression export`.\n"
      "Examples:\n  holdfast suppression list --user shop --cause complaint");
  session.OnRun(verb, [&session, scope, limit] {
    admin::SuppressionListRequest request;
    *request.mutable_selection() = *scope;
    admin::SuppressionListResponse all;
    bool has_more = false;
    const auto take = [&](admin::SuppressionListResponse& page) {
      for (const admin::SuppressionEntry& row : page.entries()) {
        has_more = *limit != 0 && std::cmp_equal(all.entries_size(), *limit);
        if (has_more) return page.clear_next_page_token();
        *all.add_entries() = row;
      }
    };
    if (!ForEachSuppressionPage(session, request, take)) return;
    if (session.json()) {
      session.PrintJson(all);
    } else if (all.entries().empty()) {
      session.err() << "no suppressions\n";
    } else {
      PrintSuppressions(all, /*with_address=*/true, session.out());
    }
    if (has_more) session.err() << format("there are more than {} (see --limit)\n", *limit);
  });
}

std::string ExportedTime(const google::protobuf::Timestamp& time) {
  if (time.seconds() == 0) return "";
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E6SZ",
                          absl::FromUnixSeconds(time.seconds()) + absl::Nanoseconds(time.nanos()),
                          absl::UTCTimeZone());
}

// The column only_stream.
std::string_view ExportedScope(const admin::SuppressionEntry& row) {
  if (row.outside_streams()) return "no";
  return row.only_stream() ? "yes" : "";
}

void AddSuppressionExport(CLI::App* group, Session& session) {
  CLI::App* const verb =
      group->add_subcommand("export", "Write the suppressions in force as CSV, ordered by hash");
  const SuppressionChoice scope = AddSuppressionScope(verb, /*adds=*/false);
  AddSuppressionSelectors(verb, scope);
  verb->footer(
      "With --output json, it writes one JSON object in each line.\n"
      "Examples:\n"
      "  holdfast suppression export > suppressions.csv\n"
      "  holdfast suppression export --user shop --cause unsubscribe");
  session.OnRun(verb, [&session, scope] {
    admin::SuppressionListRequest request;
    *request.mutable_selection() = *scope;
    std::string text = format("{}\n", fmt::join(kSuppressionColumns, ","));
    ForEachSuppressionPage(session, request, [&](const admin::SuppressionListResponse& page) {
      for (const admin::SuppressionEntry& row : page.entries()) {
        if (session.json()) {
          session.PrintJson(row);
          continue;
        }
        text += format(
            "{},{},{},{},{},{},{},{},{},{}\n", lists::SpreadsheetCell(row.address()), row.hash(),
            lists::SpreadsheetCell(row.owner()), lists::SpreadsheetCell(row.stream()), row.reason(),
            ExportedTime(row.since()), ExportedTime(row.until()),
            lists::SpreadsheetCell(row.note()), row.forgotten() ? "yes" : "", ExportedScope(row));
      }
      if (!session.json()) session.out() << std::exchange(text, "");
    });
    if (!session.out().flush()) session.Fail("the export could not be written completely");
  });
}

// Sends a file's rows in calls of bounded size, and collects the results.
class SuppressionImport {
 public:
  SuppressionImport(Session& session, std::string path, const admin::SuppressionSelection& scope)
      : session_(session), path_(std::move(path)), scope_(scope) {
    request_.set_skip_invalid(true);
    request_.set_source(MendUtf8(ListLocation(path_, 0)));
  }

  void Run(std::string_view bytes, const std::string& column) {
    const lists::MailingListOptions options{.address_column = column, .only_addresses = true};
    const auto take = [this](const lists::MailingRow& row) {
      if (!failed_ && !LacksCause()) Take(row);
    };
    const lists::ListProblems malformed = lists::ReadMailingList(bytes, options, take, &list_);
    if (LacksCause()) {
      throw CLI::ValidationError(
          "--cause",
          "the file has no causes, so nothing was imported; give unsubscribe or complaint to stop "
          "bulk mail, unknown_recipient for bounces, or manual to stop all mail, including "
          "password resets");
    }
    for (const auto& [line, text] : malformed.first()) problems_.Add(line, text);
    unlisted_ += malformed.count() - malformed.first().size();
    if (rows_ > 0 && !IsExport()) NoteIgnoredColumns();
    for (const std::string& note : list_.notes) session_.err() << "note: " << Shown(note) << "\n";
    if (!failed_ && !lines_.empty()) Flush();
    if (failed_) {
      return session_.Fail("the import is incomplete; repeat it, which skips the rows that exist");
    }
    Report();
  }

 private:
  static constexpr size_t kRowsPerCall = 10'000;
  static constexpr size_t kBytesPerCall = 2 << 20;

  static bool ReadTime(const std::string& cell, google::protobuf::Timestamp* out) {
    absl::Time time;
    if (!absl::ParseTime(absl::RFC3339_full, cell, &time, nullptr)) return false;
    const timespec parts = absl::ToTimespec(time);
    out->set_seconds(parts.tv_sec);
    out->set_nanos(static_cast<int32_t>(parts.tv_nsec));
    return true;
  }

  // The cells are in the order of kSuppressionColumns.
  static bool ReadExported(const std::vector<std::string>& cells, admin::SuppressionEntry* entry) {
    entry->set_address(lists::WithoutFormulaGuards(cells[0]));
    entry->set_hash(cells[1]);
    entry->set_owner(lists::WithoutFormulaGuards(cells[2]));
    entry->set_stream(lists::WithoutFormulaGuards(cells[3]));
    entry->set_reason(cells[4]);
    entry->set_note(lists::WithoutFormulaGuards(cells[7]));
    entry->set_forgotten(cells[8] == "yes");
    entry->set_only_stream(cells.size() > 9 && cells[9] == "yes");
    entry->set_outside_streams(cells.size() > 9 && cells[9] == "no");
    return ReadTime(cells[5], entry->mutable_since()) &&
           (cells[6].empty() || ReadTime(cells[6], entry->mutable_until()));
  }

  bool IsExport() const {
    const std::vector<std::string>& columns = list_.columns;
    return columns.size() >= kSuppressionColumnsMin &&
           columns.size() <= std::size(kSuppressionColumns) &&
           std::equal(columns.begin(), columns.end(), std::begin(kSuppressionColumns));
  }

  bool LacksCause() const { return scope_.reason().empty() && !IsExport(); }

  void NoteIgnoredColumns() {
    std::set<size_t> ignored;
    for (size_t i = 0; i < list_.columns.size(); ++i) {
      if (i != list_.address_column) ignored.insert(i);
    }
    if (ignored.empty()) return;
    list_.notes.push_back(
        format("only the addresses were read, not {}; every row is suppressed with --cause {}",
               lists::CsvLayout{.header = list_.columns}.Describe(ignored), scope_.reason()));
  }

  void Take(const lists::MailingRow& row) {
    const size_t line = row.line;
    ++rows_;
    admin::SuppressionEntry entry;
    if (!IsExport()) {
      const size_t column = list_.address_column;
      // The node explains where a whole domain belongs.
      const bool is_domain = column < row.cells.size() && row.cells[column].starts_with('@');
      if (!row.address.ok() && !is_domain)
        return problems_.Add(line, std::string(Message(row.address.status())));
      entry.set_address(is_domain ? row.cells[column] : row.address->path.mailbox());
      entry.set_owner("*");
    } else if (row.cells.size() < list_.columns.size() ||
               lists::ExcessCellsProblem(row.cells, list_.columns.size())) {
      return problems_.Add(line, format("the row has {}, but the header has {}",
                                        CountOf(row.cells.size(), "cell"), list_.columns.size()));
    } else if (!ReadExported(row.cells, &entry)) {
      return problems_.Add(line, "`since` or `until` is not a time like 2026-01-02T03:04:05Z");
    }
    ApplySuppressionScope(scope_, &entry);
    const size_t size = entry.ByteSizeLong();
    if (size > kBytesPerCall / 1000) return problems_.Add(line, "the row is too long");
    bytes_ += size;
    *request_.add_entries() = std::move(entry);
    lines_.push_back(line);
    if (lines_.size() == kRowsPerCall || bytes_ >= kBytesPerCall) Flush();
  }

  void Flush() {
    session_.AllowSeconds(session_.options().timeout_seconds);
    admin::SuppressionAddResponse part;
    failed_ = !session_.Call(&SuppressionStub::SuppressionAdd, request_, &part);
    total_.set_added(total_.added() + part.added());
    if (part.opt_outs_stop_bulk_only()) total_.set_opt_outs_stop_bulk_only(true);
    total_.set_existed(total_.existed() + part.existed());
    total_.set_removed_later(total_.removed_later() + part.removed_later());
    unlisted_ += part.invalid() - static_cast<uint64_t>(part.problems_size());
    for (const auto& problem : part.problems()) {
      problems_.Add(problem.index() < lines_.size() ? lines_[problem.index()] : 0, problem.text());
    }
    request_.clear_entries();
    request_.set_continued(total_.added() > 0);
    lines_.clear();
    bytes_ = 0;
  }

  void Report() {
    total_.set_invalid(problems_.count() + unlisted_);
    if (session_.json()) {
      session_.PrintJson(total_);
    } else {
      session_.out() << format("{} added, {} already suppressed", CountText(total_.added()),
                               CountText(total_.existed()));
      if (total_.removed_later() > 0) {
        session_.out() << format(", {} skipped because they were removed after the export",
                                 CountText(total_.removed_later()));
      }
      session_.out() << "\n";
    }
    if (problems_.empty()) return;
    for (const lists::ListProblem& problem : problems_.first()) {
      session_.Fail(format("{}: {}", ListLocation(path_, problem.line), Shown(problem.text)));
    }
    session_.Fail(format(
        "{} in the file; {} imported. Correct it and repeat", CountOf(total_.invalid(), "problem"),
        total_.added() + total_.existed() > 0 ? "the other rows were" : "nothing was"));
  }

  Session& session_;
  const std::string path_;
  const admin::SuppressionSelection scope_;
  lists::MailingList list_;
  size_t rows_ = 0;
  lists::ListProblems problems_;
  uint64_t unlisted_ = 0;  // Problems that were only counted.
  admin::SuppressionAddRequest request_;
  std::vector<size_t> lines_;  // Of the request's entries.
  size_t bytes_ = 0;
  admin::SuppressionAddResponse total_;
  bool failed_ = false;
};

void AddSuppressionImport(CLI::App* group, Session& session) {
  CLI::App* const verb = group->add_subcommand("import", "Add the addresses of a CSV file");
  const auto path = std::make_shared<std::string>();
  const auto column = std::make_shared<std::string>();
  verb->add_option("FILE", *path, "CSV, or one address in each line; - is standard input")
      ->required();
  const SuppressionChoice scope = AddSuppressionScope(verb, /*adds=*/true);
  verb->get_option("--cause")->description("why the addresses are suppressed");
  verb->add_option("--column,--address-column", *column,
                   "the address column (a name, or a number from 1); default: detected");
  verb->footer(
      "A file from `holdfast suppression export` keeps its users, streams, reasons and times.\n"
      "Any other file needs --cause.\n"
      "Bad rows are listed and skipped. Repeating an import is safe.\n"
      "Examples:\n"
      "  holdfast suppression import bounces.csv --user shop --cause unknown_recipient");
  session.OnChange(verb, [&session, path, column, scope] {
    const std::optional<std::string> bytes = ReadListFile(session, *path);
    if (bytes) SuppressionImport(session, *path, *scope).Run(*bytes, *column);
  });
}

void AddSuppressionRotateKey(CLI::App* group, Session& session) {
  CLI::App* const verb = group->add_subcommand(
      "rotate-key", "Use a new key for the return paths and unsubscribe links of new mail");
  verb->footer(
      "The cluster creates the first key itself. Links in mail that was sent stay valid.\n"
      "Examples:\n  holdfast suppression rotate-key");
  session.OnChange(verb, [&session] {
    session.Show(&SuppressionStub::SuppressionRotateKey, {}, [&](const auto&) {
      session.out() << "mail that is accepted from now on uses a new key\n";
    });
  });
}

}  // namespace

void AddSuppression(CLI::App& app, Session& session) {
  CLI::App* const group =
      app.add_subcommand("suppression", "Manage addresses that our clients' mail is not sent to");
  group->require_subcommand(1);
  group->footer(
      "Examples:\n"
      "  holdfast suppression show anna@example.com\n"
      "  holdfast suppression import bounces.csv --user shop --cause unknown_recipient");
  AddSuppressionAdd(group, session);
  AddSuppressionRemove(group, session);
  AddSuppressionList(group, session);
  AddSuppressionShow(group, session);
  AddSuppressionImport(group, session);
  AddSuppressionExport(group, session);
  AddSuppressionRotateKey(group, session);
}

}  // namespace holdfast::cli
