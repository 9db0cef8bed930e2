#include "smtp/milter/milter_core.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

namespace holdfast::smtp {
namespace {

using namespace std::string_literals;
using Answer = MilterVerdict::Kind;

std::string PacketOf(char type, std::string_view payload = "") {
  std::string bytes;
  AppendMilterPacket(type, payload, bytes);
  return bytes;
}

std::string OfferOf(uint32_t version, uint32_t actions, uint32_t options,
                    std::string_view lists = "") {
  std::string payload;
  for (const uint32_t number : {version, actions, options}) AppendMilterNumber(number, payload);
  return PacketOf('O', payload.append(lists));
}

MilterCore NegotiatedCore(const std::string& offer = OfferOf(6, 0x1FF, 0),
                          const MilterLimits& limits = {}) {
  MilterCore core(limits);
  EXPECT_EQ(core.TakeOutput(), OfferOf(6, 0x1FF, 0x1FFFFF));
  EXPECT_TRUE(core.Feed(offer).ok());
  EXPECT_TRUE(core.idle());
  return core;
}

// Feeds the answer byte by byte.
absl::Status AnswerAt(MilterCore& core, MilterStage stage, std::string_view answer) {
  absl::Status status = core.Send(stage, "", {});
  for (size_t i = 0; status.ok() && i < answer.size(); ++i) status = core.Feed(answer.substr(i, 1));
  return status;
}

TEST(MilterCoreTest, UnsupportedVersionsAreRefused) {
  for (const uint32_t version : {1, 7})
    EXPECT_FALSE(MilterCore({}).Feed(OfferOf(version, 0, 0)).ok());
  EXPECT_FALSE(MilterCore({}).Feed("220 smtp.example ESMTP\r\n").ok());
}

TEST(MilterCoreTest, Version2GetsNoDataEvent) {
  EXPECT_FALSE(NegotiatedCore(OfferOf(2, 0, 0)).Wants(MilterStage::kData));
}

TEST(MilterCoreTest, ADeclinedEventStillSendsItsMacros) {
  MilterCore core = NegotiatedCore(OfferOf(6, 0, 0x01));
  ASSERT_TRUE(core.Send(MilterStage::kConnect, "x", {{"j", "mx"}, {"client_port", "1"}}).ok());
  EXPECT_EQ(core.TakeOutput(), PacketOf('D', "Cj\0mx\0"s));
  EXPECT_FALSE(core.waiting());
}

TEST(MilterCoreTest, TheAuthTypeIsADefaultMacro) {
  MilterCore core = NegotiatedCore();
  ASSERT_TRUE(core.Send(MilterStage::kMail, "x", {{"auth_type", "PLAIN"}}).ok());
  EXPECT_EQ(core.TakeOutput(), PacketOf('D', "M{auth_type}\0PLAIN\0"s) + PacketOf('M', "x"));
}

TEST(MilterCoreTest, RequestedMacrosReplaceTheDefaultOnes) {
  MilterCore core = NegotiatedCore(OfferOf(6, 0x100, 0x1000, "\0\0\0\0{client_port} {none}\0"s));
  ASSERT_TRUE(core.Send(MilterStage::kConnect, "x", {{"j", "mx"}, {"client_port", "1"}}).ok());
  EXPECT_EQ(core.TakeOutput(), PacketOf('D', "C{client_port}\0001\0"s) + PacketOf('C', "x"));
  EXPECT_FALSE(core.waiting());
}

TEST(MilterCoreTest, AnIpv6ClientIsReportedWithItsFamilyAndPort) {
  EXPECT_EQ(MilterConnectPayload("a", *Endpoint::Parse("[2001:db8::1]:258")),
            "a\0006\1\0022001:db8::1\0"s);
}

TEST(MilterCoreTest, ALongHeaderFieldIsCutToWhatLibmilterAccepts) {
  const MilterCore core = NegotiatedCore();
  const std::string fits(kMilterChunkBytes - 3, 'a');
  const std::string too_long(kMilterChunkBytes + 1, 'a');
  std::string expected;
  AppendMilterString("X", expected);
  AppendMilterString(fits, expected);
  EXPECT_EQ(core.HeaderPayload("X", fits), expected);
  EXPECT_EQ(core.HeaderPayload("X", too_long), expected);
  EXPECT_EQ(core.HeaderPayload(too_long, too_long).size(), kMilterChunkBytes);
}

TEST(MilterCoreTest, ProgressIsNoVerdict) {
  MilterCore core = NegotiatedCore();
  ASSERT_TRUE(AnswerAt(core, MilterStage::kMail, PacketOf('p')).ok());
  EXPECT_TRUE(core.waiting());
  ASSERT_TRUE(core.Feed(PacketOf('d')).ok());
  EXPECT_EQ(core.verdict().kind, Answer::kDiscard);
}

TEST(MilterCoreTest, ASecondVerdictIsNotTakenForTheNextEvent) {
  MilterCore core = NegotiatedCore();
  ASSERT_TRUE(AnswerAt(core, MilterStage::kMail, PacketOf('c') + PacketOf('a')).ok());
  EXPECT_FALSE(core.idle());
  EXPECT_FALSE(core.Send(MilterStage::kRcpt, "", {}).ok());
}

TEST(MilterCoreTest, ARefusalKeepsTheFiltersWords) {
  EXPECT_EQ(ParseMilterReply("554-5.7.9 a%%\r\n554 5.7.9 b")->Format(),
            "554-5.7.9 a%\r\n554 5.7.9 b\r\n");
  EXPECT_EQ(ParseMilterReply("451 later")->Format(), "451 4.7.1 later\r\n");
  EXPECT_EQ(ParseMilterReply("550 4.2.0 no\rway")->Format(), "550 5.7.1 no?way\r\n");
  for (const char* text : {"", "250 2.0.0 Ok", "55", "5500", "550 no\r\n250 yes"}) {
    EXPECT_FALSE(ParseMilterReply(text).ok()) << text;
  }
}

TEST(MilterCoreTest, HeaderValuesAreFoldedWithCrlf) {
  MilterCore core = NegotiatedCore();
  const std::string answer =
      PacketOf('h', "X\0a\n b\r\n\nTo: c\n\n\0"s) + PacketOf('m', "\0\0\0\0Y\0\0"s) + PacketOf('c');
  ASSERT_TRUE(AnswerAt(core, MilterStage::kEndOfMessage, answer).ok());
  const std::vector<MilterChange> changes = core.TakeChanges();
  ASSERT_EQ(changes.size(), 2U);
  EXPECT_EQ(changes[0].value, " a\r\n b\r\n\tTo: c");
  EXPECT_EQ(changes[1].kind, MilterChange::Kind::kDeleteHeader);
  EXPECT_EQ(changes[1].index, 1U);
}

TEST(MilterCoreTest, ANewBodyHasOnlyCrlfLineEnds) {
  MilterCore core = NegotiatedCore();
  const std::string answer = PacketOf('b', "a\nb\r") + PacketOf('b', "\nc\r.\rd") + PacketOf('a');
  ASSERT_TRUE(AnswerAt(core, MilterStage::kEndOfMessage, answer).ok());
  EXPECT_EQ(core.TakeBody(), "a\r\nb\r\nc . d\r\n");
}

TEST(MilterCoreTest, ANewBodyMayBeEmptyOrLongerThanOtherPackets) {
  for (const std::string& body : {""s, "0123456789012345678\r\n"s}) {
    MilterCore core = NegotiatedCore(OfferOf(6, 0x02, 0), {.packet_bytes_max = 12});
    ASSERT_TRUE(
        AnswerAt(core, MilterStage::kEndOfMessage, PacketOf('b', body) + PacketOf('a')).ok());
    EXPECT_TRUE(core.body_replaced());
    EXPECT_EQ(core.TakeBody(), body);
  }
}

TEST(MilterCoreTest, InvalidAnswersAreFailures) {
  const std::string field = PacketOf('h', "X\0y\0"s);
  const std::vector<std::string> answers = {"\0\0\0\0"s,
                                            "\0\x10\0\0h"s,
                                            PacketOf('a', "x"),
                                            PacketOf('f'),
                                            PacketOf('h', "X\0"s),
                                            PacketOf('h', "\0y\0"s),
                                            PacketOf('h', "X:\0y\0"s),
                                            PacketOf('h', "X Y\0y\0"s),
                                            PacketOf('h', "X\0a\rb\0"s),
                                            PacketOf('i', "\0\0"s),
                                            PacketOf('b', "\0"s),
                                            PacketOf('b', "\n\n\n\n\n\n"),
                                            field + field + field};
  for (const std::string& answer : answers) {
    MilterCore core =
        NegotiatedCore(OfferOf(6, 0x1FF, 0), {.changes_max = 2, .body_bytes_max = 10});
    EXPECT_FALSE(AnswerAt(core, MilterStage::kEndOfMessage, answer).ok())
        << testing::PrintToString(answer);
  }
}

TEST(MilterCoreTest, ChangesMustComeAtTheEnd) {
  MilterCore early = NegotiatedCore();
  EXPECT_FALSE(AnswerAt(early, MilterStage::kHeader, PacketOf('h', "X\0y\0"s)).ok());
}

TEST(MilterCoreTest, OnlyANewBodyMustBeNegotiated) {
  MilterCore core = NegotiatedCore(OfferOf(6, 0, 0));
  ASSERT_TRUE(AnswerAt(core, MilterStage::kEndOfMessage, PacketOf('h', "X\0y\0"s)).ok());
  EXPECT_EQ(core.TakeChanges().size(), 1U);
  EXPECT_FALSE(core.Feed(PacketOf('b', "new")).ok());
}

TEST(MilterCoreTest, SkipAtTheEndOfTheMessageMeansContinue) {
  MilterCore core = NegotiatedCore();
  ASSERT_TRUE(AnswerAt(core, MilterStage::kEndOfMessage, PacketOf('s')).ok());
  EXPECT_TRUE(core.idle());
  EXPECT_EQ(core.verdict().kind, Answer::kContinue);
}

}  // namespace
}  // namespace holdfast::smtp
