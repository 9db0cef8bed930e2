#include "node/bulk/mailing/mailing_input.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "node/common/error_detail.h"
#include "node/lists/mailing_recipients.h"
#include "smtp/compose/variables.h"

namespace holdfast::node {
namespace {

smtp::MessageTemplate GreetingTemplate() {
  admin::MailingContent content;
  content.set_from("Shop <news@shop.example>");
  content.set_subject("Hello {{first}}");
  content.set_text("{{#items}}{{price}} {{/items}}");
  return CompileMailing(content).value();
}

void AddGivenRecipient(RequestRecipients& recipients, const std::string& address,
                       const std::string& variables = R"({"first":"A","items":[]})") {
  admin::MailingRecipient& one = *recipients.Add();
  one.set_address(address);
  one.set_variables(variables);
}

TEST(MailingInputTest, InvalidRowsRefuseTheRequestUnlessTheyAreSkipped) {
  RequestRecipients given;
  AddGivenRecipient(given, "Anna@Bücher.example");
  AddGivenRecipient(given, "anna@xn--bcher-kva.example");
  AddGivenRecipient(given, "no address");
  AddGivenRecipient(given, "literal@[192.0.2.1]");
  AddGivenRecipient(given, "missing@x.test", "{}");
  AddGivenRecipient(given, "list@x.test", "[]");
  AddGivenRecipient(given, "break@x.test", R"({"first":"A\r\nBcc: b@x.test","items":[]})");
  admin::MailingResponse refused;
  EXPECT_FALSE(CheckMailingRecipients(GreetingTemplate(), given, {}, &refused).ok());
  EXPECT_TRUE(refused.refused());
  ASSERT_EQ(refused.problems_size(), 5);
  EXPECT_EQ(refused.problems(2).index(), 4U);

  admin::MailingResponse skipped;
  const auto stored = CheckMailingRecipients(GreetingTemplate(), given, {"", true}, &skipped);
  ASSERT_TRUE(stored.ok()) << stored.status();
  EXPECT_EQ(format("{} {} {}", skipped.valid(), skipped.duplicates(), skipped.invalid()), "1 1 5");
  EXPECT_EQ(stored->at(0).address(), "Anna@xn--bcher-kva.example");
  EXPECT_FALSE(stored->at(0).smtputf8());
}

TEST(MailingInputTest, AMissingUnsubscribeUrlIsOneErrorOfTheStream) {
  admin::MailingContent content;
  content.set_from("news@shop.example");
  content.set_text("{{unsubscribe_url}}");
  const smtp::MessageTemplate compiled = CompileMailing(content).value();
  RequestRecipients given;
  AddGivenRecipient(given, "no address");
  AddGivenRecipient(given, "a@x.test");
  admin::MailingResponse response;
  EXPECT_EQ(DetailOf(CheckMailingRecipients(compiled, given, {}, &response).status()).field(),
            "stream");
  EXPECT_FALSE(response.refused());
  AddGivenRecipient(given, "own@x.test", R"({"unsubscribe_url":"https://x.test/u"})");
  EXPECT_TRUE(CheckMailingRecipients(compiled, given, {"", true}, &response).ok());
}

TEST(MailingInputTest, VariablesCountAgainstTheSizeLimit) {
  RequestRecipients given;
  AddGivenRecipient(given, "small@x.test");
  AddGivenRecipient(
      given, "large@x.test",
      format(R"({{"first":"A","items":[{{"price":"{}"}}]}})", std::string(5000, '9')));
  admin::MailingResponse response;
  EXPECT_FALSE(
      CheckMailingRecipients(GreetingTemplate(), given, {"", false, false, 4000}, &response).ok());
  ASSERT_EQ(response.problems_size(), 1);
  EXPECT_EQ(response.problems(0).address(), "large@x.test");
}

TEST(MailingInputTest, TheCheckEndsAtTheDeadline) {
  RequestRecipients given;
  AddGivenRecipient(given, "a@x.test");
  RecipientRules rules;
  rules.is_late = [] { return true; };
  admin::MailingResponse response;
  EXPECT_TRUE(absl::IsUnavailable(
      CheckMailingRecipients(GreetingTemplate(), given, rules, &response).status()));
}

TEST(MailingInputTest, NumbersKeepTheirText) {
  RequestRecipients given;
  AddGivenRecipient(given, "a@x.test", R"({"first":"A","items":[{"price":1.50},{"price":"007"}]})");
  admin::MailingResponse response;
  const auto stored = CheckMailingRecipients(GreetingTemplate(), given, {}, &response).value();
  const auto rendered = GreetingTemplate().Render({"a@x.test", stored[0].variables(), ""}, {});
  EXPECT_NE(rendered.value().Joined().find("1.50 007"), std::string::npos);
}

TEST(MailingInputTest, LargeVariablesMakeSmallerBatches) {
  StoredRecipients recipients(2500);
  EXPECT_EQ(SplitIntoBatches(recipients).size(), 3U);
  for (auto& one : recipients) one.set_variables(std::string(16'000, 'x'));
  size_t count = 0;
  for (const StoredRecipients& batch : SplitIntoBatches(recipients)) {
    EXPECT_LE(BytesOf(batch), kMailingBatchBytesMax);
    count += batch.size();
  }
  EXPECT_EQ(count, 2500U);
}

TEST(MailingInputTest, TheStartIsAtMostThirtyDaysAheadAndBeforeTheDeadline) {
  constexpr int64_t kNow = 1'800'000'000;
  const auto accepts = [](int64_t start, int64_t not_after) {
    admin::StartMailingRequest request;
    request.mutable_start_at()->set_seconds(start);
    request.mutable_not_after()->set_seconds(not_after);
    return ReadMailingTimes(request, absl::FromUnixSeconds(kNow)).ok();
  };
  constexpr int64_t kLatest = kNow + int64_t{30} * 86'400;
  EXPECT_TRUE(accepts(kLatest, kLatest + 1));
  EXPECT_FALSE(accepts(kLatest + 1, kLatest + 2));
  EXPECT_FALSE(accepts(kLatest, kLatest));
  EXPECT_FALSE(accepts(kNow - 10, kNow - 1));
  EXPECT_FALSE(accepts(kNow, INT64_MAX));
}

TEST(MailingInputTest, OwnersDoNotShareKeys) {
  EXPECT_NE(HashedMailingId("ab", "c"), HashedMailingId("a", "bc"));
  EXPECT_NE(HashedMailingId("", "key"), HashedMailingId("shop", "key"));
}

admin::MailingContent RepeatingContent(std::string_view piece, int count) {
  admin::MailingContent content;
  content.set_from("news@shop.example");
  content.set_subject("News");
  for (int i = 0; i < count; ++i) content.mutable_text()->append(piece);
  return content;
}

TEST(MailingInputTest, TheValuesThatARequestInsertsAreLimited) {
  RequestRecipients given;
  const std::string variables = format(R"({{"a":"{}"}})", std::string(1024, 'x'));
  for (int i = 0; i < 1100; ++i) AddGivenRecipient(given, format("u{}@x.test", i), variables);
  admin::MailingResponse response;
  const auto stored = CheckMailingRecipients(*CompileMailing(RepeatingContent("{{a}}", 1024)),
                                             given, {}, &response);
  EXPECT_NE(Message(stored.status()).find("1024 MiB of values for the first 1025 of"),
            std::string::npos)
      << stored.status();
}

TEST(MailingInputTest, TheBatchesOfAListStayWithinTheLimitsOfARequest) {
  for (const auto& [piece, count] :
       std::vector<std::pair<std::string, int>>{{"{{a}}", 1000},
                                                {"{{#a}}{{.}}{{/a}}", 1000},
                                                {"{{#each this}}{{@root.a}}{{/each}}", 200},
                                                {"{{#if b}}{{a.length}}{{/if}}", 200},
                                                {"a b {{c}}{{email}}", 9000}}) {
    admin::ParseListRequest request;
    admin::MailingContent& content = *request.mutable_content() = RepeatingContent(piece, count);
    content.set_html(content.text());
    content.set_subject("a b c");  // Only columns that the template mentions become variables.
    request.set_list("email,a,b,c\n");
    for (int i = 1000; i < 1250; ++i)
      *request.mutable_list() += format("u{}@x.test,{},1,2\n", i, std::string(400, '&'));
    const admin::ParseListResponse list = lists::ReadMailingRecipients(request);
    ASSERT_GT(list.batches_size(), 1) << piece;
    smtp::VariablesWriter row;
    row.BeginObject();
    row.Key("a").Text(std::string(400, '&'));
    row.Key("b").Text("1");
    row.Key("c").Text("2");
    row.End();
    smtp::RenderCost cost;
    ASSERT_TRUE(
        CompileMailing(content).value().Check({"u1000@x.test", row.Finish(), ""}, &cost).ok())
        << piece;
    const auto rows = static_cast<size_t>(list.batches(0).recipients_size());
    EXPECT_LE(rows * cost.steps, lists::kRequestStepsMax) << piece;
    EXPECT_LE(rows * cost.value_bytes, lists::kRequestValueBytesMax) << piece;
  }
}

}  // namespace
}  // namespace holdfast::node
