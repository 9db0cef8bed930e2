#include "node/backup_mx/verify/probe_result.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "smtp/client/client_core.h"

namespace holdfast::node {
namespace {

// Plays a primary that gives these replies after EHLO, and then closes the connection.
RcptProbeResult ResultOfReplies(const std::vector<std::string>& replies) {
  smtp::ClientCoreOptions options;
  options.ehlo_name = "relay.example";
  smtp::ClientCore core(options);
  const auto say = [&core](const std::string& text) {
    smtp::ReplyParser parser;
    parser.Feed(format("{}\r\n", text));
    return core.OnReply(parser.Take());
  };
  core.Begin();
  say("220 primary");
  say("250 primary");
  smtp::Transaction transaction;
  transaction.recipients.push_back({"ann@one.test", std::nullopt, std::nullopt});
  smtp::ClientStep step = core.StartVerification(transaction);
  for (const std::string& reply : replies) step = say(reply);
  if (step.next != smtp::ClientStep::Next::kDone) core.OnLost("closed");
  return JudgeProbe(core.TakeResult().recipients, "");
}

AddressResult::Kind KindOfRcptReply(const std::string& reply) {
  const RcptProbeResult result = ResultOfReplies({"250 ok", reply});
  EXPECT_EQ(result.kind, RcptProbeResult::Kind::kAnswered) << reply;
  return result.addresses.at(0).kind;
}

TEST(ProbeResultTest, RecognizesUnknownUsersOfCommonServers) {
  EXPECT_EQ(KindOfRcptReply("250 2.1.5 Ok"), AddressResult::Kind::kAccepted);
  for (const char* const reply :
       {"550 5.1.1 <ann@one.test>: Recipient address rejected: User unknown in local table",
        "550 Unrouteable address", "550 Unknown user",
        "550 5.1.1 <ann@one.test> User doesn't exist: ann@one.test",
        "550 5.4.1 Recipient address rejected: Access denied."}) {
    EXPECT_EQ(KindOfRcptReply(reply), AddressResult::Kind::kNoSuchAddress) << reply;
  }
}

TEST(ProbeResultTest, OtherRefusalsSayNothingAboutTheAddress) {
  for (const char* const reply :
       {"550 5.1.0 <pm@relay.example>: Sender address rejected: User unknown in local table",
        "550-Verification failed for <pm@relay.example>\r\n550-Unrouteable address\r\n"
        "550 Sender verify failed",
        "554 5.7.1 <ann@one.test>: Relay access denied", "550 relay not permitted",
        "554 5.7.1 Service unavailable; Client host [192.0.2.1] blocked using list.example",
        "552 5.2.2 Mailbox full", "530 5.7.0 Must issue a STARTTLS command first",
        "450 4.1.1 <ann@one.test>: Recipient address rejected: User unknown",
        "450 4.2.0 Greylisted"}) {
    const AddressResult::Kind kind = KindOfRcptReply(reply);
    EXPECT_NE(kind, AddressResult::Kind::kNoSuchAddress) << reply;
    EXPECT_NE(kind, AddressResult::Kind::kAccepted) << reply;
  }
  EXPECT_EQ(ResultOfReplies({"550 5.1.1 User unknown"}).addresses.at(0).kind,
            AddressResult::Kind::kUndecided);
}

TEST(ProbeResultTest, APrimaryThatCanTakeNoMailIsAway) {
  EXPECT_EQ(JudgeProbe({}, "connection refused").reason, "connection refused");
  for (const std::vector<std::string>& replies :
       std::vector<std::vector<std::string>>{{},
                                             {"250 ok"},
                                             {"452 4.3.1 Insufficient system storage"},
                                             {"250 ok", "451 4.3.0 Temporary lookup failure"},
                                             {"250 ok", "421 shutting down"}}) {
    EXPECT_EQ(ResultOfReplies(replies).kind, RcptProbeResult::Kind::kAway) << replies.size();
  }
}

}  // namespace
}  // namespace holdfast::node
