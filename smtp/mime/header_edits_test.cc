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

// Maps the domain "lan" in all fields.
HeaderEdits EditsForLan(AddressRewrite to = {"rule", "@corp"}) {
  return {.rewrite_of =
              [rewrite = std::move(to)](const AddressField&, const Path& address) {
                return address.domain_key == "lan" ? &rewrite : nullptr;
              },
          .bare_name_domain = "host"};
}

TEST(HeaderEditsTest, ReplyToIsWellFormedOrAbsent) {
  const std::pair<const char*, const char*> fields[] = {
      {"p@lan <p@lan>", "\"p@lan\" <p@new>\r\nReply-To: \"p@lan\" <p@lan>"},
      {"Berg, Bo <b@lan>", "\"Berg, Bo\" <b@new>\r\nReply-To: \"Berg, Bo\" <b@lan>"},
      {"UPS: low <u@lan", "\"UPS: low\" <u@new>\r\nReply-To: \"UPS: low\" <u@lan>"},
      {"IT (EU <s@lan>", "\"IT (EU\" <s@new>\r\nReply-To: \"IT (EU\" <s@lan>"},
      {"A; B: C <s@lan>", "\"A; B: C\" <s@new>\r\nReply-To: \"A; B: C\" <s@lan>"},
      {"Bo (IT) <b@lan>", "Bo (IT) <b@new>\r\nReply-To: Bo (IT) <b@lan>"},
      {"A Inc. a@lan", "\"A Inc.\" <a@new>\r\nReply-To: \"A Inc.\" <a@lan>"},
      {"a@lan, b@lan", "b@new\r\nReply-To: a@lan, b@lan"},
      {"J. M\xfcller <m>", "\"J. M\xfcller\" <m@new>"},
      {"Scanner <scan@>", "Scanner <scan@new>"},
      {"\"(Cron Daemon)\" <backup>", "\"(Cron Daemon)\" <backup@new>"},
      {"Anacron <root>", "Anacron <root@new>"}};
  for (const auto& [before, after] : fields) {
    EXPECT_EQ(EditHeader(format("From: {}\r\n", before), {.from = "@new", .bare_name_domain = "h"}),
              format("From: {}\r\n", after));
  }
}

TEST(HeaderEditsTest, OnlyMatchingAddressesChange) {
  EXPECT_EQ(EditHeader("From:a@far\r\nto: G: \"a@lan\" <a@LAN>,\r\n\tb@far (b);, root\r\n"
                       "Cc: a@lan; b@far\r\nSubject: a@lan\r\n",
                       EditsForLan()),
            "From:a@far\r\nto: G: \"a@lan\" <a@corp>,\r\n\tb@far (b);, root@host\r\n"
            "Cc: a@corp,\r\n b@far\r\nSubject: a@lan\r\n");
  EXPECT_EQ(
      EditHeader("From: A <a@lan>\r\nTo: B <b@lan>\r\n", EditsForLan({"", "n@corp", "N", true})),
      "From: N <n@corp>\r\nReply-To: A <a@lan>\r\nTo: B <n@corp>\r\n");
}

TEST(HeaderEditsTest, TheRepairLeavesSignedAndUnreadableFieldsAlone) {
  const std::string kept =
      "DKIM-Signature: bh=cc; h = From :\r\n TO\r\nFrom: root\r\nTo: root\r\n"
      "Sender: Berg, Bo <b@far>\r\nReply-To: \"x@bank\"\r\nBcc: root, a@\r\nResent-To: Müller\r\n";
  EXPECT_EQ(EditHeader(kept + "Cc: root (Cron)\r\n", EditsForLan()),
            kept + "Cc: root@host (Cron)\r\n");
}

TEST(HeaderEditsTest, NoPartOfADisplayNameBecomesAnAddress) {
  for (const char* field : {"From: Shop :-( <s@x>", "To: Bo (IT <bo@x>", "To: root, a@x (oops, b@y",
                            "From: Shop <Berlin> <s@x>", "From: Berg, <bo@x>", "From: Berg, Bo",
                            "To: =?utf-8?Q?M,_Bo?= <m@x>", "Reply-To: \"\"",
                            "From: ceo@bank <root>", "From: root (ceo@bank)"}) {
    const std::string header = format("{}\r\n", field);
    EXPECT_EQ(EditHeader(header, EditsForLan()), header);
  }
  EXPECT_EQ(EditHeader("From: a@lan, b@lan\r\nTo: \"Berg\", Bo <b@lan>\r\n",
                       EditsForLan({"", "n@corp", std::nullopt, true})),
            "From: n@corp\r\nReply-To: a@lan, b@lan\r\nTo: \"Berg, Bo\" <n@corp>\r\n");
}

