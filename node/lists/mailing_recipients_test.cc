#include "node/lists/mailing_recipients.h"

#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::lists {
namespace {

admin::ParseListRequest ListRequest(const std::string& bytes, const std::string& text = "") {
  admin::ParseListRequest request;
  request.set_list(bytes);
  request.mutable_content()->set_text(text);
  return request;
}

// The recipients with their variables, and then the problems.
std::string ParsedText(const admin::ParseListRequest& request) {
  const admin::ParseListResponse list = ReadMailingRecipients(request);
  std::string text = list.refused() ? "refused " : "";
  for (const auto& batch : list.batches()) {
    for (const auto& one : batch.recipients())
      text += format("{}{} ", one.address(), one.variables());
  }
  for (const auto& problem : list.problems())
    text += format("{}: {}", problem.line(), problem.text());
  return text;
}

// A mailing's idempotency key is a hash of these. After a change, a command that is repeated across
// the upgrade sends its list again, unless `mailing send` still computes the earlier key too.
TEST(MailingRecipientsTest, ReleasedReadingsDoNotChange) {
  const admin::ParseListRequest request = ListRequest(
      "email,Code,status\nA <mailto:a@x.test>,1,\nA@X.test,2,\nb@x.test,3,unsubscribed\n",
      "{{code}}");
  EXPECT_EQ(ParsedText(request), R"(a@x.test{"code":"1"} )");
  std::string as_written;
  VisitRecipientsAsWritten(request, [&](const admin::MailingRecipient& one) {
    as_written += format("{}{} ", one.address(), one.variables());
  });
  EXPECT_EQ(as_written, R"(a@x.test{"code":"1"} b@x.test{"code":"3"} )");
}

// The first five are from Ghost, Substack, Shopify, Mailchimp and listmonk.
TEST(MailingRecipientsTest, RowsThatAnExportMarksAsUnsubscribedAreSkippedAndNoted) {
  for (const char* const file : {
           "id,email,subscribed_to_emails,complimentary_plan\n1,a@x.test,true,false\n2,b@x.test,"
           "false,false\n",
           "email,active_subscription,email_disabled\na@x.test,false,false\nb@x.test,true,"
           "true\n",
           "Email,Accepts Email Marketing,Accepts SMS "
           "Marketing\na@x.test,yes,no\nb@x.test,no,yes\n",
           "Email Address,UNSUB_TIME\na@x.test,\nb@x.test,2026-03-04 05:06:07\n",
           "email,attributes,status\na@x.test,{},enabled\nb@x.test,{},blocklisted\n",
           "email;subscribed\na@x.test;WAHR\nb@x.test;FALSCH\n",
           "email,unsubscribed_at\na@x.test,0000-00-00\nb@x.test,2026-03-04\n",
       }) {
    admin::ParseListRequest request = ListRequest(file);
    EXPECT_EQ(ParsedText(request), "a@x.test ") << file;
    const admin::ParseListResponse list = ReadMailingRecipients(request);
    ASSERT_EQ(list.notes_size(), 1) << file;
    EXPECT_TRUE(list.notes(0).ends_with("1, from line 3; --include-unsubscribed sends to them"));
    request.set_include_unsubscribed(true);
    EXPECT_EQ(ParsedText(request), "a@x.test b@x.test ") << file;
  }
}

TEST(MailingRecipientsTest, OneUnsubscribedRowCountsForTheAddress) {
  EXPECT_EQ(ParsedText(ListRequest(
                "email,subscribed\na@x.test,1\nA@x.test,0\nb@x.test,0\nb@x.test,1\nc@x.test,\n")),
            "c@x.test ");
  EXPECT_TRUE(
      ParsedText(ListRequest("email,subscribed\na@x.test\n")).starts_with("2: the row ends"));
}

TEST(MailingRecipientsTest, AStatusThatMayMeanSomethingElseIsOnlyNoted) {
  const auto list = ReadMailingRecipients(ListRequest("email,status\na@x.test,Pending\n"));
  EXPECT_EQ(list.valid(), 1u);
  EXPECT_EQ(list.notes_size(), 1);
}

TEST(MailingRecipientsTest, OnlyColumnsInUseMustBeCompleteAndUnique) {
  const std::string file = "email,\"First\nname\",Phone,Phone,City\na@x.test,Ann\n";
  EXPECT_EQ(ParsedText(ListRequest(file, "{{first_name}}, our City Phone")),
            R"(a@x.test{"first_name":"Ann"} )");
  EXPECT_EQ(ParsedText(ListRequest(file, "{{~#if @root.[City] ~}}x{{/if}}")),
            "3: the row ends before column `City`, which the template uses");
  EXPECT_EQ(ParsedText(ListRequest(file, "{{ phone }}")),
            "refused 1: two columns are named `Phone`; rename one");
  EXPECT_TRUE(ParsedText(ListRequest("email,name\na@x.test,Berg, Bo\nb@x.test,B\n"))
                  .starts_with("b@x.test 2: the row has 3 cells"));
}

TEST(MailingRecipientsTest, WhatWasAssumedOrRepairedIsNoted) {
  const auto list =
      ReadMailingRecipients(ListRequest("Title\nwho,x\n\u200Ba@x.test\na@x.test,1\n"));
  EXPECT_EQ(list.duplicates(), 1u);
  EXPECT_EQ(std::vector(list.notes().begin(), list.notes().end()),
            (std::vector<std::string>{
                "the addresses were found in column `who`; --column selects another",
                "lines above the header were skipped: 1, from line 1",
                "invisible characters were removed from entries: 1, from line 3",
                "rows that lack their last cells were accepted: 1, from line 3"}));
}

TEST(MailingRecipientsTest, TheResultIsDividedAndBounded) {
  std::string file;
  for (int i = 0; i < 600; ++i) file += format("u{}@d{}.test\n", i, i % 2);
  const admin::ParseListResponse list = ReadMailingRecipients(ListRequest(file));
  ASSERT_EQ(list.batches_size(), 3);
  EXPECT_EQ(list.batches(2).lines(0), 501u);
  EXPECT_EQ(list.largest_domain(), 300u);
  EXPECT_TRUE(ReadMailingRecipients(ListRequest(file), 1000).refused());
}

}  // namespace
}  // namespace holdfast::lists
