#include "smtp/protocol/reply_meaning.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "base/text.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

ReplyCause CauseOf(std::string_view line) { return ClassifyReply(RecordedReply(line)).cause; }

// "cause scope", with "?" unless that is certain.
std::string Classified(std::string_view line, ReplyStage stage = ReplyStage::kRcpt,
                       ReplyRules rules = {}) {
  ReplyFacts reply = RecordedReply(line, "MX.big.example [192.0.2.1]:25");
  reply.stage = stage;
  const ReplyMeaning meaning = ClassifyReply(reply, rules);
  return format("{} {}{}", ToString(meaning.cause), ToString(meaning.scope),
                meaning.certain ? "" : "?");
}

TEST(ReplyMeaningTest, ARefusalNamesTheSettingThatItIsAbout) {
  using enum RefusedSetting;
  const std::pair<std::string_view, RefusedSetting> cases[] = {
      {"550 HELO is not a FQDN", kEhloName},
      {"550 Bad HELO - Host impersonating domain name", kEhloName},
      {"554 5.7.1 Helo command rejected: Access denied", kEhloName},
      {"550 5.7.1 TLS connection required", kTls},
      {"550 5.7.1 Unencrypted connections are not accepted", kTls},
      {"530 5.7.0 Must issue a STARTTLS command first", kTls},
      {"550 Header DKIM-Signature must not appear more than once", kSigning},
      {"550 5.7.1 Multiple DKIM headers are not allowed", kSigning},
      {"550 5.7.1 Client was not authenticated", kLogin},
      {"550 5.7.1 Please authenticate first", kLogin},
      {"550 User unknown (HELO relay.test)", kNone},
      {"550 5.7.20 Multiple DKIM records found", kNone},
      {"550 Mailbox only exists on ssl0.example", kNone},
      {"550 5.7.23 SPF check of the HELO name fails", kNone},
      {"550 5.7.133 Sender not authenticated for group", kNone},
  };
  for (const auto& [line, setting] : cases) {
    ReplyFacts reply = RecordedReply(line);
    reply.stage = ReplyStage::kRcpt;
    const ReplyExplanation* const known = ClassifyReply(reply).explanation;
    EXPECT_EQ(known == nullptr ? kNone : known->setting, setting) << line;
  }
}

TEST(ReplyMeaningTest, AMissingSenderIsNoMissingRecipient) {
  for (const char* line :
       {"550 5.1.0 <a@b.test> sender: no such user", "550 5.7.1 From: address not found",
        "550 Unknown user in From header", "550 5.7.1 Account not found for this API key"}) {
    EXPECT_NE(Classified(line), "unknown_recipient mailbox") << line;
  }
}

TEST(ReplyMeaningTest, AStatementOutranksTheStatusButAWordDoesNot) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"552 5.1.1 This user is over the allowed quota", "mailbox_full mailbox"},
      {"550 5.1.1 Unknown sender", "sender sender"},
      {"550 The sender's address does not exist", "sender sender"},
      {"550 5.1.2 Relay not allowed.", "relaying domain"},
      {"550 5.4.1 [a@b.example]: Relay Access Denied", "relaying domain"},
      {"550 5.1.1 We do not relay", "relaying domain"},
      {"550 5.1.1 User unknown in relay recipient table", "unknown_recipient mailbox"},
      {"550 User unknown; returning to sender", "unknown_recipient mailbox"},
      {"554 5.7.1 Refused: Invalid-Recipient", "unknown_recipient mailbox"},
      {"550 <a@b.example> does not exist", "unknown_recipient mailbox"},
      {"550 nobody of that name (#5.1.1)", "unknown_recipient mailbox"},
      {"550 #5.1.0 Address rejected.", "unknown_recipient mailbox"},
      {"550 5.1.0 No", "other message?"},
      {"550 mailbox unavailable / by local policy", "policy message?"},
      {"550 Too many invalid recipients", "rate host"},
      {"550 5.2.1 Mailbox temporarily disabled", "mailbox_disabled mailbox"},
      {"550 5.2.1 This mailbox has been blocked due to inactivity", "mailbox_disabled mailbox"},
      {"550 Requested action not taken: mailbox unavailable / Reject due to policy restrictions. / "
       "For explanation visit https://postmaster.mail.com/en/case",
       "policy message?"},
      {"552 refused", "mailbox_full mailbox?"},
      {"550 5.7.513 Client host [192.0.2.1] blocked by b.example", "source_address domain"},
      {"554 5.7.1 A URL in it is blacklisted", "content message"},
      {"421 [IPTS04] deferred", "rate host"},
      {"451 4.7.550 Access denied", "rate host"},
      {"451 4.7.5 TLS failed", "policy message?"},
  };
  for (const auto& [line, expected] : cases) EXPECT_EQ(Classified(line), expected) << line;
}

