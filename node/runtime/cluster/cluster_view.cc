#include "node/runtime/cluster/cluster_view.h"

#include <algorithm>

#include "base/utf8.h"
#include "node/common/cluster_health.h"
#include "node/replication/peers/member_ports.h"
#include "node/replication/peers/peer_calls.h"
#include "node/replication/peers/peer_links.h"
#include "node/runtime/cluster/leader_balance.h"
#include "node/runtime/cluster/replication_faults.h"

namespace holdfast::node {
namespace {

void FillListeners(const peer_call::Ports& ports, admin::ClusterNode* node) {
  for (const peer_call::Port& port : ports.all()) {
    if (port.use() != peer_call::Port::MX && port.use() != peer_call::Port::SUBMISSION) continue;
    admin::NodeListener& listener = *node->add_listeners();
    listener.set_submission(port.use() == peer_call::Port::SUBMISSION);
    listener.set_ip(port.ip());
    listener.set_port(port.port());
    listener.set_proxied(port.proxied());
    listener.set_local(!IsExposed(port));
    if (!port.tls()) {
      listener.set_tls(admin::NodeListener::NONE);
    } else if (port.has_implicit_tls()) {
      listener.set_tls(port.implicit_tls() ? admin::NodeListener::IMPLICIT
                                           : admin::NodeListener::STARTTLS);
    }
  }
}

void SetMicros(int64_t micros, google::protobuf::Timestamp* out) {
  out->set_seconds(micros / 1'000'000);
  out->set_nanos(static_cast<int32_t>(micros % 1'000'000) * 1000);
}

void FillFromBeat(const peer_call::Beat& beat, admin::ClusterNode* node) {
  node->set_hostname(beat.hostname());
  node->set_version(beat.version());
  node->set_program_replaced(beat.program_replaced());
  node->set_feature_level(beat.feature_level_max());
  node->set_feature_level_min(beat.feature_level_min());
  node->set_not_ready_reason(beat.not_ready_reason());
  for (const peer_call::LedGroup& group : beat.groups()) {
    if (group.group() == 0) {
      node->set_leads_control(true);
    } else {
      node->set_groups_led(node->groups_led() + 1);
    }
  }
  node->set_load_permille(beat.load_permille());
  node->set_load_part(beat.load_part());
  node->set_overloaded(beat.fitness().overloaded());
  // With the others, a node also sets `recovering`, for builds that do not know them.
  node->set_recovering(beat.fitness().recovering() && beat.fitness().cannot_lead().empty() &&
                       beat.fitness().unreachable().empty() && !beat.store_only() &&
                       !beat.fitness().cannot_replicate() && !beat.fitness().stall_backoff() &&
                       !beat.fitness().not_current() && !beat.fitness().below_minimum_level());
  node->set_store_only(beat.store_only());
  node->set_store_damaged(beat.fitness().store_damaged());
  node->set_admin_port(beat.admin_port());
  FillListeners(beat.ports(), node);
  node->set_load_reason(beat.fitness().load_reason());
  node->set_clock_off(beat.fitness().clock_off());
  node->set_cannot_lead(beat.fitness().cannot_lead());
  for (const uint64_t id : beat.fitness().unreachable()) node->add_unreachable_node_ids(id);
  *node->mutable_warnings() = beat.warnings();
  for (const std::string& problem : beat.problems()) {
    if (!node->add_problems()->ParseFromString(problem)) node->mutable_problems()->RemoveLast();
  }
  node->set_disk_free_bytes(beat.disk_free_bytes());
  node->set_disk_reserve_bytes(beat.disk_reserve_bytes());
  node->set_messages_accepted(beat.messages_accepted());
  node->set_recipients_delivered(beat.recipients_delivered());
  node->set_policy_version(beat.policy_version());
  SetMicros(beat.started_us(), node->mutable_started());
  if (beat.handed_over_us() == 0) return;
  SetMicros(beat.handed_over_us(), node->mutable_handed_over());
  node->set_handed_over_group(beat.handed_over_group());
  node->set_handed_over_reason(beat.handed_over_reason());
}

admin::NodeState StateOf(const peer_call::Beat& beat) {
  if (beat.draining()) return admin::DRAINING;
  return beat.ready() ? admin::UP : admin::NOT_READY;
}

// Peers don't reach a node at "0.0.0.0:7026", where it listens, but by what it was added with, or
// by its name.
std::string OwnAddress(const peer_call::Beat& own, const std::string& listens) {
  if (!own.address().empty()) return own.address();
  for (const std::string_view any : {"0.0.0.0:", "[::]:"}) {
    if (listens.starts_with(any)) {
      return format("{}:{}", own.hostname(), std::string_view(listens).substr(any.size()));
    }
  }
  return listens;
}

void FillNode(const ClusterFacts& facts, NodeId id, admin::ClusterNode* node) {
  node->set_node_id(id.value());
  node->set_address(facts.address_of(id));
  if (const auto error = facts.connection_errors.find(id); error != facts.connection_errors.end())
    node->set_connection_error(MendUtf8(error->second.substr(0, kBeatTextBytesMax)));
  for (const raft::GroupStatus& group : facts.groups) {
    if (group.group != kControlGroup) continue;
    // An empty replica knows only that it does not vote itself.
    node->set_non_voter(group.voters.empty() ? id == facts.self
                                             : std::ranges::count(group.voters, id) == 0);
  }
  if (id == facts.self) {
    node->set_address(OwnAddress(facts.own, node->address()));
    FillFromBeat(facts.own, node);
    node->set_state(StateOf(facts.own));
    node->set_heard_ms_ago(0);
    return;
  }
  const auto heard = facts.heard.find(id);
  if (heard == facts.heard.end()) {
    node->set_state(admin::SILENT);
    return;
  }
  const absl::Duration ago = facts.now - heard->second.heard;
  FillFromBeat(heard->second.beat, node);
  node->set_heard_ms_ago(
      static_cast<uint64_t>(std::max<int64_t>(absl::ToInt64Milliseconds(ago), 0)));
  // Its clock as it stood when it spoke, against ours of that moment.
  const int64_t then_us = facts.own.wall_time_us() - absl::ToInt64Microseconds(ago);
  node->set_clock_ahead_ms((heard->second.beat.wall_time_us() - then_us) / 1000);
  const bool silent = ago >= kSilentAfter;
  node->set_state(silent ? admin::SILENT : StateOf(heard->second.beat));
  if (!silent) return;
  // What it led when it was last heard from says nothing.
  node->clear_groups_led();
  node->clear_leads_control();
  node->clear_cannot_lead();
  node->clear_unreachable_node_ids();
  node->clear_warnings();
}

void ExplainSilence(const peer_call::Absence& absence, admin::ClusterNode* node) {
  auto& problems = *node->mutable_problems();
  const auto same = std::find_if(problems.begin(), problems.end(),
                                 [&](const auto& one) { return one.kind() == absence.kind(); });
  admin::NodeProblem& problem = same == problems.end() ? *problems.Add() : *same;
  problem.set_kind(absence.kind());
  problem.set_text(absence.text());
  if (absence.remedy().empty() || !problem.mutable_remedy()->ParseFromString(absence.remedy()))
    problem.clear_remedy();
  node->set_not_ready_reason(absence.text());
}

// What the group's leader said last; null: not heard from lately.
const peer_call::LedGroup* LedBy(const ClusterFacts& facts, NodeId leader, GroupId group) {
  const peer_call::Beat* beat = nullptr;
  if (leader == facts.self) beat = &facts.own;
  const auto heard = facts.heard.find(leader);
  if (beat == nullptr && heard != facts.heard.end() &&
      facts.now - heard->second.heard < kSilentAfter) {
    beat = &heard->second.beat;
  }
  if (beat == nullptr) return nullptr;
  for (const peer_call::LedGroup& one : beat->groups()) {
    if (one.group() == group.value()) return &one;
  }
  return nullptr;
}

NodeId KnownLeaderOf(const ClusterFacts& facts, const raft::GroupStatus& status) {
  if (status.leader != NodeId{}) return status.leader;
  std::set<NodeId> unreachable;
  for (const uint64_t id : facts.own.fitness().unreachable()) unreachable.insert(NodeId{id});
  return FindIndirectLeaders(unreachable, facts.heard, facts.now)[status.group].leader;
}

size_t GroupsWithVoter(NodeId node, const std::vector<raft::GroupStatus>& groups) {
  return static_cast<size_t>(std::ranges::count_if(
      groups, [node](const auto& one) { return std::ranges::count(one.voters, node) > 0; }));
}

std::string RebuildProgress(const NodeRow& row, const std::vector<raft::GroupStatus>& groups,
                            const admin::ClusterStatusResponse& cluster) {
  if (!QuorumLoss(cluster).empty()) return "waiting for a quorum";
  const auto is_silent = [&cluster](NodeId id) {
    return std::ranges::any_of(cluster.nodes(), [id](const admin::ClusterNode& one) {
      return one.node_id() == id.value() && one.state() == admin::SILENT;
    });
  };
  if (const auto& awaited = row.rebuild.awaited; !awaited.empty()) {
    // The running nodes may themselves be waiting for a silent one.
    const auto silent = std::ranges::find_if(awaited, is_silent);
    return format("waiting for node {} to forget the old one",
                  (silent == awaited.end() ? awaited.begin() : silent)->value());
  }
  if (is_silent(row.node)) return "waiting for it to start";
  return format("it votes in {} of {} groups", GroupsWithVoter(row.node, groups), groups.size());
}

}  // namespace

void ShowNodeRows(const std::vector<NodeRow>& rows, const std::vector<raft::GroupStatus>& groups,
                  admin::ClusterStatusResponse* response) {
  for (admin::ClusterNode& node : *response->mutable_nodes()) {
    const auto row = std::ranges::find(rows, NodeId{node.node_id()}, &NodeRow::node);
    if (row == rows.end() || row->removed) continue;
    if (node.address().empty() && node.node_id() != response->node_id())
      node.set_address(row->address);
    node.set_replaces_node_id(row->replaces.value());
    node.set_awaited(row->token.empty() && row->rebuild.count == 0);
    if (row->rebuild.phase == RebuildRow::Phase::kNone) continue;
    const size_t voting = GroupsWithVoter(row->node, groups);
    node.set_rebuild_steps_left(
        1 + (row->rebuild.awaited.empty() ? groups.size() - voting : groups.size() + 1 + voting));
    // The node's own report of an obstacle stays, and comes first.
    auto& problems = *node.mutable_problems();
    problems.erase(std::remove_if(problems.begin(), problems.end(),
                                  [](const auto& one) { return one.kind() == "rebuilding"; }),
                   problems.end());
    admin::NodeProblem& problem = *node.add_problems();
    problem.set_kind("rebuilding");
    problem.set_text("rebuilding its store; " + RebuildProgress(*row, groups, *response));
  }
}

void FillClusterStatus(const ClusterFacts& facts, admin::ClusterStatusResponse* response) {
  response->set_cluster_id(facts.cluster_id);
  response->set_node_id(facts.self.value());
  response->set_feature_level(facts.level);
  response->set_feature_level_possible(facts.level_possible);
  CurrentBeats beats = BeatsSince(facts.heard, facts.nodes, facts.now - kSilentAfter);
  beats[facts.self] = &facts.own;
  const std::set<NodeId> stalled = StalledNodes(facts.groups, beats);
  for (const NodeId id : facts.nodes) {
    admin::ClusterNode& node = *response->add_nodes();
    FillNode(facts, id, &node);
    if (node.state() == admin::SILENT && facts.absences.contains(id))
      ExplainSilence(facts.absences.at(id), &node);
    node.set_stalled(stalled.contains(id));
    for (const NodeId other : DivergedFrom(id, facts.nodes, beats)) {
      node.add_diverged_node_ids(other.value());
    }
  }
  for (const raft::GroupStatus& status : facts.groups) {
    admin::ClusterGroup& group = *response->add_groups();
    group.set_group(status.group.value());
    group.set_leader_node_id(KnownLeaderOf(facts, status).value());
    std::vector<NodeId> homes = status.voters;
    for (const admin::ClusterNode& node : response->nodes()) {
      if (node.store_only()) std::erase(homes, NodeId{node.node_id()});
    }
    group.set_home_node_id(HomeOf(status.group, homes).value());
    group.set_term(status.term);
    group.set_commit_index(status.commit);
    if (status.group != kControlGroup) {
      group.set_messages(facts.messages_in(status.group));
      group.set_state_version(facts.state_version_in(status.group));
    }
    const peer_call::LedGroup* const led = LedBy(facts, status.leader, status.group);
    if (led == nullptr) continue;
    for (const peer_call::Member& member : led->members()) {
      admin::ClusterMember& one = *group.add_members();
      one.set_node_id(member.node_id());
      const uint64_t match =
          member.node_id() == status.leader.value() ? led->last() : member.match();
      one.set_entries_behind(led->last() > match ? led->last() - match : 0);
      one.set_active(member.active() || member.node_id() == status.leader.value());
      one.set_learner(member.learner());
      const auto own = beats.find(NodeId{member.node_id()});
      one.set_stalled(member.stalled() ||
                      (own != beats.end() && own->second->fitness().cannot_replicate()));
      one.set_store_damaged(own != beats.end() && own->second->fitness().store_damaged());
    }
  }
}

}  // namespace holdfast::node
