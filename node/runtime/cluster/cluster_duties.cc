#include "node/runtime/cluster/cluster_duties.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "node/config/config_reader.h"
#include "node/replication/peers/peer_calls.h"
#include "node/runtime/cluster/member_answers.h"
#include "node/runtime/cluster/replication_faults.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kBalanceInterval = absl::Seconds(1);
constexpr absl::Duration kBeginningInterval = absl::Milliseconds(100);
// A node that was silent for so long takes no groups.
constexpr absl::Duration kBeatLifetime = absl::Seconds(3);
// Mail waits no longer for a leader that hears too few clocks to confirm or refute its own.
constexpr absl::Duration kClockComparisonMax = absl::Seconds(10);
// Followers that are closer to each other than this are equally fit to lead.
constexpr raft::LogIndex kEntriesBehindMax = 100;

}  // namespace

ClusterDuties::ClusterDuties(const Parts& parts, Options options)
    : parts_(parts),
      options_(std::move(options)),
      started_(parts.clock.Now()),
      placement_(options_.self, options_.shedding) {
  parts_.health.SetComparedClock(parts_.guard == nullptr);
  parts_.health.SetPolicyPending(true);  // Until the first tick.
}

void ClusterDuties::Tick() {
  const std::vector<raft::GroupStatus> groups = parts_.groups.Statuses();
  for (const raft::GroupStatus& group : groups) {
    // Mail goes where it can be taken now.
    const bool elsewhere = group.leader != options_.self && TrustsLeader(group) &&
                           !broken_links_.contains(group.leader);
    parts_.leaders.SetElsewhere(group.group, elsewhere ? group.leader : NodeId{});
    // So a new group need not move.
    if (group.term == 0 && HomeAmongServing(group) == options_.self)
      parts_.host.CampaignIfNew(group.group);
  }
  const std::optional<GroupId> fallback =
      grace_.Update(groups, parts_.leaders, parts_.clock.SinceBoot());
  parts_.leaders.SetFallback(fallback ? fallback : indirect_group_);
  parts_.peers.Tick();
  FollowPolicy(groups);
  const absl::Duration now = parts_.clock.SinceBoot();
  if (now < next_balance_) {
    if (!parts_.health.has_compared_clock() && !clock_off_) LookAround(groups, now);
    if (!parts_.health.store_only()) return;
    // Mail waits for as long as this node leads its group.
    for (const raft::GroupStatus& group : groups) {
      if (group.leading) HandOverLed({group});
    }
    return;
  }
  next_balance_ = now + kBalanceInterval;
  LookAround(groups, now);
  if (parts_.peers.alone()) return;
  FollowNodes(groups);
  const LeaderFaults faults = FindFaults(groups, now);
  RequestRetries(groups, faults, now);
  // Twice in a row: after a short suspension the node is current again at once.
  const bool is_current = parts_.health.IsCurrent();
  const bool is_outdated = !std::exchange(was_current_, is_current) && !is_current;
  // The raise is a matter of seconds, unless a member or this node's clock prevents it.
  if (!begun_ && !has_old_member_ && !clock_off_ && !draining()) return;
  if (draining() || clock_off_ || !parts_.policy.known() || is_outdated) {
    // Again: the first try may have failed, and others may hand a group to this node before they
    // hear that it leaves.
    HandOverLed(groups);
    return;
  }
  ChangeMembers(groups);
  if (parts_.health.store_only()) return HandOverLed(groups);
  std::vector<raft::GroupStatus> movable = groups;
  if (PlaceControlGroup(groups, now))
    std::erase_if(movable, [](const auto& one) { return one.group == kControlGroup; });
  if (!FailOver(movable, faults, now)) Place(std::move(movable), now);
}

