// tests/e2e/bulk/providers.py runs the providers' clients against a node.
#include <gtest/gtest.h>

#include <string>

#include "node/http/compat/mailgun_feedback.h"
#include "node/http/compat/mailgun_request.h"
#include "node/http/compat/sendgrid_request.h"
#include "node/inbound/api/form.h"
#include "node/inbound/api/json.h"

namespace holdfast::node {
namespace {

absl::StatusOr<ProviderMail> ReadForm(std::string_view more) {
  return ReadMailgunForm(*ParseUrlEncoded(format("from=n@shop.example&text=t&{}", more)), false);
}

TEST(MailgunTest, EvaluatesFilterExpressions) {
  const std::pair<std::string_view, bool> cases[] = {
      {"", true},         {"a", true},           {"c", false},           {"c OR a", true},
      {"a AND c", false}, {"a AND b c", true},   {"NOT a", false},       {"(c OR \"a\")", true},
      {"NOT c", true},    {"c OR NOT a", false}, {"c AND a OR a", true},
  };
  const auto has = [](std::string_view value) { return value == "a" || value == "b c"; };
  for (const auto& [text, expected] : cases) {
    EXPECT_EQ(MatchesMailgunFilter(text, has), expected) << text;
  }
}

TEST(MailgunTest, ReadsTimes) {
  for (const char* text :
       {"1318528920", "1318528920.0", "Thu, 13 Oct 2011 18:02:00 GMT",
        "Thu, 13 Oct 2011 20:02:00 +0200", "13 Oct 2011 18:02 -0000", "13 Oct 2011 18:02 UT",
        "13 Oct 2011 18:02 UTC", "Thu, 13 Oct 2011 11:02:00 PDT", "Thu Oct 13 2011 13:02:00 EST"}) {
    EXPECT_EQ(ParseMailgunTime(text), absl::FromUnixSeconds(1318528920)) << text;
  }
  for (const char* text : {"", "nan", "1e300", "infinite-future", "13 Oct 2011 18:02:00"}) {
    EXPECT_FALSE(ParseMailgunTime(text)) << text;
  }
}

TEST(MailgunTest, StoresOnlyTheValuesThatTheMessageUses) {
  const auto mailing = MailingOf(
      ReadForm(R"(to[0]=Ann+Berg+<A@p.example>,a@p.example&subject=%25recipient.n%25)"
               R"(&v:who=%25recipient_lname%25&recipient-variables={"a@p.example":{"n":7,"x":1}})")
          .value());
  ASSERT_EQ(mailing.value().recipients_size(), 1);
  EXPECT_EQ(mailing->recipients(0).variables(),
            R"({"%recipient.n%":"7","%recipient_lname%":"Berg"})");
  EXPECT_EQ(mailing->recipients(0).metadata(), R"({"who":"Berg"})");
}

TEST(MailgunTest, TakesOptionsOutOfAFinishedMessage) {
  const auto read = [](std::string mime) {
    return ReadMailgunForm({{"to", "a@p.example"}, {"message", std::move(mime)}}, true);
  };
  const auto message = MessageOf(
      read(
          "X-Mailgun-Tag: t\r\nFrom: n@shop.example\r\nCc:\r\n b@p.example\r\n"
          "X-Mailgun-Variables: {\"a\":\r\n 1}\r\nX-Mailgun-Drop-Message: yes\r\n\r\nBcc: text\r\n")
          .value());
  EXPECT_EQ(message.value().content,
            "From: n@shop.example\r\nCc:\r\n b@p.example\r\n\r\nBcc: text\r\n");
  EXPECT_EQ(message->tags, std::vector<std::string>{"t"});
  EXPECT_EQ(message->metadata, R"({"a":"1"})");
  EXPECT_TRUE(message->dry_run);
  EXPECT_FALSE(read("X-Mailgun-Recipient-Variables: {}\n\n").ok());
}

TEST(MailgunTest, DecodesLongVariablesOfAFinishedMessage) {
  std::string mime = "X-Mailgun-Variables: =?utf-8?Q?{\"a\":\"?=\r\n";
  for (int i = 0; i < 300; ++i) mime += " =?utf-8?Q?=78?=\r\n";
  mime += " =?utf-8?Q?\"}?=\r\nFrom: n@shop.example\r\n\r\n";
  const auto mail = ReadMailgunForm({{"to", "a@p.example"}, {"message", mime}}, true);
  ASSERT_TRUE(mail.ok()) << mail.status();
  EXPECT_EQ(mail->metadata.at("a"), std::string(300, 'x'));
}

TEST(MailgunTest, TagsAndVariablesAreBounded) {
  std::string tags;
  for (int i = 0; i < 16; ++i) tags += "&o:tag=t";
  const std::pair<std::string, bool> cases[] = {
      {format("{}&v:a={}", tags, std::string(8000, 'x')), true},
      {format("{}&o:tag=t", tags), false},
      {format("&o:tag={}", std::string(256, 'x')), false},
      {"&o:tag=a%0D%0Ab", false},
      {format("&v:a={}", std::string(9000, 'x')), false},
      {format("&v:{}=1", std::string(9000, 'x')), false},
  };
  for (const auto& [more, valid] : cases) {
    const ProviderMail mail = ReadForm(format("to=a@p.example{}", more)).value();
    EXPECT_EQ(MessageOf(mail).ok(), valid) << more.substr(0, 40);
    EXPECT_EQ(MailingOf(mail).ok(), valid) << more.substr(0, 40);
  }
}

TEST(MailgunTest, CopiesCountTowardsTheRecipientLimit) {
  std::string to = "bcc=b@p.example&to=";
  for (int i = 0; i < 501; ++i) to += format("a{}@p.example,", i);
  EXPECT_TRUE(ReadForm(to).ok());
  EXPECT_FALSE(ReadForm(to + "&recipient-variables={}").ok());
}

TEST(MailgunTest, IgnoresFieldsThatClientsAddByThemselves) {
  const std::string plain = MessageOf(ReadForm("to=a@p.example").value()).value().content;
  for (const char* more :
       {"h:content-type=text/html", "h:content-transfer-encoding=7bit",
        "h:Return-Path=<b@shop.example>", "h:Message-Id=", "o:testmode=", "o:require-tls="}) {
    const auto message = MessageOf(ReadForm(format("to=a@p.example&{}", more)).value());
    EXPECT_EQ(message.value().content, plain) << more;
    EXPECT_FALSE(message->dry_run) << more;
  }
}

TEST(MailgunTest, AFinishedMessageKeepsItsFromAndSubject) {
  const std::string mime = "From: n@shop.example\r\n\r\nt\r\n";
  ApiFields form = *ParseUrlEncoded("from=x@shop.example&subject=s&to=a@p.example&cc=c@p.example");
  form.push_back({"message", mime});
  const auto message = MessageOf(ReadMailgunForm(form, true).value());
  EXPECT_EQ(message.value().content, mime);
  EXPECT_EQ(message->sender, "n@shop.example");
  EXPECT_EQ(message->recipients, (std::vector<std::string>{"a@p.example", "c@p.example"}));
}

TEST(MailgunTest, ReplyToMayHaveAnUnquotedComma) {
  const auto message =
      MessageOf(ReadForm("to=a@p.example&h:Reply-To=Shop,+Inc+<h@shop.example>").value());
  EXPECT_NE(message.value().content.find("Reply-To: \"Shop, Inc\" <h@shop.example>\r\n"),
            std::string::npos);
  EXPECT_FALSE(MessageOf(ReadForm("to=a@p.example&h:Reply-To=nobody").value()).ok());
}

TEST(MailgunTest, ReplyToMayBeARecipientVariable) {
  const auto mailing =
      MailingOf(ReadForm("to=a@p.example&h:Reply-To=%25recipient.r%25"
                         R"(&recipient-variables={"a@p.example":{"r":"Bo <b@shop.example>"}})")
                    .value());
  EXPECT_EQ(mailing.value().content().headers_size(), 0);
  ASSERT_EQ(mailing->recipients(0).headers_size(), 1);
  EXPECT_EQ(mailing->recipients(0).headers(0).value(), "Bo <b@shop.example>");
}

TEST(MailgunTest, ASingleMessageGetsTheUnsubscribeLinkInItsHeader) {
  const auto message =
      MessageOf(ReadForm("to=a@p.example&h:List-Unsubscribe=<%25unsubscribe_url%25>").value());
  ASSERT_TRUE(message.value().link);
  EXPECT_EQ(message->link->tag, "%unsubscribe_url%");
  EXPECT_EQ(message->link->draft_with("https://u").value().headers.at(0).value, "<https://u>");
  EXPECT_FALSE(message->link->draft_with("").ok());
}

TEST(MailgunTest, TheSpecificTrackingOptionWinsUnlessAllTrackingIsOff) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"o:tag=a", "000"},
      {"o:tracking=True", "111"},
      {"o:tracking=htmlonly", "110"},
      {"o:tracking=yes&o:tracking-clicks=no", "100"},
      {"o:tracking=no&o:tracking-opens=yes", "000"},
      {"o:tracking-clicks=htmlonly&o:tracking-pixel-location-top=yes", "010"},
      {"o:tracking-opens=maybe", "000"},
      {"h:X-Mailgun-Track-Opens=yes", "100"}};
  for (const auto& [options, expected] : cases) {
    const smtp::Tracking read = ReadForm(format("to=a@p.example&{}", options)).value().tracking;
    EXPECT_EQ(format("{:d}{:d}{:d}", read.opens, read.clicks, read.text_clicks), expected)
        << options;
  }
}

