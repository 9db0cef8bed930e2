#include "ops/sendmail/mailq_format.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

namespace holdfast::sendmail {
namespace {

TEST(MailqFormatTest, JoinsListingsUnderOneHeadingAndTotal) {
  MailqListing inner;
  std::string relay =
      inner.Add(MailqText({"B*", 1500, 0, "", {{"b@b.test", std::string(90, 'x')}}}));
  relay += inner.Total();
  EXPECT_THAT(relay, ::testing::EndsWith("b@b.test\n\n-- 1 Kbytes in 1 Request.\n"));

  MailqListing outer;
  EXPECT_EQ(outer.Total(), "Mail queue is empty\n");
  std::string text = outer.Add(MailqText({"A", 600, 0, "a@a.test", {{"c@c.test", ""}}}));
  EXPECT_FALSE(outer.saw_total());
  text += outer.Add(relay);
  EXPECT_TRUE(outer.saw_total());
  EXPECT_EQ(text.rfind("----Queue ID"), 0U);
  EXPECT_EQ(text.find("Kbytes"), std::string::npos);
  EXPECT_EQ(outer.Total(), "-- 2 Kbytes in 2 Requests.\n");
}

TEST(MailqFormatTest, AReplyCannotAddALine) {
  const std::string text =
      MailqText({"A", 1, 0, "a\n@a.test", {{"b\r@b.test", "451 x\nMail queue is empty\n"}}});
  EXPECT_EQ(std::count(text.begin(), text.end(), '\n'), 4) << text;
}

TEST(MailqFormatTest, AReasonIsPrintedWhereItChanges) {
  const std::string text = MailqText({"A", 1, 0, "", {{"a", "full"}, {"b", "full"}, {"c", ""}}});
  EXPECT_THAT(text, ::testing::ContainsRegex(
                        "MAILER-DAEMON\n +.full.\n +a\n +b\n +.reason unavailable.\n +c\n\n$"));
}

}  // namespace
}  // namespace holdfast::sendmail
