// node/inbound/submit/pending_chunks.h
// PendingChunks counts the chunks of one submission that are proposed and have no result yet, and
// keeps the first failure.
// Threads:  thread-safe. The callback of WhenDone() runs inside it or the last Done().
// Lifetime: shared with the proposals' callbacks, which may outlive the submission.
#pragma once

#include <functional>
#include <utility>

#include "base/mutex.h"
#include "base/status.h"

namespace holdfast::node {

class PendingChunks {
 public:
  using Callback = std::function<void(absl::Status)>;

  void Add() {
    MutexLock lock(mutex_);
    ++pending_;
  }

  void Done(const absl::Status& status) {
    Callback waiting;
    {
      MutexLock lock(mutex_);
      status_.Update(status);
      --pending_;
      if (IsDone()) waiting = std::exchange(waiting_, nullptr);
    }
    if (waiting) waiting(this->status());
  }

  // The first failure so far, or OK.
  absl::Status status() const {
    MutexLock lock(mutex_);
    return status_;
  }

  // Calls `done` when all are committed or one has failed. One caller at a time.
  void WhenDone(Callback done) {
    {
      MutexLock lock(mutex_);
      if (!IsDone()) {
        waiting_ = std::move(done);
        return;
      }
    }
    done(status());
  }

 private:
  bool IsDone() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return pending_ == 0 || !status_.ok();
  }

  mutable Mutex mutex_;
  int pending_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Status status_ ABSL_GUARDED_BY(mutex_);
  Callback waiting_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
