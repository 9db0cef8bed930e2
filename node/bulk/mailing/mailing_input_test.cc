#include "node/bulk/mailing/mailing_input.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "node/common/error_detail.h"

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

}  // namespace
}  // namespace holdfast::node
