#include "node/admin/overview/cluster_summary.h"

#include <algorithm>
#include <cstdlib>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/admin/core/admin_views.h"
#include "node/admin/overview/concern_target.h"
#include "node/admin/overview/overview_text.h"
#include "node/common/cluster_health.h"

namespace holdfast::node {
namespace {

using Cluster = admin::ClusterStatusResponse;

// Learners, and nodes that are not in the control group yet.
std::set<uint64_t> NotVoting(const Cluster& cluster) {
  std::set<uint64_t> none;
  for (const admin::ClusterGroup& group : cluster.groups()) {
    if (group.group() != 0 || group.members().empty()) continue;
    for (const admin::ClusterNode& node : cluster.nodes()) none.insert(node.node_id());
    for (const admin::ClusterMember& member : group.members()) {
      if (!member.learner()) none.erase(member.node_id());
    }
  }
  return none;
}

absl::Time HeardAt(const admin::ClusterNode& node, const Cluster& cluster, absl::Time now) {
  if (node.has_heard_ms_ago()) return now - absl::Milliseconds(node.heard_ms_ago());
  // No heartbeat has arrived since this node started.
  for (const admin::ClusterNode& own : cluster.nodes()) {
    if (own.node_id() != cluster.node_id() || !own.has_started()) continue;
    return std::min(now, absl::FromUnixSeconds(own.started().seconds()));
  }
  return now;
}

// Pairs of running nodes with a broken link, the lower id first.
std::set<std::pair<uint64_t, uint64_t>> BrokenLinks(const Cluster& cluster) {
  std::set<std::pair<uint64_t, uint64_t>> links;
  for (const admin::ClusterNode& node : cluster.nodes()) {
    for (const uint64_t other : node.unreachable_node_ids()) {
      links.emplace(std::min(node.node_id(), other), std::max(node.node_id(), other));
    }
  }
  return links;
}

// This node gets no heartbeat from it, but knows through another node that it is running.
bool IsBehindBrokenLink(const admin::ClusterNode& node, const Cluster& cluster) {
  return node.state() == admin::SILENT &&
         BrokenLinks(cluster).contains({std::min(node.node_id(), cluster.node_id()),
                                        std::max(node.node_id(), cluster.node_id())});
}

// Reasons are written for SMTP clients, whose advice does not help an operator.
std::string RefusalOf(const admin::ClusterNode& node) {
  const std::string& reason = node.not_ready_reason();
  return reason.substr(0, std::min(reason.find("; use another"), reason.find("; try another")));
}

bool ReplicatesInAllGroups(const admin::ClusterNode& node, const Cluster& cluster) {
  for (const admin::ClusterGroup& group : cluster.groups()) {
    for (const admin::ClusterMember& member : group.members()) {
      if (member.node_id() == node.node_id() && !Replicates(member)) return false;
    }
  }
  return true;
}

struct Votes {
  size_t all = 0;
  size_t heard = 0;
  size_t replicating = 0;  // Of those that are heard.
  size_t take_mail = 0;
  size_t store_only = 0;             // Of those that are heard.
  std::vector<absl::Time> heard_at;  // The latest first.
  std::string why_not;               // Why this node, or else another, refuses mail.

