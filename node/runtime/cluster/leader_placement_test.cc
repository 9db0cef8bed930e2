// Three to five nodes and twelve groups in one thread, from a seed: loads that swing, beats that
// come late or not at all, hand-overs that take a while or fail, nodes that die and return.
#include "node/runtime/cluster/leader_placement.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>

#include "base/random.h"

namespace holdfast::node {
namespace {

constexpr uint32_t kGroups = 12;
constexpr absl::Duration kBeatLifetime = absl::Seconds(3);
constexpr int kSeeds = 60;
constexpr int kSeconds = 900;
// A beat is up to so old when it is used, and a hand-over takes so long.
constexpr int kLateSeconds = 6;

struct SimulatedNode {
  explicit SimulatedNode(NodeId id) { Start(id); }
  void Start(NodeId id) {
    placement.emplace(id, LoadSheddingOptions());
    score.emplace(LoadOptions());
  }

  struct Beat {
    int sent = -1000;
    uint32_t permille = 0;
    bool takes = false;
    std::vector<ToldMove> moves;
  };
  std::optional<LeaderPlacement> placement;
  std::optional<LoadScore> score;
  double outside_permille = 0;  // Load that has nothing to do with what it leads.
  int swing_until = 0;
  bool dead = false;
  int loaded_at = -1000;  // When it was overloaded last, as measured, not as told.
  std::map<NodeId, Beat> heard;
};

struct HandOver {
  GroupId group;
  NodeId from;
  NodeId target;
  int done = 0;
};

class PlacementSimulation {
 public:
  PlacementSimulation(uint64_t seed, bool swing) : random_(seed), swing_(swing) {
    const uint64_t count = random_.OneIn(2) ? 3 : 5;
    for (uint64_t id = 1; id <= count; ++id) nodes_.emplace(NodeId{id}, NodeId{id});
    for (const auto& [id, node] : nodes_) voters_.push_back(id);
    for (uint32_t group = 1; group <= kGroups; ++group) {
      leaders_[GroupId{group}] = HomeOf(GroupId{group}, voters_);
    }
  }

  // What every node bears from outside, until told otherwise.
  void SetOutside(NodeId node, double permille) { nodes_.at(node).outside_permille = permille; }
  const std::vector<NodeId>& voters() const { return voters_; }
  int led(NodeId node) const {
    return static_cast<int>(std::count_if(leaders_.begin(), leaders_.end(),
                                          [&](const auto& one) { return one.second == node; }));
  }
  int moves() const { return moves_; }
  int load_moves() const { return load_moves_; }

  void Run(int seconds) {
    for (int end = second_ + seconds; second_ < end; ++second_) {
      if (swing_) Swing();
      Measure();
      Beats();
      for (const NodeId node : voters_) Decide(node);
      Finish();
      if (testing::Test::HasFailure()) return;
    }
  }

 private:
  absl::Duration now() const { return absl::Seconds(second_); }

  void Swing() {
    for (auto& [id, node] : nodes_) {
      if (second_ < node.swing_until) continue;
      node.swing_until = second_ + static_cast<int>(random_.Between(1, 150));
      // Some calm, some busy, some far too much.
      node.outside_permille = random_.OneIn(2) ? 100 : static_cast<double>(random_.Below(2200));
      const bool all_others_live = std::none_of(nodes_.begin(), nodes_.end(),
                                                [](const auto& one) { return one.second.dead; });
      if (node.dead) {
        node.dead = false;
      } else if (all_others_live && random_.OneIn(8)) {
        Die(id, node);
      }
    }
  }

  void Die(NodeId id, SimulatedNode& node) {
    node.dead = true;
    node.loaded_at = -1000;  // What it was in its former life is forgotten.
    node.Start(id);
    for (auto& [group, leader] : leaders_) {
      if (leader != id) continue;
      do {
        leader = voters_[random_.Below(voters_.size())];
      } while (leader == id);
    }
    std::erase_if(under_way_,
                  [&](const HandOver& one) { return one.from == id || one.target == id; });
  }

