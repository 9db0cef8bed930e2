#include "node/runtime/cluster/full_disks.h"

#include <algorithm>
#include <set>

#include "base/log.h"
#include "node/replication/groups/queue_readers.h"
#include "node/replication/peers/peers.h"
#include "queue/queue_view.h"

namespace holdfast::node {
namespace {

constexpr uint64_t kFloorBytesMax = uint64_t{512} << 20;

// For outcomes and rows.
constexpr uint64_t kLastBytes = uint64_t{8} << 20;

uint64_t QueuedBytes(const NodeEnv& env) {
  const QueueReaders readers(env.groups, env.queue_groups);
  uint64_t bytes = 0;
  for (uint32_t group = 1; group <= env.queue_groups; ++group)
    bytes += queue::QueueTotals(readers.Of(GroupId(group))).value_or(queue::Totals()).content_bytes;
  return bytes;
}

void LimitBodies(const NodeEnv& env, raft::GroupHost& host) {
  const DiskBudget& disk = env.health.disk();
  const std::vector<NodeId> voters =
      env.groups.Status(kControlGroup).value_or(raft::GroupStatus()).voters;
  FloorState own{.below_floor = disk.RoomAbove(BodyFloor(disk.reserve_bytes())) == 0};
  std::vector<FloorState> others;
  std::set<NodeId> full;
  for (const auto& [node, last] : env.peers.beats().All()) {
    if (env.clock.SinceBoot() - last.heard >= Peers::kSilentAfter) continue;
    const peer_call::Fitness& fitness = last.beat.fitness();
    if (fitness.refuses_bodies()) full.insert(node);
    if (!std::ranges::contains(voters, node)) continue;
    others.push_back({fitness.below_floor()});
    if (fitness.has_queue_bytes()) others.back().queue_bytes = fitness.queue_bytes();
  }
  if (own.below_floor || std::ranges::any_of(others, &FloorState::below_floor))
    own.queue_bytes = QueuedBytes(env);
  const uint64_t room = BodyRoom(disk, own.queue_bytes.value_or(0), voters.size(), others);
  host.SetBodyBudget(room, full);
  own.refuses_bodies = room == 0;
  const bool has_changed = own.refuses_bodies != env.health.floor().refuses_bodies;
  env.health.SetFloor(own);
  if (!has_changed) return;
  env.peers.BeatSoon();
  env.health.Report({Problem::kDiskFull, "",
                     own.refuses_bodies ? "its disk is full, so it stores no new mail" : ""});
  if (own.refuses_bodies) {
    Log(LogLevel::kWarn, "bodies_refused", {{"free_bytes", disk.free_bytes()}});
  } else {
    Log(LogLevel::kInfo, "bodies_accepted", {{"free_bytes", disk.free_bytes()}});
  }
}

}  // namespace

uint64_t BodyFloor(uint64_t reserve_bytes) {
  return std::min(reserve_bytes / 4 * 3, kFloorBytesMax);
}

uint64_t BodyRoom(const DiskBudget& disk, uint64_t queue_bytes, size_t voters,
                  const std::vector<FloorState>& others) {
  const uint64_t floor = BodyFloor(disk.reserve_bytes());
  const auto with_room =
      static_cast<size_t>(std::ranges::count(others, false, &FloorState::below_floor));
  // After a start it has heard nobody, and nobody needs it yet.
  const bool is_needed = (!others.empty() || voters == 1) && 2 * with_room <= voters;
  const bool would_gain = std::ranges::any_of(others, [&](const FloorState& other) {
    return !other.below_floor && other.queue_bytes.value_or(queue_bytes) + floor < queue_bytes;
  });
  // Even delivery needs bodies then, for its DSNs.
  if (is_needed) return disk.RoomAbove(std::min(floor / 4, kLastBytes));
  return disk.RoomAbove(would_gain ? floor / 4 : floor);
}

void AddFullDiskDuty(const NodeEnv& env, raft::GroupHost& host) {
  if (env.peers.alone()) return;
  env.duties.Add({.name = "full_disks",
                  .context = env.background,
                  .interval = absl::Seconds(1),
                  .pass = [env, &host](const DutyPass&) { LimitBodies(env, host); }});
}

}  // namespace holdfast::node
