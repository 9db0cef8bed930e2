// The part of ClusterDuties that raises a cluster below the minimum feature level.
#include <algorithm>
#include <utility>

#include "base/log.h"
#include "node/runtime/cluster/cluster_duties.h"
#include "node/runtime/cluster/cluster_view.h"
#include "node/runtime/cluster/level_choice.h"

namespace holdfast::node {

void ClusterDuties::SetLevelObstacle(std::string obstacle) {
  parts_.health.SetBelowMinimumLevel(!begun_, obstacle);
  if (obstacle == level_obstacle_) return;
  level_obstacle_ = std::move(obstacle);
  has_old_member_ = !level_obstacle_.empty();
  if (has_old_member_)
    Log(LogLevel::kError, "feature_level_not_raised", {{"reason", level_obstacle_}});
  FollowLastResort();
  parts_.peers.BeatSoon();
}

bool ClusterDuties::FollowLevel(const std::vector<raft::GroupStatus>& groups) {
  if (begun_) return true;
  const absl::Duration now = parts_.clock.SinceBoot();
  RaiseFacts facts{.agreed = parts_.level.agreed()};
  if (facts.agreed >= kMinimumLevel) {
    begun_ = true;
    next_beginning_ = now;
    SetLevelObstacle("");
    options_.on_begun();
    return true;
  }
  uint64_t list_version = 0;
  const std::vector<SpokenLevels> members =
      WhatMembersSpeak(AllMembers(parts_.peers, nodes(&list_version), groups), parts_.peers.beats(),
                       options_.self, parts_.level.build(), now);
  const bool is_new = facts.agreed == kFirstFeatureLevel && list_version == 0 &&
                      parts_.policy.Current()->version() == 0;
  if (is_new) facts.first = options_.first_level;
  // Otherwise it may only be this replica that lacks the level.
  if (parts_.health.IsCurrent()) {
    facts.knows_members = std::ranges::all_of(members, &SpokenLevels::heard) ||
                          now - started_since_boot_ > kSilentAfter;
    for (const auto& [node, link] : broken_links_) facts.heard_only_by_others.insert(node);
  }
  for (const raft::GroupStatus& group : groups) {
    facts.voters.push_back(group.voters);
    if (!group.voters_outgoing.empty()) facts.voters.push_back(group.voters_outgoing);
  }
  AutomaticRaise chosen = ChooseAutomaticRaise(facts, members);
  SetLevelObstacle(std::move(chosen.obstacle));
  if (chosen.level == 0 || clock_off_) return false;
  command::Command command;
  command::RaiseFeatureLevel& raise = *command.mutable_raise_feature_level();
  raise.set_expected_level(facts.agreed);
  raise.set_level(chosen.level);
  raise.set_actor("holdfastd");
  raise.set_reason(facts.first >= kMinimumLevel
                       ? "new cluster whose initial nodes all support this level"
                       : AutomaticRaiseReason(facts.agreed));
  raise.set_expected_list_version(1 + list_version);
  raise.set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
  ProposeBeginning(std::move(command), "feature_level_not_raised");
  return false;
}

}  // namespace holdfast::node
