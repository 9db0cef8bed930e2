#include "node/runtime/cluster/level_choice.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <set>

#include "base/text.h"
#include "node/common/version.h"
#include "node/runtime/cluster/cluster_view.h"

namespace holdfast::node {
namespace {

absl::Status NotReleased(uint32_t level) {
  return MakeStatus(absl::StatusCode::kFailedPrecondition,
                    "feature level {} is not released yet: its formats may still change, so a "
                    "later build may be unable to read this cluster's data, and a raise cannot be "
                    "undone. To raise it anyway, add --unreleased",
                    level);
}

}  // namespace

std::vector<NodeId> AllMembers(const Peers& room, const std::vector<NodeRow>& rows,
                               const std::vector<raft::GroupStatus>& groups) {
  const std::vector<NodeId> connected = room.nodes();
  std::set<NodeId> all(connected.begin(), connected.end());
  for (const raft::GroupStatus& group : groups) {
    all.insert(group.voters.begin(), group.voters.end());
  }
  for (const NodeRow& row : rows) {
    if (!row.removed) all.insert(row.node);
  }
  return {all.begin(), all.end()};
}

std::vector<SpokenLevels> WhatMembersSpeak(const std::vector<NodeId>& members,
                                           const BeatTable& beats, NodeId self,
                                           const LevelRange& own, absl::Duration now) {
  std::vector<SpokenLevels> all;
  for (const NodeId node : members) {
    SpokenLevels& member = all.emplace_back(SpokenLevels{node, true, own, kVersion});
    if (node == self) continue;
    const std::optional<HeardBeat> beat = beats.Of(node);
    member.heard = beat && now - beat->heard < kSilentAfter;
    if (!member.heard) continue;
    member.speaks = {beat->beat.feature_level_min(), beat->beat.feature_level_max()};
    member.version = beat->beat.version();
  }
  return all;
}

uint32_t HighestSpoken(uint32_t agreed, const std::vector<SpokenLevels>& members,
                       LevelScope scope) {
  uint32_t highest = std::numeric_limits<uint32_t>::max();
  for (const SpokenLevels& member : members) {
    if (!member.heard) return agreed;
    highest = std::min(highest, member.speaks.max);
    if (scope == LevelScope::kReleased) highest = std::min(highest, member.speaks.released_max);
  }
  const bool all = std::all_of(members.begin(), members.end(), [highest](const auto& member) {
    return member.speaks.Has(highest);
  });
  return all && !members.empty() ? std::max(highest, agreed) : agreed;
}

absl::StatusOr<uint32_t> ChooseLevel(uint32_t agreed, uint32_t wanted,
                                     const std::vector<SpokenLevels>& members, LevelScope scope) {
  if (wanted != 0 && wanted <= agreed) return agreed;
  for (const SpokenLevels& member : members) {
    if (member.heard) continue;
    return MakeStatus(
        absl::StatusCode::kFailedPrecondition,
        "node {} is unreachable, so its supported feature levels are unknown: bring it back, "
        "or remove it with `holdfast cluster remove`",
        member.node.value());
  }
  uint32_t level = wanted != 0 ? wanted : HighestSpoken(agreed, members, scope);
  if (level == agreed) {
    // If some member has a higher level to offer, the upgrade is incomplete.
    uint32_t limit = std::numeric_limits<uint32_t>::max();
    for (const SpokenLevels& member : members) {
      level = std::max(level, member.speaks.max);
      if (scope == LevelScope::kReleased) limit = std::min(limit, member.speaks.released_max);
    }
    level = std::min(level, limit);
    if (level <= agreed) return agreed;
  }
  for (const SpokenLevels& member : members) {
    if (member.speaks.Has(level)) continue;
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "node {} runs version {}, which supports feature levels {} to {}: install a "
                      "build that supports {} on it first",
                      member.node.value(), member.version, member.speaks.min, member.speaks.max,
                      level);
  }
  // Last, so that the flag is suggested only where it would help.
  for (const SpokenLevels& member : members) {
    if (scope == LevelScope::kReleased && level > member.speaks.released_max) {
      return NotReleased(level);
    }
  }
  return level;
}

AutomaticRaise ChooseAutomaticRaise(const RaiseFacts& facts,
                                    const std::vector<SpokenLevels>& members) {
  std::set<NodeId> heard;
  uint32_t first = facts.first;
  for (const SpokenLevels& member : members) {
    if (!member.heard) continue;
    if (!member.speaks.Has(kMinimumLevel))
      return {.obstacle = OldMemberText(member.node.value(), member.version)};
    heard.insert(member.node);
    first = std::min(first, member.speaks.max);
  }
  if (first >= kMinimumLevel) return {first};
  for (const NodeId node : facts.heard_only_by_others) {
    if (heard.contains(node)) continue;
    return {.obstacle = format("node {} runs but is unreachable from here, so its version is "
                               "unknown: repair the link, or stop that node",
                               node.value())};
  }
  const auto has_quorum = [&heard](const std::vector<NodeId>& voters) {
    const auto is_heard = [&heard](NodeId voter) { return heard.contains(voter); };
    return 2 * std::ranges::count_if(voters, is_heard) > std::ssize(voters);
  };
  if (!facts.knows_members || !std::ranges::all_of(facts.voters, has_quorum)) return {};
  return {kMinimumLevel};
}

std::string AutomaticRaiseReason(uint32_t agreed) {
  std::string reason = format("automatic, because version {} needs this level", kVersion);
  if (agreed < 4) reason += "; failed and removed mail is now kept as dead letters";
  if (agreed < 5) reason += "; a lost or damaged store is now rebuilt";
  return reason + "; providers' templates are now read as Handlebars";
}

}  // namespace holdfast::node