bool ClusterDuties::TrustsLeader(const raft::GroupStatus& group) const {
  if (group.lost_leader) return false;
  if (std::ranges::count(group.voters, options_.self) > 0 && !group.receiving_snapshot) return true;
  // This replica does not campaign, so Raft remembers its leader for ever.
  const std::optional<HeardBeat> heard = HeardLately(group.leader);
  return heard && std::ranges::count(heard->beat.groups(), group.group.value(),
                                     &peer_call::LedGroup::group) > 0;
}

LeaderFaults ClusterDuties::FindFaults(const std::vector<raft::GroupStatus>& groups,
                                       absl::Duration now) {
  const bool lacks_key = parts_.health.Find(Problem::kNoSecretsKey).has_value();
  LeaderFaults faults{lacks_key, parts_.queues.connect_faults().State(), {}};
  parts_.health.Report({Problem::kNoOutboundPath, "", faults.outbound.lost_path});
  parts_.health.Report({Problem::kOutboundFault, "", faults.outbound.isolated_fault});
  const bool could_lead = std::exchange(cannot_lead_, parts_.health.cannot_lead()).empty();
  if (could_lead && !cannot_lead_.empty()) {
    Log(LogLevel::kWarn, "cannot_lead", {{"reason", cannot_lead_}});
  } else if (!could_lead && cannot_lead_.empty()) {
    Log(LogLevel::kInfo, "can_lead");
  }
  faults.cannot_replicate = FollowReplication(groups, now) || parts_.health.floor().refuses_bodies;
  const std::set<NodeId> unreachable = FindUnreachable(groups, now);
  FollowDetours(unreachable, now);
  for (const NodeId node : unreachable) {
    // A node that several others cannot reach is at fault itself.
    if (!IsReportedUnreachable(node)) faults.unreachable.insert(node);
  }
  MutexLock lock(mutex_);
  for (const NodeId node : unreachable) {
    if (unreachable_.contains(node)) continue;
    Log(LogLevel::kWarn, "link_broken", {{"peer", node.value()}});
    parts_.peers.BeatSoon();
  }
  unreachable_ = unreachable;
  own_link_fault_ = !faults.unreachable.empty();
  return faults;
}

bool ClusterDuties::FollowReplication(const std::vector<raft::GroupStatus>& groups,
                                      absl::Duration now) {
  const std::vector<NodeId> peers = parts_.peers.peers();
  const std::map<NodeId, HeardBeat> heard = parts_.peers.beats().All();
  const CurrentBeats beats = BeatsSince(heard, peers, now - kBeatLifetime);
  const raft::ReplicationHealth own = parts_.host.Health();
  const ReplicationFaults faults = FindReplicationFaults(options_.self, peers, own, groups, beats);
  for (const auto& [node, evidence] : faults.diverged) {
    if (std::exchange(diverged_[node], evidence) == evidence) continue;
    Log(LogLevel::kError, "replicas_diverged",
        {{"peer", node.value()},
         {"reason", evidence},
         {"advice", "keep both data directories; see docs/runbooks/divergent-replicas.md"}});
  }
  parts_.health.SetCommitsStuck(own.stuck);
  const std::string before = parts_.health.cannot_replicate();
  parts_.health.SetCannotReplicate(faults.refusal);
  parts_.health.SetDivergedFrom(faults.outvoted_by);
  const std::string refusal = parts_.health.cannot_replicate();
  if (refusal != before) {
    parts_.peers.BeatSoon();
    if (refusal.empty()) {
      Log(LogLevel::kInfo, "can_replicate");
    } else {
      Log(LogLevel::kWarn, "cannot_replicate", {{"reason", refusal}});
    }
  }
  MutexLock lock(mutex_);
  stalled_ = StalledNodes(groups, beats);
  return !refusal.empty();
}

void ClusterDuties::RequestRetries(const std::vector<raft::GroupStatus>& groups,
                                   const LeaderFaults& faults, absl::Duration now) {
  MutexLock lock(mutex_);
  for (const GroupId group : failover_.NoteDeparted(groups, faults, now)) {
    placement_.OnMoved(group, now);
    parts_.queues.connect_faults().OnHandedOver(group);
    parts_.peers.BeatSoon();
  }
}

