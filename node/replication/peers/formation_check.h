// node/replication/peers/formation_check.h
// Decides whether two stores belong to the same formation of a cluster. The cluster ID does not
// show that: machines that start with empty directories form again with the same certificates.
// Threads: pure.
#pragma once

#include <cstdint>

#include "base/status.h"
#include "base/strong_id.h"
#include "proto/peer_call.pb.h"

namespace holdfast::node {

// The peer's formation, compared with this node's.
enum class Formation : uint8_t {
  kSame,         // Or either node has no store.
  kSuccessor,    // It was recovered from this node's.
  kPredecessor,  // This node's was recovered from it.
  kUnrelated,    // Formed separately, or recovered by 0.6.0 or earlier, which kept no record.
};
Formation CompareFormations(const peer_call::Hello& said, const peer_call::Hello& own);

// OK also if either node has no store. kFailedPrecondition describes both stores, because either
// may be the one to keep.
absl::Status CheckSameFormation(NodeId peer, const peer_call::Hello& said,
                                const peer_call::Hello& own);

}  // namespace holdfast::node
