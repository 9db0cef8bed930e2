// node/outbound/bounce/bounce_class.h
// Classifies a bounce by what the sender should do: remove the address from the list, try again
// later, or find out why the receiver rejects the cluster.
// Threads: pure function.
#pragma once

#include <string_view>

#include "queue/state/events.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

// "unknown_user"  the mailbox or domain does not exist, or no longer exists
// "full"          the mailbox is full
// "blocked"       the host rejects this relay: its address, its reputation, a block list
// "policy"        the host rejects this message: sender, content, authentication
// "other"
// The first two count against the recipient, and so need a certain cause.
std::string_view BounceClass(const smtp::ReplyMeaning& meaning);
// The class that was recorded with the bounce, or else that of its text. The result is a literal.
std::string_view BounceClass(const queue::RecipientFinal& bounced);

}  // namespace holdfast::node
