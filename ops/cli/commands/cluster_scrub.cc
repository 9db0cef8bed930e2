// `holdfast cluster scrub`: starts the nodes' scrubs, shows their progress, and reports the damage.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <thread>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/members.h"
#include "ops/cli/output/table_print.h"
#include "proto/maintenance.grpc.pb.h"

namespace holdfast::cli {
namespace {

constexpr std::chrono::milliseconds kScrubPollMin(50);
constexpr std::chrono::milliseconds kScrubPollMax(2000);

struct ScrubArguments {
  std::string node;
  bool watch = false;
  bool no_wait = false;
};

std::string ScrubStateText(const admin::NodeScrub& node) {
  if (node.running()) {
    return format("step {} of {}", std::min(node.steps_done() + 1, node.steps()), node.steps());
  }
  if (node.unrepaired() > 0 || !node.damaged_files().empty()) return "damaged";
  if (!node.error().empty()) return "failed";
  return node.has_finished() ? "intact" : "not yet run";
}

void PrintScrubTable(Session& session, const admin::ScrubResponse& response) {
  Table table({{"NODE"},
               {"STATE"},
               {"BODIES", Align::kRight},
               {"READ", Align::kRight},
               {"REPAIRED", Align::kRight},
               {"UNREPAIRED", Align::kRight},
               {"LAST COMPLETE"},
               {"NEXT"}});
  for (const admin::NodeScrub& node : response.nodes()) {
    table.AddRow({session.Names().Of(node.node_id()), ScrubStateText(node),
                  CountText(node.bodies()), BytesText(node.bytes()), CountText(node.repaired()),
                  CountText(node.unrepaired() + node.damaged_files_size()),
                  TimeText(node.finished()), node.running() ? "-" : TimeText(node.next())});
  }
  table.Print(session.out());
}

std::string DamagedBodyText(const admin::DamagedBody& body) {
  const std::string& id = body.queue_id();
  std::string advice = "No node has an intact copy; see docs/runbooks/damaged-body.md";
  if (!body.lost()) {
    advice = "A node that may have a copy does not answer; see `holdfast cluster status`";
  } else if (body.held()) {
    advice = format(
        "No node has an intact copy, and the message is held. Inform its sender (`holdfast queue "
        "show {0}`), then run `holdfast queue remove {0} --purge --reason damaged`. To save the "
        "damaged content first, see docs/runbooks/damaged-body.md",
        id);
  }
  return format("{} is damaged: {}. {}",
                id.empty() ? "a part of a mailing or submission" : "message " + id, body.reason(),
                advice);
}

void FailForScrubFindings(Session& session, const admin::NodeScrub& node) {
  const auto fail = [&](const std::string& text) {
    session.Fail(format("node {}: {}", node.node_id(), Shown(text)));
  };
  for (const admin::DamagedBody& body : node.damage()) fail(DamagedBodyText(body));
  if (const uint64_t more = node.unrepaired() - node.damage_size(); more > 0) {
    fail(format("its log lists {} more as event=scrub_found_damage", CountText(more)));
  }
  for (const std::string& file : node.damaged_files()) fail("cannot repair " + file);
  if (!node.error().empty()) fail(node.error());
  if (!node.advice().empty()) fail(node.advice());
}

// Polls until no scrub runs. False when it failed, as with Session::Call().
bool FollowScrubs(Session& session, const admin::ScrubRequest& request, bool has_timeout,
                  admin::ScrubResponse* response) {
  // A node that missed the start would later answer with the result of an older scrub.
  std::map<uint64_t, admin::NodeScrub> not_running;
  for (const admin::NodeScrub& node : response->nodes()) {
    if (!node.running()) not_running[node.node_id()] = node;
  }
  std::chrono::milliseconds pause = kScrubPollMin;
  while (std::ranges::any_of(response->nodes(), &admin::NodeScrub::running)) {
    for (const admin::NodeScrub& node : response->nodes()) {
      if (session.json() || !node.running() || pause < kScrubPollMax / 4) continue;
      session.err() << format("node {}: {}, {} read, {} repaired\n", node.node_id(),
                              ScrubStateText(node), BytesText(node.bytes()), node.repaired());
    }
    std::this_thread::sleep_for(pause);
    pause = std::min(2 * pause, kScrubPollMax);
    if (!has_timeout) session.AllowSeconds(session.options().timeout_seconds);
    if (session.TimeIsUp()) {
      session.Fail("the scrub is still running; follow it with `holdfast cluster scrub --watch`");
      break;
    }
    if (!session.Call(&admin::Maintenance::Stub::ScrubStatus, request, response)) return false;
    for (admin::NodeScrub& node : *response->mutable_nodes()) {
      if (not_running.contains(node.node_id())) node = not_running[node.node_id()];
    }
  }
  return true;
}

void RunScrub(Session& session, const ScrubArguments& arguments, bool has_timeout) {
  admin::ScrubRequest request;
  uint64_t id = 0;
  if (!FindNodeId(session, arguments.node, &id)) return;
  request.set_node_id(id);
  admin::ScrubResponse response;
  const auto method = arguments.watch ? &admin::Maintenance::Stub::ScrubStatus
                                      : &admin::Maintenance::Stub::ScrubStart;
  if (!session.Call(method, request, &response)) return;
  if (!arguments.no_wait && !FollowScrubs(session, request, has_timeout, &response)) return;
  if (session.json()) {
    session.PrintJson(response);
  } else {
    PrintScrubTable(session, response);
  }
  for (const admin::NodeScrub& node : response.nodes()) FailForScrubFindings(session, node);
}

}  // namespace

void AddScrub(CLI::App& cluster, Session& session) {
  CLI::App* const scrub =
      cluster.add_subcommand("scrub", "Verify all stored mail now, and repair it from other nodes");
  const auto arguments = std::make_shared<ScrubArguments>();
  scrub->add_option("--node", arguments->node, "only the node with this id or name; default: all")
      ->check(CheckNodeWord);
  scrub->add_flag("--watch", arguments->watch,
                  "start nothing; follow the running scrub, or show the last result");
  scrub->add_flag("--no-wait", arguments->no_wait, "do not wait for the end of the scrub");
  scrub->footer(
      "Each node also scrubs its store once a week. Interrupting this command does not end the "
      "scrub. It waits without a limit unless --timeout is given.\n"
      "The exit code is 1 if damage remains or a node could not be verified.\n"
      "Examples:\n"
      "  holdfast cluster scrub\n"
      "  holdfast cluster scrub --node 2 --watch");
  CLI::App* const app = cluster.get_parent();
  session.OnRun(scrub, [&session, arguments, app] {
    RunScrub(session, *arguments, app->count("--timeout") > 0);
  });
}

}  // namespace holdfast::cli