  size_t majority() const { return all / 2 + 1; }
};

Votes Count(const Cluster& cluster, absl::Time now) {
  const std::set<uint64_t> none = NotVoting(cluster);
  Votes votes;
  for (const admin::ClusterNode& node : cluster.nodes()) {
    if (none.contains(node.node_id())) continue;
    const bool indirect = IsBehindBrokenLink(node, cluster);
    ++votes.all;
    votes.heard += indirect || node.state() != admin::SILENT;
    votes.replicating += (indirect || node.state() != admin::SILENT) && !node.stalled() &&
                         !node.store_damaged() && ReplicatesInAllGroups(node, cluster);
    votes.take_mail += indirect ? node.not_ready_reason().empty() : node.state() == admin::UP;
    votes.heard_at.push_back(HeardAt(node, cluster, now));
    if (node.store_only() && node.state() == admin::NOT_READY) {
      ++votes.store_only;
      if (!votes.why_not.empty()) continue;
    }
    if (votes.why_not.empty() || node.node_id() == cluster.node_id()) {
      votes.why_not = node.state() == admin::DRAINING ? "drained" : RefusalOf(node);
    }
  }
  std::sort(votes.heard_at.rbegin(), votes.heard_at.rend());
  return votes;
}

std::string AcceptingNodes(const Votes& votes) {
  if (votes.take_mail < votes.all) {
    return format("{} of {} nodes accept{} mail{}.", votes.take_mail, votes.all,
                  votes.take_mail == 1 ? "s" : "",
                  votes.store_only == 0 ? "" : format(" ({} store-only)", votes.store_only));
  }
  if (votes.all == 1) return "This node accepts mail.";
  if (votes.all == 2) return "Both nodes accept mail.";
  return format("All {} nodes accept mail.", votes.all);
}

std::string Tolerance(const Votes& votes) {
  if (votes.all == 1) return "It is the only node.";
  const size_t spare = std::max(votes.replicating, votes.majority()) - votes.majority();
  const bool whole = votes.replicating == votes.all;
  if (spare > 0) {
    return format("The cluster tolerates {}.",
                  FormatCount(spare, whole ? "failure" : "more failure"));
  }
  return whole ? "The cluster tolerates no failure." : "Another failure would lose quorum.";
}

std::string NodeName(const admin::ClusterNode& node) { return format("node {}", node.node_id()); }

struct NodeState {
  std::string text;
  admin::Mood mood = admin::WELL;
  std::string advice;
  std::string command;
};

NodeState CannotLead(const admin::ClusterNode& node) {
  const std::string& reason = node.cannot_lead();
  const std::string_view repair = reason.starts_with("no outbound path")
                                      ? "Check its firewall, routing and DNS resolver."
                                      : "Copy secrets.key to it from another node.";
  return {format("cannot lead: {}", reason), admin::ATTENTION,
          format("{} Other nodes deliver its mail until it recovers.", repair), ""};
}

// One cause, the secrets key, makes the node refuse mail and give up its groups.
bool LacksSecrets(const admin::ClusterNode& node) {
  return node.state() == admin::NOT_READY && !node.cannot_lead().empty() &&
         node.not_ready_reason().find("secrets") != std::string::npos;
}

NodeState Refusing(const admin::ClusterNode& node) {
  if (LacksSecrets(node)) {
    NodeState state = CannotLead(node);
    state.text = format("refuses mail and {}", state.text);
    return state;
  }
  const bool sessions = node.not_ready_reason().find("sessions_max") != std::string::npos;
  return {format("refuses mail: {}", RefusalOf(node)), admin::ATTENTION,
          sessions ? "Find the clients that keep connections open, or raise sessions_max."
                   : "For details, run on that node:",
          "holdfast status"};
}

NodeState StateOf(const admin::ClusterNode& node, absl::Time heard, absl::Time now) {
  if (node.stalled() && node.diverged_node_ids().empty()) {
    return {node.state() == admin::UP ? "replication is stalled"
                                      : "refuses mail; replication is stalled",
            admin::ATTENTION,
            "Unless it is loading a snapshot, check its disk, and that large packets pass between "
            "the nodes (docs/runbooks/stalled-replication.md).",
            "holdfast cluster status"};
  }
  switch (node.state()) {
    case admin::SILENT: {
      const std::string text = node.has_heard_ms_ago()
                                   ? format("no heartbeat for {}", FormatAge(now - heard))
                                   : "no heartbeat since this node started";
      return {text, admin::ATTENTION, "Check that the node is running and reachable.",
              "holdfast cluster status"};
    }
    case admin::DRAINING:
      return {"drained", admin::ATTENTION,
              "To return it to service, run on that node:", "holdfast node undrain"};
    case admin::NOT_READY:
      if (node.store_only()) break;
      return Refusing(node);
    default:
      break;
  }
  if (!node.cannot_lead().empty()) return CannotLead(node);
  if (node.clock_off()) {
    return {format("clock {} {}", FormatAge(absl::Milliseconds(std::abs(node.clock_ahead_ms()))),
                   node.clock_ahead_ms() > 0 ? "ahead" : "behind"),
            admin::ATTENTION, "Synchronize its clock with NTP.", "timedatectl"};
  }
  if (node.overloaded()) {
    return {format("overloaded: {}", node.load_reason()), admin::ATTENTION,
            "Other nodes take over its queue groups. If the overload lasts, add nodes.",
            "holdfast cluster status"};
  }
  return {node.store_only() ? "store-only" : "accepts mail", admin::WELL, "", ""};
}

void AddConcern(const std::string& subject, const NodeState& state,
                admin::OverviewResponse* response) {
  admin::Concern& concern = *response->add_concerns();
  concern.set_mood(state.mood);
  concern.set_subject(subject);
  concern.set_text(state.text);
  concern.set_advice(state.advice);
  concern.set_command(state.command);
  InferTarget(&concern);
}

// Below the reserve the node refuses mail.
void LookAtDisk(const admin::ClusterNode& node, admin::OverviewResponse* response) {
  const uint64_t reserve = node.disk_reserve_bytes();
  if (reserve == 0 || node.disk_free_bytes() >= 2 * reserve) return;
  AddConcern(NodeName(node),
             {format("disk nearly full: {} MiB free; mail is refused below {} MiB",
                     node.disk_free_bytes() >> 20, reserve >> 20),
              admin::ATTENTION, "Free disk space on that node.", "holdfast queue summary"},
             response);
}

void InspectLinks(const Cluster& cluster, admin::OverviewResponse* response) {
  for (const auto& [one, other] : BrokenLinks(cluster)) {
    AddConcern(format("nodes {} and {}", one, other),
               {"both are running, but the link between them is broken", admin::ATTENTION,
                "Check the network and firewalls between their cluster addresses, in both "
                "directions.",
                "holdfast cluster status"},
               response);
  }
}

void InspectHistories(const Cluster& cluster, admin::OverviewResponse* response) {
  for (const admin::ClusterNode& node : cluster.nodes()) {
    for (const uint64_t other : node.diverged_node_ids()) {
      if (other < node.node_id()) continue;
      AddConcern(format("nodes {} and {}", node.node_id(), other),
                 {"their histories differ; each may have accepted mail that the other lacks",
                  admin::TROUBLE,
                  "Keep both data directories, and follow docs/runbooks/divergent-replicas.md.",
                  "holdfast cluster status"},
                 response);
    }
  }
}

}  // namespace

Headline RemovedHeadline() {
  return {"This node was removed from the cluster. Stop it.", admin::TROUBLE, std::nullopt};
}

Headline HeadlineOf(const Cluster& cluster, absl::Time now) {
  const Votes votes = Count(cluster, now);
  if (votes.all == 0)
    return {"This node has not joined a cluster yet.", admin::TROUBLE, std::nullopt};
  if (votes.heard < votes.majority()) {
    // The last heartbeat of the node that completed the quorum.
    const absl::Time since = votes.heard_at.at(votes.majority() - 1);
    return {format("No quorum since {}: {} of {} nodes {} reachable. All mail is refused.",
                   FormatShortTime(since, now), votes.heard, votes.all,
                   votes.heard == 1 ? "is" : "are"),
            admin::TROUBLE, since};
  }
  if (votes.take_mail == 0) {
    return {format("All mail is refused: {}.", votes.why_not), admin::TROUBLE, std::nullopt};
  }
  const bool all_well =
      votes.take_mail + votes.store_only == votes.all && votes.replicating == votes.all;
  return {format("{} {}", AcceptingNodes(votes), Tolerance(votes)),
          all_well ? admin::WELL : admin::ATTENTION, std::nullopt};
}

void SummarizeNodes(const Cluster& cluster, absl::Time now, admin::OverviewResponse* response) {
  for (const admin::ClusterNode& node : cluster.nodes()) {
    const absl::Time heard = HeardAt(node, cluster, now);
    const bool indirect = IsBehindBrokenLink(node, cluster);
    const NodeState state = indirect
                                ? NodeState{"running; no direct link", admin::ATTENTION, "", ""}
                                : StateOf(node, heard, now);
    admin::NodeLook& look = *response->add_nodes();
    look.set_node_id(node.node_id());
    look.set_hostname(node.hostname());
    look.set_state(state.text);
    look.set_mood(state.mood);
    look.set_version(node.version());
    look.set_groups_led(node.groups_led());
    look.set_load_permille(node.load_permille());
    look.set_load_part(node.load_part());
    look.set_disk_free_bytes(node.disk_free_bytes());
    look.set_disk_reserve_bytes(node.disk_reserve_bytes());
    look.set_answers(node.node_id() == cluster.node_id());
    if (state.mood != admin::WELL && !indirect) {
      AddConcern(NodeName(node), state, response);
      if (node.state() == admin::SILENT) {
        SetTimestamp(heard, response->mutable_concerns()->rbegin()->mutable_since());
      }
    }
    if (node.state() == admin::SILENT) continue;
    if (node.state() != admin::UP && !node.cannot_lead().empty() && !LacksSecrets(node)) {
      AddConcern(NodeName(node), CannotLead(node), response);
    }
    LookAtDisk(node, response);
  }
  InspectLinks(cluster, response);
  InspectHistories(cluster, response);
}

uint64_t GroupsWithoutLeader(const Cluster& cluster) {
  uint64_t groups = 0;
  for (const admin::ClusterGroup& group : cluster.groups()) {
    groups += group.group() != 0 && group.leader_node_id() == 0;
  }
  return groups;
}

void ReportLeaderlessGroups(uint64_t groups, admin::OverviewResponse* response) {
  AddConcern(
      "cluster",
      {format("{} ha{} no leader; that mail is delayed", FormatCount(groups, "queue group"),
              groups == 1 ? "s" : "ve"),
       admin::ATTENTION, "Check that the nodes can reach each other.", "holdfast cluster status"},
      response);
}

}  // namespace holdfast::node
