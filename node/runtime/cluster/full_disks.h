// node/runtime/cluster/full_disks.h
// A node refuses clients at its disk reserve, but other nodes may go on accepting mail. So it also
// refuses replicated bodies at a *floor* within the reserve. It uses most of the floor too if the
// other nodes are no quorum without it, or if catching up would free more than that.
// Threads: the duty runs in the background context; BodyRoom() is pure.
#pragma once

#include <cstdint>
#include <vector>

#include "node/replication/env/node_env.h"
#include "node/replication/env/node_health.h"
#include "raft/host/group_host.h"

namespace holdfast::node {

uint64_t BodyFloor(uint64_t reserve_bytes);

// The bytes of bodies that the node may store. `others`: the other voters that are running.
uint64_t BodyRoom(const DiskBudget& disk, uint64_t queue_bytes, size_t voters,
                  const std::vector<FloorState>& others);

void AddFullDiskDuty(const NodeEnv& env, raft::GroupHost& host);

}  // namespace holdfast::node
