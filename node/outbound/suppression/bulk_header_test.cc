#include "node/outbound/suppression/bulk_header.h"

#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::node {
namespace {

std::string Merged(std::string_view message, bool signs = false) {
  RecipientTokens tokens;
  tokens.feedback_id = "Feedback-ID: ours\r\n";
  tokens.link_from = [](const std::string& domain) { return "https://ours/" + domain; };
  smtp::DkimHeader header;
  header.Feed(message);
  const BulkHeader merged = MergeBulkHeader(tokens, header.fields(), signs);
  return format("{}{}", merged.text, message.substr(merged.replaced_bytes));
}

TEST(BulkHeaderTest, OnlyTheMailtoAddressesOfAnIncompleteFieldStay) {
  EXPECT_EQ(
      Merged("From: a@b.test\r\nList-Unsubscribe: <https://x>, <MAILTO:u@\r\n b.test>, <mailto:\r\n"
             "Feedback-ID: own\r\n\r\nList-Unsubscribe: body\r\n"),
      "List-Unsubscribe: <https://ours/b.test>,\r\n <MAILTO:u@b.test>\r\n"
      "List-Unsubscribe-Post: List-Unsubscribe=One-Click\r\n"
      "From: a@b.test\r\nFeedback-ID: own\r\n\r\nList-Unsubscribe: body\r\n");
}

TEST(BulkHeaderTest, ASignatureProtectsTheFieldsInItsTagH) {
  for (const char* const name : {"DKIM-Signature", "ARC-Message-Signature"}) {
    const std::string covered =
        format("{}: bh=x; h = Feedback-ID :\r\n List-Unsubscribe\r\n", name);
    EXPECT_EQ(Merged(covered), covered);
    EXPECT_EQ(Merged(covered, /*signs=*/true), Merged("") + covered);
    const std::string other = format("{}: h=CFBL-Feedback-ID; s=list-unsubscribe\r\n", name);
    EXPECT_EQ(Merged(other), Merged("") + other);
  }
}

}  // namespace
}  // namespace holdfast::node
