#include "node/http/api_server/message_request.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "node/inbound/api/form.h"

namespace holdfast::node {
namespace {

ApiRequest MessageRequestOf(const char* type, std::string body, const char* query = "") {
  ApiRequest request;
  request.headers.push_back({"content-type", type});
  request.body = std::move(body);
  request.query = *ParseUrlEncoded(query);
  request.received = absl::FromUnixSeconds(1'800'000'000);  // January 2027.
  return request;
}

std::string FirstMistakeOf(const ApiRequest& request) {
  ApiMessage message;
  const std::optional<ApiProblem> problem = ReadMessageRequest(request, &message);
  return problem ? problem->errors.at(0).pointer : "accepted";
}

TEST(MessageRequestTest, BlindCopiesAreOnlyInTheEnvelope) {
  ApiMessage message;
  ASSERT_FALSE(ReadMessageRequest(
      MessageRequestOf("Application/JSON; charset=utf-8",
                       R"({"from": "Shop <s@a.test>", "to": [{"email": "t@b.test", "name": "T"}],
                           "bcc": "hidden@b.test", "text": "x", "metadata": {"n": 1.0}})"),
      &message));
  EXPECT_EQ(
      format("{} {} {}", message.sender, fmt::join(message.recipients, " "), message.metadata),
      R"(s@a.test t@b.test hidden@b.test {"n":1.0})");
  EXPECT_EQ(message.content.find("hidden"), std::string::npos);
}

TEST(MessageRequestTest, NamesTheWrongField) {
  const std::pair<const char*, const char*> cases[] = {
      {R"("subject": "x")", "accepted"},
      {R"("subjekt": "x")", "/subjekt"},
      {R"("subject": "x\r\nBcc: y@c.test")", "/subject"},
      {R"("cc": ["a@b.test", "nobody"])", "/cc/1"},
      {R"("cc": [null])", "/cc/0"},
      {R"("bcc": {"email": "a@b.test>\r\nRSET"})", "/bcc/email"},
      {R"("envelope_from": "")", "/envelope_from"},
      {R"("headers": {"From": "boss@c.test"})", "/headers"},
      {R"("attachments": [{"content": "*"}])", "/attachments/0/content"},
      {R"("metadata": [])", "/metadata"},
      {R"("send_at": "2028-01-01T00:00:00Z")", "/send_at"},
  };
  for (const auto& [member, pointer] : cases) {
    const std::string body =
        format(R"({{"from": "s@a.test", "to": "t@b.test", "text": "x", {}}})", member);
    EXPECT_EQ(FirstMistakeOf(MessageRequestOf("application/json", body)), pointer) << member;
  }
}

TEST(MessageRequestTest, NamesTheWrongParameter) {
  const std::pair<const char*, const char*> cases[] = {
      {"from=s@a.test&to=t@b.test&to=u@b.test&tags=x&metadata={}", "accepted"},
      {"to=t@b.test", "from"},
      {"from=s@a.test", "to"},
      {"from=s@a.test&to=t@b.test&to=x", "to"},
      {"from=s@a.test&from=r@a.test&to=t@b.test", "from"},
      {"from=s@a.test&to=t@b.test&cc=u@b.test", "cc"},
      {"from=s@a.test&to=t@b.test&stream=%FF", "stream"},
  };
  for (const auto& [query, name] : cases) {
    EXPECT_EQ(FirstMistakeOf(MessageRequestOf("message/rfc822", "Subject: x\n\n", query)), name);
  }
}

}  // namespace
}  // namespace holdfast::node
