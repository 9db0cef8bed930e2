#include "node/runtime/cluster/cluster_verbs.h"

#include <algorithm>
#include <chrono>
#include <thread>

#include "base/awaited.h"
#include "base/log.h"
#include "base/text.h"
#include "node/common/cluster_health.h"
#include "node/common/error_detail.h"
#include "node/replication/groups/group_tables.h"
#include "node/runtime/cluster/state_checksum.h"
#include "queue/queue_view.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

constexpr std::chrono::milliseconds kLookInterval(10);
constexpr absl::Duration kOpenWait = absl::Seconds(5);
constexpr absl::Duration kIdleWait = absl::Seconds(1);
constexpr absl::Duration kTransferWait = absl::Seconds(10);
constexpr absl::Duration kAskLeaderTimeout = absl::Seconds(2);
constexpr absl::Duration kAskNodesTimeout = absl::Seconds(2);
constexpr absl::Duration kJudgePatience = absl::Seconds(3);
// From the deadline of a drain until its sessions have sent their last reply.
constexpr absl::Duration kSessionEndTime = absl::Seconds(1);
// An answer needs time to travel before the caller's own deadline.
constexpr absl::Duration kAnswerTime = absl::Milliseconds(200);

}  // namespace

absl::Status ClusterVerbs::Status(admin::ClusterStatusResponse* response) const {
  return StatusBy(parts_.room.beats().All(), response);
}

absl::Status ClusterVerbs::AskNodes(admin::ClusterStatusResponse* response) const {
  peer_call::Request request;
  request.mutable_fresh_beat();
  auto answers = parts_.room
                     .CallAll(parts_.room.peers(), request, kAskNodesTimeout, parts_.clock,
                              parts_.self, /*answer_here=*/nullptr)
                     .Wait([this] { return stopping_.load(); });
  std::map<NodeId, HeardBeat> heard = parts_.room.beats().All();
  const absl::Duration now = parts_.clock.SinceBoot();
  for (auto& [node, answer] : answers) {
    if (answer.ok()) {
      heard[node].beat = std::move(*answer->mutable_fresh_beat());
      heard[node].heard = now;
    } else if (heard.contains(node) && !absl::IsUnimplemented(answer.status())) {
      // A node of 0.7.0 runs if it refuses the question, and is judged by its last heartbeat.
      heard[node].heard = std::min(heard[node].heard, now - kSilentAfter);
    }
  }
  return StatusBy(std::move(heard), response);
}

absl::Status ClusterVerbs::StatusBy(std::map<NodeId, HeardBeat> heard,
                                    admin::ClusterStatusResponse* response) const {
  ClusterFacts facts;
  facts.cluster_id = parts_.store.identity().cluster_id;
  facts.self = parts_.self;
  facts.nodes = Members();
  // Whoever waits here for a removal goes on to commands that call all connected nodes.
  const auto has_left = [&facts](NodeId peer) {
    return std::ranges::count(facts.nodes, peer) == 0;
  };
  if (std::ranges::any_of(parts_.room.peers(), has_left)) UpdateConnections();
  facts.address_of = [this](NodeId node) { return parts_.room.AddressOf(node); };
  facts.own = parts_.cluster.MakeBeat();
  facts.own.set_draining(parts_.cluster.draining());  // A mark is only for the others.
  facts.own.set_admin_port(parts_.admin_port);
  *facts.own.mutable_ports() = parts_.ports;
  if (const std::optional<Problem> late = parts_.health.Find(Problem::kReplicationStalled)) {
    admin::NodeProblem problem;  // It lowers the fault tolerance.
    problem.set_kind("replication_stalled");
    problem.set_text(late->text);
    facts.own.add_problems(problem.SerializeAsString());
  }
  facts.heard = std::move(heard);
  facts.absences = parts_.room.gate().Absences();
  facts.connection_errors = parts_.room.ConnectionErrors();
  facts.groups = parts_.groups.Statuses();
  absl::Status read;
  facts.messages_in = [this, &read](GroupId group) -> uint64_t {
    const std::unique_ptr<raft::StateReader> rows = parts_.groups.Rows(group);
    const absl::StatusOr<queue::Totals> totals = queue::QueueTotals(GroupReader(*rows));
    if (!totals.ok()) {
      read = totals.status();
      return 0;
    }
    return totals->messages;
  };
  facts.state_version_in = [this, &read](GroupId group) -> uint32_t {
    const std::unique_ptr<raft::StateReader> rows = parts_.groups.Rows(group);
    const absl::StatusOr<uint32_t> version = queue::ReadStateVersion(GroupReader(*rows));
    if (!version.ok()) read = version.status();
    return version.value_or(0);
  };
  facts.level = parts_.level.agreed();
  facts.now = parts_.clock.SinceBoot();
  facts.level_possible = HighestSpoken(facts.level, SpokenByMembers());
  FillClusterStatus(facts, response);
  const std::vector<NodeRow> rows = parts_.cluster.nodes();
  ShowNodeRows(rows, facts.groups, response);
  for (admin::ClusterNode& node : *response->mutable_nodes()) {
    if (node.hostname().empty() && parts_.stored_hostname)
      node.set_hostname(parts_.stored_hostname(node.node_id()));
  }
  uint64_t highest = facts.nodes.back().value();
  for (const NodeRow& row : rows) highest = std::max<uint64_t>(highest, row.node.value());
  response->set_next_node_id(highest + 1);
  return read;
}

