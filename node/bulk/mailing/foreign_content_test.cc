#include "node/bulk/mailing/foreign_content.h"

#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::node {
namespace {

TEST(ForeignContentTest, NamesMergeTagsButNotOrdinaryHtml) {
  admin::MailingContent content;
  for (const char* tag : {"*|UNSUB|*", "*%7CUNSUB%7C*", "%recipient.name%", "%unsubscribe_url%",
                          "{% if a %}", "[[data:name]]", "{$name}", "{contactfield=firstname}"}) {
    content.set_html(format("\n<a href=\"{}\">", tag));
    EXPECT_NE(ForeignTagsWarning(content).find(format(": \"{}\" (html, line 2);", tag)),
              std::string::npos)
        << tag;
  }
  content.set_html(
      "<!--[if mso]><td width=\"100%\"><![endif]--> p{width:50%} /a%20b%C3%BC %%%%%% "
      "{{unsubscribe_url}} ${{price}}");
  EXPECT_EQ(ForeignTagsWarning(content), "");
}

}  // namespace
}  // namespace holdfast::node
