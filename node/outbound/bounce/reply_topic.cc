#include "node/outbound/bounce/reply_topic.h"

namespace holdfast::node {

queue::ReplyTopic ReplyTopicOf(const smtp::ReplyMeaning& meaning) {
  using queue::ReplyTopic;
  using smtp::ReplyCause;
  switch (meaning.cause) {
    case ReplyCause::kUnknown:
    case ReplyCause::kMailboxDisabled:
      break;
    case ReplyCause::kNoSuchRecipient:
      return ReplyTopic::kNoSuchRecipient;
    case ReplyCause::kMailboxFull:
      return ReplyTopic::kMailboxFull;
    case ReplyCause::kRecipientBusy:
      return ReplyTopic::kRecipientBusy;
    case ReplyCause::kContent:
    case ReplyCause::kSize:
    case ReplyCause::kPolicy:
    case ReplyCause::kSender:
    case ReplyCause::kRelaying:
      return ReplyTopic::kPolicy;
    case ReplyCause::kReputation:
      return ReplyTopic::kReputation;
    case ReplyCause::kSenderDomain:
      return ReplyTopic::kSenderDomain;
    case ReplyCause::kSpf:
      return ReplyTopic::kSpf;
    case ReplyCause::kClientAddress:
      return ReplyTopic::kRelayAddress;
    case ReplyCause::kUnencrypted:
      return ReplyTopic::kUnencrypted;
    case ReplyCause::kSession:
    case ReplyCause::kAccount:
      return ReplyTopic::kRelayAccount;
    case ReplyCause::kRate:
      return ReplyTopic::kRate;
    case ReplyCause::kGreylisting:
      return ReplyTopic::kGreylisting;
    case ReplyCause::kServer:
      return ReplyTopic::kServer;
  }
  return ReplyTopic::kUnknown;
}

}  // namespace holdfast::node
