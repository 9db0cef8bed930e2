// `holdfast status`: one node at a glance.
#include <CLI/CLI.hpp>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"

namespace holdfast::cli {
namespace {

void PrintStatus(const admin::StatusResponse& status, Session& session) {
  std::ostream& out = session.out();
  out << format(
      "node {}  {}  version {}  {}\n", status.node_id(), Shown(status.hostname()),
      Shown(status.version()),
      status.ready() ? "accepts mail" : "refuses mail: " + Shown(status.not_ready_reason()));
  // Without its store, a node knows none of the figures.
  if (!status.ready() && !status.has_queue() && status.policy_version() == 0) return;
  out << format("up since {}, policy version {}\n\n", TimeText(status.started()),
                status.policy_version());
  for (const std::string& warning : status.warnings()) {
    out << format("warning: {}\n\n", Shown(session.Names().In(warning)));
  }
  const admin::QueueCounts& queue = status.queue();
  out << format("queue        {}, {}, {} held, {} in doubt\n", CountOf(queue.messages(), "message"),
                CountOf(queue.recipients(), "recipient"), CountText(queue.held_messages()),
                CountText(queue.in_doubt_recipients()));
  out << format("sessions     {} in, {} out\n", CountText(status.sessions().inbound()),
                CountText(status.sessions().outbound()));
  const admin::TrafficCounts& traffic = status.traffic();
  out << format(
      "since start  {} accepted, {} delivered, {} deferred, {} bounced, {} expired, {} rejected\n",
      CountText(traffic.messages_accepted()), CountText(traffic.recipients_delivered()),
      CountText(traffic.recipients_deferred()), CountText(traffic.recipients_bounced()),
      CountText(traffic.recipients_expired()), CountText(traffic.commands_rejected()));
  const admin::StorageStatus& storage = status.storage();
  out << format("disk         {} free (reserve {}), {} stored\n",
                BytesText(storage.disk_free_bytes()), BytesText(storage.disk_reserve_bytes()),
                BytesText(storage.stored_bytes()));
  if (status.groups().empty()) return;
  int led = 0;
  int leaderless = 0;
  for (const admin::GroupStatus& group : status.groups()) {
    if (group.leader_node_id() == status.node_id()) ++led;
    if (group.leader_node_id() == 0) ++leaderless;
  }
  out << format("groups       leads {} of {}{}\n", led, status.groups_size(),
                leaderless == 0 ? "" : format(", {} without a leader", leaderless));
}

}  // namespace

void AddStatus(CLI::App& app, Session& session) {
  CLI::App* const status = app.add_subcommand("status", "Show the status of this node");
  status->footer(
      "`holdfast cluster status` shows each group.\nExamples:\n  holdfast status\n  holdfast "
      "status --output json");
  session.OnRun(status, [&session] {
    session.Show(&admin::Admin::Stub::Status, admin::StatusRequest(), [&](const auto& response) {
      PrintStatus(response, session);
      session.NoteVersion(response.version());
    });
  });
}

}  // namespace holdfast::cli
