// node/outbound/suppression/recipient_failure.h
// Decides whether a failure is clearly about the recipient. Replies during an attempt and DSNs that
// arrive later both go through here.
// Threads: any; pure.
#pragma once

#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

enum class RecipientFailure {
  kNone,              // It may be about the sender, the content, this relay or the server.
  kUnknownRecipient,  // Only for a permanent failure.
  kMailboxFull,
};

// `reply` ended the delivery: it was permanent, or the last one before the message expired.
RecipientFailure RecipientFailureOf(const smtp::ReplyFacts& reply);

}  // namespace holdfast::node