bool ClusterDuties::FailOver(const std::vector<raft::GroupStatus>& groups,
                             const LeaderFaults& faults, absl::Duration now) {
  // On a copy, because choosing a follower takes the lock. Only this thread changes it.
  PartialFailover failover;
  {
    MutexLock lock(mutex_);
    failover = failover_;
  }
  const std::vector<FailoverMove> moves = failover.Next(
      groups, faults,
      [this](const raft::GroupStatus& group, bool fit_only, const std::set<NodeId>& among) {
        return BestFollower(group, fit_only, among);
      },
      now);
  {
    MutexLock lock(mutex_);
    failover_ = std::move(failover);
    for (const FailoverMove& move : moves) placement_.OnMoved(move.group, now);
  }
  for (const FailoverMove& move : moves) {
    parts_.queues.connect_faults().OnHandedOver(move.group);
    HandOver(move.group, move.target, move.reason);
    parts_.peers.BeatSoon();
  }
  return !moves.empty();
}

void ClusterDuties::FollowPolicy(const std::vector<raft::GroupStatus>& groups) {
  const bool none = parts_.policy.Current()->version() == 0;
  const bool to_seed = none && !options_.seed_policy_text.empty();
  const bool begun = FollowLevel(groups);
  const bool known = begun && (!none || (!to_seed && HasNoPolicy(groups)));
  parts_.policy_holder.SetKnown(known);
  parts_.health.SetPolicyPending(none && !known);
  if (begun && to_seed && !clock_off_) SeedPolicy();
}

// Once it is known, an election in the control group stops nobody.
// The control group's leader knows, and says so in its beats; this node may not have heard of it
// yet.
bool ClusterDuties::HasNoPolicy(const std::vector<raft::GroupStatus>& groups) const {
  for (const NodeId node : parts_.peers.nodes()) {
    const std::optional<HeardBeat> beat = parts_.peers.beats().Of(node);
    if (beat && beat->beat.policy_version() > 0) return false;
  }
  if (parts_.policy.known()) return true;
  for (const raft::GroupStatus& group : groups) {
    if (group.group != kControlGroup) continue;
    return group.leading ||
           (group.leader != NodeId{} && parts_.peers.beats().Of(group.leader).has_value());
  }
  return false;
}

std::optional<HeardBeat> ClusterDuties::HeardLately(NodeId node) const {
  std::optional<HeardBeat> heard = parts_.peers.beats().Of(node);
  if (heard && parts_.clock.SinceBoot() - heard->heard >= kBeatLifetime) heard.reset();
  return heard;
}

