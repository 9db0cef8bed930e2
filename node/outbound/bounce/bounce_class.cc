#include "node/outbound/bounce/bounce_class.h"

#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

std::string_view BounceClass(uint32_t code, std::string_view enhanced, std::string_view text) {
  using enum smtp::ReplyCause;
  const smtp::ReplyFacts reply{static_cast<int>(code),
                               smtp::ParseEnhancedCode(enhanced).value_or(smtp::EnhancedCode{}),
                               text};
  switch (smtp::LookUpReply(reply).cause) {
    case kNoSuchRecipient:
      return "unknown_user";
    case kMailboxFull:
      return "full";
    case kClientAddress:
    case kReputation:
      return "blocked";
    case kPolicy:
    case kSenderDomain:
    case kSpf:
    case kUnencrypted:
    case kSession:
    case kAccount:
      return "policy";
    case kUnknown:
    case kRecipientBusy:
    case kRate:
    case kGreylisting:
    case kServer:
      break;
  }
  return "other";
}

}  // namespace holdfast::node