  void Measure() {
    for (auto& [id, node] : nodes_) {
      if (node.dead) continue;
      const double permille = node.outside_permille + 50.0 * led(id);
      LoadSample sample;
      sample.sync_latency = LoadOptions().sync_latency_max * (permille / 1000);
      const LoadState& state = node.score->Add(sample, now());
      if (state.overloaded) node.loaded_at = second_;
    }
  }

  void Beats() {
    for (auto& [from, node] : nodes_) {
      if (node.dead) continue;
      const LoadState& state = node.score->state();
      const SimulatedNode::Beat beat{second_, state.permille, !state.recovering,
                                     node.placement->Recent(now())};
      for (auto& [to, other] : nodes_) {
        if (to != from && !other.dead && !random_.OneIn(10)) other.heard[from] = beat;
      }
    }
  }

  std::vector<raft::GroupStatus> StatusesOf(NodeId node) const {
    std::vector<raft::GroupStatus> groups;
    for (const auto& [group, leader] : leaders_) {
      raft::GroupStatus status;
      status.group = group;
      status.leader = leader;
      status.leading = leader == node;
      status.voters = voters_;
      for (const NodeId voter : voters_) status.members[voter] = {1, !nodes_.at(voter).dead};
      groups.push_back(std::move(status));
    }
    return groups;
  }

  void Decide(NodeId id) {
    SimulatedNode& node = nodes_.at(id);
    if (node.dead) return;
    std::map<NodeId, PeerLoad> peers;
    for (const auto& [peer, beat] : node.heard) {
      if (now() - absl::Seconds(beat.sent) >= kBeatLifetime) continue;
      peers[peer] = {beat.permille, beat.takes};
      for (const ToldMove& move : beat.moves) node.placement->OnTold(move);
    }
    for (const PlacedMove& move :
         node.placement->Next(StatusesOf(id), node.score->state(), peers, now())) {
      EXPECT_EQ(leaders_.at(move.group), id);
      EXPECT_NE(move.target, id);
      // No ping-pong: who was loaded lately gets nothing, for load or as home.
      EXPECT_TRUE(peers.at(move.target).takes);
      const int since = second_ - nodes_.at(move.target).loaded_at;
      EXPECT_TRUE(since >= 60 || since <= kLateSeconds) << since;
      if (move.for_load) {
        EXPECT_GE(node.score->state().permille, kOverloadedPermille);
        EXPECT_LT(peers.at(move.target).permille, 800u);
      }
      load_moves_ += move.for_load;
      if (random_.OneIn(15)) continue;  // It fails.
      under_way_.push_back(
          {move.group, id, move.target, second_ + static_cast<int>(random_.Below(3))});
    }
  }

  void Finish() {
    std::erase_if(under_way_, [this](const HandOver& one) {
      if (one.done > second_) return false;
      NodeId& leader = leaders_.at(one.group);
      if (leader != one.from) return true;
      leader = one.target;
      ++moves_;
      const auto before = moved_.find(one.group);
      // A hand-over takes 0 to 2 seconds, so two of them may come that much closer.
      if (before != moved_.end()) {
        EXPECT_GE(second_ - before->second, 60 - 2) << "group " << one.group << " at " << second_;
      }
      moved_[one.group] = second_;
      return true;
    });
  }

