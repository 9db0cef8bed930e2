#include "node/bulk/mailing/filter_changes.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

namespace holdfast::node {
namespace {

constexpr std::string_view kUnfiltered = "From: a@shop.example\r\nSubject: one\r\n two\r\n\r\n";

TEST(FilterChangesTest, FindsAddedFieldsAtAnyPosition) {
  EXPECT_EQ(FieldsAddedByFilters(kUnfiltered, kUnfiltered).value(), std::vector<std::string>());
  EXPECT_EQ(FieldsAddedByFilters(kUnfiltered,
                                 "A: 1\r\nFrom: a@shop.example\r\nB: 2\r\n\t3\r\n"
                                 "Subject: one\r\n two\r\nC:\r\n\r\n")
                .value(),
            (std::vector<std::string>{"A: 1", "B: 2\r\n\t3", "C:"}));
}

TEST(FilterChangesTest, RefusesWhatATemplateCannotTakeOver) {
  const std::string whole(kUnfiltered);
  const std::pair<std::string, std::string> refused[] = {
      {"From: a@shop.example\r\nSubject: [SPAM] one\r\n two\r\n\r\n", "the field Subject"},
      {"Subject: one\r\n two\r\n\r\n", "the field From"},
      {"DKIM-signature: v=1\r\n" + whole, "signs the message"},
      {"ARC-Message-Signature: i=1\r\n" + whole, "signs the message"},
      {"X-Report: gr\xC3\xBCn\r\n" + whole, "not ASCII"}};
  for (const auto& [header, text] : refused) {
    const absl::Status status = FieldsAddedByFilters(kUnfiltered, header).status();
    EXPECT_TRUE(absl::IsPermissionDenied(status) && Message(status).contains(text)) << status;
  }
}

}  // namespace
}  // namespace holdfast::node
