#include "node/outbound/outcomes/pause_store.h"

#include <gtest/gtest.h>

#include "node/config/config_reader.h"
#include "node/replication/env/test_env.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

class PauseStoreTest : public testing::Test {
 protected:
  // The first of them ends first.
  void Store(int count, std::string_view actor, absl::Duration ends_in) {
    for (int i = 0; i < count; ++i) {
      Pause& pause = stored_.emplace_back();
      pause.mail.place = format("d{}.test", stored_.size());
      pause.actor = actor;
      pause.until = clock_.Now() + ends_in + absl::Seconds(i);
    }
    policy_.Publish(std::make_shared<const PolicySnapshot>(1, ReadPolicy("").settings,
                                                           std::make_shared<Pauses>(stored_)));
  }
  bool OperatorPauses(const std::string& place) {
    return PauseStore::OperatorBegins(policy_.Current()->pauses().get(), {.place = place},
                                      clock_.Now(), absl::Hours(1), "incident")
        .ok();
  }
  bool NodePauses() { return PauseStore(env_).Begin({.place = "a.test"}, absl::Hours(1), "", {}); }

  std::vector<Pause> stored_;
  FakeGroups groups_;
  PolicyHolder policy_;
  ManualClock clock_{absl::FromUnixSeconds(1'700'000'000)};
  const NodeEnv env_ = TestEnv(groups_, policy_, clock_);
};

TEST_F(PauseStoreTest, OnlyPausesInForceOfTheSameOriginCount) {
  Store(1000, "local:root", -absl::Hours(1));
  Store(1000, kPausedByNode, -absl::Hours(1));
  EXPECT_TRUE(NodePauses());
  Store(1000, kPausedByNode, absl::Hours(1));
  EXPECT_FALSE(NodePauses());
  EXPECT_TRUE(OperatorPauses("a.test"));
  Store(1000, "local:root", absl::Hours(1));
  EXPECT_FALSE(OperatorPauses("a.test"));
  EXPECT_TRUE(OperatorPauses("d4000.test")) << "it only extends a pause";
  EXPECT_TRUE(OperatorPauses("*"));
}

TEST_F(PauseStoreTest, TheLeaderDeletesTheOldestEndedPauses) {
  Store(1002, kPausedByNode, -absl::Hours(1));
  Store(1, "local:root", -absl::Hours(61 * 24));
  Store(50, "local:root", absl::Hours(1));
  groups_.statuses[kControlGroup].leading = true;
  PauseStore::AddCollector(env_);
  env_.duties.Tick();
  ASSERT_EQ(groups_.proposals.size(), 1U);
  command::Command command;
  ASSERT_TRUE(command.ParseFromString(groups_.proposals[0].proposal.command));
  std::string deleted;
  for (const auto& change : command.set_records().changes()) deleted += " " + change.name();
  EXPECT_EQ(deleted, " destination/d1003.test destination/d1.test destination/d2.test");
}

}  // namespace
}  // namespace holdfast::node
