#include "raft/host/left_term.h"

#include <map>

#include "raft/core/quorum.h"

namespace holdfast::raft {

bool FencesLeader(const std::set<NodeId>& nodes, const std::vector<NodeId>& voters,
                  const std::vector<NodeId>& voters_outgoing) {
  if (voters.empty()) return false;
  const JointQuorum quorum{{voters.begin(), voters.end()},
                           {voters_outgoing.begin(), voters_outgoing.end()}};
  std::map<NodeId, bool> votes;
  for (const NodeId node : nodes) votes[node] = true;
  return quorum.Count(votes) == VoteResult::kWon;
}

}  // namespace holdfast::raft
