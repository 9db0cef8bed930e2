#include "node/runtime/history/search_query.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

std::string Expanded(const std::string& query) {
  admin::TraceRequest request;
  request.set_query(query);
  request.set_utc_offset_minutes(60);
  auto expanded = ExpandQuery(request, absl::FromUnixSeconds(10'000));
  if (!expanded.ok()) return std::string(Message(expanded.status()));
  expanded->clear_utc_offset_minutes();
  return expanded->ShortDebugString();
}

TEST(SearchQueryTest, ReadsKeysWordsAndIds) {
  EXPECT_EQ(Expanded(" "), "");
  EXPECT_EQ(
      Expanded(R"(To: a@b.test subject:"an \"offer\"" status:Login-Failed since:1h quota)"),
      R"(to: "a@b.test" since { seconds: 6400 } text: "quota" subject: "an \"offer\"" outcome: "login_failed")");
  EXPECT_EQ(Expanded("until:1970-01-01 02:00"), "until { seconds: 3600 }");
  EXPECT_EQ(Expanded("[01JFK3ZB8T40G8ZV]:"), R"(queue_id: "01JFK3ZB8T40G8ZV")");
  EXPECT_EQ(Expanded("from:<>"), R"(from: "<>")");
  EXPECT_EQ(Expanded(R"("mailbox full" "form:x")"), R"(text: "\"mailbox full\" form:x")");
  for (const std::string text : {"characterization", "https://x.test/a", "face::1", "09:19"}) {
    EXPECT_EQ(Expanded(text), "text: \"" + text + "\"");
  }
  EXPECT_EQ(Expanded("Re: order"), R"(text: "Re order")");
}

TEST(SearchQueryTest, KnowsTheConsolesWordsForAStatus) {
  EXPECT_EQ(Expanded("status:Failed"), R"(outcome: "bounced")");
  EXPECT_EQ(Expanded("status:waiting"), R"(outcome: "queued")");
  EXPECT_EQ(Expanded(R"(status:"Login failed")"), R"(outcome: "login_failed")");
}

TEST(SearchQueryTest, RemovesWhatIsPastedWithAnAddress) {
  for (const char* pasted : {"\u00A0a@b.test,", "<MAILTO:a@b.test?subject=x>",
                             "Ann Lee <a@b.test>;", "(a@b.test)", "mailto:a@b.test"}) {
    EXPECT_EQ(Expanded(pasted), R"(address: "a@b.test")") << pasted;
  }
  EXPECT_EQ(Expanded("From: Ann Lee <a@b.test>"), R"(from: "<a@b.test>")");
}

TEST(SearchQueryTest, NamesTheFaultyWord) {
  EXPECT_EQ(Expanded("form:a@b.test"), "unknown search key `form`; did you mean `from`?");
  EXPECT_EQ(Expanded("form: a@b.test"), Expanded("form:a@b.test"));
  EXPECT_THAT(Expanded("colourful:x"), testing::HasSubstr("expected one of to, from"));
  EXPECT_EQ(Expanded("to:a to:b"), "`to:b`: this criterion is given twice");
  EXPECT_EQ(Expanded("to: from:a"), "`to:`: a value must follow");
  EXPECT_THAT(Expanded("since:soon"), testing::StartsWith("`since:soon`: expected a time"));
  EXPECT_THAT(Expanded(std::string(2001, 'a')), testing::HasSubstr("longer than 2000"));
}

}  // namespace
}  // namespace holdfast::node
