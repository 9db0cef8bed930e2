// The part of ClusterDuties that makes this node's status heartbeat.
#include <algorithm>

#include "node/common/program_file.h"
#include "node/common/version.h"
#include "node/replication/peers/peer_calls.h"
#include "node/runtime/cluster/cluster_duties.h"

namespace holdfast::node {

void ClusterDuties::FillMoves(peer_call::Beat* beat) const {
  const absl::Duration now = parts_.clock.SinceBoot();
  MutexLock lock(mutex_);
  for (const ToldMove& move : placement_.Recent(now)) {
    peer_call::MovedGroup& moved = *beat->mutable_fitness()->add_moved();
    moved.set_group(move.group.value());
    moved.set_ms_ago(static_cast<uint32_t>(absl::ToInt64Milliseconds(now - move.at)));
    moved.set_retry(failover_.WantsRetry(move.group, now));
  }
  if (!handed_over_) return;
  beat->set_handed_over_us(absl::ToUnixMicros(handed_over_->at));
  beat->set_handed_over_group(handed_over_->group.value());
  beat->set_handed_over_reason(handed_over_->reason.substr(0, kBeatTextBytesMax));
}

void ClusterDuties::FillFaults(peer_call::Fitness* fitness) const {
  fitness->set_cannot_lead(parts_.health.cannot_lead().substr(0, kBeatTextBytesMax));
  const raft::ReplicationHealth replication = parts_.host.Health();
  for (const auto& [node, evidence] : replication.diverged) fitness->add_diverged(node.value());
  fitness->set_cannot_replicate(!parts_.health.cannot_replicate().empty());
  fitness->set_stall_backoff(replication.backing_off);
  fitness->set_store_damaged(parts_.health.file_damaged());
  const FloorState floor = parts_.health.floor();
  fitness->set_below_floor(floor.below_floor);
  fitness->set_refuses_bodies(floor.refuses_bodies);
  if (floor.queue_bytes) fitness->set_queue_bytes(*floor.queue_bytes);
  fitness->set_crash_backoff(parts_.health.crash_backoff());
  if (fitness->cannot_replicate() || replication.backing_off) fitness->set_recovering(true);
  AddLastHeartbeats(parts_.peers.beats().All(), parts_.clock.SinceBoot(), fitness);
  MutexLock lock(mutex_);
  for (const NodeId node : unreachable_) fitness->add_unreachable(node.value());
  fitness->set_below_minimum_level(!parts_.level.HasMinimum());
  if (!fitness->cannot_lead().empty() || own_link_fault_ || parts_.health.store_only() ||
      fitness->below_minimum_level()) {
    fitness->set_recovering(true);
  }
}

peer_call::Beat ClusterDuties::MakeBeat() const {
  peer_call::Beat beat;
  beat.set_node_id(options_.self.value());
  beat.set_hostname(options_.hostname);
  for (const NodeRow& row : nodes()) {
    if (row.node == options_.self && !row.removed) beat.set_address(row.address);
  }
  beat.set_version(kVersion);
  beat.set_program_replaced(ProgramWasReplaced());
  beat.set_feature_level_min(parts_.level.build().min);
  beat.set_feature_level_max(parts_.level.build().max);
  beat.set_started_us(absl::ToUnixMicros(started_));
  beat.set_wall_time_us(absl::ToUnixMicros(SystemTime()));
  if (parts_.guard != nullptr) {
    beat.set_clock_jump_us(absl::ToInt64Microseconds(parts_.guard->Jump()));
    beat.set_clock_unconfirmed(!parts_.guard->confirmed());
  }
  const absl::Status ready = parts_.health.Ready();
  beat.set_ready(ready.ok());
  if (!ready.ok()) {
    beat.set_not_ready_reason(std::string(Message(ready).substr(0, kBeatTextBytesMax)));
  }
  beat.set_draining(drain_marks_ > 0 || draining());
  beat.set_store_only(parts_.health.store_only());
  parts_.load.FillBeat(&beat);
  FillMoves(&beat);
  FillFaults(beat.mutable_fitness());
  beat.set_disk_free_bytes(parts_.health.disk().free_bytes());
  beat.set_disk_reserve_bytes(parts_.health.disk().reserve_bytes());
  beat.set_messages_accepted(parts_.metrics.accepted.value());
  beat.set_recipients_delivered(parts_.metrics.delivered.value());
  beat.set_attempts_running(
      static_cast<uint32_t>(std::max<int64_t>(parts_.metrics.attempts_running.value(), 0)));
  beat.set_policy_version(parts_.policy.Current()->version());
  const bool bridges = BridgesBrokenLink();
  for (const raft::GroupStatus& status : parts_.groups.Statuses()) {
    if (bridges) beat.add_leaders(status.leader.value());
    if (!status.leading) continue;
    peer_call::LedGroup& group = *beat.add_groups();
    group.set_group(status.group.value());
    group.set_term(status.term);
    group.set_commit(status.commit);
    group.set_last(status.last);
    for (const auto& [node, member] : status.members) {
      peer_call::Member& one = *group.add_members();
      one.set_node_id(node.value());
      one.set_match(member.match);
      one.set_active(member.active);
      one.set_learner(member.learner);
      one.set_stalled(member.stalled);
    }
  }
  return beat;
}

}  // namespace holdfast::node
