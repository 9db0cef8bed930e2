// `holdfast audit ...`: the audit log.
#include <absl/time/clock.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <string>

#include <sstream>
#include "base/text.h"
#include "node/common/audit_text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/core/time_span.h"
#include "ops/cli/output/table_print.h"
#include "proto/audit.grpc.pb.h"

namespace holdfast::cli {
namespace {

using AuditStub = admin::Audit::Stub;

// "anna", "anna (uid 0, root)", "ops.example.com by TLS".
std::string ActorText(const admin::AuditLine& line) {
  constexpr std::string_view kLocal = "local:";
  const std::string& actor = line.actor();
  const std::string said = actor.starts_with(kLocal) ? actor.substr(kLocal.size()) : actor;
  if (!line.has_uid() || line.uid_name() == said) return said;
  return format("{} (uid {}{})", said, line.uid(),
                line.uid_name().empty() ? "" : ", " + line.uid_name());
}

void PrintLines(Session& session, const admin::AuditListResponse& all) {
  std::ostream& out = session.out();
  Table table({{"LINE", Align::kRight}, {"TIME"}, {"WHO"}, {"VERB"}, {"WHAT"}, {"REASON"}});
  for (const admin::AuditLine& line : all.lines()) {
    const std::string& detail = line.detail();
    table.AddRow({format("{}", line.line()), TimeText(line.time()), ActorText(line), line.verb(),
                  MemberNames::AreNeededIn(detail) ? session.Names().In(detail) : detail,
                  line.reason().empty() ? "-" : line.reason()});
  }
  std::stringstream rows;
  table.Print(rows);
  std::string row;
  if (std::getline(rows, row)) out << row << '\n';
  for (const admin::AuditLine& line : all.lines()) {
    if (std::getline(rows, row)) out << row << '\n';
    for (const std::string& change : node::AuditChangeLines(line.about()))
      out << "        " << Shown(change) << '\n';
  }
}

// The audit log keeps the names that commands had in their first release.
std::string AuditedName(const std::string& command) {
  for (const auto& [name, audited] :
       {std::pair<const char*, const char*>{"user pause", "user stop"},
        {"user resume", "user start"},
        {"hosted import", "hosted load"},
        {"recipients import", "recipients load"},
        {"queue flush", "queue retry"}}) {
    if (command == name) return audited;
  }
  return command;
}

// The node returns pages newest first; the output is oldest first.
void RunAuditList(Session& session, admin::AuditListRequest request, uint32_t limit) {
  constexpr uint32_t kPageMax = 1000;
  request.set_verb(AuditedName(request.verb()));
  admin::AuditListResponse all;
  while (true) {
    const auto have = static_cast<uint32_t>(all.lines_size());
    request.set_lines_max(limit == 0 ? kPageMax : std::min(kPageMax, limit - have));
    admin::AuditListResponse page;
    if (!session.Call(&AuditStub::AuditList, request, &page)) return;
    all.mutable_lines()->MergeFrom(page.lines());
    all.mutable_late_groups()->MergeFrom(page.late_groups());
    all.set_next_before_line(page.next_before_line());
    if (page.next_before_line() == 0) break;
    if (limit != 0 && static_cast<uint32_t>(all.lines_size()) >= limit) break;
    request.set_before_line(page.next_before_line());
  }
  std::reverse(all.mutable_lines()->begin(), all.mutable_lines()->end());
  if (session.json()) return session.PrintJson(all);
  if (all.lines_size() > 0) PrintLines(session, all);
  if (all.lines_size() == 0) session.err() << "no matching entries\n";
  if (all.next_before_line() != 0) session.err() << "there may be older entries (see --limit)\n";
  session.NoteLate(all.late_groups());
}

}  // namespace

void AddAudit(CLI::App& app, Session& session) {
  CLI::App* const audit = app.add_subcommand("audit", "Show the cluster-wide audit log");
  audit->require_subcommand(1);
  audit->footer("Examples:\n  holdfast audit list --since 7d");
  CLI::App* const list =
      audit->add_subcommand("list", "List changes and accesses to message content, oldest first");
  const auto request = std::make_shared<admin::AuditListRequest>();
  const auto limit = std::make_shared<uint32_t>(1000);
  list->add_option_function<std::string>(
      "--since",
      [request](const std::string& text) {
        const int64_t since = MomentOf("--since", text);
        const int64_t age = absl::ToUnixSeconds(absl::Now()) - since;
        if (age < 0) throw CLI::ValidationError("--since", "the time is in the future");
        request->set_since_seconds(static_cast<uint64_t>(std::max<int64_t>(age, 1)));
      },
      "from this time on: 7d, 12h, 30m, or \"2026-12-17 09:00\"");
  list->add_option("--actor", *request->mutable_actor(),
                   "only this user: the reported name, the system account or a uid");
  list->add_option("--verb", *request->mutable_verb(),
                   "only this command (\"queue remove\") or command group (\"queue\")");
  list->add_option("--object", *request->mutable_object(),
                   "only entries about this user, domain, address, webhook or other object");
  list->add_option("--limit", *limit,
                   "maximum number of entries, counted from the newest; 0 for all")
      ->capture_default_str();
  list->footer(
      "The cluster keeps 10,000 entries. WHO is the name that the caller reported, followed by\n"
      "the system account if that differs.\n"
      "Examples:\n"
      "  holdfast audit list --since 7d --actor anna\n"
      "  holdfast audit list --object customer.example\n"
      "  holdfast audit list --verb \"queue remove\" --output json");
  session.OnRun(list, [&session, request, limit] { RunAuditList(session, *request, *limit); });
}

}  // namespace holdfast::cli
