#include "node/outbound/bounce/reply_topic.h"

#include <string_view>

#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

queue::ReplyTopic ReplyTopicOf(const queue::ReportRecipient& recipient, bool via_smarthost) {
  using queue::ReplyTopic;
  using smtp::ReplyCause;
  smtp::ReplyFacts reply{static_cast<int>(recipient.code),
                         smtp::ParseEnhancedCode(recipient.enhanced).value_or(smtp::EnhancedCode{}),
                         recipient.text};
  const std::string_view remote = recipient.remote;
  if (via_smarthost) reply.smarthost = remote.substr(0, remote.find(' '));
  switch (smtp::LookUpReply(reply).cause) {
    case ReplyCause::kUnknown:
      break;
    case ReplyCause::kNoSuchRecipient:
      return ReplyTopic::kNoSuchRecipient;
    case ReplyCause::kMailboxFull:
      return ReplyTopic::kMailboxFull;
    case ReplyCause::kRecipientBusy:
      return ReplyTopic::kRecipientBusy;
    case ReplyCause::kPolicy:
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
