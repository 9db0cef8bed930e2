#include "node/replication/groups/routed_groups.h"

#include <utility>

namespace holdfast::node {

RoutedGroups::RoutedGroups(const Parts& parts, const ProposeRouterOptions& options)
    : parts_(parts), router_({*this, parts.peers, parts.clock, parts.self, parts.guard}, options) {}

void RoutedGroups::ProposeEncoded(GroupId group, raft::Proposal proposal, absl::Duration until,
                                  raft::ProposeCallback done) {
  if (!ended_) router_.Propose(group, std::move(proposal), std::move(done), until);
}

void RoutedGroups::ProposeEncodedHere(GroupId group, raft::Proposal proposal,
                                      raft::ProposeCallback done) {
  if (!ended_) parts_.host.Propose(group, std::move(proposal), std::move(done));
}

void RoutedGroups::Read(GroupId group, raft::ReadCallback done, raft::PointCallback confirmed) {
  if (!ended_) parts_.host.Read(group, std::move(done), std::move(confirmed));
}

void RoutedGroups::LeaveTerm(GroupId group, raft::LeaveCallback done) {
  if (!ended_) parts_.host.LeaveTerm(group, std::move(done));
}

absl::StatusOr<std::vector<raft::Entry>> RoutedGroups::Entries(GroupId group, raft::LogIndex low,
                                                               raft::LogIndex high,
                                                               uint64_t bytes_max) const {
  return parts_.store.ReadEntries(group, low, high, bytes_max);
}

KnownLeader RoutedGroups::LeaderOf(GroupId group) const {
  if (ended_) return {};
  // No other node could lead, so the host's own refusal is the answer.
  if (parts_.peers.alone()) return {parts_.self, true};
  const raft::Leadership known = LeadershipOf(group);
  return {known.leader, known.leading && known.leader == parts_.self};
}

raft::Leadership RoutedGroups::LeadershipOf(GroupId group) const {
  if (ended_) return {};
  return parts_.host.LeadershipOf(group);
}

std::optional<raft::GroupStatus> RoutedGroups::Status(GroupId group) const {
  if (ended_) return std::nullopt;
  return parts_.host.Status(group);
}

std::vector<raft::GroupStatus> RoutedGroups::Statuses() const {
  if (ended_) return {};
  return parts_.host.Statuses();
}

std::unique_ptr<raft::StateReader> RoutedGroups::Rows(GroupId group) const {
  return parts_.store.Reader(group);
}

}  // namespace holdfast::node
