#include "node/runtime/cluster/rebuild_duties.h"

#include <algorithm>
#include <utility>

#include "node/replication/groups/fresh_rows.h"
#include "node/runtime/cluster/members.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kRebuildReportInterval = absl::Milliseconds(250);
constexpr absl::Duration kReadIndexTimeout = absl::Seconds(2);
constexpr absl::Duration kSourceHeardWithin = absl::Seconds(3);

}  // namespace

RebuildDuties::RebuildDuties(const Parts& parts) : parts_(parts) {
  parts.duties.Add({.name = "rebuilds",
                    .context = parts.timers,
                    .interval = kRebuildReportInterval,
                    .pass = [this](const DutyPass& pass) { Report(pass); }});
}

RebuildFacts RebuildDuties::FactsOf(NodeId node, std::vector<NodeRow> rows) const {
  const absl::Duration now = parts_.clock.SinceBoot();
  RebuildFacts facts{node, std::move(rows), {}, {}, {}, now - started_, parts_.clock.Now()};
  for (const raft::GroupStatus& group : parts_.groups.Statuses()) {
    facts.is_dispensable &= group.leader != NodeId{} && group.voters_outgoing.empty() &&
                            std::ssize(group.voters) - std::ranges::count(group.voters, node) >= 2;
    if (group.group == kControlGroup) facts.voters = {group.voters.begin(), group.voters.end()};
    for (const auto* some : {&group.voters, &group.voters_outgoing, &group.learners})
      facts.members.insert(some->begin(), some->end());
  }
  for (const NodeRow& row : facts.rows) {
    if (!row.token.empty() || row.rebuild.count > 0) facts.members.insert(row.node);
    if (row.removed) facts.members.erase(row.node);
  }
  facts.members.erase(node);
  facts.running[parts_.self] = parts_.cluster.MakeBeat().fitness();
  for (const auto& [peer, last] : parts_.peers.beats().All()) {
    const absl::Duration age = now - last.heard;
    if (age < kSourceHeardWithin) facts.running[peer] = last.beat.fitness();
    if (peer == node) facts.silence = std::min(facts.silence, age);
    for (const peer_call::LastHeartbeat& one : last.beat.fitness().heartbeats()) {
      if (one.node_id() == node.value())
        facts.silence = std::min(facts.silence, age + absl::Milliseconds(one.ms_ago()));
    }
  }
  return facts;
}

absl::Status RebuildDuties::CheckOwn(const peer_call::Rebuild& request) const {
  RebuildFacts facts = FactsOf(parts_.self, parts_.cluster.nodes());
  facts.silence = kSilenceBeforeRebuild;
  return MayRebuild(request, facts, parts_.policy.Current()->settings());
}

command::Command RebuildDuties::NewStep(NodeId node, const std::string& token,
                                        uint64_t list_version) const {
  command::Command command;
  command::RebuildNode& step = *command.mutable_rebuild_node();
  step.set_node_id(node.value());
  step.set_token(token);
  step.set_expected_list_version(1 + list_version);
  step.set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
  step.set_actor("holdfastd");
  return command;
}

void RebuildDuties::Answer(NodeId node, const peer_call::Rebuild& request,
                           const PeerAnswer& reply) {
  if (parts_.groups.Applied(kControlGroup) == 0)
    return reply(absl::UnavailableError("the node is starting"));
  uint64_t version = 0;
  RebuildFacts facts = FactsOf(node, parts_.cluster.nodes(&version));
  peer_call::Answer answer;
  peer_call::Rebuild& progress = *answer.mutable_rebuild();
  progress.set_store_bytes(parts_.health.store_bytes());
  if (const NodeRow row = RowOfNode(node, facts.rows); row.rebuild.token == request.token()) {
    if (!row.token.empty()) return reply(absl::AlreadyExistsError("the token was used before"));
    progress.set_state(row.rebuild.awaited.empty() ? peer_call::Rebuild::CLEARED
                                                   : peer_call::Rebuild::BEGUN);
    progress.set_count(row.rebuild.count);
    return reply(answer);
  }
  if (parts_.mutation == NodeMutation::kClearByQuorum && facts.members.size() > 3)
    facts.members.erase(facts.members.begin());
  absl::Status may = parts_.health.MayStamp();
  may.Update(MayRebuild(request, facts, parts_.policy.Current()->settings()));
  if (!may.ok()) return reply(may);
  if (request.dry_run()) return reply(answer);
  command::Command command = NewStep(node, request.token(), version);
  command::RebuildNode& step = *command.mutable_rebuild_node();
  if (!request.actor().empty()) step.set_actor(request.actor());
  step.set_reason(request.reason());
  for (const NodeId member : facts.members) step.add_member_ids(member.value());
  progress.set_state(peer_call::Rebuild::BEGUN);
  parts_.groups.Propose(kControlGroup, std::move(command), {},
                        [reply, answer](const raft::ProposeResult& result) {
                          if (result.status.ok()) return reply(answer);
                          reply(absl::AbortedError(result.status.message()));
                        });
}

