#include "node/replication/groups/propose_and_wait.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <thread>
#include <utility>

namespace holdfast::node {
namespace {

constexpr absl::Duration kOwnRowsWaitMax = absl::Seconds(2);
constexpr std::chrono::milliseconds kLookInterval(2);

}  // namespace

raft::ProposeResult ProposeAndWait(Groups& groups, const Clock& clock, GroupId group,
                                   command::Command command, std::vector<raft::Body> bodies,
                                   absl::Time deadline) {
  const Awaited<raft::ProposeResult> proposed;
  groups.Propose(group, std::move(command), std::move(bodies), proposed.Callback());
  raft::ProposeResult result = ResultWithin(proposed, deadline - clock.Now());
  WaitApplied(groups, clock, group, result.index, deadline);
  return result;
}

raft::ProposeResult ResultWithin(const Awaited<raft::ProposeResult>& proposed,
                                 absl::Duration timeout) {
  return proposed.Wait(timeout).value_or(
      raft::ProposeResult{absl::DeadlineExceededError("no answer before the call's deadline")});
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
