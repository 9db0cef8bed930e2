#include "node/lists/alias_map.h"

#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::lists {
namespace {

// "alias=target,target;" for each entry, or else the first problem as "LINE: text".
std::string AliasesIn(std::string_view bytes, std::string_view default_domain = "") {
  const AliasFile file = ReadAliasFile(bytes, default_domain);
  if (!file.problems.empty()) {
    return format("{}: {}", file.problems.first()[0].line, file.problems.first()[0].text);
  }
  std::string text;
  for (const auto& [domain, aliases] : file.domains) {
    for (const auto& [name, entry] : aliases) {
      text += format("{}@{}={};", name, domain, fmt::join(entry.targets, ","));
    }
  }
  return text;
}

TEST(AliasFileTest, AVirtualMapIsRead) {
  EXPECT_EQ(AliasesIn("a.example anything\r\n"
                      "Info@A.example\tAnna@a.example,\r\n"
                      "# comment\r\n"
                      "   ben@b.example carl@b.example\r\n"
                      "@a.example anna@a.example\r\n"
                      "@old.example @a.example\r\n"
                      "x@old.example @b.example\r\n"),
            "@a.example=anna@a.example;info@a.example=Anna@a.example,ben@b.example,carl@b.example;"
            "@old.example=@a.example;x@old.example=x@b.example;");
}

TEST(AliasFileTest, NamesWithoutADomainNeedADefault) {
  EXPECT_EQ(AliasesIn("first.last: anna, ben\n", "a.example"),
            "first.last@a.example=anna@a.example,ben@a.example;");
  EXPECT_TRUE(AliasesIn("*@a.example b@a.example\n").starts_with("1: `*@a.example` is not a wild"));
  EXPECT_TRUE(AliasesIn("info@a.example anna\n").starts_with("1: `anna` is not a mail address"));
}

TEST(AliasFileTest, LocalDeliveryAndAmbiguousEntriesAreRefusedByLine) {
  for (const auto& [line, problem] : std::initializer_list<std::pair<const char*, const char*>>{
           {"b@a.example \"|/bin/run x@a.example\"", "is a pipe to a command"},
           {"b@a.example c@a.example, |run@a.example", "is a pipe to a command"},
           {"b@a.example /var/mail/b", "is a file"},
           {"b@a.example :include:/etc/list", "is an include file"},
           {"b@a.example", "has no target"},
           {"@a.example @b.example, c@a.example", "must be the only one"},
           {"A@a.example y@a.example", "has other targets in line 1"},
       }) {
    const std::string result = AliasesIn(format("a@a.example x@a.example\n{}\n", line));
    EXPECT_TRUE(result.starts_with("2: ") && result.find(problem) != std::string::npos) << result;
  }
}

TEST(AliasFileTest, AMessageOfTheNodeIsMappedToItsLine) {
  const AliasFile file = ReadAliasFile("a@a.example b@a.example\n\n@a.example a@a.example\n");
  EXPECT_EQ(file.LineMentionedIn("the alias `a@a.example` has a loop"), 1u);
  EXPECT_EQ(file.LineMentionedIn("@a.example: too many recipients"), 3u);
  EXPECT_EQ(file.LineMentionedIn("b@a.example is unknown"), 0u);
}

}  // namespace
}  // namespace holdfast::lists