void ClusterDuties::LookAround(const std::vector<raft::GroupStatus>& groups, absl::Duration now) {
  std::vector<NodeId> voters{options_.self};
  bool sole_voter = parts_.peers.alone();
  for (const raft::GroupStatus& group : groups) {
    if (group.group != kControlGroup || group.voters.empty()) continue;
    sole_voter = group.voters == std::vector<NodeId>{options_.self};
    voters = group.voters;
  }
  const absl::Time wall = SystemTime();
  std::vector<VoterReport> reports;
  std::vector<absl::Duration> others_ahead;
  std::vector<GuardedClock::Peer> clocks;
  for (const NodeId voter : voters) {
    if (voter == options_.self) {
      const bool has_room = parts_.health.disk().Room() >= kUndeclaredBytes;
      reports.push_back({voter, true, has_room, true, parts_.load.state().overloaded});
      continue;
    }
    const std::optional<HeardBeat> heard = HeardLately(voter);
    if (!heard) {
      reports.push_back({.node = voter});
      continue;
    }
    const peer_call::Beat& beat = heard->beat;
    parts_.health.local_accounts().AddHost(beat.hostname());
    reports.push_back({voter, true, beat.fitness().has_room(), beat.ready() && !beat.draining(),
                       beat.fitness().overloaded()});
    // Its clock as it stood when it spoke, against ours of that moment.
    others_ahead.push_back(absl::FromUnixMicros(beat.wall_time_us()) -
                           (wall - (now - heard->heard)));
    clocks.push_back(
        {others_ahead.back(), absl::Microseconds(beat.clock_jump_us()), !beat.clock_unconfirmed()});
  }
  if (parts_.guard != nullptr && sole_voter) {
    parts_.guard->Confirm();
  } else if (parts_.guard != nullptr) {
    // A node that does not know the voters yet is no quorum by itself.
    parts_.guard->Compare(clocks, std::max<size_t>(voters.size(), 2));
  }
  parts_.load.Judge(reports, std::move(others_ahead));
  FollowClock(parts_.load.clock_state().off);
  if (parts_.health.has_compared_clock()) return;
  if (std::ranges::none_of(groups, &raft::GroupStatus::leading) || !leading_since_)
    leading_since_ = now;
  parts_.health.SetComparedClock(
      !clock_off_ && (parts_.guard->confirmed() || now - *leading_since_ > kClockComparisonMax));
}

absl::Time ClusterDuties::SystemTime() const {
  return (parts_.guard != nullptr ? parts_.guard->system() : parts_.clock).Now();
}

void ClusterDuties::FollowClock(bool off) {
  if (std::exchange(clock_off_, off) == off) return;
  FollowLastResort();
}

void ClusterDuties::FollowLastResort() {
  parts_.host.SetLastResort(draining() || has_old_member_ || parts_.load.clock_state().off);
}

void ClusterDuties::Place(std::vector<raft::GroupStatus> groups, absl::Duration now) {
  for (raft::GroupStatus& group : groups) {
    std::erase_if(group.voters, [this](NodeId voter) { return IsStoreOnly(voter); });
  }
  std::map<NodeId, PeerLoad> peers;
  std::vector<ToldMove> told;
  for (const NodeId node : parts_.peers.nodes()) {
    if (node == options_.self) continue;
    const std::optional<HeardBeat> heard = HeardLately(node);
    if (!heard) continue;
    peers[node] = {heard->beat.load_permille(),
                   MayTake(node) && !heard->beat.fitness().crash_backoff()};
    for (const peer_call::MovedGroup& moved : heard->beat.fitness().moved()) {
      if (moved.retry()) parts_.queues.RetryUnreached(GroupId{moved.group()});
      told.push_back({GroupId{moved.group()}, heard->heard - absl::Milliseconds(moved.ms_ago())});
    }
  }
  const LoadState own = parts_.load.state();
  std::vector<PlacedMove> moves;
  {
    MutexLock lock(mutex_);
    for (const ToldMove& move : told) placement_.OnTold(move);
    moves = placement_.Next(groups, own, peers, now);
    for (const PlacedMove& move : moves) {
      if (move.for_load) handed_over_ = {parts_.clock.Now(), move.group, move.reason};
    }
  }
  for (const PlacedMove& move : moves) {
    if (move.for_load) parts_.metrics.load_hand_overs.Increment();
    HandOver(move.group, move.target,
             move.for_load ? format("overloaded: {}", move.reason) : move.reason);
  }
}

void ClusterDuties::SetNodes(std::vector<NodeRow> nodes, uint64_t version) {
  MutexLock lock(mutex_);
  nodes_ = std::move(nodes);
  nodes_version_ = version;
}

std::vector<NodeRow> ClusterDuties::nodes(uint64_t* version) const {
  MutexLock lock(mutex_);
  if (version != nullptr) *version = nodes_version_;
  return nodes_;
}

