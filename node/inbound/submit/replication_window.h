// node/inbound/submit/replication_window.h
// ReplicationWindow limits the bytes of large mail that this node has proposed and that are not
// committed yet. Small mail does not use it, and so waits behind one window at most on the links
// to the followers. Large mail waits here in order of arrival, which slows its client down.
//
// The size follows the links: it grows while commits are quick and proposals wait for it, and
// shrinks when commits are slow. After a failure or an idle second it starts from the minimum.
//
//   window.Enter(bytes, now, [&](absl::Duration until) { propose, with the deadline `until` });
//   window.Leave(bytes, admitted, committed);  // Exactly once for each Enter(), after `admit` ran.
//
// Threads:  thread-safe. `admit` runs inside Enter() or another proposal's Leave(), without a lock.
// Lifetime: the clock outlives it.
// Limits:   one proposal may exceed the window. Each session has one waiting proposal at most.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"

namespace holdfast::node {

struct ReplicationWindowOptions {
  // Two chunks, so that one is on the link while the other's acknowledgement returns.
  uint64_t bytes_min = uint64_t{1} << 20;
  uint64_t bytes_max = uint64_t{16} << 20;
  absl::Duration grow_below = absl::Milliseconds(400);  // From admission to commit.
  absl::Duration shrink_above = absl::Milliseconds(800);
  absl::Duration idle_after = absl::Seconds(1);
  // A proposal fails when nothing in the window was committed for this long, ...
  absl::Duration stall_max = absl::Seconds(5);
  // ... or when it has waited this long. A stopping node waits for that too, and a final dot may
  // stand behind a dozen chunks in the socket's buffer.
  absl::Duration wait_max = absl::Seconds(20);
};

class ReplicationWindow {
 public:
  // `until` (Clock::SinceBoot()) is the proposal's deadline. It may have passed.
  using Admit = std::function<void(absl::Duration until)>;

  ReplicationWindow(const Clock& clock, const ReplicationWindowOptions& options)
      : clock_(clock), options_(options), size_(options.bytes_min) {}

  // `since`: when its client began to wait.
  void Enter(uint64_t bytes, absl::Duration since, Admit admit);
  // `admitted`: Clock::SinceBoot() when it was proposed.
  void Leave(uint64_t bytes, absl::Duration admitted, bool committed);
  // Admits all that wait, with a deadline that has passed.
  void ExpireWaiting();

 private:
  struct Waiting {
    uint64_t bytes = 0;
    absl::Duration since;
    Admit admit;
    absl::Duration until;  // Set at admission.
  };
  std::vector<Waiting> TakeAdmitted(absl::Duration now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Clock& clock_;
  const ReplicationWindowOptions options_;
  Mutex mutex_;
  uint64_t size_ ABSL_GUARDED_BY(mutex_);
  uint64_t in_flight_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Duration last_commit_ ABSL_GUARDED_BY(mutex_) = -absl::InfiniteDuration();
  std::deque<Waiting> waiting_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
