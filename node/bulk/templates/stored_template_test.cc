#include "node/bulk/templates/stored_template.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace holdfast::node {
namespace {

using ::testing::StartsWith;

std::string ErrorOfHtml(const std::string& html, bool provider_dialect) {
  StoredTemplate stored;
  stored.set_html(html);
  return std::string(Message(CheckStoredTemplate(stored, provider_dialect)));
}

TEST(StoredTemplateTest, NamesMatchInAnyCaseAndCanStandInAPath) {
  EXPECT_EQ(CheckedTemplateName(" Password Reset ").value(), "password reset");
  EXPECT_TRUE(CheckedTemplateName("d-" + std::string(32, 'f')).ok());
  for (const char* name : {"", " ", "..", "a/b", "a?b", "50%", "a\nb", "\xff"}) {
    EXPECT_FALSE(CheckedTemplateName(name).ok()) << name;
  }
  EXPECT_FALSE(CheckedTemplateName(std::string(kTemplateNameBytesMax + 1, 'a')).ok());
}

TEST(StoredTemplateTest, MistakesAreNamedWithTheirPlace) {
  EXPECT_EQ(ErrorOfHtml("{{#if a}}{{b}}{{/if}}", true), "");
  EXPECT_THAT(ErrorOfHtml("\n{{#if a}}", false), StartsWith("html: line 2: the section"));
  EXPECT_THAT(ErrorOfHtml("{{{raw}}}", false), StartsWith("html: line 1: "));
  EXPECT_THAT(ErrorOfHtml("{{formatDate at}}", true), StartsWith("html: line 1: the helper"));
  EXPECT_THAT(ErrorOfHtml(std::string(kStoredTemplateBytesMax, 'a'), false),
              StartsWith("html: the template has"));
}

TEST(StoredTemplateTest, TheRequestsHeaderFieldsAndTheTemplatesContentTakePrecedence) {
  StoredTemplate stored;
  stored.set_from("Shop <news@shop.example>");
  stored.set_reply_to("help@shop.example");
  stored.set_subject("stored");
  stored.set_html("stored");
  smtp::Draft draft;
  draft.subject = draft.text = draft.html = "own";
  draft.headers = {{"reply-to", "own@shop.example"}};
  ASSERT_TRUE(FillDraft(stored, draft).ok());
  EXPECT_EQ(draft.from, (smtp::NamedAddress{"Shop", "news@shop.example"}));
  EXPECT_TRUE(draft.reply_to.empty());
  EXPECT_EQ(draft.subject + draft.text + draft.html, "ownownstored");
}

}  // namespace
}  // namespace holdfast::node
