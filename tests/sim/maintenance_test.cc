// Whole nodes under random maintenance: drains, restarts and upgrades, also at the same time and
// beside a failure. Whenever a quorum has been running for a while, each group must have a leader.
//
// HOLDFAST_SEEDS=FIRST:COUNT runs other seeds.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <set>

#include "base/log.h"
#include "base/text.h"
#include "tests/sim/default_cluster.h"
#include "tests/sim/mail_clients.h"

namespace holdfast::raft_test {
namespace {

class MaintenanceSim : DefaultCluster {
 public:
  explicit MaintenanceSim(uint64_t seed) : DefaultCluster(seed, /*trace=*/false), luck_(seed) {
    SetLogLevel(LogLevel::kError);
    remotes_.Add({});
    remotes_.Add({});
    cluster_.speaks = [this](NodeId node) {
      return upgraded_.contains(node) ? node::kBuildLevels
                                      : node::LevelRange{node::kBuildLevels.min, kLevel};
    };
    cluster_.first_level = kLevel;
    raft::GroupHostOptions host;
    host.snapshots.bytes_per_second = 0;
    MakeNodes(kPolicy, host);
  }
  ~MaintenanceSim() override { StopAll(); }

  // The terms of all groups, a minute after the start. Each election raises one.
  std::vector<raft::Term> TermsOfANewCluster() {
    for (const auto& node : nodes_) node->Start();
    RunFor(absl::Minutes(1));
    std::vector<raft::Term> terms;
    for (const raft::GroupStatus& group : nodes_.front()->host().Statuses())
      terms.push_back(group.leader == node::HomeOf(group.group, voters_) ? group.term : 0);
    return terms;
  }

  // Returns the first check that failed, or "".
  std::string Run() {
    Form(kPolicy, [](MailNode&) { return true; });
    for (int round = 0; round < kRounds && !failed(); ++round) {
      for (uint64_t commands = luck_.Between(2, 6); commands > 0; --commands) {
        Maintain(*nodes_[luck_.Below(nodes_.size())]);
        if (luck_.OneIn(3)) continue;  // The next command comes at the same moment.
        SendThroughAll();
        RunFor(absl::Milliseconds(luck_.Below(4000)));
      }
      RestoreQuorum();
      ExpectLeaders(round);
    }
    for (const auto& node : nodes_) {
      if (node->may_start()) node->Start();
      Inside(*node).TakePartAgain();
    }
    if (!Await(absl::Hours(1), [this] { return mail_.Open() == 0; }))
      checker_.Fail("mail is left: " + mail_.Unsettled());
    CheckRows();
    return checker_.error();
  }

 private:
  static constexpr uint32_t kLevel = node::kMinimumLevel;
  static constexpr int kRounds = 4;
  static constexpr char kPolicy[] = "mail_name: \"relay.test\"\noutbound { tls: TLS_NONE }\n";

  void Observe() override {}

  void Maintain(HostNode& node) {
    if (node.may_start()) return void(node.Start());
    if (node.stopping()) return;
    switch (luck_.Below(6)) {
      case 0:
      case 1:
        return Inside(node).Drain();
      case 2:
        return Inside(node).TakePartAgain();
      case 3:
        upgraded_.insert(node.id());
        [[fallthrough]];
      case 4:
        Inside(node).Drain();
        RunFor(absl::Milliseconds(luck_.Below(300)));
        return node.StopInOrder();
      default:
        return node.Crash();
    }
  }

  // So that the log of a node that is down falls behind.
  void SendThroughAll() {
    for (const auto& node : nodes_) {
      if (!node->running() || node->stopping() || !Inside(*node).ready()) continue;
      const uint64_t token = ++sent_;
      const auto envelope =
          MakeEnvelope(token, {format("box{}@d0.test", token)}, Inside(*node).clock().Now());
      envelope->trusted = true;
      SubmitTo(*node, envelope, {}, /*must_accept=*/false);
    }
  }

  // Starts no more nodes than a quorum needs, and undrains none.
  void RestoreQuorum() {
    RunFor(absl::Seconds(2));
    while (std::ranges::count_if(nodes_, [](const auto& one) { return one->running(); }) < 2) {
      HostNode& node = *nodes_[luck_.Below(nodes_.size())];
      if (node.may_start()) node.Start();
    }
  }

  void ExpectLeaders(int round) {
    const auto all_are_led = [this] {
      std::set<GroupId> led;
      for (const auto& node : nodes_) {
        if (!node->running()) continue;
        for (const raft::GroupStatus& group : node->host().Statuses()) {
          if (group.leading) led.insert(group.group);
        }
      }
      return led.size() == kGroups + 1;
    };
    if (!Await(absl::Seconds(20), all_are_led))
      checker_.Fail(format("after round {}, a group with a quorum has no leader", round));
  }

  Random luck_;
  std::set<NodeId> upgraded_;
  uint64_t sent_ = 0;
};

TEST(MaintenanceTest, AQuorumAlwaysElectsLeaders) {
  unsigned long first = 1;
  unsigned long count = 20;
  if (const char* const seeds = std::getenv("HOLDFAST_SEEDS")) {
    ASSERT_EQ(std::sscanf(seeds, "%lu:%lu", &first, &count), 2);
  }
  for (uint64_t seed = first; seed < first + count; ++seed)
    EXPECT_EQ(MaintenanceSim(seed).Run(), "") << "seed " << seed;
}

TEST(MaintenanceTest, NewGroupsBeginAtHomeAndStayThere) {
  for (uint64_t seed = 1; seed <= 5; ++seed)
    EXPECT_EQ(MaintenanceSim(seed).TermsOfANewCluster(), std::vector<raft::Term>(4, 1)) << seed;
}

}  // namespace
}  // namespace holdfast::raft_test
