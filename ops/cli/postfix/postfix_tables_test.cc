#include "ops/cli/postfix/postfix_tables.h"

#include <gtest/gtest.h>

#include "ops/cli/postfix/postfix_networks.h"

namespace holdfast::cli {
namespace {

std::string Names(const std::vector<PostfixEntry>& entries) {
  std::string names;
  for (const PostfixEntry& entry : entries) names += entry.name + ' ';
  return names;
}

TEST(PostfixTablesTest, ExpressionsAreTakenWhereTheyMeanOneThing) {
  for (const auto& [pattern, address] :
       {std::pair("^(.*)@example\\.com$", "@example.com"),
        std::pair("@example\\.com$", "@example.com"),
        std::pair("^alice@example\\.com$", "alice@example.com"),
        std::pair("\\.example\\.com$", ".example.com"), std::pair(".*", "*"), std::pair("^", "*"),
        std::pair(".+@.+", "*"), std::pair("^$", ""),
        // Any of these would fit more than it seems to.
        std::pair("example\\.com$", ""), std::pair("@example.com$", ""),
        std::pair("@example\\.com", ""), std::pair("^(a|b)@example\\.com$", ""),
        std::pair("^\\d+@example\\.com$", "")}) {
    EXPECT_EQ(AddressOfPostfixPattern(pattern), address) << pattern;
  }
}

TEST(PostfixTablesTest, TablesComeFromTheirSources) {
  const ReadPostfixFile read = [](const std::string& path) -> std::optional<std::string> {
    if (path == "/t") return "One.Example smtp:\n  [a]\n# no\ntwo.example  x y\n";
    return std::nullopt;
  };
  const PostfixTables tables = ReadPostfixTables(
      "proxy:hash:/t, inline:{ a=b, { c = d e } } static:x ldap:/l hash:/no", read);
  EXPECT_EQ(Names(tables.entries), "one.example two.example a c * ");
  EXPECT_EQ(tables.entries[0].value, "smtp: [a]");
  EXPECT_EQ(tables.entries[1].line, 4);
  EXPECT_EQ(tables.entries[3].value, "d e");
  EXPECT_EQ(tables.problems.size(), 2u);
}

TEST(PostfixTablesTest, AFileThatNamesItselfEnds) {
  const ReadPostfixFile read = [](const std::string&) { return "/t a.example"; };
  EXPECT_FALSE(ReadPostfixPatterns("/t", {}, read).problems.empty());
}

TEST(PostfixTablesTest, ExceptionsOfNetworksAreTakenOut) {
  const auto names = [](const std::vector<std::string>& patterns) {
    std::vector<PostfixEntry> entries;
    for (const std::string& pattern : patterns) entries.push_back({pattern, "", "", 0});
    return Names(WithoutExceptions(entries));
  };
  EXPECT_EQ(names({"!192.0.2.1", "192.0.2.0/30"}), "192.0.2.0/32 192.0.2.2/31 ");
  // The first that fits counts.
  EXPECT_EQ(names({"192.0.2.0/30", "!192.0.2.1"}), "192.0.2.0/30 ");
  EXPECT_EQ(names({"!10.0.0.0/8", "10.1.0.0/16"}), "");
  EXPECT_EQ(names({"127.0.0.0/8", "[::ffff:127.0.0.0]/104", "[::1]/128"}), "127.0.0.0/8 ::1/128 ");
  EXPECT_EQ(names({"nonsense"}), "nonsense ");
}

}  // namespace
}  // namespace holdfast::cli
