#include "ops/cli/setup/enroll_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>

namespace holdfast::cli {
namespace {

// Slot b has an empty volume. In `cluster_`, node 1 at slot a answers and node 2 is silent.
class EnrollPlanTest : public testing::Test {
 protected:
  using Answer = absl::StatusOr<admin::ClusterStatusResponse>;

  EnrollPlanTest() {
    empty_.set_forming(true);
    cluster_.set_node_id(1);
    cluster_.add_groups();
    AddMember(1, "smtp.example.com:7026", true);
    AddMember(2, "b.mx:7026", false);
    AddMember(3, "c.mx:7026", true);
  }

  void AddMember(uint64_t id, const char* address, bool up, bool learner = false) {
    admin::ClusterNode& node = *cluster_.add_nodes();
    node.set_node_id(id);
    node.set_address(address);
    node.set_state(up ? admin::UP : admin::SILENT);
    admin::ClusterMember& member = *cluster_.mutable_groups(0)->add_members();
    member.set_node_id(id);
    member.set_active(up);
    member.set_learner(learner);
    cluster_.set_next_node_id(id + 1);
  }

  absl::StatusOr<Enrollment> Decide(const Answer& a, const Answer& c) const {
    return PlanEnrollment(ReadSlots("B", {" b.MX.", "C.mx", "a.mx"}).value(), {a, down_, c});
  }

  const Answer down_ = absl::UnavailableError("refused");
  admin::ClusterStatusResponse empty_;
  admin::ClusterStatusResponse cluster_;
};

TEST_F(EnrollPlanTest, FoundsAClusterOnlyIfAllOthersAreEmpty) {
  const std::array<Answer, 4> all = {empty_, down_, admin::ClusterStatusResponse(), cluster_};
  for (size_t a = 0; a < all.size(); ++a) {
    for (size_t c = 0; c < all.size(); ++c) {
      const absl::StatusOr<Enrollment> plan = Decide(all[a], all[c]);
      EXPECT_EQ(plan.ok() && !plan->cluster.join(), a == 0 && c == 0) << a << c;
    }
  }
  EXPECT_EQ(Decide(empty_, empty_)->node_id, 2U);
}

TEST_F(EnrollPlanTest, ReplacesTheSilentHolderUnderANewId) {
  const Enrollment plan = Decide(cluster_, down_).value();
  EXPECT_EQ(plan.node_id, 4U);
  EXPECT_EQ(plan.join.value().replaces_node_id(), 2U);
  ASSERT_EQ(plan.cluster.peers_size(), 2);
  EXPECT_EQ(plan.cluster.peers(0).address(), "a.mx:7026");
}

TEST_F(EnrollPlanTest, WaitsWhileAnyMemberHearsTheHolder) {
  admin::ClusterStatusResponse hearing = cluster_;
  hearing.mutable_nodes(1)->set_state(admin::UP);
  EXPECT_THAT(Decide(cluster_, hearing).status().ToString(), testing::HasSubstr("heartbeats"));
}

TEST_F(EnrollPlanTest, WaitsWithoutAQuorumInEveryGroup) {
  cluster_.add_groups();
  EXPECT_THAT(Decide(cluster_, empty_).status().ToString(), testing::HasSubstr("cluster recover"));
}

TEST_F(EnrollPlanTest, ReusesAnIdOnlyIfItsNodeNeverStarted) {
  AddMember(4, "b.mx:7026", false, /*learner=*/true);
  EXPECT_EQ(Decide(cluster_, down_)->join.value().replaces_node_id(), 4U);
  cluster_.mutable_nodes(3)->set_awaited(true);
  EXPECT_EQ(Decide(cluster_, down_)->node_id, 4U);
  EXPECT_FALSE(Decide(cluster_, down_)->join);
}

TEST_F(EnrollPlanTest, ANewSlotKeepsTheNumberOfVotersOdd) {
  cluster_.mutable_nodes(1)->set_address("d.mx:7026");
  EXPECT_TRUE(Decide(cluster_, down_)->join.value().odd_voters());
}

TEST_F(EnrollPlanTest, RefusesWrongSlots) {
  EXPECT_FALSE(ReadSlots("a", {"a.mx", "b.mx"}).ok());
  EXPECT_FALSE(ReadSlots("d", {"a.mx", "b.mx", "c.mx"}).ok());
  EXPECT_FALSE(ReadSlots("a", {"a.mx", "b.mx", "B.mx"}).ok());
  EXPECT_FALSE(ReadSlots("mx", {"mx.a", "mx.b", "mx.c"}).ok());
  EXPECT_FALSE(ReadSlots("a", {"a.mx", "b.mx:7026", "c.mx"}).ok());
}

}  // namespace
}  // namespace holdfast::cli
