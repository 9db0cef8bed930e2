#include "node/runtime/history/search_terms.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

namespace holdfast::node {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

std::string Read(TermKind kind, std::string_view text) {
  const absl::StatusOr<Term> term = ReadTerm(kind, text);
  return term.ok() ? term->text : std::string(Message(term.status()));
}

TEST(SearchTermsTest, WhatPeoplePasteFindsWhatTheMessageHas) {
  EXPECT_EQ(Read(TermKind::kTo, " Jane Doe <Jane@Big.Example> "), "jane@big.example");
  EXPECT_EQ(Read(TermKind::kTo, "jane@Größe.example"), "jane@xn--gre-6ka8i.example");
  EXPECT_EQ(Read(TermKind::kClient, "[192.0.2.1]"), "192.0.2.1");
  EXPECT_EQ(Read(TermKind::kClient, "192.0.2.1:4711"), "192.0.2.1");
  EXPECT_EQ(Read(TermKind::kClient, "2001:DB8::0:1"), "2001:db8::1");
  EXPECT_EQ(Read(TermKind::kClient, "Shop"), "shop");
  EXPECT_EQ(Read(TermKind::kMessageId, "<ABC.1@x.example>\r\n"), "abc.1@x.example");
  EXPECT_EQ(Read(TermKind::kRemoteId, "250 2.0.0 Ok: queued as 4Xk2Jz1"), "4xk2jz1");
}

TEST(SearchTermsTest, RefusesWhatCannotBeFound) {
  EXPECT_EQ(Read(TermKind::kTo, "jane"),
            "invalid address `jane`: expected jane@big.example or @big.example");
  EXPECT_THAT(Read(TermKind::kFrom, "@"), testing::HasSubstr("invalid address"));
  EXPECT_THAT(Read(TermKind::kTo, "<>"), testing::HasSubstr("invalid address"));
  EXPECT_THAT(Read(TermKind::kUser, "  "), testing::HasSubstr("invalid search term `  `"));
  EXPECT_THAT(Read(TermKind::kClient, "10.0.0.0/33"), testing::HasSubstr("invalid network"));
}

TEST(SearchTermsTest, TakesTheFiltersOfTheQueue) {
  admin::MailEvent event;
  event.set_type("accepted");
  event.add_recipients("b@Größe.example");
  event.set_client("192.0.2.1:4711");
  const std::vector<Term> indexed = TermsOf(event);
  const auto finds = [&](TermKind kind, std::string_view text) {
    const Term term = ReadTerm(kind, text).value();
    const auto same_key = [&term](const Term& one) { return one.Hash() == term.Hash(); };
    return std::any_of(indexed.begin(), indexed.end(), same_key) && FitsTerm(term, {event});
  };
  EXPECT_TRUE(finds(TermKind::kTo, "@größe.example"));
  EXPECT_TRUE(finds(TermKind::kTo, "@XN--gre-6ka8i.example"));
  EXPECT_FALSE(finds(TermKind::kTo, "@example"));
  EXPECT_FALSE(finds(TermKind::kFrom, "@größe.example"));
  EXPECT_TRUE(finds(TermKind::kFrom, "<>"));
  EXPECT_TRUE(finds(TermKind::kClient, "192.0.2.0/24"));
  EXPECT_FALSE(finds(TermKind::kClient, "192.0.3.0/24"));
}

TEST(SearchTermsTest, FindsIdsInTheAnswersOfKnownHosts) {
  EXPECT_THAT(RemoteIds("OK  1734428371 a12si1234567wmq.10 - gsmtp"),
              ElementsAre("1734428371", "a12si1234567wmq.10"));
  EXPECT_THAT(RemoteIds("Ok: queued as 4Xk2Jz1Bc"), ElementsAre("4xk2jz1bc"));
  EXPECT_THAT(RemoteIds("<a1b2@x.test> [InternalId=12345678, Hostname=AM0PR01.example] Queued"),
              ElementsAre("12345678", "am0pr01.example"));
  EXPECT_THAT(RemoteIds("OK id=1tNabc-000000012Zz-3QxY"), ElementsAre("1tnabc-000000012zz-3qxy"));
  EXPECT_THAT(RemoteIds("Message accepted for delivery"), IsEmpty());
}

TEST(SearchTermsTest, AMessageIsFoundByAllThatItHas) {
  admin::MailEvent event;
  event.set_type("accepted");
  event.add_recipients("B@two.test");
  event.add_recipients("c@three.test");
  event.set_sender("a@one.test");
  event.set_from_address("A@One.test");
  event.set_client("192.0.2.1:4711");
  event.set_policy_client("shop");
  event.set_message_id("<1@one.test>");
  EXPECT_THAT(
      TermsOf(event),
      ElementsAre(Term{TermKind::kTo, "b@two.test"}, Term{TermKind::kTo, "c@three.test"},
                  Term{TermKind::kFrom, "a@one.test"}, Term{TermKind::kClient, "192.0.2.1"},
                  Term{TermKind::kClient, "shop"}, Term{TermKind::kClientNetwork, "192.0.2.1:4711"},
                  Term{TermKind::kMessageId, "1@one.test"}, Term{TermKind::kTo, "@three.test"},
                  Term{TermKind::kTo, "@two.test"}, Term{TermKind::kFrom, "@one.test"},
                  Term{TermKind::kAny, ""}));
  EXPECT_TRUE(FitsTerm({TermKind::kTo, "c@three.test"}, {event}));
  EXPECT_FALSE(FitsTerm({TermKind::kFrom, "c@three.test"}, {event}));
}

// The hashes are stored on disk.
TEST(SearchTermsTest, HashesStayAsTheyAre) {
  const Term to{TermKind::kTo, "jane@big.example"};
  const Term from{TermKind::kFrom, "jane@big.example"};
  EXPECT_NE(to.Hash(), from.Hash());
  EXPECT_LT(to.Hash(), uint64_t{1} << 56);
  EXPECT_EQ(to.Hash(), 0xe208481218a806u);
}

}  // namespace
}  // namespace holdfast::node
