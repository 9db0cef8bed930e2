// node/outbound/feedback/feedback_recorder.h
// FeedbackRecorder commits late bounces, complaints, unsubscribe requests, opens and clicks
// (queue/state/feedback.h). All feedback about one message goes to the same queue group, from any
// node, so that group can tell a repeat.
//
// Threads:  thread-safe. It has a thread for reading the history.
// Lifetime: everything in Parts outlives Stop().
// Errors:   a repeat is OK. kDeadlineExceeded: the outcome is unknown. kUnavailable: all other
//           failures. Feedback can always be recorded again.
// Limits:   kFeedbackWaitingMax calls wait for the thread; more fail.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>

#include "base/clock.h"
#include "base/context.h"
#include "base/status.h"
#include "node/common/metrics.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"
#include "proto/command.pb.h"

namespace holdfast::node {

inline constexpr size_t kFeedbackWaitingMax = 1000;

class FeedbackRecorder {
 public:
  struct Parts : NodeEnv {
    // Whether this node's clock is reliable enough for timestamps.
    std::function<absl::Status()> may_stamp;
    // Adds what is still known of the message, such as the recipient's address. It may block.
    std::function<void(command::Feedback&)> describe;
  };
  using Done = std::function<void(absl::Status)>;

  explicit FeedbackRecorder(Parts parts);

  // Sets `stamped_us`. `done` runs once, on any thread or inside the call.
  void Record(command::Feedback feedback, Done done);
  absl::Status RecordAndWait(command::Feedback feedback, absl::Time deadline);
  // As Record(), but reads the history on the caller's thread, and takes no waiting place.
  void RecordHere(command::Feedback feedback, const Done& done);
  // Whether this node's replica shows that the feedback would be a repeat. It reads the store.
  bool IsRecorded(const command::Feedback& feedback) const;
  // Later calls of Record() fail.
  void Stop() { context_.Stop(); }

 private:
  const Parts parts_;
  std::map<command::Feedback::Kind, Counter*> recorded_;
  ThreadContext context_;
};

}  // namespace holdfast::node
