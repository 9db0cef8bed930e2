#include "node/inbound/replay/witnesses.h"

#include <algorithm>

#include "raft/host/left_term.h"

namespace holdfast::node {
namespace {

template <typename Numbers>
std::vector<NodeId> NodesOf(const Numbers& numbers) {
  std::vector<NodeId> nodes;
  for (const uint64_t number : numbers) nodes.emplace_back(number);
  return nodes;
}

}  // namespace

void Witnesses::Add(NodeId node, const peer_call::LeftGroup& said) {
  std::vector<NodeId> voters = NodesOf(said.voters());
  std::vector<NodeId> voters_outgoing = NodesOf(said.voters_outgoing());
  if (voters != voters_ || voters_outgoing != voters_outgoing_) {
    voters_ = std::move(voters);
    voters_outgoing_ = std::move(voters_outgoing);
    nodes_.clear();
  }
  nodes_.insert(node);
}

bool Witnesses::AreAllOf(const std::set<NodeId>& present) const {
  const auto is_missing = [&](NodeId voter) {
    return present.contains(voter) && !nodes_.contains(voter);
  };
  return std::none_of(voters_.begin(), voters_.end(), is_missing) &&
         std::none_of(voters_outgoing_.begin(), voters_outgoing_.end(), is_missing) &&
         raft::FencesLeader(nodes_, voters_, voters_outgoing_);
}

void LostLeaders::Set(std::set<GroupId> groups, std::set<NodeId> present) {
  groups_ = std::move(groups);
  present_ = std::move(present);
  std::erase_if(lost_by_, [this](const auto& one) { return !groups_.contains(one.first); });
  std::erase_if(silent_since_,
                [this](const auto& one) { return !groups_.contains(one.first.first); });
}

bool LostLeaders::MayAsk(GroupId group, NodeId node, absl::Duration now) const {
  if (!groups_.contains(group) || !present_.contains(node)) return false;
  const auto silent = silent_since_.find({group, node});
  if (silent != silent_since_.end() && now - silent->second < kSilence) return false;
  const auto found = lost_by_.find(group);
  return found == lost_by_.end() || !found->second.contains(node) || AllAgree(group);
}

bool LostLeaders::AllAgree(GroupId group) const {
  const auto found = lost_by_.find(group);
  return found != lost_by_.end() && found->second.AreAllOf(present_);
}

void LostLeaders::Take(NodeId node, const std::set<GroupId>& asked,
                       const peer_call::DidYouSee* answer, absl::Duration now) {
  std::set<GroupId> silent = asked;
  if (answer != nullptr) {
    for (const peer_call::LeftGroup& said : answer->left()) {
      if (silent.erase(GroupId{said.group()}) > 0) lost_by_[GroupId{said.group()}].Add(node, said);
    }
  }
  for (const GroupId group : silent) {
    lost_by_[group].Remove(node);
    silent_since_[{group, node}] = now;
  }
}

}  // namespace holdfast::node
