#include "node/outbound/bounce/bounce_class.h"

namespace holdfast::node {

std::string_view BounceClass(const smtp::ReplyMeaning& meaning) {
  using enum smtp::ReplyCause;
  switch (meaning.cause) {
    case kNoSuchRecipient:
      return meaning.certain ? "unknown_user" : "other";
    case kMailboxFull:
      return meaning.certain ? "full" : "other";
    case kClientAddress:
    case kReputation:
      return "blocked";
    case kContent:
    case kSize:
    case kPolicy:
    case kSender:
    case kRelaying:
    case kSenderDomain:
    case kSpf:
    case kUnencrypted:
    case kSession:
    case kAccount:
      return "policy";
    case kUnknown:
    case kMailboxDisabled:
    case kRecipientBusy:
    case kRate:
    case kGreylisting:
    case kServer:
      break;
  }
  return "other";
}

std::string_view BounceClass(const queue::RecipientFinal& bounced) {
  for (const std::string_view name : {"unknown_user", "full", "blocked", "policy", "other"}) {
    if (bounced.bounce_class == name) return name;
  }
  const queue::Reply& reply = bounced.reply;
  return BounceClass(
      smtp::ClassifyReply(smtp::RecordedReply(reply.code, reply.enhanced, reply.text)));
}

}  // namespace holdfast::node
