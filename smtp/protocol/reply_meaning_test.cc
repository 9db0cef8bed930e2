#include "smtp/protocol/reply_meaning.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

ReplyCause CauseOf(std::string_view line) { return LookUpStoredReply(line).cause; }

TEST(ReplyMeaningTest, RepliesOfProvidersHaveTheirCause) {
  using enum ReplyCause;
  const std::pair<ReplyCause, std::string_view> cases[] = {
      {kSpf, "550 5.7.27 This mail has been blocked because SPF does not pass. x - gsmtp"},
      {kPolicy, "550 5.7.27 <a@b.example>: Sender address has null MX"},
      {kSenderDomain, "550 5.7.30 This mail has been blocked because DKIM does not pass."},
      {kSenderDomain, "550 5.7.32 The From: header isn't aligned. x - gsmtp"},
      {kSenderDomain, "550 5.7.40 The sending domain has no DMARC record. x - gsmtp"},
      {kClientAddress, "421 4.7.23 The IP address has no PTR record. x - gsmtp"},
      {kSenderDomain, "550 5.7.1 The very low reputation of the sending / 5.7.1 domain. - gsmtp"},
      {kClientAddress, "550 5.7.1 The very low reputation of the sending IP / 5.7.1 address."},
      {kRecipientBusy, "550 5.2.1 The user you are trying to contact is receiving mail at a rate"},
      {kClientAddress,
       "553 5.7.2 [TSS09] All messages from 192.0.2.1 will be permanently deferred"},
      {kRate, "421 4.7.0 [TSS04] Messages from 192.0.2.1 temporarily deferred"},
      {kSenderDomain, "554 5.7.9 Message not accepted for policy reasons."},
      {kPolicy, "554 5.7.9 Header error"},
      {kClientAddress, "550 5.7.511 Access denied, banned sender[192.0.2.1]."},
      {kRate, "554 5.2.2 mailbox full; STOREDRV.Submission.Exception:QuotaExceededException.Mapi"},
      {kMailboxFull, "554 5.2.2 mailbox full; STOREDRV.Deliver.Exception:QuotaExceededException"},
      {kRate, "432 4.3.2 Concurrent connections limit exceeded."},
      {kRecipientBusy, "432 4.3.2 STOREDRV.Deliver; recipient thread limit exceeded"},
      {kNoSuchRecipient, "550 5.4.1 Recipient address rejected: Access denied."},
      {kRate, "550 5.1.1 <a@b.example> - 192.0.2.1 has sent to too many recipients this hour."},
      {kPolicy, "553 5.1.8 <a@b.example>... Domain of sender address a@b.example does not exist"},
      {kPolicy, "550 5.1.1 <a@b.example>: Sender address rejected: User unknown"},
      {kNoSuchRecipient, "5.4.4 Name service error for name=b.example type=A: Host not found"},
      {kUnknown, "5.4.4 Name service error for name=b.example: Malformed name server reply"},
      {kServer, "451 4.3.0 try again later"},
      {kUnknown, "550 no"},
      {kUnknown, ""},
  };
  for (const auto& [cause, line] : cases) EXPECT_EQ(CauseOf(line), cause) << line;
}

TEST(ReplyMeaningTest, EchoedAddressesAreNotMatched) {
  for (const std::string address :
       {"<gone@fullthrottle.example>:", "<throttle@b.example>...", "greylist@b.example",
        "<\"rate limit\"@b.example>", "[a@spamhaus.example]:", "<blacklist.example[192.0.2.1]>"}) {
    EXPECT_EQ(CauseOf("550 " + address + " rejected"), ReplyCause::kUnknown) << address;
  }
  EXPECT_EQ(CauseOf("550 not for fullthrottle.example"), ReplyCause::kUnknown);
  EXPECT_EQ(CauseOf("550 5.1.2 throttle.example: no such domain"), ReplyCause::kNoSuchRecipient);
  EXPECT_EQ(CauseOf("550 <a@b.example>: throttled"), ReplyCause::kRate);
  EXPECT_EQ(CauseOf("550 see <https://spamhaus.org/>"), ReplyCause::kClientAddress);
  EXPECT_EQ(CauseOf("550 1 < 2, throttled"), ReplyCause::kRate);
}

TEST(ReplyMeaningTest, TheStageAndTheSmarthostCount) {
  ReplyFacts reply{554, {5, 7, 9}, "no", ReplyStage::kAuth};
  EXPECT_EQ(LookUpReply(reply).cause, ReplyCause::kSession);
  reply.stage = ReplyStage::kAfterContent;
  EXPECT_EQ(LookUpReply(reply).cause, ReplyCause::kPolicy);
  reply = {550, {5, 7, 64}, "Relay Access Denied"};
  EXPECT_EQ(LookUpReply(reply).wait_minutes, 0);
  reply.smarthost = "shop.mail.protection.outlook.com";
  EXPECT_EQ(LookUpReply(reply).wait_minutes, 30);
}

TEST(ReplyMeaningTest, EveryRowIsWellFormed) {
  for (const ReplyMeaning& row : ReplyTable()) {
    SCOPED_TRACE(std::string(row.status) + " " + std::string(row.words));
    EXPECT_EQ(row.words, ToLowerAscii(row.words));
    EXPECT_FALSE(row.code.empty() && row.status.empty() && row.words.empty());
    EXPECT_EQ(row.smarthost.empty(), row.wait_minutes == 0);
    // An empty alternative would match every reply.
    for (const std::string_view condition : {row.code, row.status, row.words}) {
      EXPECT_FALSE(condition.starts_with('|') || condition.ends_with('|') ||
                   ContainsPattern(condition, "||"));
    }
  }
}

}  // namespace
}  // namespace holdfast::smtp