absl::StatusOr<std::unique_ptr<raft::StateView>> ClusterVerbs::OpenView(GroupId group) const {
  auto opened =
      Ask(parts_.apply, kOpenWait, [this, group] { return parts_.store.OpenStateView(group); });
  if (!opened) return absl::DeadlineExceededError("the node is busy or stopping");
  return *std::move(opened);
}

absl::Status ClusterVerbs::Checksums(absl::Time deadline,
                                     admin::ClusterChecksumsResponse* response) const {
  const auto give_up = [this, until = deadline - kAnswerTime] {
    return parts_.clock.Now() >= until || stopping_.load();
  };
  response->set_node_id(parts_.self.value());
  for (const GroupId group : parts_.store.groups()) {
    const absl::StatusOr<std::unique_ptr<raft::StateView>> view = OpenView(group);
    HOLDFAST_RETURN_IF_ERROR(view.status());
    const absl::StatusOr<StateChecksum> sum = ChecksumOf(**view, give_up);
    HOLDFAST_RETURN_IF_ERROR(Annotate(sum.status(), format("group {}", group.value())));
    admin::GroupChecksum& row = *response->add_groups();
    row.set_group(group.value());
    row.set_applied_index(sum->applied);
    row.set_applied_term(sum->applied_term);
    row.set_rows(sum->rows);
    row.set_checksum(format("{:08x}", sum->crc32c));
  }
  return absl::OkStatus();
}

// The leader ends its attempts first, so it has to be told, not only its Raft group.
absl::Status ClusterVerbs::BeginTransfer(GroupId group, NodeId leader, NodeId target) {
  if (leader == parts_.self) {
    return parts_.cluster.HandOverOnRequest(group, target, "requested by an operator");
  }
  peer_call::Request request;
  request.mutable_hand_over()->set_group(group.value());
  request.mutable_hand_over()->set_to_node_id(target.value());
  const Awaited<absl::StatusOr<peer_call::Answer>> answer;
  parts_.room.Call(leader, std::move(request), kAskLeaderTimeout, answer.Callback());
  return Annotate(answer.Wait().status(), format("node {}", leader.value()));
}

absl::Status ClusterVerbs::Transfer(const admin::ClusterTransferRequest& request,
                                    absl::Time deadline, admin::ClusterTransferResponse* response) {
  const GroupId group{request.group()};
  const NodeId target{request.to_node_id()};
  // It still has the leaders of the time before its removal.
  if (parts_.health.removed())
    return absl::FailedPreconditionError(
        "this node was removed from the cluster; use another node");
  const std::optional<raft::GroupStatus> status = parts_.groups.Status(group);
  if (!status) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition, "there is no group {}", group.value());
  }
  if (std::find(status->voters.begin(), status->voters.end(), target) == status->voters.end()) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition, "node {} is not a voter of group {}",
                      target.value(), group.value());
  }
  if (status->leader == NodeId{}) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "group {} has no leader: there is no quorum", group.value());
  }
  HOLDFAST_RETURN_IF_ERROR(BeginTransfer(group, status->leader, target));
  const absl::Time until = std::min(deadline - kAnswerTime, parts_.clock.Now() + kTransferWait);
  while (true) {
    const std::optional<raft::GroupStatus> now = parts_.groups.Status(group);
    if (now && now->leader == target) {
      response->set_leader_node_id(target.value());
      return absl::OkStatus();
    }
    // Also if the target has declined, after which the leader renews its term.
    const bool has_failed = now && now->term > status->term && now->leader != NodeId{};
    if (has_failed || parts_.clock.Now() >= until || stopping_.load()) break;
    std::this_thread::sleep_for(kLookInterval);
  }
  return WithCliHint(
      MakeStatus(absl::StatusCode::kFailedPrecondition,
                 "node {} did not take over group {}: it may be down, draining or far behind",
                 target.value(), group.value()),
      "; see `holdfast cluster status`");
}

