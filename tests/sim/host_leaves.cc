#include "tests/sim/host_leaves.h"

#include <algorithm>
#include <set>
#include <utility>

namespace holdfast::raft_test {

void HostLeaves::Begin() {
  const auto pause = absl::Milliseconds(static_cast<int64_t>(rng_.Between(20, 1500)));
  shared_.loop.After(pause, [this] {
    if (cluster_.is_over()) return;
    AskAll(GroupId(static_cast<uint32_t>(rng_.Below(cluster_.queue_groups + 1))));
    Begin();
  });
}

void HostLeaves::AskAll(GroupId group) {
  const auto round = std::make_shared<Round>(Round{group, {}});
  for (const auto& node : cluster_.nodes) {
    if (!node->running() || node->forgetful()) continue;
    node->host().LeaveTerm(group, [this, round, &node = *node](const auto& left) {
      if (left.ok() && !node.dying()) Take(round, node, *left);
    });
    node->AfterCall();
  }
}

void HostLeaves::Take(const std::shared_ptr<Round>& round, HostNode& node,
                      const raft::LeftTerm& left) {
  shared_.trace.Note("left", {node.id().value(), round->group.value(), left.term, left.last});
  // The set of voters may be different at the end of the log.
  const auto tail =
      node.store().ReadEntries(round->group, left.applied + 1, left.last + 1, UINT64_MAX);
  const bool settled = left.applied >= left.last ||
                       (tail.ok() && std::all_of(tail->begin(), tail->end(), [](const auto& entry) {
                          return entry.type == raft::EntryType::kNormal;
                        }));
  if (!settled) return;
  std::erase_if(round->left, [&left](const auto& other) {
    return other.second.voters != left.voters ||
           other.second.voters_outgoing != left.voters_outgoing;
  });
  round->left[node.id()] = left;
  std::set<NodeId> nodes;
  raft::Term term = left.term;
  raft::LogIndex last = 0;
  for (const auto& [other, said] : round->left) {
    nodes.insert(other);
    term = std::min(term, said.term);
    last = std::max(last, said.last);
  }
  if (!raft::FencesLeader(nodes, left.voters, left.voters_outgoing)) return;
  ++left_;
  shared_.checker.OnLeft(round->group, term - 1, last);
}

}  // namespace holdfast::raft_test
