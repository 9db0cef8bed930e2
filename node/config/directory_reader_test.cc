#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "base/text.h"
#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

std::string DirectoryText(std::string_view more, std::string_view url = "ldap://a.example") {
  return format("directories {{ name: 'a' base: 'dc=a' urls: '{}' {} }}", url, more);
}

constexpr const char* kDirectoryUsers = "users { filter: ' uid=* ' }";

TEST(DirectoryReaderTest, UrlsAreNormalized) {
  const std::pair<const char*, const char*> urls[] = {
      {" LDAPS://DC1.Example.com./ ", "ldaps://dc1.example.com:636"},
      {"ldap://[2001:db8::1]", "ldap://[2001:db8::1]:389"},
      {"ldap://[::1]:1389", "ldap://[::1]:1389"},
      {"ldap://192.0.2.1:3268", "ldap://192.0.2.1:3268"}};
  for (const auto& [written, url] : urls) {
    const ConfigResult<PolicySettings> read = ReadPolicy(DirectoryText(kDirectoryUsers, written));
    ASSERT_EQ(read.ProblemText("f"), "");
    EXPECT_EQ(read.settings.directories.at(0).servers.at(0).url, url);
    EXPECT_EQ(read.settings.directories.at(0).users.value_or(DirectorySearch()).filter, "(uid=*)");
  }
  for (const char* url : {"dc1.example", "ldap://", "ldapi://", "ldap://a:0", "ldap://a:65536",
                          "ldap://::1", "ldap://u:p@a", "ldap://a/dc=a", "ldap://a ldap://b"}) {
    EXPECT_NE(ReadPolicy(DirectoryText(kDirectoryUsers, url)).ProblemText("f").find("one URL"),
              std::string::npos)
        << url;
  }
}

TEST(DirectoryReaderTest, AMistakeIsNamed) {
  const std::string recipients = "recipients { filter: 'mail=*' domains: 'a.example' }";
  const std::pair<std::string, const char*> mistakes[] = {
      {DirectoryText(""), "needs a block"},
      {DirectoryText("users { filter: '(uid=%s)' }"), "`%s` is not replaced"},
      {DirectoryText("users { filter: '(a=1)(b=2)' }"), "parentheses"},
      {DirectoryText("users { filter: '(&(a=1)' }"), "parentheses"},
      {DirectoryText("users { filter: 'a=1' attributes: 'mail, cn' }"), "one attribute"},
      {DirectoryText("users { filter: 'a=1' base: 'a.example' }"), "distinguished name"},
      {DirectoryText("recipients { filter: 'a=1' }"), "`domains` is required"},
      {DirectoryText("aliases { filter: 'a=1' domains: 'a.example' }"), "target_attribute"},
      {DirectoryText(recipients + " bind_dn: 'cn=a'"), "password_secret"},
      {DirectoryText(recipients) + DirectoryText(kDirectoryUsers), "two directories"},
      {DirectoryText(recipients) + "directories { name: 'b' " + recipients + " }",
       "already comes from directory `a`"}};
  for (const auto& [text, part] : mistakes) {
    const std::string problems = ReadPolicy(text).ProblemText("f");
    EXPECT_NE(problems.find(part), std::string::npos) << text << "\n" << problems;
  }
}

}  // namespace
}  // namespace holdfast::node