std::map<GroupId, raft::LogIndex> RebuildDuties::IndexesOf(RebuildRow::Phase phase,
                                                           uint64_t list_version) {
  if (indexes_ == nullptr || indexes_->phase_and_list_version != std::pair(phase, list_version)) {
    indexes_ = std::make_shared<AwaitedIndexes>();
    indexes_->phase_and_list_version = {phase, list_version};
  }
  const MutexLock lock(indexes_->mutex);
  return indexes_->by_group;
}

// Rows are not synced, but share the write-ahead log with entries. An entry that is proposed now
// follows the row there, and follows the old store's last messages through the raft context.
bool RebuildDuties::HasFenced(const NodeRow& row, uint64_t list_version, const DutyPass& pass) {
  const auto known = IndexesOf(RebuildRow::Phase::kFencing, list_version);
  if (!known.empty()) {
    const raft::GroupStatus control =
        parts_.groups.Status(kControlGroup).value_or(raft::GroupStatus());
    return std::min(control.applied, control.last) >= known.at(kControlGroup);
  }
  // A repeated BEGIN changes nothing.
  parts_.groups.Propose(kControlGroup, NewStep(row.node, row.rebuild.token, list_version), {},
                        pass.Until([indexes = indexes_](const raft::ProposeResult& result) {
                          const MutexLock lock(indexes->mutex);
                          if (result.status.ok()) indexes->by_group[kControlGroup] = result.index;
                        }));
  return false;
}

bool RebuildDuties::HasCleared(const std::set<NodeId>& nodes, uint64_t list_version,
                               const DutyPass& pass) {
  const auto known = IndexesOf(RebuildRow::Phase::kClearing, list_version);
  bool is_clear = true;
  for (const raft::GroupStatus& group : parts_.groups.Statuses()) {
    if (std::ranges::any_of(nodes, [&group](NodeId node) { return IsMember(node, group); })) {
      indexes_ = nullptr;
      return false;
    }
    is_clear &= known.contains(group.group) && group.applied >= known.at(group.group);
    if (known.contains(group.group)) continue;
    FreshRowsOf(parts_).Ask(
        group.group, kReadIndexTimeout,
        pass.Until([indexes = indexes_, id = group.group](const FreshRows::PointOrWhy& index) {
          const MutexLock lock(indexes->mutex);
          if (index.value_or(0) > 0) indexes->by_group[id] = *index;
        }));
  }
  return is_clear;
}

void RebuildDuties::Report(const DutyPass& pass) {
  uint64_t version = 0;
  const std::vector<NodeRow> rows = parts_.cluster.nodes(&version);
  const auto report = [&](const NodeRow& row, command::RebuildNode::Step step) {
    command::Command command = NewStep(row.node, row.rebuild.token, version);
    command.mutable_rebuild_node()->set_step(step);
    command.mutable_rebuild_node()->set_reporter_id(parts_.self.value());
    parts_.groups.Propose(kControlGroup, std::move(command), {}, pass.UntilAnswered());
  };
  const auto votes = [this](const raft::GroupStatus& group) {
    return std::ranges::contains(group.voters, parts_.self);
  };
  for (const NodeRow& row : rows) {
    const RebuildRow::Phase phase = row.rebuild.phase;
    if (row.node == parts_.self && phase == RebuildRow::Phase::kJoining && !row.token.empty() &&
        std::ranges::all_of(parts_.groups.Statuses(), votes))
      report(row, command::RebuildNode::FINISHED);
    if (!row.rebuild.awaited.contains(parts_.self)) continue;
    if (phase == RebuildRow::Phase::kFencing) {
      if (HasFenced(row, version, pass)) report(row, command::RebuildNode::FENCED);
      return;
    }
    // Removed nodes report nothing, so the rebuilt node will refuse them.
    std::set<NodeId> leaving = RemovedNodes(rows);
    leaving.insert(row.node);
    if (!HasCleared(leaving, version, pass)) return;
    if (parts_.mutation != NodeMutation::kKeepAcknowledgements)
      parts_.host.ForgetAcknowledged(row.node);
    report(row, command::RebuildNode::CLEARED);
  }
}

}  // namespace holdfast::node
