#include "node/runtime/history/store_search.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "base/text.h"
#include "node/runtime/history/search_query.h"
#include "queue/state/queue_types.h"

namespace holdfast::node {
namespace {

class StoreSearchTest : public testing::Test {
 protected:
  StoreSearchTest() {
    const std::string directory = testing::TempDir() + "/searched";
    std::filesystem::remove_all(directory);
    store_ = HistoryStore::Open({.directory = directory}).value();
  }

  static std::string Id(int number) {
    return queue::QueueId::FromParts(static_cast<uint64_t>(number) * 1000, 1, 1).ToString();
  }
  static std::string Numbers(
      const google::protobuf::RepeatedPtrField<admin::TracedMessage>& messages) {
    std::string numbers;
    for (const auto& one : messages)
      numbers += format("{} ", absl::ToUnixSeconds(queue::QueueId::Parse(one.queue_id())->time()));
    return numbers;
  }

  void Write(int number, const std::string& type, const std::string& to,
             const std::string& fields = "") {
    history::LoggedEvent logged;
    logged.set_previous(index_);
    logged.set_index(++index_);
    admin::MailEvent& event = *logged.mutable_event();
    ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(fields, &event));
    event.set_queue_id(Id(number));
    event.set_type(type);
    if (!to.empty()) event.add_recipients(to);
    ASSERT_TRUE(store_->Write({{GroupId(1), {logged}}}, {}).ok());
  }
  // Without time, so that each call takes a single step.
  admin::TraceResponse Step(const std::string& query, const std::string& token = "") {
    admin::TraceRequest request;
    request.set_query(query);
    request.set_page_token(token);
    const auto criteria =
        SearchCriteria::Read(ExpandQuery(request, clock_.Now()).value(), delimiters_);
    return search_.Run(*store_, criteria.value(), absl::ZeroDuration(), [] { return false; })
        .value();
  }
  std::string Find(const std::string& query) {
    std::string numbers;
    std::string token;
    for (steps_ = 0; steps_ == 0 || !token.empty(); ++steps_) {
      const admin::TraceResponse page = Step(query, token);
      numbers += Numbers(page.messages());
      token = page.next_page_token();
    }
    return numbers;
  }

