#include "node/outbound/bounce/reply_topic.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

using queue::ReplyTopic;

ReplyTopic TopicOfReply(uint32_t code, const std::string& enhanced, const std::string& text,
                        bool via_smarthost = false) {
  smtp::ReplyFacts reply =
      smtp::RecordedReply(code, enhanced, text, "smtp.sendgrid.net [192.0.2.1]:587");
  reply.configured = via_smarthost;
  return ReplyTopicOf(smtp::ClassifyReply(reply));
}

TEST(ReplyTopicTest, TheTextOutranksAMisleadingStatusCode) {
  EXPECT_EQ(TopicOfReply(550, "5.1.1", "listed at zen.spamhaus.org"), ReplyTopic::kRelayAddress);
  EXPECT_EQ(TopicOfReply(550, "5.7.1", "User unknown"), ReplyTopic::kNoSuchRecipient);
  EXPECT_EQ(TopicOfReply(550, "5.4.1", "Recipient address rejected: Access denied"),
            ReplyTopic::kNoSuchRecipient);
  EXPECT_EQ(TopicOfReply(554, "5.2.2", "mailbox full; STOREDRV.Submission.Exception:Quota"),
            ReplyTopic::kRate);
  EXPECT_EQ(TopicOfReply(552, "5.2.2", "mailbox full"), ReplyTopic::kMailboxFull);
  EXPECT_EQ(TopicOfReply(550, "", "no"), ReplyTopic::kUnknown);
}

TEST(ReplyTopicTest, RowsForSmarthostsApplyOnlyToRoutes) {
  const std::string text = "The from address does not match a verified Sender Identity";
  EXPECT_EQ(TopicOfReply(550, "4.0.0", text, /*via_smarthost=*/true), ReplyTopic::kRelayAccount);
  EXPECT_EQ(TopicOfReply(550, "4.0.0", text), ReplyTopic::kPolicy);
}

}  // namespace
}  // namespace holdfast::node
