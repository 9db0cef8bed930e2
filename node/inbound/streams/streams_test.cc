#include "node/inbound/streams/streams.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "node/config/config_reader.h"
#include "node/inbound/streams/stream_fields.h"

namespace holdfast::node {
namespace {

TEST(StreamsTest, AStreamIsChosenByNameOrByDefault) {
  const auto policy = ReadPolicy(R"(
      streams { name: "news" kind: BULK users: "blog" default_for: "shop" default_for: "crm" }
      streams { name: "orders" default_for: "shop" })");
  ASSERT_TRUE(policy.ok()) << policy.ProblemText("policy");
  const std::vector<std::pair<StreamRequest, std::string>> cases = {
      {{}, "none"},
      {{.user = "blog"}, "none"},
      {{.user = "shop"}, "orders"},
      {{.user = "crm"}, "news"},
      {{.user = "shop", .is_mailing = true}, "news"},
      {{.user = "blog", .is_mailing = true}, "bulk"},
      {{.stream = "news", .user = "blog"}, "news"},
      {{.stream = "news", .user = "shop"}, "news"},
      {{.stream = "news", .is_operator = true}, "news"},
      {{.stream = "orders"}, "orders"},
      {{.stream = "news"}, "forbidden"},
      {{.stream = "news", .user = "other"}, "forbidden"},
      {{.stream = "News", .user = "shop"}, "unknown"},
      {{.stream = "a\r\nb"}, "unknown"}};
  for (const auto& [request, expected] : cases) {
    const auto stream = ChooseStream(policy.settings, request);
    std::string got = absl::IsNotFound(stream.status()) ? "unknown" : "forbidden";
    if (stream.ok()) got = *stream == nullptr ? "none" : (*stream)->name;
    EXPECT_EQ(got, expected) << request.stream << " for " << request.user;
  }
}

TEST(StreamFieldsTest, BothFieldsAreRemovedAndNothingElse) {
  const auto fields = TakeStreamFields(
      "A: 1\r\nx-holdfast-STREAM : news\r\nX-Holdfast-Streams: 2\r\nX-Holdfast-Campaign: May\r\n"
      "\tsale \r\nX-Holdfast-Stream:news\r\n\r\nX-Holdfast-Stream: body\r\n");
  ASSERT_TRUE(fields.ok()) << fields.status();
  EXPECT_EQ(fields->stream, "news");
  EXPECT_EQ(fields->campaign, "May sale");
  EXPECT_EQ(fields->content, "A: 1\r\nX-Holdfast-Streams: 2\r\n\r\nX-Holdfast-Stream: body\r\n");
}

TEST(StreamFieldsTest, TheBodyHasNoFields) {
  for (const char* content :
       {"", "A: 1\r\n\r\nX-Holdfast-Stream: a\r\n", "A: 1\r\nno field\r\nX-Holdfast-Stream: a\r\n",
        "A: 1\r\n X-Holdfast-Stream: a\r\n\r\n"}) {
    EXPECT_FALSE(TakeStreamFields(content)->content) << content;
  }
}

TEST(StreamFieldsTest, InvalidFieldsAreRefused) {
  const std::vector<std::string> headers = {
      "X-Holdfast-Stream:", "X-Holdfast-Stream: a\r\nX-Holdfast-Stream: b",
      "X-Holdfast-Campaign: \xFF", "X-Holdfast-Campaign: a\x1B[0m",
      std::string("X-Holdfast-Campaign: ").append(kCampaignBytesMax + 1, 'a')};
  for (const std::string& header : headers) {
    EXPECT_TRUE(absl::IsInvalidArgument(TakeStreamFields(header + "\r\n\r\n").status())) << header;
  }
}

}  // namespace
}  // namespace holdfast::node
