// smtp/client/refusal.h
// Classifies delivery failures by their subject, and decides whether they are final. The same rules
// apply to replies, missing extensions and broken connections.
//
//   about      for instance                         a 5yz is final       others are asked after 4yz
//   message    its sender, size, content            at once              yes
//   recipient  no such user, mailbox full           at once              yes
//   session    no TLS, no login, a lost connection  never                yes
//   address    block lists, reverse DNS, SPF        if all asked say so  yes
//   host       shutting down, out of order          if all asked say so  yes
//   pace       too many connections, a day's quota  never                one more
//
// Before MAIL the host knows nothing about the message, so no 5yz is final there except 521, which
// means that it never accepts mail (RFC 7504). RFC 5321 5.1 requires trying the other hosts;
// Postfix and Exim also do so after any 4yz, including at RCPT. A reply's subject comes from its
// cause in the reply table (smtp/protocol/reply_meaning.h), or else from the command.
//
// Threads: pure functions.
#pragma once

#include "smtp/client/transaction.h"

namespace holdfast::smtp {

// Features that this session lacks only because of a fallback, so that the next one may have them.
struct SessionLacks {
  bool tls = false;    // In clear text, after a failed handshake or a temporary TLS error.
  bool esmtp = false;  // HELO, though the host may well know EHLO.

  bool any() const { return tls || esmtp; }
};

struct Refusal {
  About about = About::kSession;
  OutcomeClass outcome = OutcomeClass::kTemporary;
  // See RecipientOutcome.
  bool elsewhere = true;
};

// `answer` is a 4yz or 5yz that came in `phase`, with its meaning.
Refusal JudgeRefusal(Phase phase, const Answer& answer, const SessionLacks& lacks);
// The mail needs an extension that was not offered.
Refusal JudgeMissingOffer(const SessionLacks& lacks);
// The connection was lost, timed out or violated the protocol before the final dot was sent.
inline Refusal JudgeLoss() { return {}; }

}  // namespace holdfast::smtp