TEST(ReplyMeaningTest, TheCodesOfAQuotedReplyDecide) {
  EXPECT_EQ(Classified("5.1.0 - Unknown address error 554-'5.7.1 No'"), "policy message?");
  EXPECT_EQ(Classified("5.1.0 - Unknown address error 550-'5.1.1 No'"),
            "unknown_recipient mailbox");
  EXPECT_EQ(Classified("550 5.1.1 host said: 554 No"), "other message?");
  EXPECT_EQ(Classified("550 5.1.1 host said: 450 User unknown"), "unknown_recipient mailbox?");
  EXPECT_EQ(Classified("550 Sender verify: host said: 550 5.1.1 User unknown"), "sender sender");
}

TEST(ReplyMeaningTest, TheStageLimitsWhomAReplyConcerns) {
  EXPECT_EQ(Classified("550 5.1.1 User unknown", ReplyStage::kConnect), "other host?");
  EXPECT_EQ(Classified("550 5.1.1 User unknown", ReplyStage::kMail), "sender sender?");
  EXPECT_EQ(Classified("550 User unknown", ReplyStage::kContent), "unknown_recipient mailbox?");
  EXPECT_EQ(Classified("550 Nein", ReplyStage::kMail), "other message?");
  EXPECT_EQ(Classified("451 4.3.0 Lookup failure"), "server mailbox?");
}

TEST(ReplyMeaningTest, ARuleSetsTheCauseWithinTheSameLimits) {
  const ReplyRule rules[] = {{".other.example", "nein", {}, ReplyCause::kSize},
                             {"mx.big.example", "nein danke", {}, ReplyCause::kNoSuchRecipient}};
  EXPECT_EQ(Classified("550 5.7.1 Nein / 5.7.1 danke", ReplyStage::kRcpt, rules),
            "unknown_recipient mailbox");
  EXPECT_EQ(Classified("450 Nein danke", ReplyStage::kRcpt, rules), "unknown_recipient mailbox?");
  EXPECT_EQ(Classified("550 Nein danke", ReplyStage::kMail, rules), "sender sender?");
}

TEST(ReplyMeaningTest, RepliesOfProvidersHaveTheirCause) {
  using enum ReplyCause;
  const std::pair<ReplyCause, std::string_view> cases[] = {
      {kSpf, "550 5.7.27 This mail has been blocked because SPF does not pass. x - gsmtp"},
      {kSender, "550 5.7.27 <a@b.example>: Sender address has null MX"},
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
      {kSender, "553 5.1.8 <a@b.example>... Domain of sender address a@b.example does not exist"},
      {kSender, "550 5.1.1 <a@b.example>: Sender address rejected: User unknown"},
      {kNoSuchRecipient, "5.4.4 Name service error for name=b.example type=A: Host not found"},
      {kUnknown, "5.4.4 Name service error for name=b.example: Malformed name server reply"},
      {kRecipientBusy, "550 Mailbox unavailable or access denied"},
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
  EXPECT_EQ(ClassifyReply(reply).cause, ReplyCause::kSession);
  reply.stage = ReplyStage::kContent;
  EXPECT_EQ(ClassifyReply(reply).cause, ReplyCause::kPolicy);
  reply = {550, {5, 7, 64}, "Relay Access Denied"};
  EXPECT_EQ(ClassifyReply(reply).wait, absl::ZeroDuration());
  reply.configured = true;
  reply.host = "shop.mail.protection.outlook.com";
  EXPECT_EQ(ClassifyReply(reply).wait, absl::Minutes(30));
}

TEST(ReplyMeaningTest, FaultsOfOtherUsersAndAddressesDoNotCountAgainstTheRecipient) {
  for (const std::string_view line :
       {"550 5.1.1 undeliverable address: mail for b.example loops back to myself",
        "550 5.1.1 unverified address: connect to x: Connection refused",
        "550 mailbox unavailable or not local", "550 5.1.1 Invalid address in Reply-To header",
        "550 5.7.1 Invalid username or password", "550 5.7.1 Authenticated user not found",
        "550 5.7.1 MAIL FROM: user unknown", "550 5.1.2 No such domain"}) {
    EXPECT_NE(Classified(line), "unknown_recipient mailbox") << line;
  }
}

TEST(ReplyMeaningTest, RefusalsOfTheRelayAreToldFromThoseOfOneMessage) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"550 5.7.51 TenantInboundAttribution", "relaying domain"},
      {"550 No such domain at this location", "relaying domain"},
      {"550 not local host b.example, not a gateway", "relaying domain"},
      {"550 5.7.1 Authentication required", "session host"},
      {"550 Access denied - Invalid HELO name", "source_address source_address"},
      {"550 5.7.1 Spam score 15.2: RCVD_IN_BL_SPAMCOP_NET,RDNS_NONE", "content message"},
      {"554 Sender domain a.example blocked using dbl.spamhaus.org", "sender_domain sender"},
      {"554 5.6.0 Message contains bare LF, cannot relay", "content message"},
  };
  for (const auto& [line, wanted] : cases) EXPECT_EQ(Classified(line), wanted) << line;
}

