#include "node/replication/groups/routed_groups.h"

#include <utility>

#include "node/replication/groups/group_tables.h"
#include "proto/command.pb.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

bool RaisesLevel(const raft::Proposal& proposal) {
  command::Command command;
  return command.ParseFromString(proposal.command) &&
         (command.has_raise_feature_level() || command.has_raise_state_version());
}

raft::ProposeResult BelowMinimumLevel() {
  return {MakeStatus(absl::StatusCode::kUnavailable,
                     "the cluster has not reached feature level {} yet", kMinimumLevel)};
}

}  // namespace

RoutedGroups::RoutedGroups(const Parts& parts, const ProposeRouterOptions& options)
    : parts_(parts),
      router_({*this, parts.peers, parts.clock, parts.self, &parts.guard}, options) {}

bool RoutedGroups::HasMinimum(GroupId group) {
  if (group == kControlGroup) return parts_.level.HasMinimum();
  const uint64_t bit = group.value() < 64 ? uint64_t{1} << group.value() : 0;
  if ((raised_groups_.load(std::memory_order_relaxed) & bit) != 0) return true;
  if (!Status(group)) return false;
  if (queue::ReadStateVersion(GroupReader(*Rows(group))).value_or(0) < kMinimumLevel) return false;
  raised_groups_.fetch_or(bit, std::memory_order_relaxed);
  return true;
}

void RoutedGroups::ProposeEncoded(GroupId group, raft::Proposal proposal, absl::Duration until,
                                  raft::ProposeCallback done) {
  if (ended_) return;
  // A leader of the previous release would take the command. An empty replica says nothing.
  const auto has_entries = [&] {
    const auto status = Status(group);
    return status && status->applied > raft::LogIndex{};
  };
  const bool is_below = !parts_.level.HasMinimum() || (!HasMinimum(group) && has_entries());
  if (is_below && !RaisesLevel(proposal)) return done(BelowMinimumLevel());
  router_.Propose(group, std::move(proposal), std::move(done), until);
}

void RoutedGroups::ProposeEncodedHere(GroupId group, raft::Proposal proposal,
                                      raft::ProposeCallback done) {
  if (ended_) return;
  if (!HasMinimum(group) && !RaisesLevel(proposal)) return done(BelowMinimumLevel());
  parts_.host.Propose(group, std::move(proposal), std::move(done));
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