void ClusterDuties::FollowNodes(const std::vector<raft::GroupStatus>& groups) {
  // A node that has just joined knows no list yet, only what it was told.
  const std::optional<raft::GroupStatus> control = parts_.groups.Status(kControlGroup);
  if (!control || control->applied == raft::LogIndex{}) return;
  std::vector<PeerChange> changes;
  for (const NodeRow& row : nodes()) {
    const bool out = HasLeft(row, groups);
    // A first node has no address but the node file's.
    if (out || !row.address.empty()) changes.push_back({row.node, out, row.address});
  }
  parts_.peers.SetNodes(changes);
}

bool ClusterDuties::LeftQueueGroups(NodeId node,
                                    const std::vector<raft::GroupStatus>& groups) const {
  // By what leaders say: here, and in the beats of others.
  std::set<uint32_t> without;
  for (const raft::GroupStatus& group : groups) {
    if (group.leading && !group.members.contains(node)) without.insert(group.group.value());
  }
  for (const auto& [teller, heard] : parts_.peers.beats().All()) {
    if (parts_.clock.SinceBoot() - heard.heard >= kBeatLifetime) continue;
    for (const peer_call::LedGroup& group : heard.beat.groups()) {
      const auto& members = group.members();
      const bool has = std::any_of(members.begin(), members.end(), [node](const auto& member) {
        return member.node_id() == node.value();
      });
      if (!has) without.insert(group.group());
    }
  }
  without.erase(kControlGroup.value());
  return without.size() >= parts_.queues.size();
}

void ClusterDuties::RecordReplaced(const raft::GroupStatus& control,
                                   const std::vector<NodeRow>& wanted) {
  const std::optional<NodeId> replaced =
      Replaced(wanted, [&control](NodeId node) { return control.members.contains(node); });
  if (!replaced || recording_.exchange(true)) return;
  command::Command command;
  command::RemoveNode& remove = *command.mutable_remove_node();
  remove.set_node_id(replaced->value());
  remove.set_actor("cluster join");
  remove.set_reason("replaced");
  remove.set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
  parts_.groups.ProposeHere(kControlGroup, std::move(command), {},
                            [this](const raft::ProposeResult&) { recording_.store(false); });
}

void ClusterDuties::ChangeMembers(const std::vector<raft::GroupStatus>& groups) {
  const std::vector<NodeRow> wanted = nodes();
  if (wanted.empty()) return;
  for (const raft::GroupStatus& group : groups) {
    if (!group.leading) continue;
    const bool is_control = group.group == kControlGroup;
    const MemberRules rules{
        [&](NodeId node) { return !is_control || LeftQueueGroups(node, groups); },
        [&](NodeId node) {
          return is_control || std::any_of(groups.begin(), groups.end(), [&](const auto& one) {
                   return one.group == kControlGroup && IsMember(node, one);
                 });
        }};
    if (is_control) RecordReplaced(group, wanted);
    const std::optional<MemberStep> step = NextMemberStep(group, options_.self, wanted, rules);
    if (!step) continue;
    if (step->leave_first) {
      const NodeId target = BestFollower(group, /*willing_only=*/false);
      if (target != NodeId{}) HandOver(group.group, target, step->what);
      continue;
    }
    {
      MutexLock lock(mutex_);
      if (!changing_.insert(group.group).second) continue;
    }
    Log(LogLevel::kInfo, "members_change", {{"group", group.group.value()}, {"what", step->what}});
    parts_.host.ProposeConfChange(
        group.group, step->change,
        [this, id = group.group, what = step->what](const raft::ProposeResult& result) {
          if (!result.status.ok()) {
            Log(LogLevel::kWarn, "members_not_changed",
                {{"group", id.value()}, {"what", what}, {"reason", Message(result.status)}});
          }
          MutexLock lock(mutex_);
          changing_.erase(id);
        });
  }
}

bool ClusterDuties::IsStoreOnly(NodeId node) const {
  if (node == options_.self) return parts_.health.store_only();
  const std::optional<HeardBeat> heard = parts_.peers.beats().Of(node);
  return heard && heard->beat.store_only();
}

