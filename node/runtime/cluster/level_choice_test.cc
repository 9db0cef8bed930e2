#include "node/runtime/cluster/level_choice.h"

#include <gtest/gtest.h>

#include <utility>

#include "node/replication/peers/fake_peers.h"
#include "node/runtime/cluster/cluster_view.h"

namespace holdfast::node {
namespace {

SpokenLevels Member(uint64_t node, uint32_t min, uint32_t max) {
  return {NodeId{node}, true, {min, max}, "0.2.0"};
}

SpokenLevels Silent(uint64_t node) { return {NodeId{node}, false, {}, ""}; }

TEST(LevelChoiceTest, AsHighAsAllSpeak) {
  EXPECT_EQ(*ChooseLevel(1, 0, {Member(1, 1, 3), Member(2, 1, 2), Member(3, 2, 4)}), 2u);
  EXPECT_EQ(*ChooseLevel(1, 2, {Member(1, 1, 3), Member(2, 1, 3)}), 2u) << "not higher than asked";
  EXPECT_EQ(HighestSpoken(1, {Member(1, 1, 3), Member(2, 1, 2)}), 2u);
}

TEST(LevelChoiceTest, TheBuildThatIsTooOldIsNamed) {
  const auto refused = ChooseLevel(1, 2, {Member(1, 1, 2), Member(2, 1, 1)});
  EXPECT_EQ(refused.status().code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_NE(Message(refused.status())
                .find("node 2 runs version 0.2.0, which supports feature levels "
                      "1 to 1"),
            std::string_view::npos)
      << refused.status();
}

TEST(LevelChoiceTest, ABuildThatHasForgottenTheLevelIsNamed) {
  const auto refused = ChooseLevel(1, 2, {Member(1, 1, 2), Member(2, 3, 4)});
  EXPECT_EQ(refused.status().code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(HighestSpoken(1, {Member(1, 1, 2), Member(2, 3, 4)}), 1u);
}

TEST(LevelChoiceTest, WhoIsNotHeardMightSpeakAnything) {
  const auto refused = ChooseLevel(1, 0, {Member(1, 1, 2), Silent(3)});
  EXPECT_EQ(refused.status().code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_NE(Message(refused.status()).find("node 3 is unreachable"), std::string_view::npos);
  EXPECT_EQ(HighestSpoken(1, {Member(1, 1, 2), Silent(3)}), 1u);
}

// Node 1, the one that is asked: it supports levels 1 to 3, of which 2 is released.
SpokenLevels InDevelopment() {
  SpokenLevels self = Member(1, 1, 3);
  self.speaks.released_max = 2;
  return self;
}

TEST(LevelChoiceTest, APlainRaiseGoesToTheHighestReleasedLevel) {
  const std::vector<SpokenLevels> all = {InDevelopment(), Member(2, 1, 3)};
  EXPECT_EQ(*ChooseLevel(1, 0, all), 2u);
  EXPECT_EQ(*ChooseLevel(1, 2, all), 2u);
  EXPECT_EQ(HighestSpoken(1, all), 2u);
  EXPECT_EQ(HighestSpoken(2, all), 2u) << "an unreleased level is not advised";
  EXPECT_EQ(HighestSpoken(3, all), 3u) << "it began there";
  EXPECT_EQ(*ChooseLevel(2, 0, all), 2u);
  EXPECT_EQ(*ChooseLevel(3, 0, all), 3u);
}

TEST(LevelChoiceTest, AnUnreleasedLevelNeedsTheFlag) {
  const std::vector<SpokenLevels> all = {InDevelopment(), Member(2, 1, 3)};
  for (const auto& [agreed, wanted] : {std::pair{1u, 3u}, {2u, 3u}}) {
    const auto refused = ChooseLevel(agreed, wanted, all);
    EXPECT_EQ(refused.status().code(), absl::StatusCode::kFailedPrecondition);
    EXPECT_TRUE(Message(refused.status()).starts_with("feature level 3 is not released yet"))
        << refused.status();
    EXPECT_TRUE(Message(refused.status()).ends_with("--unreleased")) << refused.status();
    EXPECT_EQ(*ChooseLevel(agreed, wanted, all, LevelScope::kUnreleasedToo), 3u);
  }
  EXPECT_EQ(*ChooseLevel(1, 2, all, LevelScope::kUnreleasedToo), 2u) << "not higher than asked";
}

TEST(LevelChoiceTest, TheFlagIsNotSuggestedAndDoesNotHelpBesideAnOlderBuild) {
  const std::vector<SpokenLevels> all = {InDevelopment(), Member(2, 1, 2)};
  for (const LevelScope scope : {LevelScope::kReleased, LevelScope::kUnreleasedToo}) {
    EXPECT_EQ(*ChooseLevel(1, 0, all, scope), 2u);
    const auto refused = ChooseLevel(2, 3, all, scope);
    EXPECT_TRUE(Message(refused.status()).starts_with("node 2 runs version")) << refused.status();
  }
}

TEST(LevelChoiceTest, AFeatureOfAnUnreleasedLevelNamesTheFlag) {
  const FeatureLevel level(InDevelopment().speaks, [](const absl::Status&) {});
  const absl::Status released = level.Needs(2);
  EXPECT_EQ(Message(released), "needs feature level 2: holdfast cluster raise-level");
  const absl::Status unreleased = level.Needs(3);
  EXPECT_EQ(Message(unreleased),
            "needs feature level 3: holdfast cluster raise-level --unreleased");
}

TEST(LevelChoiceTest, ALevelThatTheClusterHasIsNoErrorButAnIncompleteUpgradeIs) {
  EXPECT_EQ(*ChooseLevel(7, 7, {Member(1, 1, 8), Silent(2)}), 7u);
  EXPECT_EQ(*ChooseLevel(7, 5, {Member(1, 1, 8)}), 7u);
  EXPECT_EQ(*ChooseLevel(8, 0, {Member(1, 1, 8), Member(2, 1, 8)}), 8u);
  const auto refused = ChooseLevel(7, 0, {Member(1, 1, 7), Member(2, 1, 8)});
  EXPECT_TRUE(Message(refused.status()).starts_with("node 1 runs version")) << refused.status();
}

RaiseFacts OfThree() {
  return {.knows_members = true, .voters = {{NodeId{1}, NodeId{2}, NodeId{3}}}};
}

TEST(AutomaticRaiseTest, GoesToTheMinimumWithoutADeadMember) {
  EXPECT_EQ(ChooseAutomaticRaise(OfThree(), {Member(1, 1, 8), Member(2, 1, 8), Silent(3)}).level,
            kMinimumLevel);
}

TEST(AutomaticRaiseTest, NeedsAQuorumOfEachGroup) {
  const std::vector<SpokenLevels> members = {Member(1, 1, 8), Member(2, 1, 7), Silent(3),
                                             Silent(4)};
  RaiseFacts facts = OfThree();
  facts.voters.push_back({NodeId{1}, NodeId{3}, NodeId{4}});
  const AutomaticRaise chosen = ChooseAutomaticRaise(facts, members);
  EXPECT_EQ(chosen.level, 0u);
  EXPECT_EQ(chosen.obstacle, "");
}

TEST(AutomaticRaiseTest, WaitsForMembersThatMayRun) {
  const std::vector<SpokenLevels> members = {Member(1, 1, 8), Member(2, 1, 8), Silent(3)};
  RaiseFacts facts = OfThree();
  facts.knows_members = false;
  EXPECT_EQ(ChooseAutomaticRaise(facts, members).level, 0u);
  facts = OfThree();
  facts.heard_only_by_others = {NodeId{3}};
  const AutomaticRaise chosen = ChooseAutomaticRaise(facts, members);
  EXPECT_EQ(chosen.level, 0u);
  EXPECT_TRUE(chosen.obstacle.starts_with("node 3 runs but is unreachable")) << chosen.obstacle;
}

TEST(AutomaticRaiseTest, AnOldMemberPreventsItAndIsNamed) {
  for (const uint32_t first : {1, 8}) {
    RaiseFacts facts = OfThree();
    facts.first = first;
    const AutomaticRaise chosen =
        ChooseAutomaticRaise(facts, {Member(1, 1, 8), Member(2, 1, 8), Member(3, 1, 6)});
    EXPECT_EQ(chosen.level, 0u);
    EXPECT_EQ(chosen.obstacle, OldMemberText(3, "0.2.0"));
  }
}

TEST(AutomaticRaiseTest, ANewClusterBeginsAtWhatAllItsFirstNodesSpeak) {
  EXPECT_EQ(ChooseAutomaticRaise({.first = 8}, {Member(1, 1, 8), Silent(2), Silent(3)}).level, 8u);
  EXPECT_EQ(ChooseAutomaticRaise({.first = 8}, {Member(1, 1, 8), Member(2, 1, 7)}).level, 7u)
      << "node 2 has got an older build since";
}

// A cluster of three, of whom those speak that were heard.
class ToldPeers final : public FakePeers {
 public:
  ToldPeers() : FakePeers({NodeId{1}, NodeId{2}, NodeId{3}}) {}
  void Hear(NodeId node, uint32_t max, absl::Duration at) {
    peer_call::Beat beat;
    beat.set_feature_level_min(1);
    beat.set_feature_level_max(max);
    beat_table.Put(node, std::move(beat), at);
  }
};

TEST(LevelChoiceTest, ABeatCountsWhileItIsYoung) {
  ToldPeers peers;
  peers.Hear(NodeId{2}, 2, absl::Seconds(10));
  const auto at = [&peers](absl::Duration now) {
    return WhatMembersSpeak(peers.nodes(), peers.beats(), NodeId{1}, {1, 3}, now);
  };
  const std::vector<SpokenLevels> members = at(absl::Seconds(11));
  ASSERT_EQ(members.size(), 3u);
  EXPECT_EQ(members[0].speaks.max, 3u);
  EXPECT_TRUE(members[1].heard);
  EXPECT_EQ(members[1].speaks.max, 2u);
  EXPECT_FALSE(members[2].heard) << "never";
  EXPECT_FALSE(at(absl::Seconds(10) + kSilentAfter)[1].heard);
}

TEST(LevelChoiceTest, WhoIsAboutToJoinOrVotesSomewhereIsAskedToo) {
  ToldPeers peers;
  raft::GroupStatus group;
  group.voters = {NodeId{1}, NodeId{6}};
  const std::vector<NodeRow> rows = {{NodeId{2}, true, "", {}, ""}, {NodeId{5}, false, "", {}, ""}};
  const std::vector<NodeId> wanted = {NodeId{1}, NodeId{2}, NodeId{3}, NodeId{5}, NodeId{6}};
  EXPECT_EQ(AllMembers(peers, rows, {group}), wanted) << "node 2 has not left yet";
}

}  // namespace
}  // namespace holdfast::node
