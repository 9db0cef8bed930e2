#include "node/http/api_server/http_parser.h"

#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::node {
namespace {

// Offers `step` more bytes whenever the parser needs them. Returns what it left.
std::string_view FeedInSteps(HttpRequestParser& parser, std::string_view bytes, size_t step) {
  for (size_t offered = 0; !parser.done() && !parser.problem();) {
    const size_t used = parser.Feed(bytes.substr(0, offered));
    if (used == 0 && offered >= bytes.size()) break;
    bytes.remove_prefix(used);
    offered = used == 0 ? offered + step : offered - used;
  }
  return bytes;
}

TEST(HttpRequestParserTest, ReadsAChunkedRequestHoweverItIsCut) {
  const std::string_view bytes =
      "POST http://a.test:81/v1/x?to=a%40b&to=c HTTP/1.1\r\nHost: b\r\nAuthorization: Bearer k\r\n"
      "Transfer-Encoding: chunked\r\nExpect: 100-Continue\r\n\r\n"
      "3;x=y\r\nabc\r\n2\r\nde\r\n0\r\nIdempotency-Key: late\r\n\r\nGET";
  for (const size_t step : {1, 7, 1000}) {
    ApiRequest request;
    HttpRequestParser parser(&request);
    EXPECT_EQ(FeedInSteps(parser, bytes, step), "GET");
    const HttpHead& head = parser.head();
    EXPECT_EQ(format("{} {} {} {} {} {}", request.method, head.host, request.path,
                     request.Query("to"), head.authorization, request.body),
              "POST a.test:81 /v1/x a@b Bearer k abcde");
    EXPECT_TRUE(head.expects_continue && head.keep_alive && !head.body_bytes);
    EXPECT_FALSE(request.Header("authorization") || request.Header("idempotency-key"));
  }
}

TEST(HttpRequestParserTest, SkipsAnEmptyLineBeforeTheRequest) {
  for (const size_t step : {1, 1000}) {
    ApiRequest request;
    HttpRequestParser parser(&request);
    FeedInSteps(parser, "\r\nPOST /x HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n\r\n", step);
    EXPECT_TRUE(parser.done() && !parser.problem());
    EXPECT_EQ(request.body, "\r\n");
  }
}

TEST(HttpRequestParserTest, RefusesAmbiguousAndOversizedHeaders) {
  const std::pair<std::string, int> cases[] = {
      {"", 400},
      {"Host: a/b\r\n", 400},
      {"Host: a\r\nHost: b\r\n", 400},
      {"Host: a\r\nContent-Length: 1\r\nContent-Length: 2\r\n", 400},
      {"Host: a\r\nContent-Length: -1\r\n", 400},
      {"Host: a\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n", 400},
      {"Host: a\r\nTransfer-Encoding: chunked\r\nContent-Length: 1\r\n", 400},
      {"Host: a\r\nTransfer-Encoding: gzip\r\n", 400},
      {"Host: a\r\nContent-Encoding: gzip\r\n", 415},
      {format("Host: a\r\nX: {}\r\n", std::string(kHttpHeaderBytesMax, 'x')), 431},
      {format("Host: a\r\n{}", fmt::join(std::vector<std::string>(kHttpFieldsMax, "X: y\r\n"), "")),
       431},
  };
  for (const auto& [fields, status] : cases) {
    ApiRequest request;
    HttpRequestParser parser(&request);
    FeedInSteps(parser, format("POST / HTTP/1.1\r\n{}\r\n", fields), 5000);
    EXPECT_EQ(parser.problem().value_or(ApiProblem()).status, status) << fields.substr(0, 80);
  }
}

}  // namespace
}  // namespace holdfast::node