  Random random_;
  const bool swing_;
  std::map<NodeId, SimulatedNode> nodes_;
  std::vector<NodeId> voters_;
  std::map<GroupId, NodeId> leaders_;
  std::map<GroupId, int> moved_;
  std::vector<HandOver> under_way_;
  int second_ = 0;
  int moves_ = 0;
  int load_moves_ = 0;
};

TEST(LeaderPlacementTest, SwingingLoadsMoveNoGroupTwiceInAMinuteNorToWhoWasLoadedLately) {
  int load_moves = 0;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    SCOPED_TRACE(seed);
    PlacementSimulation simulation(seed, /*swing=*/true);
    simulation.Run(kSeconds);
    if (HasFailure()) return;
    load_moves += simulation.load_moves();
    // At most one a minute each, whatever happens.
    EXPECT_LE(simulation.moves(), static_cast<int>(kGroups) * (kSeconds / 58 + 1));
  }
  EXPECT_GE(load_moves, kSeeds);  // It was not about nothing.
}

TEST(LeaderPlacementTest, AnOverloadedNodeLeadsLessAfterTenSecondsAndGetsItsGroupsBack) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    SCOPED_TRACE(seed);
    PlacementSimulation simulation(seed, /*swing=*/false);
    simulation.Run(120);
    const NodeId loaded = simulation.voters()[seed % simulation.voters().size()];
    const int before = simulation.led(loaded);
    EXPECT_EQ(simulation.load_moves(), 0);
    simulation.SetOutside(loaded, 1500);
    simulation.Run(10);
    EXPECT_LT(simulation.led(loaded), before);
    simulation.Run(25);
    EXPECT_EQ(simulation.led(loaded), 0);
    simulation.SetOutside(loaded, 0);
    simulation.Run(50);
    EXPECT_EQ(simulation.led(loaded), 0);  // Calm, but not for a minute.
    simulation.Run(140);                   // One that fails is tried again after a minute.
    EXPECT_EQ(simulation.led(loaded), before);
    if (HasFailure()) return;
  }
}

TEST(LeaderPlacementTest, WhereAllAreOverloadedNothingMoves) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    SCOPED_TRACE(seed);
    PlacementSimulation simulation(seed, /*swing=*/false);
    simulation.Run(120);
    double permille = 1000;
    for (const NodeId node : simulation.voters()) simulation.SetOutside(node, permille += 200);
    simulation.Run(8);  // Until all know it of each other.
    const int before = simulation.moves();
    EXPECT_LE(before, 2);
    simulation.Run(300);
    EXPECT_EQ(simulation.moves(), before);
    if (HasFailure()) return;
  }
}

TEST(LeaderPlacementTest, TwoLoadedNodesDoNotExchangeGroups) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    SCOPED_TRACE(seed);
    PlacementSimulation simulation(seed, /*swing=*/false);
    simulation.Run(120);
    const int before = simulation.led(NodeId{3});
    simulation.SetOutside(NodeId{1}, 1500);
    simulation.SetOutside(NodeId{2}, 1300);
    for (size_t i = 3; i < simulation.voters().size(); ++i) {
      simulation.SetOutside(simulation.voters()[i], 900);
    }
    simulation.Run(300);
    // What moved is with node 3, the only one that takes any, as far as it could bear it.
    EXPECT_GT(simulation.led(NodeId{3}), before);
    EXPECT_EQ(simulation.moves(), simulation.led(NodeId{3}) - before);
    if (HasFailure()) return;
  }
}

TEST(LeaderPlacementTest, WhatOthersOrPeopleMovedStaysForAMinute) {
  raft::GroupStatus group;
  group.group = GroupId{2};
  group.leading = true;
  group.voters = {NodeId{1}, NodeId{2}, NodeId{3}};
  for (const NodeId node : group.voters) group.members[node] = {1, true};
  const std::map<NodeId, PeerLoad> peers{{NodeId{2}, {0, true}}, {NodeId{3}, {0, true}}};
  LeaderPlacement told(NodeId{1}, {});
  LeaderPlacement asked(NodeId{1}, {});
  told.OnTold({GroupId{2}, absl::Seconds(98)});
  asked.OnMoved(GroupId{2}, absl::Seconds(98));
  ASSERT_EQ(asked.Recent(absl::Seconds(100)).size(), 1u);
  EXPECT_TRUE(asked.Recent(absl::Seconds(158)).empty());
  EXPECT_TRUE(told.Recent(absl::Seconds(100)).empty());
  for (int second = 100; second < 158; ++second) {
    EXPECT_TRUE(told.Next({group}, {}, peers, absl::Seconds(second)).empty());
    EXPECT_TRUE(asked.Next({group}, {}, peers, absl::Seconds(second)).empty());
  }
  const auto moves = told.Next({group}, {}, peers, absl::Seconds(158));
  ASSERT_EQ(moves.size(), 1u);
  EXPECT_EQ(moves[0].target, NodeId{2});
  EXPECT_FALSE(moves[0].for_load);
}

}  // namespace
}  // namespace holdfast::node