absl::StatusOr<std::string> ClusterVerbs::Judge(NodeCommand command, NodeId node, bool force,
                                                absl::Time deadline,
                                                const std::function<void()>& act) const {
  // Another node may be about to return to service, or have withdrawn its own drain.
  const absl::Time until = std::min(deadline - kAnswerTime, parts_.clock.Now() + kJudgePatience);
  const std::vector<NodeId> members = Members();
  const auto rank = std::ranges::find(members, parts_.self) - members.begin();
  const bool marks = command == NodeCommand::kDrain;
  while (true) {
    if (marks) parts_.cluster.MarkDrain(true);
    admin::ClusterStatusResponse status;
    AskNodes(&status).IgnoreError();  // Only counts of messages can be missing.
    absl::StatusOr<std::string> verdict = JudgeNodeCommand(status, command, node.value(), force);
    if (verdict.ok() && act) act();
    if (marks) parts_.cluster.MarkDrain(false);
    if (marks) parts_.room.BeatSoon();
    if (verdict.ok() || parts_.clock.Now() >= until || stopping_.load()) return verdict;
    // Nodes that have refused each other's drains try again one after another.
    std::this_thread::sleep_for(std::chrono::milliseconds(150 * (rank + 1)));
  }
}

bool ClusterVerbs::AwaitIdle(absl::Time until) const {
  while (parts_.clock.Now() < until && !stopping_.load()) {
    if (parts_.sessions() == 0 && HasHandedOver()) return true;
    std::this_thread::sleep_for(kLookInterval);
  }
  return false;
}

bool ClusterVerbs::HasHandedOver() const {
  return !parts_.cluster.LeadsAnything() && parts_.queues.AskIdle(kIdleWait);
}

absl::Status ClusterVerbs::Drain(const admin::NodeDrainRequest& request, absl::Time deadline,
                                 admin::NodeDrainResponse* response) {
  if (parts_.room.alone()) {
    return absl::FailedPreconditionError(
        "this is a single node, so no other node can take its groups; stop it, and its mail stays "
        "queued on disk");
  }
  const auto begin = [this] {
    Log(LogLevel::kInfo, "draining");
    parts_.health.SetDraining(true);
    parts_.pause_listener(true);
    parts_.cluster.HandOverAll();
  };
  HOLDFAST_ASSIGN_OR_RETURN(*response->mutable_warning(), Judge(NodeCommand::kDrain, parts_.self,
                                                                request.force(), deadline, begin));
  const absl::Duration wait = request.deadline_seconds() == 0
                                  ? parts_.drain_deadline
                                  : absl::Seconds(request.deadline_seconds());
  const absl::Time until =
      std::min(deadline - kAnswerTime - kSessionEndTime, parts_.clock.Now() + wait);
  bool done = AwaitIdle(until);
  if (!done && !stopping_.load() && parts_.cluster.draining()) {
    // A client without a 250 tries again, so no session can keep the node from being stopped.
    parts_.end_sessions();
    done = AwaitIdle(parts_.clock.Now() + kSessionEndTime) || HasHandedOver();
  }
  response->set_done(done);
  response->set_sessions(static_cast<uint32_t>(parts_.sessions()));
  response->set_attempts_running(parts_.queues.attempts_running());
  for (const raft::GroupStatus& group : parts_.groups.Statuses()) {
    if (group.role == raft::Role::kLeader) response->set_groups_led(response->groups_led() + 1);
  }
  Log(LogLevel::kInfo, "drained", {{"done", done}});
  return absl::OkStatus();
}

absl::Status ClusterVerbs::Undrain() {
  if (stopping_.load()) return absl::FailedPreconditionError("the node is stopping");
  parts_.cluster.TakePartAgain();
  parts_.pause_listener(false);
  parts_.health.SetDraining(false);
  Log(LogLevel::kInfo, "undrained");
  return absl::OkStatus();
}

}  // namespace holdfast::node