TEST(ReplyMeaningTest, EveryRowIsWellFormed) {
  for (const ReplyRow& row : ReplyTable()) {
    SCOPED_TRACE(std::string(row.status) + " " + std::string(row.words));
    EXPECT_EQ(row.words, ToLowerAscii(row.words));
    EXPECT_FALSE(row.code.empty() && row.status.empty() && row.words.empty());
    EXPECT_EQ(row.smarthost.empty(), row.wait_minutes == 0);
    // An empty alternative would match every reply.
    for (const std::string_view condition : {row.code, row.status, row.words}) {
      EXPECT_FALSE(condition.starts_with('|') || condition.ends_with('|') ||
                   condition.find("||") != std::string_view::npos);
    }
  }
}

TEST(ReplyMeaningTest, OnlyAStatementAboutTheRecipientIsCertain) {
  for (const char* code : {"550", "550 5.1.1", "550 5.7.1"}) {
    for (const char* predicate : {"not found", "does not exist", "could not be found", "unknown"}) {
      const auto of = [&](const char* subject) {
        return Classified(format("{} {} {}", code, subject, predicate));
      };
      for (const char* subject : {"Address", "The recipient's e-mail address", "Sorry, this user",
                                  "Destination mailbox", "mx.b.example Account <a@b.example>"}) {
        EXPECT_EQ(of(subject), "unknown_recipient mailbox") << subject << " " << predicate;
      }
      for (const char* subject :
           {"Return address", "The sending account", "Your address", "HELO address"}) {
        EXPECT_EQ(of(subject), "sender sender") << subject << " " << predicate;
      }
      for (const char* subject :
           {"Billing account", "Forwarding e-mail address", "User database", "Address book",
            "SASL user", "Author's mailbox", "Mailbox server", "User's key", "Host address"}) {
        EXPECT_NE(of(subject), "unknown_recipient mailbox") << subject << " " << predicate;
      }
    }
  }
}

TEST(ReplyMeaningTest, OnlySomeRefusalsOfContentCallItSpam) {
  for (const char* line : {"554 5.7.1 Spam message rejected", "554 5.6.0 Reject, id=7 - spam",
                           "550 Virus found", "550 5.7.1 A URL is listed"}) {
    EXPECT_TRUE(ClassifyReply(RecordedReply(line)).calls_spam) << line;
  }
  for (const char* line :
       {"552 5.3.4 Message too big", "552 5.7.0 message content rejected",
        "552 5.7.0 Attachment type not allowed", "554 5.6.0 Malformed mail for <spam@a.example>",
        "554 5.7.1 Client host blocked using zen.spamhaus.org"}) {
    EXPECT_FALSE(ClassifyReply(RecordedReply(line)).calls_spam) << line;
  }
  const ReplyRule rules[] = {{"", "werbung", {}, ReplyCause::kContent}};
  EXPECT_TRUE(ClassifyReply(RecordedReply("550 Werbung"), rules).calls_spam);
}

TEST(ReplyMeaningTest, AStatusIsCertainWithWordsThatAgreeOrWithNone) {
  for (const char* line :
       {"550 5.1.1", "550 5.1.1 <a@b.example>: Recipient address rejected",
        "550 5.1.1 https://b.example/help x7si2 - gsmtp", "550 5.1.1 Benutzer unbekannt",
        "550 5.1.1 Unknown user jane", "550 There is no user by that name",
        "550 Requested action not taken: mailbox unavailable (S2017062302)",
        "550 5.1.1 The email account that you tried to reach does not exist. Please check it"}) {
    EXPECT_EQ(Classified(line), "unknown_recipient mailbox") << line;
  }
}

TEST(ReplyMeaningTest, OtherWordsLeaveAPermanentRefusalOfOneRecipientDoubtful) {
  for (const char* line :
       {"550 5.1.1 Directory lookup failed", "550 5.1.1 Insufficient storage for this recipient",
        "550 5.1.1 Postfach voll", "550 5.1.1 192.0.2.1 listed in bl.example",
        "550 Mailbox unavailable: server is in maintenance", "550 5.1.1 No such file or directory",
        "550 5.1.1 ???? ??????", "550 5.1.1 Server error", "550 User not found: LDAP is down",
        "550 Address not found in the list of subscribers"}) {
    ReplyFacts reply = RecordedReply(line);
    EXPECT_TRUE(ClassifyReply(reply).doubtful && !ClassifyReply(reply).certain) << line;
    EXPECT_FALSE(ClassifyReply({450, reply.enhanced, reply.text}).doubtful) << line;
    EXPECT_FALSE(ClassifyReply({550, reply.enhanced, reply.text, ReplyStage::kMail}).doubtful);
    reply.shared = true;
    EXPECT_FALSE(ClassifyReply(reply).doubtful) << line;
  }
}

}  // namespace
}  // namespace holdfast::smtp
