// `holdfast cluster ...` and `holdfast node ...`: the nodes, who leads what, and taking a node out
// for a while.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/confirmation.h"
#include "ops/cli/core/members.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/fault_tolerance.h"
#include "ops/cli/output/table_print.h"
#include "proto/maintenance.grpc.pb.h"

namespace holdfast::cli {
namespace {

std::string StateText(const admin::ClusterNode& node) {
  switch (node.state()) {
    case admin::UP:
      return "up";
    case admin::NOT_READY:
      return node.store_only() ? "store-only" : "not ready";
    case admin::DRAINING:
      return "draining";
    case admin::SILENT:
      break;
    default:
      return "unknown";
  }
  if (!node.has_heard_ms_ago()) return "never seen";
  return format("silent {} s", node.heard_ms_ago() / 1000);
}

std::string LagText(const admin::ClusterGroup& group) {
  std::string text;
  for (const admin::ClusterMember& member : group.members()) {
    if (!text.empty()) text += "  ";
    text += format("{}{}:{}{}", member.node_id(), member.learner() ? " learner" : "",
                   member.active() ? CountText(member.entries_behind()) : "away",
                   member.active() && member.stalled() ? " stalled" : "");
  }
  return text.empty() ? "-" : text;
}

void PrintReplicationFaults(const admin::ClusterNode& node, std::ostream& out) {
  if (node.store_damaged()) {
    out << format("node {} has a damaged store; see docs/runbooks/damaged-body.md\n",
                  node.node_id());
  }
  for (const uint64_t other : node.diverged_node_ids()) {
    if (other < node.node_id()) continue;
    out << format(
        "nodes {} and {} have different histories; see docs/runbooks/divergent-replicas.md\n",
        node.node_id(), other);
  }
  if (node.stalled() && node.diverged_node_ids().empty()) {
    out << format("node {} has stalled replication; see docs/runbooks/stalled-replication.md\n",
                  node.node_id());
  }
}

void PrintNodes(const admin::ClusterStatusResponse& status, std::ostream& out) {
  Table nodes({{"NODE"},
               {"ADDRESS"},
               {"HOSTNAME"},
               {"STATE"},
               {"LEADS", Align::kRight},
               {"LOAD", Align::kRight},
               {"DISK FREE", Align::kRight},
               {"ACCEPTED", Align::kRight},
               {"DELIVERED", Align::kRight},
               {"LEVEL", Align::kRight},
               {"VERSION"}});
  for (const admin::ClusterNode& node : status.nodes()) {
    const bool heard = node.has_heard_ms_ago();
    const std::string leads =
        (node.leads_control() ? "control+" : "") + CountText(node.groups_led());
    nodes.AddRow({format("{}{}", node.node_id(), node.node_id() == status.node_id() ? " *" : ""),
                  Shown(node.address()).empty() ? "-" : Shown(node.address()),
                  node.hostname().empty() ? "-" : Shown(node.hostname()), StateText(node), leads,
                  heard ? format("{} %{}", node.load_permille() / 10,
                                 node.load_part().empty() ? "" : " " + Shown(node.load_part()))
                        : "-",
                  heard ? BytesText(node.disk_free_bytes()) : "-",
                  heard ? CountText(node.messages_accepted()) : "-",
                  heard ? CountText(node.recipients_delivered()) : "-",
                  heard ? format("{}", node.feature_level()) : "-",
                  heard ? Shown(node.version()) : "-"});
  }
  nodes.Print(out);
  for (const admin::ClusterNode& node : status.nodes()) {
    if (!node.not_ready_reason().empty() && !node.store_only()) {
      out << format("node {} refuses mail: {}\n", node.node_id(), Shown(node.not_ready_reason()));
    }
    PrintReplicationFaults(node, out);
    if (node.program_replaced()) {
      out << format(
          "node {} runs {}, but another version is installed there: run `holdfast node restart` on "
          "it\n",
          node.node_id(), Shown(node.version()));
    }
    if (node.overloaded() || node.recovering()) {
      out << format("node {} {}: {}\n", node.node_id(),
                    node.overloaded() ? "is overloaded and is handing over groups"
                                      : "was overloaded and takes no groups until it has recovered",
                    Shown(node.load_reason()));
    }
    if (node.has_handed_over()) {
      out << format("node {} handed group {} over at {}: {}\n", node.node_id(),
                    node.handed_over_group(), TimeText(node.handed_over()),
                    Shown(node.handed_over_reason()));
    }
    if (std::abs(node.clock_ahead_ms()) > 5000) {
      out << format("node {}'s clock is {} s {} this node's\n", node.node_id(),
                    std::abs(node.clock_ahead_ms()) / 1000,
                    node.clock_ahead_ms() > 0 ? "ahead of" : "behind");
    }
  }
}

std::string LevelAdvice(const admin::ClusterStatusResponse& status) {
  if (status.feature_level_possible() > status.feature_level()) {
    return format(" (all nodes support {}: `holdfast cluster raise-level`)",
                  status.feature_level_possible());
  }
  for (const admin::ClusterGroup& group : status.groups()) {
    if (group.group() == 0 || group.state_version() >= status.feature_level()) continue;
    return format(" (group {} is still at {})", group.group(), group.state_version());
  }
  return "";
}

std::string LevelText(const admin::ClusterStatusResponse& status) {
  if (status.feature_level() == 0) return "unknown while this node starts";
  return format("{}{}", status.feature_level(), LevelAdvice(status));
}

void PrintCluster(const admin::ClusterStatusResponse& status, std::ostream& out) {
  const MemberNames names(status.nodes());
  out << format("cluster {}, as node {} sees it (*); feature level {}\n{}\n\n",
                Shown(status.cluster_id()), status.node_id(), LevelText(status),
                names.In(DescribeFaultTolerance(status)));
  PrintNodes(status, out);
  out << '\n';
  Table groups({{"GROUP"},
                {"LEADER"},
                {"HOME"},
                {"TERM", Align::kRight},
                {"COMMITTED", Align::kRight},
                {"MESSAGES", Align::kRight},
                {"ENTRIES BEHIND (NODE:COUNT)"}});
  for (const admin::ClusterGroup& group : status.groups()) {
    groups.AddRow(
        {group.group() == 0 ? "control" : format("{}", group.group()),
         group.leader_node_id() == 0 ? "none" : "node " + names.Of(group.leader_node_id()),
         "node " + names.Of(group.home_node_id()), format("{}", group.term()),
         CountText(group.commit_index()), CountText(group.messages()), LagText(group)});
  }
  groups.Print(out);
}

void PrintChecksums(const admin::ClusterChecksumsResponse& response, const MemberNames& names,
                    std::ostream& out) {
  out << format(
      "replicas on node {}; checksums must match on all nodes with the same APPLIED\n"
      "\n",
      names.Of(response.node_id()));
  Table groups({{"GROUP"},
                {"APPLIED", Align::kRight},
                {"TERM", Align::kRight},
                {"ROWS", Align::kRight},
                {"CHECKSUM"}});
  for (const admin::GroupChecksum& group : response.groups()) {
    groups.AddRow({group.group() == 0 ? "control" : format("{}", group.group()),
                   CountText(group.applied_index()), format("{}", group.applied_term()),
                   CountText(group.rows()), Shown(group.checksum())});
  }
  groups.Print(out);
}

void RunChecksums(Session& session) {
  admin::ClusterChecksumsResponse response;
  if (!session.Call(&admin::Admin::Stub::ClusterChecksums, admin::ClusterChecksumsRequest(),
                    &response)) {
    return;
  }
  if (session.json()) {
    session.PrintJson(response);
  } else {
    PrintChecksums(response, session.Names(), session.out());
  }
}

void AddClusterStatus(CLI::App& cluster, Session& session) {
  CLI::App* const status =
      cluster.add_subcommand("status", "Show nodes, groups, leaders, replication lag and load");
  auto checksums = std::make_shared<bool>(false);
  status->add_flag("--checksums", *checksums,
                   "show a checksum of each replica on this node instead; reads all rows");
  status->footer(
      "Examples:\n  holdfast cluster status\n  holdfast cluster status --output json\n"
      "  holdfast cluster status --checksums");
  session.OnRun(status, [&session, checksums] {
    if (*checksums) return RunChecksums(session);
    admin::ClusterStatusResponse response;
    if (!session.Call(&admin::Admin::Stub::ClusterStatus, admin::ClusterStatusRequest(),
                      &response)) {
      return;
    }
    if (session.json()) {
      session.PrintJson(response);
    } else {
      PrintCluster(response, session.out());
      for (const admin::ClusterNode& node : response.nodes()) {
        if (node.node_id() == response.node_id()) session.NoteVersion(node.version());
      }
    }
  });
}

void AddTransfer(CLI::App& cluster, Session& session) {
  CLI::App* const transfer =
      cluster.add_subcommand("transfer", "Transfer the leadership of a group to another node");
  auto request = std::make_shared<admin::ClusterTransferRequest>();
  transfer
      ->add_option_function<uint32_t>(
          "--group", [request](uint32_t group) { request->set_group(group); },
          "group number; 0 is the control group")
      ->required();
  const auto node = std::make_shared<std::string>();
  transfer->add_option("--node,--to", *node, "id or name of the new leader")->required();
  transfer->footer(
      "Leader balancing returns the group to its home node after about a minute.\n"
      "Examples:\n"
      "  holdfast cluster transfer --group 3 --node 2");
  session.OnRun(transfer, [&session, request, node] {
    uint64_t id = 0;
    if (!FindNodeId(session, *node, &id)) return;
    request->set_to_node_id(id);
    session.Show(&admin::Admin::Stub::ClusterTransfer, *request, [&](const auto& response) {
      session.out() << format("node {} leads group {}\n",
                              session.Names().Of(response.leader_node_id()), request->group());
    });
  });
}

// What AwaitMembers() counted when the time was up.
std::string ProgressText(const admin::ClusterMembersResponse& response) {
  std::string text =
      format("is a voter in {} of {} groups and a learner in {}", response.groups_voting(),
             response.groups(), response.groups_learning());
  if (response.groups_replaced_left() != 0) {
    text += format("; the node that it replaces is still in {}", response.groups_replaced_left());
  }
  return text;
}

void AddJoin(CLI::App& cluster, Session& session) {
  CLI::App* const join = cluster.add_subcommand(
      "join", "Add a node, let it catch up, and make it a voter of every group");
  auto request = std::make_shared<admin::ClusterJoinRequest>();
  join->add_option_function<uint64_t>(
          "--node", [request](uint64_t node) { request->set_node_id(node); },
          "id of the new node, never used before in this cluster")
      ->required();
  join->add_option_function<std::string>(
          "--peer-address,--address",
          [request](const std::string& text) { request->set_address(text); },
          "its cluster address as other nodes reach it, such as node4.example.com:7026")
      ->required();
  const auto replaced = std::make_shared<std::string>();
  join->add_option("--replaces", *replaced,
                   "id or name of a member, running or not, that it replaces in every group");
  join->add_option_function<std::string>(
      "--reason", [request](const std::string& text) { request->set_reason(text); },
      "recorded in the audit log");
  request->set_reason(kNoReason);
  join->add_flag_callback(
      "--force", [request] { request->set_force(true); },
      "also if the replaced node works while another does not");
  join->footer(
      "Before or after this command, start the new node with `join: true` and the members as "
      "`peers`\n"
      "in the `cluster` block of its node file. `cluster grow` and `cluster replace` write that "
      "file.\n"
      "If the command times out, the join continues in the background.\n"
      "Examples:\n"
      "  holdfast cluster join --node 4 --peer-address node4.example.com:7026 --reason 'more disk' "
      "--timeout 300\n"
      "  holdfast cluster join --node 4 --peer-address node4.example.com:7026 --replaces 2 "
      "--reason "
      "'disk lost'");
  session.OnRun(join, [&session, request, replaced] {
    uint64_t id = 0;
    if (!FindNodeId(session, *replaced, &id)) return;
    request->set_replaces_node_id(id);
    admin::ClusterMembersResponse response;
    if (!session.Call(&admin::Admin::Stub::ClusterJoin, *request, &response)) return;
    if (session.json()) {
      session.PrintJson(response);
    } else if (response.done()) {
      session.out() << format("node {} is a voter of all {} groups\n", request->node_id(),
                              response.groups());
    }
    if (!response.done()) {
      session.Fail(
          format("timed out: node {} {}. The change continues in the background; see `holdfast "
                 "cluster status`",
                 request->node_id(), ProgressText(response)));
    }
  });
}

void AddRemove(CLI::App& cluster, Session& session) {
  CLI::App* const remove = cluster.add_subcommand(
      "remove", "Permanently remove a node, running or not, from every group");
  auto request = std::make_shared<admin::ClusterRemoveRequest>();
  const auto node = std::make_shared<std::string>();
  remove->add_option("--node", *node, "id or name of the node to remove")->required();
  remove->add_option_function<std::string>(
      "--reason", [request](const std::string& text) { request->set_reason(text); },
      "recorded in the audit log");
  request->set_reason(kNoReason);
  remove->add_flag_callback(
      "--force", [request] { request->set_force(true); },
      "also if mail would stop, or if this node works while another does not");
  AddYesFlag(remove);
  remove->footer(
      "Drain the node first if it is running. Its id cannot be reused: the machine can rejoin\n"
      "with `cluster join` under a new id and with a new data directory. Keep the old one if it\n"
      "may have mail that the cluster lacks; `holdfastd salvage` exports that.\n"
      "Examples:\n"
      "  holdfast cluster remove --node 2 --reason 'retired'");
  session.OnRun(remove, [&session, request, remove, node] {
    uint64_t id = 0;
    if (!FindNodeId(session, *node, &id)) return;
    request->set_node_id(id);
    admin::ClusterStatusResponse status;
    if (session.from_terminal() && !session.Call(&admin::Admin::Stub::ClusterStatus, {}, &status))
      return;
    const std::string action = "Remove node " + MemberNames(status.nodes()).Of(id);
    if (!ConfirmUnlessDeliberate(session, *remove, action)) return;
    admin::ClusterMembersResponse response;
    if (!session.Call(&admin::Admin::Stub::ClusterRemove, *request, &response)) return;
    if (!response.warning().empty())
      session.err() << "warning: " << Shown(response.warning()) << '\n';
    if (session.json()) {
      session.PrintJson(response);
    } else if (response.done()) {
      session.out() << format("node {} was removed from all groups\n", request->node_id());
    }
    if (!response.done()) {
      session.Fail(
          format("timed out: node {} {}. The change continues in the background; see `holdfast "
                 "cluster status`",
                 request->node_id(), ProgressText(response)));
    }
  });
}

void AddNodeList(CLI::App& node, Session& session) {
  CLI::App* const list = node.add_subcommand("list", "List the nodes of the cluster");
  list->footer(
      "`holdfast cluster status` also shows the groups, and has the same JSON output.\n"
      "Examples:\n  holdfast node list");
  session.OnRun(list, [&session] {
    session.Show(&admin::Admin::Stub::ClusterStatus, {},
                 [&](const auto& response) { PrintNodes(response, session.out()); });
  });
}

// Has the node that answers pass the action on to `node`.
bool MaintainNode(Session& session, const std::string& node,
                  admin::NodeMaintainRequest::Action action,
                  const admin::NodeDrainRequest& options = {},
                  admin::NodeDrainResponse* left = nullptr) {
  uint64_t id = 0;
  if (!FindNodeId(session, node, &id)) return false;
  admin::NodeMaintainRequest request;
  request.set_node_id(id);
  request.set_action(action);
  request.set_force(options.force());
  request.set_deadline_seconds(options.deadline_seconds());
  admin::NodeMaintainResponse response;
  if (!session.Call(&admin::Maintenance::Stub::NodeMaintain, request, &response)) return false;
  if (left != nullptr) *left = response.drain();
  return true;
}

// True unless the cluster needs the node for its quorum, and the operator then answers no.
bool ConfirmDrain(Session& session, const std::string& node) {
  admin::ClusterStatusResponse cluster;
  if (!session.Call(&admin::Admin::Stub::ClusterStatus, admin::ClusterStatusRequest(), &cluster))
    return false;
  uint64_t id = cluster.node_id();
  if (!FindNodeId(session, node, &id)) return false;
  admin::NodeMaintainRequest request;
  request.set_node_id(id);
  request.set_action(admin::NodeMaintainRequest::DRAIN);
  request.set_dry_run(true);
  admin::NodeMaintainResponse forecast;
  // The drain itself reports any error.
  (void)session.Ask(&admin::Maintenance::Stub::NodeMaintain, request, &forecast);
  return forecast.warning().empty() || Confirm(session, format("Drain node {}", id),
                                               format("Warning: {}.", Shown(forecast.warning())));
}

void AddDrain(CLI::App& node, Session& session) {
  CLI::App* const drain = node.add_subcommand(
      "drain", "Hand over a node's groups, stop accepting mail, and wait until it is idle");
  auto request = std::make_shared<admin::NodeDrainRequest>();
  drain->add_option_function<uint32_t>(
      "--deadline", [request](uint32_t seconds) { request->set_deadline_seconds(seconds); },
      "time to wait for attempts and sessions; default: the node's drain_deadline");
  drain->add_flag_callback(
      "--force", [request] { request->set_force(true); },
      "also if no other node would accept mail");
  AddYesFlag(drain);
  drain->footer(
      "Set --timeout higher than the deadline. Clients that are still connected then get 421.\n"
      "On a terminal, the command asks if the other nodes have no quorum without this one.\n"
      "Exit code 0: the node can be stopped without duplicate deliveries. 1: it is not idle yet.\n"
      "Examples:\n"
      "  holdfast node drain --timeout 60 && systemctl restart holdfastd\n"
      "  holdfast node drain --node relay2");
  session.OnOneNode(drain, [&session, drain, request](const std::string& other) {
    if (ShouldAsk(session, *drain) && !request->force() && !ConfirmDrain(session, other)) return;
    admin::NodeDrainResponse response;
    const bool answered =
        other.empty()
            ? session.Call(&admin::Admin::Stub::NodeDrain, *request, &response)
            : MaintainNode(session, other, admin::NodeMaintainRequest::DRAIN, *request, &response);
    if (!answered) return;
    if (!response.warning().empty())
      session.err() << "warning: " << Shown(response.warning()) << '\n';
    if (session.json()) {
      session.PrintJson(response);
    } else if (response.done()) {
      session.out() << "drained: the node leads no group and has no work in progress\n";
    }
    if (!response.done()) {
      session.Fail(format(
          "not idle at the deadline: {} led, {}, {}; interrupted attempts will be listed as in "
          "doubt",
          CountOf(response.groups_led(), "group"), CountOf(response.attempts_running(), "attempt"),
          CountOf(response.sessions(), "session")));
    }
  });
}

void AddUndrain(CLI::App& node, Session& session) {
  CLI::App* const undrain = node.add_subcommand("undrain", "Return a drained node to service");
  undrain->footer("Examples:\n  holdfast node undrain");
  session.OnOneNode(undrain, [&session](const std::string& other) {
    admin::NodeUndrainResponse response;
    const bool answered =
        other.empty()
            ? session.Call(&admin::Admin::Stub::NodeUndrain, admin::NodeUndrainRequest(), &response)
            : MaintainNode(session, other, admin::NodeMaintainRequest::UNDRAIN);
    if (!answered) return;
    if (session.json()) {
      session.PrintJson(response);
    } else {
      session.out() << "the node is back in service\n";
    }
  });
}

}  // namespace

void AddCluster(CLI::App& app, Session& session) {
  CLI::App* const cluster =
      app.add_subcommand("cluster", "Inspect the cluster and manage its members");
  cluster->require_subcommand(1);
  cluster->footer("Examples:\n  holdfast cluster status\n  holdfast cluster restart");
  AddClusterStatus(*cluster, session);
  AddTransfer(*cluster, session);
  AddRollingRestarts(*cluster, session);
  AddGrow(*cluster, session);
  AddReplace(*cluster, session);
  AddRenewCertificates(*cluster, session);
  AddJoin(*cluster, session);
  AddRemove(*cluster, session);
  AddRaiseLevel(*cluster, session);
  AddScrub(*cluster, session);
  AddRecover(*cluster, session);
}

void AddNode(CLI::App& app, Session& session) {
  CLI::App* const node =
      app.add_subcommand("node", "List, drain, undrain, restart or rebuild nodes");
  node->require_subcommand(1);
  node->footer(
      "`holdfast cluster` adds, replaces and removes nodes.\n"
      "Examples:\n  holdfast node list\n  holdfast node restart");
  AddNodeList(*node, session);
  AddDrain(*node, session);
  AddUndrain(*node, session);
  AddRestart(*node, session);
  AddRebuild(*node, session);
}

}  // namespace holdfast::cli
