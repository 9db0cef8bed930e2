#include "node/common/cluster_health.h"

#include <fmt/ranges.h>

#include <algorithm>

#include <bit>
#include <optional>
#include <vector>
#include "base/status.h"
#include "base/text.h"
#include "node/common/error_detail.h"

namespace holdfast::node {
namespace {

// Under load a follower is always a few entries behind.
constexpr uint64_t kEntriesBehindMax = 1000;

bool IsCurrent(const admin::ClusterMember& member) {
  return Replicates(member) && member.entries_behind() <= kEntriesBehindMax;
}

// A queue that fills the disk stops just above the reserve, because admission needs room for one
// more message (kUndeclaredBytes).
bool HasFullDisk(const admin::ClusterNode& node) {
  constexpr uint64_t kRoomBytesMin = 1 << 20;
  const bool is_reported = node.disk_free_bytes() > 0 || node.disk_reserve_bytes() > 0;
  return is_reported && node.disk_free_bytes() < node.disk_reserve_bytes() + kRoomBytesMin;
}

std::string NodeProblem(const admin::ClusterNode& node) {
  if (!node.diverged_node_ids().empty()) {
    return format("and node {} have different histories", node.diverged_node_ids(0));
  }
  if (node.rebuild_steps_left() > 0) return "is being rebuilt";
  if (node.stalled()) return "has stalled replication";
  if (node.state() == admin::UP) return "";
  if (node.state() == admin::SILENT) return "is unreachable";
  if (node.state() == admin::DRAINING) return "is drained";
  if (!node.store_only()) return format("refuses mail: {}", node.not_ready_reason());
  if (node.clock_off()) return "has a wrong clock";
  return HasFullDisk(node) ? "has a full disk" : "";
}

// The voters that can do each thing, one bit for each.
struct Voters {
  std::vector<uint64_t> ids;
  uint32_t running = 0;
  uint32_t stalled = 0;
  uint32_t rebuilding = 0;
  uint32_t voting = 0;
  uint32_t damaged = 0;
  uint32_t with_room = 0;
  uint32_t accepting = 0;
  uint32_t delivering = 0;
  uint32_t serving = 0;               // Not store-only.
  std::vector<uint32_t> unreachable;  // For each voter.

