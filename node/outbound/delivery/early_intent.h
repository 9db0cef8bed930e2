// node/outbound/delivery/early_intent.h
// EarlyIntent is an intent that is proposed as soon as its attempt is granted, so that it is
// committed, or nearly so, when the attempt reaches its final dot.
// Threads:  since() and committed() anywhere; everything else in the apply context.
// Lifetime: shared by the attempt and by the Recorder's answer, which may come after its end.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <optional>

#include "base/status.h"

namespace holdfast::node {

class EarlyIntent {
 public:
  // `since`: Clock::SinceBoot(), before it was proposed.
  explicit EarlyIntent(absl::Duration since) : since_(since) {}

  absl::Duration since() const { return since_; }
  bool committed() const { return committed_.load(std::memory_order_acquire); }

  // Takes the Recorder's result, once.
  void Answer(const absl::Status& answer) {
    answer_ = answer;
    if (answer.ok()) committed_.store(true, std::memory_order_release);
  }
  const std::optional<absl::Status>& answer() const { return answer_; }
  // Whether it is or may become committed, so that an outcome must close it.
  bool MayBeOpen() const { return !answer_ || answer_->ok() || absl::IsDeadlineExceeded(*answer_); }

 private:
  const absl::Duration since_;
  std::atomic<bool> committed_{false};
  std::optional<absl::Status> answer_;
};

}  // namespace holdfast::node
