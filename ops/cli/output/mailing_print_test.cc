#include "ops/cli/output/mailing_print.h"

#include <gtest/gtest.h>

#include <sstream>

namespace holdfast::cli {
namespace {

admin::Mailing QuarterSentMailing() {
  admin::Mailing mailing;
  mailing.set_state("sending");
  mailing.mutable_counts()->set_accepted(4000);
  mailing.mutable_counts()->set_waiting(3000);
  mailing.mutable_counts()->set_delivered(998);
  mailing.mutable_counts()->set_bounced(2);
  mailing.mutable_counts()->set_complaints(1);
  return mailing;
}

TEST(MailingPrintTest, TheProgressLineHasRateAndRemainingTime) {
  admin::Mailing mailing = QuarterSentMailing();
  EXPECT_EQ(MailingProgressLine(mailing, 50),
            "[#####---------------]  25%  1,000 of 4,000  50/s  60 s left");
  EXPECT_TRUE(MailingProgressLine(mailing, 0.5).ends_with("  0.5/s  100 min left"));
  EXPECT_TRUE(MailingProgressLine(mailing, 0).ends_with("of 4,000"));
  mailing.set_state("paused");
  EXPECT_TRUE(MailingProgressLine(mailing, 50).ends_with("of 4,000  paused"));
}

TEST(MailingPrintTest, FeedbackIsCountedApartFromOutcomes) {
  EXPECT_EQ(MailingCountsText(QuarterSentMailing().counts()),
            "3,000 waiting, 998 delivered, 2 bounced; after delivery: 1 complaint");
}

TEST(MailingPrintTest, RemoteTextCannotControlTheTerminal) {
  admin::Mailing mailing = QuarterSentMailing();
  mailing.set_subject("a\x1B[2J");
  mailing.add_waiting_reasons("b\x1B[2J");
  mailing.add_receivers()->set_last_deferral("c\x1B[2J");
  mailing.add_failure_reasons()->set_example("d\x1B[2J");
  std::ostringstream out;
  PrintMailing(mailing, out);
  EXPECT_NE(out.str().find("d?[2J"), std::string::npos) << out.str();
  EXPECT_EQ(out.str().find('\x1B'), std::string::npos);
}

}  // namespace
}  // namespace holdfast::cli
