#include "node/inbound/api/form.h"

#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::node {
namespace {

std::string FormText(const absl::StatusOr<ApiFields>& fields) {
  if (!fields.ok()) return std::string(Message(fields.status()));
  std::string text;
  for (const ApiField& field : *fields) {
    text += format("[{}|{}|{}|{}]", field.name, field.value, field.filename, field.content_type);
  }
  return text;
}

TEST(FormTest, DecodesUrlEncodedFields) {
  EXPECT_EQ(FormText(ParseUrlEncoded("to=a%2Bb%40x&&to=c+d&flag&s=50% off%4=&e=%41")),
            "[to|a+b@x||][to|c d||][flag|||][s|50% off%4=||][e|A||]");
  EXPECT_EQ(PercentDecoded(PercentEncoded("a+b /ü")), "a+b /ü");
  const std::string many =
      format("{}", fmt::join(std::vector<std::string>(kFormFieldsMax + 1, "a"), "&"));
  EXPECT_FALSE(ParseUrlEncoded(many).ok());
}

TEST(FormTest, ReadsMultipartBodies) {
  const std::pair<const char*, const char*> cases[] = {
      {"--b--\r\n", ""},
      {"--b\r\nContent-Disposition: form-data; name=a\r\n\r\n1\r\n--bx\r\n\r\n--b--",
       "[a|1\r\n--bx\r\n||]"},
      {"x --b\r\n--b \r\ncontent-disposition: form-data;\r\n filename=\"x;\\\"y%22\";"
       " name=\"f\"\r\nContent-Type: image/png\r\n\r\n\r\n--b--\r\nepilogue",
       "[f||x;\"y\"|image/png]"},
      {"--b\r\nContent-Disposition: form-data; name=f; filename*=utf-8''%C3%BC\r\n\r\n--b--",
       "[f||ü|]"},
      {"--b\r\nContent-Disposition: form-data; name=a\r\n\r\n1",
       "ends before its closing boundary"},
      {"--b\r\nX: y\r\n\r\n1\r\n--b--", "part 1: it has no Content-Disposition name"},
      {"--b\r\nX: y\r\n--b--", "part 1: its header is too long or has no end"},
  };
  for (const auto& [body, wanted] : cases) {
    EXPECT_EQ(FormText(ParseMultipart("multipart/form-data; charset=utf-8; Boundary=\"b\"", body)),
              wanted);
  }
  EXPECT_FALSE(ParseMultipart("multipart/form-data", "----\r\n").ok());
}

}  // namespace
}  // namespace holdfast::node
