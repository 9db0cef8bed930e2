// node/runtime/dispatch/null_sender_retry.h
// Some providers refuse the null sender, in words that name no cause. NullSenderRetry has a DSN
// that gets such a 5xx attempted once more, at once, from the policy's `report_sender` or else its
// `postmaster_address`. It remains one queued message, so it arrives once, and its failure causes
// no DSN. If that sender is refused too, the usual rules apply, and retries use the null sender.
//
// Threads: thread-compatible; pure.
// Limits:  kMessagesMax DSNs at a time; others get no such attempt. A new leader begins with the
//          null sender again.
#pragma once

#include <map>
#include <string>

#include "node/outbound/delivery/attempt.h"
#include "proto/command.pb.h"

namespace holdfast::node {

struct AttemptVerdict;

class NullSenderRetry {
 public:
  static constexpr size_t kMessagesMax = 10'000;

  // Just before an attempt. Returns whether it has changed the task's sender.
  bool Prepare(AttemptTask& task) const;
  // Defers a refusal that calls for the other sender, and makes the DSN due.
  void OnVerdict(const AttemptTask& task, const command::Envelope& envelope,
                 AttemptVerdict* verdict);
  void OnMessageEnded(const queue::QueueId& id) {
    if (!is_due_.empty()) is_due_.erase(id.ToString());
  }

 private:
  std::map<std::string, bool> is_due_;  // By queue id. False: both senders were refused.
};

}  // namespace holdfast::node
