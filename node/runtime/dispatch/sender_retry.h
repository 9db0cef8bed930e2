// node/runtime/dispatch/sender_retry.h
// Some hosts refuse a sender that this relay has chosen, often in words that name no cause. After
// such a 5xx, SenderRetry has the mail attempted once more, at once, from another sender:
//
//   refused sender                       other sender                   further attempts
//   the null sender of our DSN           the policy's `report_sender`,  the null sender, if the
//                                        or its `postmaster_address`    other was refused too
//   an SRS address that is longer than   postmaster at the SRS domain   the other sender
//   RFC 5321 requires hosts to accept,
//   or has a character such as "/"
//
// It remains one queued message, so it arrives once, and its failure is reported as before.
//
// Threads: thread-compatible; pure.
// Limits:  kUnitsMax units at a time; others get no such attempt. A new leader begins with the
//          first sender again.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "node/outbound/delivery/attempt.h"
#include "proto/command.pb.h"

namespace holdfast::node {

struct AttemptVerdict;

class SenderRetry {
 public:
  static constexpr size_t kUnitsMax = 100'000;

  // Just before an attempt, whose sender it may change. Returns whether it is the extra one.
  bool Prepare(AttemptTask& task) const;
  // Defers the refusals that call for the other sender, and makes the mail due.
  void OnVerdict(const AttemptTask& task, const command::Envelope& envelope,
                 AttemptVerdict* verdict);
  void OnMessageEnded(const queue::QueueId& id);

 private:
  // By queue id and unit. False: the extra attempt has been made.
  std::map<std::pair<std::string, uint32_t>, bool> is_due_;
};

}  // namespace holdfast::node