  uint32_t all() const { return (1U << ids.size()) - 1; }
  uint32_t BitOf(uint64_t id) const {
    return (1U << (std::ranges::find(ids, id) - ids.begin())) & all();
  }
  bool IsQuorum(uint32_t some) const { return 2 * std::popcount(some) > std::ssize(ids); }
};

// The search below takes time exponential in this.
constexpr size_t kJudgedVotersMax = 12;

// The voters of the control group with those that are being rebuilt. While it has no leader, the
// answering node's replica says who they are.
std::vector<uint64_t> VoterIds(const admin::ClusterStatusResponse& cluster) {
  std::vector<uint64_t> ids;
  for (const admin::ClusterGroup& group : cluster.groups()) {
    for (const admin::ClusterMember& member : group.members()) {
      if (group.group() == 0 && !member.learner()) ids.push_back(member.node_id());
    }
  }
  const bool is_led = !ids.empty();
  for (const admin::ClusterNode& node : cluster.nodes()) {
    const bool returns =
        node.rebuild_steps_left() > 0 && !std::ranges::contains(ids, node.node_id());
    if ((!is_led && !node.non_voter()) || returns) ids.push_back(node.node_id());
  }
  return ids;
}

Voters VotersOf(const admin::ClusterStatusResponse& cluster, uint64_t without = 0) {
  Voters voters;
  voters.ids = VoterIds(cluster);
  std::erase(voters.ids, without);
  voters.ids.resize(std::min(voters.ids.size(), kJudgedVotersMax));
  voters.unreachable.resize(voters.ids.size());
  uint32_t indirect = 0;  // Silent here, but known to be running.
  for (const admin::ClusterNode& node : cluster.nodes()) {
    for (const uint64_t id : node.unreachable_node_ids()) {
      const uint32_t one = voters.BitOf(node.node_id());
      const uint32_t other = voters.BitOf(id);
      if (node.node_id() == cluster.node_id()) indirect |= other;
      if (one == 0 || other == 0) continue;
      voters.unreachable[std::countr_zero(one)] |= other;
      voters.unreachable[std::countr_zero(other)] |= one;
    }
  }
  for (const admin::ClusterNode& node : cluster.nodes()) {
    const uint32_t bit = voters.BitOf(node.node_id());
    const bool is_silent = node.state() == admin::SILENT;
    if (!node.store_only()) voters.serving |= bit;
    if (is_silent && (indirect & bit) == 0) continue;
    voters.running |= bit;
    if (node.stalled()) voters.stalled |= bit;
    if (node.rebuild_steps_left() > 0) voters.rebuilding |= bit;
    // A node whose commits time out could not keep up with a quorum that depends on it.
    const bool is_late =
        std::ranges::contains(node.problems(), "replication_stalled", &admin::NodeProblem::kind);
    if (node.store_damaged() || is_late) voters.damaged |= bit;
    if (!HasFullDisk(node)) voters.with_room |= bit;
    if (is_silent ? node.not_ready_reason().empty() : node.state() == admin::UP)
      voters.accepting |= bit;
    if (!node.store_only() && node.state() != admin::DRAINING && node.cannot_lead().empty() &&
        !node.clock_off())
      voters.delivering |= bit;
  }
  voters.voting = voters.running & ~voters.stalled & ~voters.rebuilding;
  for (const admin::ClusterGroup& group : cluster.groups()) {
    for (const admin::ClusterMember& member : group.members()) {
      if (!Replicates(member)) voters.voting &= ~voters.BitOf(member.node_id());
    }
  }
  return voters;
}

Voters VotersAfter(const admin::ClusterStatusResponse& cluster, NodeCommand command,
                   uint64_t node) {
  // The old node stays until the new one has its place.
  if (command == NodeCommand::kReplace) return VotersOf(cluster);
  Voters then = VotersOf(cluster, command == NodeCommand::kRemove ? node : 0);
  if (command == NodeCommand::kRestart) then.voting &= ~then.BitOf(node);
  then.accepting &= ~then.BitOf(node);
  then.delivering &= ~then.BitOf(node);
  return then;
}

// Why no mail would flow with only the voters in `left`.
std::optional<FaultTolerance::Limit> ObstacleOf(const Voters& voters, uint32_t left) {
  left &= voters.voting;
  if (!voters.IsQuorum(left)) return FaultTolerance::kVotes;
  if (!voters.IsQuorum(left & voters.with_room)) return FaultTolerance::kDisks;
  if ((left & voters.accepting) == 0) return FaultTolerance::kAccepting;
  if ((left & voters.delivering) == 0) return FaultTolerance::kDelivering;
  for (size_t leader = 0; leader < voters.ids.size(); ++leader) {
    const uint32_t reached = left & ~voters.unreachable[leader];
    if ((left & voters.delivering & (1U << leader)) != 0 && voters.IsQuorum(reached) &&
        (reached & voters.accepting) != 0)
      return std::nullopt;
  }
  return FaultTolerance::kLinks;
}

FaultTolerance ToleranceOf(const Voters& voters) {
  // The least pair, so that a lack of votes is named before the other limits.
  std::pair worst(std::popcount(voters.all()), FaultTolerance::kVotes);
  for (uint32_t lost = 0; lost <= voters.all(); ++lost) {
    // A damaged store works now, but its failure is expected.
    const auto obstacle = ObstacleOf(voters, ~(lost == 0 ? 0 : lost | voters.damaged));
    if (obstacle) worst = std::min(worst, std::pair(std::popcount(lost) - 1, *obstacle));
  }
  return {worst.first, worst.second,
          std::max(0, std::min((std::popcount(voters.all()) - 1) / 2,
                               std::popcount(voters.serving) - 1)),
          (voters.voting & ~voters.damaged) == voters.all()};
}

}  // namespace

bool Replicates(const admin::ClusterMember& member) { return member.active() && !member.stalled(); }

int SpareVoters(const admin::ClusterGroup& group) {
  int voters = 0;
  int working = 0;
  int damaged = 0;
  for (const admin::ClusterMember& member : group.members()) {
    if (member.learner()) continue;
    ++voters;
    working += Replicates(member) ? 1 : 0;
    damaged += Replicates(member) && member.store_damaged() ? 1 : 0;
  }
  const int spare = working - (voters / 2 + 1);
  return spare < 0 ? spare : std::max(spare - damaged, 0);
}

std::string_view FaultTolerance::LimitText() const {
  constexpr std::string_view kTexts[] = {
      "too few nodes vote", "too few nodes have free disk space", "too few nodes accept mail",
      "too few nodes can deliver mail", "links between nodes are broken"};
  return kTexts[limit];
}

FaultTolerance FaultToleranceOf(const admin::ClusterStatusResponse& cluster) {
  Voters voters = VotersOf(cluster);
  FaultTolerance tolerance = ToleranceOf(voters);
  if (tolerance.failures < 0) {
    // Mail flows if each group lacks another voter, or does without a node that is being rebuilt.
    const bool all_commit = std::ranges::all_of(
        cluster.groups(), [](const auto& one) { return SpareVoters(one) >= 0; });
    voters.voting = voters.running & ~voters.stalled & ~(all_commit ? 0 : voters.rebuilding);
    const auto obstacle = ObstacleOf(voters, voters.all());
    tolerance.limit = obstacle.value_or(tolerance.limit);
    if (!obstacle) tolerance.failures = 0;
  }
  // Raft notices the loss of the quorum before the heartbeats are missed.
  const auto is_led = [](const auto& one) {
    return one.leader_node_id() != 0 || !one.members().empty();
  };
  if (!cluster.groups().empty() && std::ranges::none_of(cluster.groups(), is_led))
    tolerance.failures = std::min(tolerance.failures, 0);
  // During a change of members, a queue group may have other voters than the control group.
  for (const admin::ClusterGroup& group : cluster.groups()) {
    const int spare = std::max(SpareVoters(group), -1);
    if (group.members().empty() || spare >= tolerance.failures) continue;
    tolerance.failures = spare;
    tolerance.limit = FaultTolerance::kVotes;
  }
  return tolerance;
}

std::string QuorumLoss(const admin::ClusterStatusResponse& cluster) {
  const FaultTolerance tolerance = FaultToleranceOf(cluster);
  const Voters voters = VotersOf(cluster);
  if (tolerance.failures >= 0 || tolerance.limit != FaultTolerance::kVotes || voters.ids.empty())
    return "";
  std::vector<std::string> missing;
  bool has_diverged = false;
  for (const admin::ClusterNode& node : cluster.nodes()) {
    has_diverged |= !node.diverged_node_ids().empty();
    if ((voters.BitOf(node.node_id()) & ~voters.voting) != 0)
      missing.push_back(format("node {}", node.node_id()));
  }
  // Recovery can lose mail, so it is not named while enough nodes run with their stores.
  std::string_view advice =
      "Bring nodes back with their data; if that is lost, follow docs/runbooks/lost-majority.md";
  if (voters.IsQuorum(voters.running & ~voters.rebuilding))
    advice = "Enough nodes are running; follow docs/runbooks/stalled-replication.md";
  if (has_diverged) advice = "Histories differ; follow docs/runbooks/divergent-replicas.md";
  return format("no quorum{}{}. {}", missing.empty() ? "" : " without ",
                fmt::join(missing, " and "), advice);
}

std::string WarningAboutStop(const admin::ClusterStatusResponse& cluster, uint64_t node) {
  const Voters voters = VotersOf(cluster);
  if (!voters.IsQuorum(voters.voting) || voters.IsQuorum(voters.voting & ~voters.BitOf(node)))
    return "";
  const uint32_t out = voters.all() & ~voters.voting;
  return format("stopping node {} stops all mail, because the other nodes have no quorum{}", node,
                out == 0 ? "" : format(" while node {} is out", voters.ids[std::countr_zero(out)]));
}

absl::StatusOr<std::string> JudgeNodeCommand(const admin::ClusterStatusResponse& cluster,
                                             NodeCommand command, uint64_t node, bool force) {
  const Voters now = VotersOf(cluster);
  const Voters then = VotersAfter(cluster, command, node);
  const int before = ToleranceOf(now).failures;
  const FaultTolerance after = ToleranceOf(then);
  // Mail that is accepted can wait for the end of a drain.
  const bool stops_mail = command == NodeCommand::kDrain ? then.accepting == 0 : after.failures < 0;
  if (!force && before >= 0 && stops_mail) {
    const absl::Status stops = WithRemedy(
        MakeStatus(absl::StatusCode::kFailedPrecondition,
                   "without node {} mail would stop, because {}", node, after.LimitText()),
        {"overview"});
    return command == NodeCommand::kRestart ? stops
                                            : WithOverride(stops, "force", ", or add --force");
  }
  const uint32_t out = now.all() & ~(now.voting & ~now.damaged);
  const bool leaves = command == NodeCommand::kRemove || command == NodeCommand::kReplace;
  if (!force && leaves && out != 0 && (now.BitOf(node) & ~out) != 0) {
    return WithOverride(
        MakeStatus(absl::StatusCode::kFailedPrecondition,
                   "node {} works, but node {} does not; repair or {} that one first", node,
                   now.ids[std::countr_zero(out)],
                   command == NodeCommand::kRemove ? "remove" : "replace"),
        "force", ", or add --force");
  }
  if (command == NodeCommand::kDrain && after.failures >= 0) {
    if (std::string warning = WarningAboutStop(cluster, node); !warning.empty()) return warning;
  }
  if (after.failures >= before) return "";
  if (after.failures < 0) return format("mail has stopped: {}", after.LimitText());
  return format("the number of node failures that the cluster tolerates falls from {} to {}",
                before, after.failures);
}

FaultTolerance FaultToleranceAfter(const admin::ClusterStatusResponse& cluster, NodeCommand command,
                                   uint64_t node) {
  return ToleranceOf(VotersAfter(cluster, command, node));
}

std::string ClusterProblem(const admin::ClusterStatusResponse& cluster, uint64_t spared) {
  for (const admin::ClusterNode& node : cluster.nodes()) {
    if (node.store_damaged()) return format("node {} has a damaged store", node.node_id());
    const std::string problem = NodeProblem(node);
    if (node.node_id() == spared || problem.empty()) continue;
    return format("node {} {}", node.node_id(), problem);
  }
  for (const admin::ClusterGroup& group : cluster.groups()) {
    if (group.leader_node_id() == 0) return format("group {} has no leader", group.group());
    for (const admin::ClusterMember& member : group.members()) {
      if (member.node_id() == spared || IsCurrent(member)) continue;
      return format("node {} is behind in group {}", member.node_id(), group.group());
    }
  }
  return "";
}

std::string WhyIndispensable(const admin::ClusterStatusResponse& cluster, uint64_t node) {
  for (const admin::ClusterGroup& group : cluster.groups()) {
    size_t voters = 0;
    size_t others = 0;
    for (const admin::ClusterMember& member : group.members()) {
      if (member.learner()) continue;
      ++voters;
      if (member.node_id() != node) ++others;
    }
    if (voters > 0 && others * 2 <= voters) {
      return format("group {} has no quorum without node {}", group.group(), node);
    }
  }
  const bool another_accepts = std::ranges::any_of(cluster.nodes(), [node](const auto& other) {
    return other.node_id() != node && !other.store_only();
  });
  return another_accepts ? "" : format("node {} is the only one that accepts mail", node);
}

bool HasCaughtUp(const admin::ClusterStatusResponse& cluster, uint64_t node) {
  const auto votes_in = [node](const admin::ClusterGroup& group) {
    return std::ranges::any_of(group.members(), [node](const admin::ClusterMember& member) {
      return member.node_id() == node && !member.learner() && IsCurrent(member);
    });
  };
  return !cluster.groups().empty() && std::ranges::all_of(cluster.groups(), votes_in);
}

}  // namespace holdfast::node
