// node/common/guarded_clock.h
// GuardedClock is a wall clock that does not follow a jump of the system clock until the jump is
// confirmed. Every Now() compares the system clock with the monotonic clock. After a jump it goes
// on from the time before it, so that nothing expires, is postponed or is pruned because of it.
//
// A jump is followed once a quorum of the system clocks has agreed with it for kHold, because the
// nodes usually share a time source. A single node is its own quorum. There is no wait
//
//   - in a cluster, for a jump of at most kHold, or if half of the voters use the new time already;
//   - for a return to the time before the last forward jump that was followed.
//
// Before the first confirmation all jumps pass, except one that a peer with the same system time
// ignores, or that Resume() finds.
//
// Threads:  thread-safe. Confirm() and Compare() from one thread, about once a second.
// Lifetime: `system` outlives it.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/clock.h"

namespace holdfast::node {

class GuardedClock final : public Clock {
 public:
  // Smaller steps are followed at once, and clocks that differ by less agree.
  static constexpr absl::Duration kStepMax = absl::Seconds(30);
  static constexpr absl::Duration kHold = absl::Hours(1);

  // Another voter that was heard lately.
  struct Peer {
    absl::Duration ahead;      // Its system clock against ours.
    absl::Duration jump = {};  // Its Jump().
    bool confirmed = true;
  };

  explicit GuardedClock(const Clock& system) : system_(system) {}

  absl::Time Now() const override;
  absl::Duration SinceBoot() const override { return system_.SinceBoot(); }
  // For comparisons with other nodes, and for deadlines that libraries wait for.
  const Clock& system() const { return system_; }

  // For a node of a cluster. `voters` includes this node.
  void Compare(const std::vector<Peer>& peers, size_t voters);
  // For a single node, which has nothing to compare with.
  void Confirm();
  // Before the first confirmation: continues from `time`, by the account of an earlier process, if
  // the system clock is more than kHold ahead of it.
  void Resume(absl::Time time);

  // False until the first confirmation: the node may have been started with a wrong clock.
  bool confirmed() const { return confirmed_.load(); }
  // How far the system clock is ahead of Now(); zero unless a jump is being ignored.
  absl::Duration Jump() const;
  // For `holdfast status`; empty without a jump.
  std::string Warning() const;

 private:
  void Update(bool has_quorum, bool needs_hold);
  void SetNow(absl::Time now);

  const Clock& system_;
  std::atomic<bool> confirmed_{false};
  std::atomic<int64_t> boot_time_ns_{0};  // Now() minus SinceBoot(), in Unix time.
  absl::Duration ignored_;                // Jump() at the last update.
  absl::Duration agreed_since_;  // SinceBoot() from which a quorum has agreed with that jump.
  absl::Duration followed_;      // The last jump that was followed.
};

// The daemon's clock. It is global, like the system clock that it guards.
GuardedClock& ProcessClock();

}  // namespace holdfast::node
