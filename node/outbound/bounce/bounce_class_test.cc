#include "node/outbound/bounce/bounce_class.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

std::string_view ClassOfReply(uint32_t code, const std::string& enhanced, const std::string& text,
                              const std::string& recorded = "") {
  queue::RecipientFinal bounced;
  bounced.reply = {code, enhanced, text, "", ""};
  bounced.bounce_class = recorded;
  return BounceClass(bounced);
}

TEST(BounceClassTest, TheRecordedClassOutranksTheText) {
  EXPECT_EQ(ClassOfReply(550, "5.1.1", "User unknown", "policy"), "policy");
  EXPECT_EQ(ClassOfReply(550, "5.1.1", "User unknown", "no class"), "unknown_user");
}

TEST(BounceClassTest, GoesByTheStatusCode) {
  EXPECT_EQ(ClassOfReply(550, "5.1.1", ""), "unknown_user");
  EXPECT_EQ(ClassOfReply(550, "5.1.10", "null MX"), "unknown_user");
  EXPECT_EQ(ClassOfReply(552, "5.2.2", ""), "full");
  EXPECT_EQ(ClassOfReply(554, "5.7.1", "Message refused"), "policy");
  EXPECT_EQ(ClassOfReply(0, "5.4.4", "No mail server was found"), "other");
}

TEST(BounceClassTest, ClearWordsCountMoreThanAnEmptyPhraseOfACode) {
  EXPECT_EQ(ClassOfReply(550, "5.7.1",
                         "Service unavailable; Client host [192.0.2.1] blocked using "
                         "zen.spamhaus.org"),
            "blocked");
  EXPECT_EQ(ClassOfReply(554, "5.7.1", "<x@y.test>: Recipient address rejected: User Unknown"),
            "unknown_user");
  EXPECT_EQ(ClassOfReply(550, "", "Mailbox is full / try later"), "full");
}

TEST(BounceClassTest, AgreesWithRetriesAndPauses) {
  EXPECT_EQ(ClassOfReply(550, "5.7.511", "Access denied, banned sender[192.0.2.1]"), "blocked");
  EXPECT_EQ(ClassOfReply(550, "5.1.1", "<gone@blacklist.example>: rejected"), "unknown_user");
  EXPECT_EQ(ClassOfReply(553, "5.1.8", "Domain of sender address does not exist"), "policy");
}

TEST(BounceClassTest, SaysOtherWhereNothingIsSaid) { EXPECT_EQ(ClassOfReply(0, "", ""), "other"); }

}  // namespace
}  // namespace holdfast::node
