// node/inbound/submit/refusal_reason.h
// Classifies refused commands and messages by reasons that an operator can act on. They are label
// values of holdfast_refused_total, so they are added to and never renamed.
// Threads: a pure function.
#pragma once

#include <array>
#include <cstddef>
#include <string_view>

#include "smtp/protocol/reply.h"

namespace holdfast::node {

enum class RefusalReason {
  kNoRoom,            // Disk space or memory is exhausted.
  kNoMajority,        // There is no quorum.
  kNotReady,          // The node is starting, drained, overloaded or otherwise not ready.
  kFailed,            // The commit failed, timed out or has an unknown outcome.
  kLimits,            // A limit on connections, errors or recipients, or a suspended user.
  kUnknownRecipient,  // Not in the relay domain's recipient list.
  kNotAllowed,        // Relaying denied, sender not allowed, or authentication required.
  kBadLogin,
  kTooLarge,
  kContent,  // Invalid bytes in the message.
  kLoop,
  kSilent,  // The client timed out.
  kSyntax,  // Invalid commands, or commands out of order.
};

inline constexpr std::array<std::string_view, 13> kRefusalReasonNames = {
    "no_room",     "no_majority", "not_ready", "failed",  "limits", "unknown_recipient",
    "not_allowed", "bad_login",   "too_large", "content", "loop",   "silent",
    "syntax"};

// The node's state at the time of the refusal.
struct RefusingNode {
  bool has_majority = true;
  bool ready = true;
};

RefusalReason ReasonOf(const smtp::Reply& reply, const RefusingNode& node);

}  // namespace holdfast::node
