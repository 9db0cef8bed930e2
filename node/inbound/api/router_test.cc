#include "node/inbound/api/router.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(ApiRouterTest, PrefersLiteralSegmentsAndDecodesParameters) {
  ApiRouter router;
  for (const char* path : {"/v3/{domain}/send", "/v3/mail/send", "/v3/{domain}/bounces/{to}"}) {
    router.Add(
        {.method = "POST", .path = path, .handler = [](const auto&) { return ApiResponse(); }});
  }
  EXPECT_EQ(router.Find("POST", "/v3/mail/send").route->path, "/v3/mail/send");
  const ApiRouter::Match match = router.Find("POST", "/v3/x.test/bounces/a+b%2F%40c");
  EXPECT_EQ(FindField(match.parameters, "to")->value, "a+b/@c");
  EXPECT_EQ(router.Find("GET", "/v3/x/send").others.size(), 1u);
  for (const char* path : {"", "*", "/v3//send", "/v3/mail/send/", "/v3/mail"}) {
    EXPECT_EQ(router.Find("POST", path).route, nullptr) << path;
  }
}

TEST(ApiRouterTest, MergesFragmentsOfTheDescription) {
  ApiRouter router;
  router.Describe(R"({"paths": {"/a": {"get": 1}}, "tags": [1]})");
  router.Describe(R"({"paths": {"/a": {"put": 2}, "/b": {}}, "tags": [2]})");
  EXPECT_EQ(router.OpenApi(), R"({"paths":{"/a":{"get":1,"put":2},"/b":{}},"tags":[1,2]})");
}

}  // namespace
}  // namespace holdfast::node
