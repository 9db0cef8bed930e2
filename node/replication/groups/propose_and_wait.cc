#include "node/replication/groups/propose_and_wait.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <thread>
#include <utility>

namespace holdfast::node {
namespace {

// Less than the CLI's default timeout, so that the operator sees the reason.
constexpr absl::Duration kOwnRowsWaitMax = absl::Seconds(20);
constexpr std::chrono::milliseconds kLookInterval(2);

}  // namespace

raft::ProposeResult ProposeAndWait(Groups& groups, const Clock& clock, GroupId group,
                                   command::Command command, std::vector<raft::Body> bodies,
                                   absl::Time deadline) {
  const Awaited<raft::ProposeResult> proposed;
  groups.Propose(group, std::move(command), std::move(bodies), proposed.Callback());
  raft::ProposeResult result = ResultWithin(proposed, deadline - clock.Now());
  result.status.Update(WaitApplied(groups, clock, group, result.index, deadline));
  return result;
}

raft::ProposeResult ResultWithin(const Awaited<raft::ProposeResult>& proposed,
                                 absl::Duration timeout) {
  return proposed.Wait(timeout).value_or(
      raft::ProposeResult{absl::DeadlineExceededError("no answer before the call's deadline")});
}

absl::Status WaitApplied(const Groups& groups, const Clock& clock, GroupId group,
                         raft::LogIndex index, absl::Time deadline) {
  const absl::Time until = std::min(deadline, clock.Now() + kOwnRowsWaitMax);
  while (true) {
    const std::optional<raft::GroupStatus> status = groups.Status(group);
    if (!status || status->applied >= index) return absl::OkStatus();
    if (clock.Now() >= until) {
      return absl::DeadlineExceededError(
          "a change is committed, but this node is behind and does not show it yet; use another "
          "node");
    }
    std::this_thread::sleep_for(kLookInterval);
  }
}

}  // namespace holdfast::node
