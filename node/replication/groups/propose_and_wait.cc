#include "node/replication/groups/propose_and_wait.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <thread>
#include <utility>

#include "node/replication/groups/waiter.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kOwnRowsWaitMax = absl::Seconds(2);
constexpr std::chrono::milliseconds kLookInterval(2);

}  // namespace

raft::ProposeResult ProposeAndWait(Groups& groups, const Clock& clock, GroupId group,
                                   raft::Proposal proposal, absl::Time deadline) {
  auto waiter = std::make_shared<Waiter>(1);
  groups.Propose(group, std::move(proposal),
                 [waiter](const raft::ProposeResult& result) { waiter->Set(0, result); });
  const raft::ProposeResult result = waiter->Wait(deadline - clock.Now()).front();
  WaitApplied(groups, clock, group, result.index, deadline);
  return result;
}

void WaitApplied(const Groups& groups, const Clock& clock, GroupId group, raft::LogIndex index,
                 absl::Time deadline) {
  const absl::Time until = std::min(deadline, clock.Now() + kOwnRowsWaitMax);
  while (clock.Now() < until) {
    const std::optional<raft::GroupStatus> status = groups.Status(group);
    if (!status || status->applied >= index) return;
    std::this_thread::sleep_for(kLookInterval);
  }
}

}  // namespace holdfast::node
