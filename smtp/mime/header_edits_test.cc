#include "smtp/mime/header_edits.h"

#include <gtest/gtest.h>

#include <random>

#include "base/text.h"
#include "smtp/mime/from_addresses.h"
#include "smtp/mime/trace_header.h"

namespace holdfast::smtp {
namespace {

TEST(HeaderEditsTest, FromKeepsItsDisplayName) {
  const std::pair<const char*, const char*> fields[] = {
      {"a@old", "n@new"},
      {"<a@old>", "n@new"},
      {R"("Smith, \"A\" <x@y>" <a@old>)", R"("Smith, \"A\" <x@y>" <n@new>)"},
      {"=?utf-8?b?w6Q=?=\r\n\tB\r\n <a@old>", "=?utf-8?b?w6Q=?=\r\n\tB <n@new>"},
      {"root (Cron (daily) Daemon)", "n@new (Cron (daily) Daemon)"},
      {"Smith, Anna <a@old>", "\"Smith, Anna\" <n@new>"},
      {"a@old <a@old>", "\"a@old\" <n@new>"},
      {"A <a@old>, B <b@old>", "A <n@new>"},
      {"Printer 3", "Printer 3 <n@new>"},
      {"", "n@new"},
      {" Same  <N@New> ", " Same  <N@New> "}};
  for (const auto& [before, after] : fields) {
    EXPECT_EQ(EditHeader(format("from: {}\r\n\r\n", before), {"n@new", false}),
              format("from: {}\r\n\r\n", after));
  }
}

TEST(HeaderEditsTest, TheOldFromBecomesReplyToAndItsSignatureGoes) {
  EXPECT_EQ(EditHeader("DKIM-Signature: x\r\nFrom: A <a@old>\r\nSender: s@old\r\n", {"@new"}),
            "From: A <a@new>\r\nReply-To: A <a@old>\r\nSender: s@new\r\n");
  EXPECT_EQ(EditHeader("From: a@old\r\nreply-to: r@x\r\n", {"@new"}),
            "From: a@new\r\nreply-to: r@x\r\n");
  EXPECT_EQ(EditHeader("DKIM-Signature: x\r\nFrom: a@new\r\n", {"@new"}),
            "DKIM-Signature: x\r\nFrom: a@new\r\n");
}

TEST(HeaderEditsTest, OurOwnReceivedFieldsStaySoThatALoopEnds) {
  TraceFacts facts;
  facts.queue_id = "06HCTSBV3401RBWT";
  const std::string own = ReceivedField(facts);
  EXPECT_EQ(EditHeader("Received: by a\r\n\tid 1\r\n" + own + "X-In-A: 1\r\nX-I : 2\r\n",
                       {.removed = {"received", "x-in*"}, .added = {"X-In-B: 3"}}),
            "X-In-B: 3\r\n" + own + "X-I : 2\r\n");
}

TEST(HeaderEditsTest, AWidePatternSparesControlFields) {
  EXPECT_EQ(EditHeader("X-Holdfast-Stream: bulk\r\nX-A: 1\r\nX-SMTPAPI: {}\r\nX-PM-Tag: t\r\n",
                       {.removed = {"x-*", "x-pm-*"}}),
            "X-Holdfast-Stream: bulk\r\nX-SMTPAPI: {}\r\n");
}

TEST(HeaderEditsTest, AnyFromHasOnlyTheNewAddressAfterwards) {
  constexpr const char* kParts[] = {"a", "@", "<", ">", "\"", "\\",
                                    "(", ")", ",", ":", ";",  "\r\n x"};
  std::seed_seq seed{1};
  std::mt19937 random(seed);
  for (int i = 0; i < 20'000; ++i) {
    std::string value;
    for (auto count = random() % 10; count > 0; --count)
      value += kParts[random() % std::size(kParts)];
    const std::string edited = EditHeader(format("From: {}\r\nTo: t\r\n", value), {"n@new"});
    ASSERT_EQ(FromAddresses(edited), std::vector<std::string>{"n@new"}) << edited;
    ASSERT_TRUE(edited.ends_with("\r\nTo: t\r\n")) << edited;
  }
}

}  // namespace
}  // namespace holdfast::smtp
