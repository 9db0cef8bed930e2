#include "node/outbound/suppression/recipient_failure.h"

#include <string>

#include "smtp/protocol/address.h"

namespace holdfast::node {

RecipientFailure RecipientFailureOf(const smtp::ReplyFacts& reply) {
  // Some servers refuse an unknown sender at RCPT, with the status code of an unknown recipient.
  const std::string text = smtp::ToLowerAscii(reply.text);
  for (const char* words : {"sender address", "sender rejected", "sender verif"}) {
    if (text.find(words) != std::string::npos) return RecipientFailure::kNone;
  }
  const smtp::ReplyMeaning& meaning = smtp::LookUpReply(reply);
  if (meaning.cause == smtp::ReplyCause::kMailboxFull) {
    // The reply code 552 alone also stands for a message that is too large.
    const bool is_clear = !meaning.status.empty() || !meaning.words.empty();
    return is_clear ? RecipientFailure::kMailboxFull : RecipientFailure::kNone;
  }
  const bool permanent =
      reply.code != 0 ? reply.code / 100 == 5 : reply.enhanced.ToString().starts_with('5');
  return permanent && meaning.cause == smtp::ReplyCause::kNoSuchRecipient
             ? RecipientFailure::kUnknownRecipient
             : RecipientFailure::kNone;
}

}  // namespace holdfast::node