NodeId ClusterDuties::HomeAmongServing(const raft::GroupStatus& group) const {
  std::vector<NodeId> homes = group.voters;
  std::erase_if(homes, [this](NodeId voter) { return IsStoreOnly(voter); });
  return HomeOf(group.group, std::move(homes));
}

bool ClusterDuties::Refuses(NodeId node) const {
  const std::optional<HeardBeat> heard = HeardLately(node);
  return heard && (heard->beat.draining() || heard->beat.fitness().clock_off() ||
                   heard->beat.store_only() || heard->beat.fitness().cannot_replicate() ||
                   heard->beat.fitness().refuses_bodies() || heard->beat.fitness().not_current());
}

bool ClusterDuties::MayTake(NodeId node) const {
  for (const NodeRow& row : nodes()) {
    if (row.removed ? row.node == node : row.replaces == node) return false;
  }
  const std::optional<HeardBeat> heard = HeardLately(node);
  if (!heard || heard->beat.draining()) return false;
  if (MutexLock lock(mutex_); stalled_.contains(node)) return false;
  // It has not heard of the policy, so it attempts nothing.
  const bool expects_one = parts_.policy.Current()->version() > 0 ||
                           (parts_.level.HasMinimum() && !parts_.policy.known());
  if (heard->beat.policy_version() == 0 && expects_one) return false;
  // `recovering` is also set by a node that cannot lead or has a broken link.
  const peer_call::Fitness& fitness = heard->beat.fitness();
  return !fitness.overloaded() && !fitness.recovering() && !fitness.clock_off() &&
         !fitness.below_floor() && !heard->beat.clock_unconfirmed();
}

void ClusterDuties::HandOver(GroupId group, NodeId target, std::string_view reason) {
  Log(LogLevel::kInfo, "hand_over",
      {{"group", group.value()}, {"to", target.value()}, {"reason", reason}});
  if (group == kControlGroup) {
    parts_.host.TransferLeadership(group, target);
    return;
  }
  parts_.queues.HandOver(group, target);
}

absl::Status ClusterDuties::HandOverOnRequest(GroupId group, NodeId target,
                                              std::string_view reason) {
  const std::optional<raft::GroupStatus> status = parts_.groups.Status(group);
  const bool stays = target == options_.self;  // Then only the move interval begins.
  const bool fit = status && status->role == raft::Role::kLeader &&
                   !(stays && status->handing_over) &&
                   std::ranges::count(status->voters, target) > 0;
  if (!fit) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "node {} does not lead group {}, or node {} is not a voter in it",
                      options_.self.value(), group.value(), target.value());
  }
  if (IsStoreOnly(target)) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "node {} is store-only, so it leads no group", target.value());
  }
  const auto member = status->members.find(target);
  if (!stays && member != status->members.end() && !member->second.active) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "node {} does not respond, so it cannot take over group {}", target.value(),
                      group.value());
  }
  {
    MutexLock lock(mutex_);
    placement_.OnMoved(group, parts_.clock.SinceBoot());
  }
  if (!stays) HandOver(group, target, reason);
  return absl::OkStatus();
}

NodeId ClusterDuties::BestFollower(const raft::GroupStatus& group, bool willing_only,
                                   const std::set<NodeId>& among) const {
  raft::LogIndex best{};
  for (const auto& [node, member] : group.members) {
    if (node != options_.self && member.active && !member.learner && !IsStoreOnly(node)) {
      best = std::max(best, member.match);
    }
  }
  std::vector<NodeId> fit;
  std::vector<NodeId> willing;
  for (const NodeId voter : group.voters) {
    const auto member = group.members.find(voter);
    if (voter == options_.self || member == group.members.end()) continue;
    if (!Answers(member->second) || member->second.match + kEntriesBehindMax < best) continue;
    if (member->second.stalled) continue;
    if (Refuses(voter) || (!among.empty() && !among.contains(voter))) continue;
    fit.push_back(voter);
    if (MayTake(voter)) willing.push_back(voter);
  }
  // Rather one that is loaded, or is to be replaced, than none.
  const std::vector<NodeId>& choice = willing.empty() && !willing_only ? fit : willing;
  if (choice.empty()) return NodeId{};
  // At home it need not move again.
  const NodeId home = HomeAmongServing(group);
  if (std::find(choice.begin(), choice.end(), home) != choice.end()) return home;
  return choice[group.group.value() % choice.size()];
}