  SystemClock clock_;
  StoreSearch search_{clock_};
  std::unique_ptr<HistoryStore> store_;
  std::string delimiters_ = "+";
  uint64_t index_ = 0;
  int steps_ = 0;
};

TEST_F(StoreSearchTest, ShowsLaterRedeliveriesOnTheirOwnRecipient) {
  Write(1, "accepted", "jnae@c.test", "recipients: 'bob@c.test'");
  Write(1, "bounced", "bob@c.test", "code: 554 enhanced: '4.7.1' text: '5.7.1 No'");
  Write(1, "bounced", "jnae@c.test");
  ASSERT_TRUE(store_->Flush().ok());
  Write(2, "accepted", "jane@c.test",
        format("redelivery_of: '{}' redelivered_for: 'jnae@c.test'", Id(1)));
  Write(2, "bounced", "jane@c.test");
  Write(3, "accepted", "jane@c.test", format("redelivery_of: '{}'", Id(2)));
  Write(3, "delivered", "jane@c.test");
  const admin::TracedMessage found = Step("id:" + Id(1)).messages(0);
  EXPECT_EQ(found.events_size(), 3);
  EXPECT_EQ(found.recipients(0).reply(), "554 5.7.1 No");
  EXPECT_EQ(found.recipients(0).redeliveries_size(), 0);
  std::string told;
  for (const auto& one : found.recipients(1).redeliveries())
    told += format("{} {}; ", one.to(), one.outcome());
  EXPECT_EQ(told, "jane@c.test bounced; jane@c.test delivered; ");
}

TEST_F(StoreSearchTest, FindsAliasesAndExtensions) {
  Write(1, "accepted", "jane@c.test", "original_recipients: 'Info@c.test'");
  Write(2, "accepted", "jane+a-b@c.test");
  Write(3, "accepted", "jane-doe@c.test", "sender: 'info@c.test'");
  Write(4, "accepted", "jane.doe@c.test", "message_id: '<Info@c.test>'");
  EXPECT_EQ(Find("to:info@c.test"), "1 ");
  EXPECT_EQ(Find("info@c.test"), "4 3 1 ");
  EXPECT_EQ(Find("to:jane+a-b@c.test"), "2 ");
  EXPECT_EQ(Find("to:jane@c.test"), "2 1 ");
  delimiters_ = "+-";
  EXPECT_EQ(Find("to:jane@c.test"), "3 2 1 ");
  delimiters_ = "+.";
  EXPECT_EQ(Find("to:jane@c.test"), "4 2 1 ");
}

TEST_F(StoreSearchTest, AnAddressThatIsCutShortMatchesAsAPart) {
  Write(1, "accepted", "jane@lawfirm.test", "sender: 'root@host'");
  Write(2, "accepted", "root@host.test", "sender: 'mary.jane@lawfirm.test'");
  for (const char* query :
       {"jane@lawfirm", "Jane@Law", "jane@lawfirm.", "@lawfirm", "jane@", "\"jane@lawfirm.te\""}) {
    EXPECT_EQ(Find(query), "2 1 ") << query;
  }
  EXPECT_EQ(Find("to:jane@lawfirm") + Find("from:mary.jane@law"), "1 2 ");
  EXPECT_EQ(Find("root@host") + Find("jane@lawfirm.test"), "1 1 ") << "these are whole";
  EXPECT_EQ(Find("ane@lawfirm.test"), "") << "that is another person";
}

TEST_F(StoreSearchTest, SkipsToTheRarerTermAndScansToTheEnd) {
  Write(1, "accepted", "a@big.test", "sender: 'a@partner.test'");
  for (int number = 2; number <= 600; ++number) {
    Write(number, "accepted", "a@big.test", "sender: 'a@other.test'");
    if (number == 300) {
      ASSERT_TRUE(store_->Flush().ok());
    }
  }
  EXPECT_EQ(Find("to:@big.test from:@partner.test"), "1 ");
  EXPECT_EQ(Find("partner"), "1 ");
  EXPECT_EQ(steps_, 600);
  EXPECT_EQ(Find("since:1970-01-01T00:04:59Z until:1970-01-01T00:05:02Z"), "301 300 299 ");
  Find("to:@big.test from:@partner.test");
  EXPECT_LE(steps_, 3);
}

TEST_F(StoreSearchTest, AppliesEveryCriterion) {
  Write(1, "accepted", "boss@xn--gre-6ka8i.test",
        "subject: 'Ihre ÜBERWEISUNG' stream: 'news' tags: 'Sale' campaign: 'winter'");
  Write(1, "deferred", "boss@xn--gre-6ka8i.test", "code: 452 enhanced: '4.2.2' text: 'Over quota'");
  Write(2, "accepted", "back@b.test", format("about: '{}'", Id(1)));
  for (const char* query : {"subject:überw", "to:BOSS", "to:größe.test", "ihre \"452 4.2.2 over\"",
                            "stream:news tag:sale mailing:Winter"}) {
    EXPECT_EQ(Find(query), "1 ") << query;
    EXPECT_EQ(Find(Id(1) + " " + query), "1 ") << query;
    EXPECT_EQ(Find(Id(2) + " " + query), "") << query;
  }
  EXPECT_EQ(Find("subject:quota"), "");
  EXPECT_EQ(Find("back"), "2 ");
  EXPECT_EQ(Find(Id(1) + " since:1h"), "");
  EXPECT_EQ(Find(""), "2 1 ");
}

TEST_F(StoreSearchTest, TheStatusIsTheCurrentOneOfTheRecipient) {
  Write(1, "accepted", "A@b.test", "recipients: 'b@b.test' stream: 'news'");
  EXPECT_EQ(Find("status:queued"), "1 ");
  Write(1, "deferred", "A@b.test");
  Write(1, "held", "");
  EXPECT_EQ(Find("status:held") + Find("status:queued"), "1 1 ");
  Write(1, "released", "");
  Write(1, "delivered", "A@b.test");
  Write(1, "expired", "b@b.test");
  EXPECT_EQ(Find("status:deferred") + Find("status:bounced"), "1 1 ");
  EXPECT_EQ(Find("status:queued") + Find("status:held") + Find("status:bounced to:a@b.test"), "");
  ASSERT_TRUE(store_->Flush().ok());
  Write(1, "bounced", "a@b.test", "late: true");
  Write(1, "complained", "a@b.test");
  EXPECT_EQ(Find("status:bounced to:a@b.test"), "1 ");
  EXPECT_EQ(Find("status:complained"), "1 ");
  EXPECT_EQ(Find("status:delivered"), "");
}

TEST_F(StoreSearchTest, ALongListKeepsTheOutcomeThatWasAskedFor) {
  Write(1, "accepted", "last@b.test", "recipients: 'other@b.test'");
  for (int i = 0; i < 5100; ++i) Write(1, "deferred", i % 2 == 0 ? "other@b.test" : "last@b.test");
  Write(1, "bounced", "last@b.test");
  Write(1, "delivered", "other@b.test");
  const admin::TracedMessage traced = Step("to:last@b.test").messages(0);
  ASSERT_EQ(traced.events_size(), 200);
  EXPECT_EQ(traced.events(199).type(), "bounced");
  EXPECT_EQ(traced.events_left_out(), 5103U - 200);
  EXPECT_EQ(traced.recipients_size(), 1);
}

TEST_F(StoreSearchTest, MergedPagesEndWhereTheSlowestStoreIs) {
  std::vector<admin::TraceResponse> pages(2);
  for (const int number : {9, 6, 2}) pages[0].add_messages()->set_queue_id(Id(number));
  pages[1].add_rejections()->set_queue_id(Id(7));
  pages[1].set_next_page_token(Id(5));
  const admin::TraceResponse all = MergePages(pages, 50);
  EXPECT_EQ(Numbers(all.messages()) + Numbers(all.rejections()), "9 6 7 ");
  EXPECT_EQ(all.searched_back_to().seconds(), 5);
  EXPECT_EQ(MergePages(pages, 2).next_page_token(), Id(7));
}

}  // namespace
}  // namespace holdfast::node
