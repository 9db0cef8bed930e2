// node/outbound/feedback/tracking_recorder.h
// TrackingRecorder counts opens and clicks after their requests have been answered. They wait in
// memory, apart from unsubscribe requests and complaints, and are committed in small batches at a
// limited rate, so that they delay no mail. What cannot be committed, as during an election or
// without a quorum, is tried again. A repeat is dropped before it is proposed.
//
// Nothing is counted for mail older than queue::kFeedbackRememberedFor, whose repeats could not be
// told, or in a stream that no longer allows tracking.
//
// Threads:  thread-safe. It has one thread.
// Lifetime: everything in Parts outlives Stop().
// Limits:   kTrackingWaitingMax. Further ones are dropped, as are all at a crash.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <deque>
#include <optional>
#include <set>
#include <string>

#include "base/awaited.h"
#include "base/context.h"
#include "base/mutex.h"
#include "node/common/metrics.h"
#include "node/outbound/feedback/feedback_recorder.h"
#include "node/outbound/suppression/suppressions.h"
#include "node/replication/env/node_env.h"

namespace holdfast::node {

inline constexpr size_t kTrackingWaitingMax = 20'000;

class TrackingRecorder {
 public:
  struct Parts : NodeEnv {
    Suppressions& suppressions;
    FeedbackRecorder& recorder;
  };

  explicit TrackingRecorder(Parts parts);

  // `text` is the verified `token`, of TokenPurpose::kOpen or kClick. Does not block.
  void Add(const Token& token, TokenPurpose purpose, std::string text);
  // Commits what it can within a moment, and drops the rest.
  void Stop();

 private:
  struct Request {
    std::string key;  // Equal for repeats.
    TokenPurpose purpose;
    std::string token;
  };

  void RecordWaiting();
  // Returns whether all of the batch is done.
  bool RecordBatch();
  // nullopt: there is nothing to record.
  std::optional<Awaited<absl::Status>> Propose(const Request& request);
  std::optional<Request> Take();
  void Finish(Request request, bool is_done);
  bool IsPastStop() const;

  const Parts parts_;
  Counter& dropped_;
  Gauge& waiting_count_;
  mutable Mutex mutex_;
  CondVar stopped_;
  std::deque<Request> waiting_ ABSL_GUARDED_BY(mutex_);
  std::set<std::string> keys_ ABSL_GUARDED_BY(mutex_);  // Of those that wait or are proposed.
  bool is_running_ ABSL_GUARDED_BY(mutex_) = false;
  std::optional<absl::Duration> stop_at_ ABSL_GUARDED_BY(mutex_);  // By Clock::SinceBoot().
  ThreadContext context_;
};

}  // namespace holdfast::node
