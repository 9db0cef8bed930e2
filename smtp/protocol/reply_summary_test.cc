#include "smtp/protocol/reply_summary.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace holdfast::smtp {
namespace {

TEST(ReplySummaryTest, AReplyKeepsOnlyItsCodesAndCause) {
  EXPECT_EQ(PublicReason("421 4.7.28 <ann@far.example>: too many messages"),
            "421 4.7.28 (cause: rate)");
  EXPECT_EQ(PublicReason("452 recipients in ann's list: 3").substr(0, 12), "452 (cause: ");
  EXPECT_EQ(PublicReason("499 ann"), "499 (cause: other)");
  EXPECT_EQ(PublicReason("354 go on, ann"), "354 (cause: other)");
  EXPECT_EQ(PublicReason("451"), "451 (cause: other)");
}

TEST(ReplySummaryTest, OurWordsBeforeAQuotedReplyStay) {
  EXPECT_EQ(PublicReason("the primary refused 500 recipients and accepted none: 550 5.1.1 ann: no "
                         "such user / 550 5.1.1 ben"),
            "the primary refused 500 recipients and accepted none: 550 5.1.1 (cause: "
            "unknown_recipient)");
  EXPECT_EQ(PublicSentence("450 recipients are queued: It asks for less. 499 ann (3 in a row)"),
            "450 recipients are queued: It asks for less. 499 (cause: other)");
  EXPECT_EQ(PublicSentence("the primary is down (499 ann)"),
            "the primary is down (499 (cause: other))");
  EXPECT_EQ(PublicSentence("it said 452 4.2.2 ann"), "it said 452 4.2.2 (cause: mailbox_full)");
}

TEST(ReplySummaryTest, CountsAndOwnErrorsAreNoReplies) {
  for (const char* text :
       {"", "450 of 900 recipients bounced", "next hop defers mail: 450 recipients in 3 domains",
        "the disk is full: 450 MiB are free", "4.4.1 connect to [192.0.2.1]:587 failed",
        "the limit (connections_max: 500)", "sender @shop.example is paused"}) {
    EXPECT_EQ(PublicSentence(text), text);
  }
}

TEST(ReplySummaryTest, AddressesInOurWordsLoseTheirLocalParts) {
  EXPECT_EQ(PublicSentence("sender ann@shop.example, <\"b en\"@far.example> and c@d"),
            "sender [hidden]@shop.example, <[hidden]@far.example> and [hidden]@d");
}

TEST(ReplySummaryTest, ASummaryKeepsTheCauseThatARuleGave) {
  const std::vector<ReplyRule> rules = {{"", "come back later", {}, ReplyCause::kGreylisting}};
  const std::string summary = PublicReason("499 4.0.0 ann, come back later", rules);
  EXPECT_EQ(summary, "499 4.0.0 (cause: greylisting)");
  EXPECT_TRUE(HasReplySummary(summary));
  EXPECT_EQ(PublicReason(summary), summary);
  EXPECT_EQ(ClassifyReply(RecordedReply(0, "4.4.5", summary)).cause, ReplyCause::kGreylisting);
  EXPECT_FALSE(ClassifyReply(RecordedReply("550 5.1.1 (cause: unknown_recipient)")).certain);
}

}  // namespace
}  // namespace holdfast::smtp