void ClusterDuties::HandOverLed(const std::vector<raft::GroupStatus>& groups) {
  for (const raft::GroupStatus& group : groups) {
    if (group.role != raft::Role::kLeader || group.handing_over) continue;
    const bool leaves = draining() || clock_off_ || parts_.health.store_only();
    if (group.group == kControlGroup && !draining() && !clock_off_ && BridgesBrokenLink()) continue;
    // Any node that may deliver is better than an outdated one.
    const NodeId target = BestFollower(group, /*willing_only=*/!leaves && !parts_.policy.known());
    if (target == NodeId{}) continue;
    HandOver(group.group, target,
             draining()        ? "this node is draining"
             : clock_off_      ? "this node's clock is off"
             : leaves          ? "this node is store-only"
             : has_old_member_ ? "this node cannot raise the feature level"
                               : "this node has not received the cluster's current policy");
  }
}

void ClusterDuties::HandOverAll() {
  draining_.store(true);
  FollowLastResort();
  parts_.peers.BeatSoon();
  HandOverLed(parts_.groups.Statuses());
}

void ClusterDuties::TakePartAgain() {
  draining_.store(false);
  FollowLastResort();
  parts_.peers.BeatSoon();
}

bool ClusterDuties::LeadsAnything() const {
  for (const raft::GroupStatus& group : parts_.groups.Statuses()) {
    if (group.role == raft::Role::kLeader || group.handing_over) return true;
  }
  return false;
}

bool ClusterDuties::SeedIsUsable() {
  const uint32_t level = parts_.level.agreed();
  if (std::exchange(seed_judged_at_, level) == level) return seed_is_usable_;
  const auto policy = ReadPolicy(options_.seed_policy_text, {.feature_level = level});
  seed_is_usable_ = policy.ok();
  if (!seed_is_usable_) {
    Log(LogLevel::kError, "policy_not_seeded",
        {{"reason", policy.problems.front().ToString(options_.seed_policy_file)}});
  }
  return seed_is_usable_;
}

void ClusterDuties::SeedPolicy() {
  if (!SeedIsUsable()) return;
  command::Command command;
  command::SetPolicy& set = *command.mutable_set_policy();
  // Version 0 is expected: of two nodes that seed, one does.
  set.set_policy_text(options_.seed_policy_text);
  set.set_actor("policy_file");
  set.set_comment(format("seeded from {}", options_.seed_policy_file));
  set.set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
  ProposeBeginning(std::move(command), "policy_not_seeded");
}

void ClusterDuties::ProposeBeginning(command::Command command, std::string_view event_if_refused) {
  const absl::Duration now = parts_.clock.SinceBoot();
  if (now < next_beginning_ || beginning_.exchange(true)) return;
  next_beginning_ = now + kBeginningInterval;
  // To whoever leads: it may be a node that would not have asked.
  parts_.groups.Propose(
      kControlGroup, std::move(command), {},
      [this, event_if_refused](const raft::ProposeResult& result) {
        // Another node was first, or nobody leads yet.
        const bool usual = result.status.ok() || absl::IsAborted(result.status) ||
                           absl::IsUnavailable(result.status);
        if (!usual) {
          Log(LogLevel::kWarn, event_if_refused, {{"reason", Message(result.status)}});
        }
        beginning_.store(false);
      });
}

}  // namespace holdfast::node
