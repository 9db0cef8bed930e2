// `holdfast action list`: the automatic actions that are in force.
#include <absl/time/clock.h>

#include <CLI/CLI.hpp>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "proto/pauses.grpc.pb.h"

namespace holdfast::cli {
namespace {

constexpr size_t kActionTextMax = 1000;

void PrintAutomaticActions(const admin::ActionListResponse& list, const MemberNames& names,
                           std::ostream& out) {
  if (list.actions().empty()) out << "No automatic action is in force.\n";
  for (const admin::AutomaticAction& one : list.actions()) {
    if (&one != &list.actions(0)) out << '\n';
    out << format("{}: {}\n  since       {}\n  evidence    {}\n", Shown(one.kind()),
                  Shown(names.In(one.subject()), kActionTextMax), TimeText(one.since()),
                  Shown(names.In(one.evidence()), kActionTextMax));
    if (one.has_next_trial()) {
      const bool is_due = absl::FromUnixSeconds(one.next_trial().seconds()) <= absl::Now();
      out << format("  next trial  {}\n",
                    is_due ? "with the next message" : TimeText(one.next_trial()));
    }
    out << format("  {:<12}{}\n",
                  one.command() == "holdfast overview" ? "to watch it" : "to end it",
                  Shown(one.command(), kActionTextMax));
  }
}

}  // namespace

void AddAutomaticActions(CLI::App& app, Session& session) {
  CLI::App* const action = app.add_subcommand("action", "Show automatic pauses and outages");
  action->require_subcommand(1);
  action->footer("Examples:\n  holdfast action list");
  CLI::App* const list = action->add_subcommand(
      "list", "List automatic actions, each with its evidence and the command that ends it");
  list->footer("Examples:\n  holdfast action list\n  holdfast action list --output json");
  session.OnRun(list, [&session] {
    admin::ActionListResponse response;
    if (!session.Call(&admin::Pauses::Stub::ActionList, admin::ActionListRequest(), &response)) {
      return;
    }
    if (session.json()) return session.PrintJson(response);
    PrintAutomaticActions(response, session.Names(), session.out());
  });
}

}  // namespace holdfast::cli
