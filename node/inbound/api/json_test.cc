#include "node/inbound/api/json.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "node/inbound/api/json_field.h"
#include "node/inbound/api/json_writer.h"

namespace holdfast::node {
namespace {

TEST(JsonTest, KeepsOrderAndTheTextOfNumbers) {
  const std::string text = R"({"z":[1.10,-0,12345678901234567890123,true,null],"a":"\"ü\u0000\n"})";
  JsonValue document;
  ASSERT_FALSE(ParseJson(format(" {} \n", text), &document));
  EXPECT_EQ(JsonWriter().Value(document).Take(), text);
}

TEST(JsonTest, ARefusalPointsAtTheValue) {
  const std::string many =
      format("[{}0]", fmt::join(std::vector<std::string>(kJsonValuesMax, "0,"), ""));
  const struct {
    std::string text;
    const char* pointer;
    const char* words;
  } cases[] = {
      {"", "", "is empty"},
      {"{} x", "", "not valid JSON"},
      {R"({"a":[1,{"b":tru}]})", "/a/1/b", "not valid JSON"},
      {R"({"a":[1,2,]})", "/a/2", "not valid JSON"},
      {"{\"a/~\":[\"\",\"\xC3(\"]}", "/a~1~0/1", "UTF-8"},
      {"{\"a\":{\"\xFF\":1}}", "/a", "UTF-8"},
      {R"({"a":"\ud800"})", "/a", "not valid JSON"},
      {R"([{"x":1,"y":2,"x":3}])", "/0/x", "twice"},
      {many, "", "values"},
  };
  for (const auto& one : cases) {
    JsonValue document;
    const std::optional<ApiProblem> problem = ParseJson(one.text, &document);
    ASSERT_TRUE(problem) << one.text.substr(0, 40);
    EXPECT_EQ(problem->errors.at(0).pointer, one.pointer) << problem->detail;
    EXPECT_NE(problem->detail.find(one.words), std::string::npos) << problem->detail;
  }
}

TEST(JsonTest, NestingIsLimited) {
  const auto nested = [](size_t depth) { return std::string(depth, '[').append(depth, ']'); };
  JsonValue document;
  EXPECT_FALSE(ParseJson(nested(kJsonDepthMax), &document));
  EXPECT_TRUE(ParseJson(nested(kJsonDepthMax + 1), &document));
}

TEST(JsonFieldTest, CollectsEveryMistake) {
  JsonValue document;
  ASSERT_FALSE(ParseJson(R"({"typo":1,"n":1.5,"s":"a\r\nb","l":[1,2,3],"none":null,
                             "t":"2027-01-31T09:00:00","u":"2027-01-31T09:00:00+01:00"})",
                         &document));
  std::vector<FieldError> errors;
  const JsonField root(document, &errors);
  root.AllowOnly({"n", "s", "l", "none", "t", "u"});
  EXPECT_FALSE(root["n"].Integer(0, 9));
  EXPECT_EQ(root["s"].Line(9), "");
  EXPECT_TRUE(root["l"].Items(2).empty());
  EXPECT_EQ(root["l"].Items(3).at(2).Text(9), "");
  EXPECT_TRUE(root["none"].Flag(true));
  root["none"].Required();
  EXPECT_FALSE(root["t"].Time());
  EXPECT_EQ(JsonWriter().Time(*root["u"].Time()).Take(), "\"2027-01-31T08:00:00.000Z\"");
  std::string pointers;
  for (const FieldError& error : errors) pointers += format("{} ", error.pointer);
  EXPECT_EQ(pointers, "/typo /n /s /l /l/2 /none /t ");
}

}  // namespace
}  // namespace holdfast::node
