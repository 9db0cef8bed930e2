#include "ops/cli/output/fault_tolerance.h"

#include <gtest/gtest.h>

#include <vector>

#include "proto/admin.pb.h"

namespace holdfast::cli {
namespace {

// A group of nodes 1, 2, ...: 'v' votes, 'l' learns, 'x' would vote but is down.
void AddGroup(admin::ClusterStatusResponse& status, std::string_view members) {
  admin::ClusterGroup& group = *status.add_groups();
  group.set_group(static_cast<uint32_t>(status.groups_size() - 1));
  uint64_t id = 0;
  for (const char kind : members) {
    admin::ClusterMember& member = *group.add_members();
    member.set_node_id(++id);
    member.set_active(kind != 'x');
    member.set_learner(kind == 'l');
    if (group.group() != 0) continue;
    admin::ClusterNode& node = *status.add_nodes();
    node.set_node_id(id);
    node.set_state(member.active() ? admin::UP : admin::SILENT);
  }
}

std::string Words(const std::vector<std::string_view>& groups) {
  admin::ClusterStatusResponse status;
  for (const std::string_view members : groups) AddGroup(status, members);
  return DescribeFaultTolerance(status);
}

TEST(FaultToleranceTest, SaysHowManyFailuresAreTolerated) {
  EXPECT_EQ(Words({"vvv", "vvv"}), "tolerates the failure of 1 of 3 nodes");
  EXPECT_EQ(Words({"vvvvv"}), "tolerates the failure of 2 of 5 nodes");
  EXPECT_EQ(Words({"vvvvx"}), "tolerates the failure of 1 of 5 nodes");
  EXPECT_EQ(Words({"v"}), "single node: no mail is accepted while it is down");
  EXPECT_EQ(Words({"vv"}), "tolerates no failure: all 2 nodes must be up");
  EXPECT_EQ(Words({"vvx"}), "tolerates no further failure until node 3 is back");
  EXPECT_EQ(Words({"vvvxx"}), "tolerates no further failure until nodes 4, 5 are back");
}

TEST(FaultToleranceTest, TheWeakestGroupDecides) {
  EXPECT_EQ(Words({"vvv", "vll"}),
            "single node: no mail is accepted while it is down; nodes 2, 3 are learners and do not "
            "vote yet");
  EXPECT_EQ(Words({"vvvl"}),
            "tolerates the failure of 1 of 3 nodes; node 4 is a learner and does not vote yet");
  EXPECT_EQ(Words({"vvv", ""}), "group 1 has no leader; its mail is delayed");
  EXPECT_EQ(Words({}), "this node has not joined a cluster yet");
}

TEST(FaultToleranceTest, NamesALostQuorum) {
  admin::ClusterStatusResponse status;
  AddGroup(status, "");
  for (const auto state : {admin::NOT_READY, admin::SILENT, admin::SILENT}) {
    status.add_nodes()->set_state(state);
  }
  EXPECT_EQ(DescribeFaultTolerance(status),
            "No quorum: 1 of 3 nodes is reachable. All mail is refused.");
}

}  // namespace
}  // namespace holdfast::cli
