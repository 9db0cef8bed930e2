#include "node/admin/overview/cluster_summary.h"

#include <algorithm>
#include <cstdlib>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/admin/core/admin_views.h"
#include "node/admin/core/problem_kinds.h"
#include "node/admin/core/record_problems.h"
#include "node/admin/overview/overview_text.h"
#include "node/common/cluster_health.h"
#include "node/replication/env/node_health.h"

namespace holdfast::node {
namespace {

using Cluster = admin::ClusterStatusResponse;

// Learners, and nodes that are not in the control group yet.
std::set<uint64_t> NotVoting(const Cluster& cluster) {
  std::set<uint64_t> none;
  for (const admin::ClusterGroup& group : cluster.groups()) {
    if (group.group() != 0 || group.members().empty()) continue;
    for (const admin::ClusterNode& node : cluster.nodes()) {
      if (node.rebuild_steps_left() == 0) none.insert(node.node_id());
    }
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

struct Votes {
  size_t all = 0;
  size_t heard = 0;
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
    votes.take_mail += indirect ? node.not_ready_reason().empty() : node.state() == admin::UP;
    votes.heard_at.push_back(HeardAt(node, cluster, now));
    if (node.store_only() && node.state() == admin::NOT_READY) {
      ++votes.store_only;
      if (!votes.why_not.empty()) continue;
    }
    if (votes.why_not.empty() || node.node_id() == cluster.node_id()) {
      votes.why_not = node.state() == admin::DRAINING ? "drained" : node.not_ready_reason();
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

std::string Tolerance(const Votes& votes, const FaultTolerance& tolerance) {
  if (votes.all == 1) return "It is the only node.";
  if (tolerance.failures > 0) {
    return format("The cluster tolerates {}.",
                  FormatCount(static_cast<uint64_t>(tolerance.failures),
                              tolerance.has_all_votes ? "failure" : "more failure"));
  }
  if (tolerance.failures < 0) return format("Mail has stopped: {}.", tolerance.LimitText());
  if (tolerance.limit != FaultTolerance::kVotes)
    return format("Another failure could stop mail: {}.", tolerance.LimitText());
  return tolerance.has_all_votes ? "The cluster tolerates no failure."
                                 : "Another failure would lose quorum.";
}

// What the node says about itself.
std::vector<Problem> ReportedProblems(const admin::ClusterNode& node) {
  std::vector<Problem> all;
  for (const admin::NodeProblem& one : node.problems())
    all.push_back(ProblemOfNode(node.node_id(), one));
  return all;
}

// Of a silent node's last heartbeat, only these problems still matter.
bool MayExplainSilence(Problem::Kind kind, const admin::ClusterNode& node) {
  if (kind == Problem::kNextStartFails || kind == Problem::kPeerCertificate)
    return !CauseOfSilence(node);
  return kind == Problem::kCrashes || kind == Problem::kStoreDamage;
}

// What keeps the node from full service, the most important first, and then its other problems.
struct MemberProblemList {
  std::vector<Problem> limiting;
  std::vector<Problem> others;
};

MemberProblemList ListProblems(const admin::ClusterNode& node, absl::Duration silence) {
  MemberProblemList list;
  const std::string id = std::to_string(node.node_id());
  const auto add = [&](Problem::Kind kind, const std::string& text, const char* verb) {
    list.limiting.push_back({kind, id, text, {verb}});
  };
  const bool is_silent = node.state() == admin::SILENT;
  bool has_unexplained_refusal = node.state() == admin::NOT_READY && !node.store_only();
  if (std::optional<Problem> cause = CauseOfSilence(node)) {
    list.limiting.push_back(*std::move(cause));
    has_unexplained_refusal = false;
  } else if (node.stalled() && node.diverged_node_ids().empty()) {
    add(Problem::kReplicationStalled,
        format("{}replication is stalled", node.state() == admin::UP ? "" : "refuses mail; "),
        "cluster status");
    has_unexplained_refusal = false;
  } else if (is_silent) {
    add(Problem::kNodeSilent,
        node.has_heard_ms_ago() ? "no heartbeat for " + FormatAge(silence)
                                : "no heartbeat since this node started",
        "cluster status");
  } else if (node.state() == admin::DRAINING) {
    add(Problem::kNodeDrained, "drained", "node undrain");
  }
  for (Problem& one : ReportedProblems(node)) {
    if (one.kind == Problem::kRebuilding || one.kind == Problem::kDiskFull) continue;  // The cause.
    // Stored certificates arrive with the control group.
    if (one.kind == Problem::kNodeCertificate && node.rebuild_steps_left() > 0) continue;
    if (is_silent && !MayExplainSilence(one.kind, node)) continue;
    const bool refuses = one.kind == Problem::kNoSecretsKey || one.kind == Problem::kSessionsFull;
    const bool resigns = one.kind == Problem::kNoSecretsKey || one.kind == Problem::kNoOutboundPath;
    if (resigns) one.text = "cannot lead: " + one.text;
    if (refuses) one.text = format("refuses mail{} {}", resigns ? " and" : ":", one.text);
    has_unexplained_refusal &= !refuses;
    const bool limits = refuses || resigns || one.kind == Problem::kNodeUnavailable;
    (limits ? list.limiting : list.others).push_back(std::move(one));
  }
  if (is_silent) return list;
  if (has_unexplained_refusal) {
    add(node.clock_off() ? Problem::kClockOff : Problem::kNodeUnavailable,
        "refuses mail: " + node.not_ready_reason(), "status");
  } else if (node.clock_off()) {
    add(Problem::kClockOff,
        format("clock {} {}", FormatAge(absl::Milliseconds(std::abs(node.clock_ahead_ms()))),
               node.clock_ahead_ms() > 0 ? "ahead" : "behind"),
        "status");
  } else if (node.overloaded() && list.limiting.empty()) {
    add(Problem::kNodeOverloaded, "overloaded: " + node.load_reason(), "cluster status");
  }
  if (node.disk_free_bytes() < 2 * node.disk_reserve_bytes()) {
    const std::string text = format("disk nearly full: {} MiB free; mail is refused below {} MiB",
                                    node.disk_free_bytes() >> 20, node.disk_reserve_bytes() >> 20);
    list.others.push_back({Problem::kDiskNearlyFull, id, text, {"queue summary"}});
  }
  return list;
}

// A problem for which every node that takes mail defers it. Null if one node does not.
const admin::NodeProblem* DeferralEverywhere(const Cluster& cluster) {
  const admin::NodeProblem* found = nullptr;
  for (const admin::ClusterNode& node : cluster.nodes()) {
    const auto own = std::ranges::find(node.problems(), true, &admin::NodeProblem::defers_mail);
    if (own != node.problems().end() && node.state() != admin::SILENT) {
      found = &*own;
    } else if (node.state() == admin::UP) {
      return nullptr;
    }
  }
  return found;
}

// Rebuilds and replacements need a quorum.
void DropRebuildAdvice(const Problem& problem, admin::Concern* concern) {
  if (problem.kind != Problem::kRebuilding && problem.kind != Problem::kStoreUnusable) return;
  concern->clear_advice();
  if (problem.remedy.verb != "cluster replace" && problem.remedy.verb != "node rebuild") return;
  concern->clear_remedy();
  concern->clear_command();
}

void InspectPairs(const Cluster& cluster, admin::Mood link_mood,
                  admin::OverviewResponse* response) {
  const auto add = [response](Problem::Kind kind, uint64_t one, uint64_t other,
                              const std::string& text) {
    return &AddConcern({kind, format("nodes {} and {}", one, other), text, {"cluster status"}},
                       response);
  };
  for (const auto& [one, other] : BrokenLinks(cluster)) {
    std::string text = "both are running, but the link between them is broken";
    for (const admin::ClusterNode& node : cluster.nodes()) {
      if (std::set{node.node_id(), cluster.node_id()} == std::set{one, other})
        text = WithConnectionError(text, node);
    }
    add(Problem::kLinkBroken, one, other, text)->set_mood(link_mood);
  }
  for (const admin::ClusterNode& node : cluster.nodes()) {
    for (const uint64_t other : node.diverged_node_ids()) {
      if (other < node.node_id()) continue;
      add(Problem::kHistoriesDiffer, node.node_id(), other,
          "their histories differ; each may have accepted mail that the other lacks");
    }
  }
}

}  // namespace

Headline RemovedHeadline() { return {kRemovedText, admin::TROUBLE, std::nullopt}; }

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
  if (!QuorumLoss(cluster).empty())
    return {"Mail has stopped: too few nodes vote.", admin::TROUBLE, std::nullopt};
  if (votes.take_mail == 0) {
    return {format("All mail is refused: {}.", votes.why_not), admin::TROUBLE, std::nullopt};
  }
  if (const admin::NodeProblem* const problem = DeferralEverywhere(cluster))
    return {format("Every node defers mail: {}.", problem->text()), admin::TROUBLE, std::nullopt};
  const FaultTolerance tolerance = FaultToleranceOf(cluster);
  admin::Mood mood = tolerance.is_critical() ? admin::TROUBLE : admin::ATTENTION;
  if (!tolerance.is_critical() && tolerance.has_all_votes &&
      votes.take_mail + votes.store_only == votes.all)
    mood = admin::WELL;
  return {format("{} {}", AcceptingNodes(votes), Tolerance(votes, tolerance)), mood, std::nullopt};
}

void SummarizeNodes(const Cluster& cluster, absl::Time now, admin::OverviewResponse* response) {
  const admin::Mood mood = std::max(HeadlineOf(cluster, now).mood, admin::ATTENTION);
  const std::string loss = QuorumLoss(cluster);
  if (!loss.empty()) AddConcern({Problem::kNoQuorum, "", loss, {"cluster status"}}, response);
  for (const admin::ClusterNode& node : cluster.nodes()) {
    const absl::Time heard = HeardAt(node, cluster, now);
    const auto [limiting, others] = ListProblems(node, now - heard);
    admin::NodeLook& look = *response->add_nodes();
    look.set_node_id(node.node_id());
    look.set_hostname(node.hostname());
    look.set_state(node.store_only() ? "store-only" : "accepts mail");
    if (!limiting.empty())
      look.set_state(node.state() == admin::SILENT && CauseOfSilence(node) ? "no heartbeat"
                                                                           : limiting.front().text);
    look.set_mood(limiting.empty() ? admin::WELL : mood);
    look.set_version(node.version());
    look.set_groups_led(node.groups_led());
    look.set_load_permille(node.load_permille());
    look.set_load_part(node.load_part());
    look.set_disk_free_bytes(node.disk_free_bytes());
    look.set_disk_reserve_bytes(node.disk_reserve_bytes());
    look.set_answers(node.node_id() == cluster.node_id());
    if (IsBehindBrokenLink(node, cluster)) {
      look.set_state("running; no direct link");
      continue;
    }
    for (Problem one : limiting) {
      if (one.kind == Problem::kNodeSilent) one.text = WithConnectionError(one.text, node);
      admin::Concern& concern = AddConcern(one, response);
      concern.set_mood(mood);
      if (concern.advice().empty() && concern.has_remedy()) concern.set_advice("Run on that node:");
      if (!loss.empty()) DropRebuildAdvice(one, &concern);
      if (node.state() == admin::SILENT) SetTimestamp(heard, concern.mutable_since());
    }
    for (const Problem& one : others) {
      admin::Concern& concern = AddConcern(one, response);
      if (one.defers_mail && DeferralEverywhere(cluster) != nullptr)
        concern.set_mood(admin::TROUBLE);
    }
  }
  InspectPairs(cluster, mood, response);
}

uint64_t GroupsWithoutLeader(const Cluster& cluster) {
  uint64_t groups = 0;
  for (const admin::ClusterGroup& group : cluster.groups()) {
    groups += group.group() != 0 && group.leader_node_id() == 0;
  }
  return groups;
}

void ReportLeaderlessGroups(uint64_t groups, admin::OverviewResponse* response) {
  AddConcern({Problem::kNoLeader,
              "",
              format("{} ha{} no leader; that mail is delayed", FormatCount(groups, "queue group"),
                     groups == 1 ? "s" : "ve"),
              {"cluster status"}},
             response);
}

}  // namespace holdfast::node