TEST(HeaderEditsTest, TheRepairCompletesOnlyAccountNames) {
  const HeaderEdits repair{.bare_name_domain = "host"};
  for (const char* value :
       {"Doe, John <john@far>", "ACME, Inc. <info@far>", "doe, john <j@far>", "Doe, <j@far>",
        "Doe, John, Jr <j@far>", "Doe (IT), \"John\" <j@far>", "Doe, John j@far", "Doe, John",
        "a@far, Doe, John <j@far>; Roe, Jane <r@far>", "Sales, EU: a@far;", "%recipient%",
        "<%recipient%>", "%recipient.email%", "{{email}}", "-email-", "*|EMAIL|*", "$to", "Inc."}) {
    const std::string header = format("To: {0}\r\nCc: {0}\r\n", value);
    EXPECT_EQ(EditHeader(header, repair), header);
  }
  const std::pair<const char*, const char*> accounts[] = {
      {"root", "root@host"},
      {"MAILER-DAEMON", "MAILER-DAEMON@host"},
      {"_apt, www-data, j.doe+cron, a@far", "_apt@host, www-data@host, j.doe+cron@host, a@far"},
      {"Bo <bo@far>, root (Cron)", "Bo <bo@far>, root@host (Cron)"},
      {"Admin <root>, Bo <bo@far>", "Admin <root@host>, Bo <bo@far>"},
      {"IT: root;, Bo <bo@far>", "IT: root@host;, Bo <bo@far>"}};
  for (const auto& [before, after] : accounts)
    EXPECT_EQ(EditHeader(format("To: {}\r\n", before), repair), format("To: {}\r\n", after));
}

TEST(HeaderEditsTest, ARuleInventsNoAddressEither) {
  const std::pair<const char*, const char*> fields[] = {
      {"Doe, John <j@lan>", "\"Doe, John\" <j@corp>"},
      {"Doe, John, Jr <j@lan>", "\"Doe, John, Jr\" <j@corp>"},
      {"%recipient%, a@lan", "%recipient%, a@corp"},
      {"root, Bo <b@lan>", "root@host, Bo <b@corp>"}};
  for (const auto& [before, after] : fields)
    EXPECT_EQ(EditHeader(format("To: {}\r\n", before), EditsForLan()), format("To: {}\r\n", after));
}

TEST(HeaderEditsTest, OnlyASignatureThatCoversAChangeIsRemoved) {
  const std::string narrow = "DKIM-Signature: h=from\r\n";
  const std::string both = narrow + "DKIM-Signature: h=from:to:cc:x-a\r\n";
  EXPECT_EQ(EditHeader(both + "X-A: 1\r\n", {.removed = {"x-a"}}), narrow);
  EXPECT_EQ(EditHeader(both, {.removed = {"x-a"}}), both);
  EXPECT_EQ(EditHeader(both, {.added = {"X-A: 1"}}), "X-A: 1\r\n" + narrow);
  EXPECT_EQ(EditHeader(both + "To: a@lan\r\nCc: b\r\n", EditsForLan()),
            narrow + "To: a@corp\r\nCc: b@host\r\n");
}

TEST(HeaderEditsTest, ALineThatGrowsTooLongIsFolded) {
  std::string field = "To: a";
  while (field.size() < 900) field += ",a";
  EXPECT_LE(EditHeader(field + "\r\n", EditsForLan()).find('\r'), 998U);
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

TEST(HeaderEditsTest, AnyFieldIsWellFormedAfterwardsAndFromHasOnlyTheNewAddress) {
  constexpr const char* kParts[] = {"a", "@", "<", ">", "\"", "\\",    "(",       ")",
                                    ",", ":", ";", ".", " ",  "a@lan", "<a@lan>", "\r\n x"};
  std::seed_seq seed{1};
  std::mt19937 random(seed);
  for (int i = 0; i < 20'000; ++i) {
    std::string value;
    for (auto count = random() % 10; count > 0; --count)
      value += kParts[random() % std::size(kParts)];
    const std::string edited = EditHeader(format("From: {}\r\nTo: t\r\n", value), {"n@new"});
    ASSERT_EQ(FromAddresses(edited), std::vector<std::string>{"n@new"}) << edited;
    ASSERT_TRUE(edited.ends_with("\r\nTo: t\r\n")) << edited;
    const std::string cc = format("Cc: {}\r\n", value);
    const std::string mapped = EditHeader(cc, EditsForLan());
    const std::string written = mapped == cc ? edited : edited + mapped;
    for (std::string_view rest = written; const auto field = TakeField(rest);)
      ASSERT_TRUE(ReadAddressList(field->text).is_well_formed) << value << " became " << written;
  }
}

}  // namespace
}  // namespace holdfast::smtp