ApiMessage SendGridMessageWith(std::string_view members) {
  constexpr std::string_view kCommon = R"(
      "personalizations": [{"to": [{"email": "a@p.example"}], "substitutions": {"-n-": "7"}}],
      "from": {"email": "n@shop.example"}, "subject": "s",
      "content": [{"type": "text/plain", "value": "t"}])";
  JsonValue document;
  EXPECT_FALSE(ParseJson(format("{{{},{}}}", kCommon, members), &document));
  ProviderMail mail;
  EXPECT_FALSE(ReadSendGridMail(document, &mail));
  return MessageOf(mail).value();
}

TEST(SendGridTest, SubstitutesInReplyToButNotInCustomArguments) {
  const ApiMessage message = SendGridMessageWith(R"(
      "reply_to": {"name": "Case -n-", "email": "c-n-@shop.example"},
      "custom_args": {"genre": "rock-n-roll"})");
  EXPECT_NE(message.content.find("Reply-To: Case 7 <c7@shop.example>\r\n"), std::string::npos);
  EXPECT_EQ(message.metadata, R"({"genre":"rock-n-roll"})");
}

TEST(SendGridTest, TheTagForTheTrackingImageIsRemoved) {
  const ApiMessage message =
      SendGridMessageWith(R"("attachments": [{"content": "", "filename": "a"}],
      "tracking_settings": {"open_tracking": {"enable": true, "substitution_tag": "t"}})");
  ASSERT_TRUE(message.draft && message.tracking.opens);
  EXPECT_EQ(message.draft->text, "");
}

TEST(SendGridTest, TheFileNameReplacesAnIncompleteAttachmentType) {
  const ApiMessage message = SendGridMessageWith(
      R"("attachments": [{"content": "", "filename": "a.png", "name": "a", "type": "png"}])");
  EXPECT_NE(message.content.find("Content-Type: image/png\r\n"), std::string::npos);
}

}  // namespace
}  // namespace holdfast::node
