#include <gtest/gtest.h>

#include <string>

#include "smtp/protocol/reply_meaning.h"

namespace holdfast::smtp {
namespace {

std::string Meaning(std::string_view answer) {
  const ReplyExplanation* const known = ClassifyReply(RecordedReply(answer)).explanation;
  return known == nullptr ? "" : std::string(known->meaning);
}

// The replies are verbatim, with their lines joined.
TEST(KnownAnswersTest, LargeReceiversAreUnderstood) {
  EXPECT_EQ(
      Meaning("421 4.7.28 Gmail has detected an unusual rate of mail originating from your IP "
              "address [203.0.113.9 15]. a640c23a62f3a-ac7 - gsmtp"),
      "Google rate-limits us: it classifies too much of our mail as spam");
  EXPECT_EQ(Meaning("550 5.7.26 Your email has been blocked because the sender is unauthenticated. "
                    "d9443c01a7336-22 - gsmtp"),
            "Google cannot authenticate the sender's domain with SPF or DKIM");
  EXPECT_EQ(Meaning("421 4.7.0 [TSS04] Messages from 203.0.113.9 temporarily deferred due to "
                    "unexpected volume or user complaints"),
            "Yahoo defers our mail because of its volume or user complaints");
  EXPECT_EQ(Meaning("550 5.7.1 Unfortunately, messages from [203.0.113.9] weren't sent. Please "
                    "contact your Internet service provider since part of their network is on our "
                    "block list (S3150)."),
            "our address, or its neighbours, are on Microsoft's block list");
  EXPECT_EQ(Meaning("554 IP=203.0.113.9 - None/bad reputation. Ask your postmaster for help or to "
                    "contact tobr@rx.t-online.de for reset. (NOWL)"),
            "T-Online rejects mail from IP addresses that it does not know");
}

TEST(KnownAnswersTest, APermanentBlockIsNotDescribedAsADelay) {
  EXPECT_EQ(Meaning("553 5.7.2 [TSS09] All messages from 203.0.113.9 will be permanently deferred"),
            "Yahoo blocks all mail from our address; retrying does not help");
}

TEST(KnownAnswersTest, OthersAreNotGuessedAt) {
  EXPECT_EQ(Meaning(""), "");
  EXPECT_EQ(Meaning("451 4.3.0 try again later"), "");
  EXPECT_EQ(Meaning("452 4.2.2 The recipient's inbox is out of storage space."), "");
}

}  // namespace
}  // namespace holdfast::smtp
