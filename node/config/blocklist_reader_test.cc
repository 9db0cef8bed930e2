#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "node/config/blocklist_settings.h"
#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

TEST(BlocklistReaderTest, ReadsCodesAndExceptions) {
  const auto read = ReadPolicy(R"(
    blocklists { name: "a" zone: "BL.Test." codes: "127.0.0.2-11" codes: "127.0.1.4" }
    blocklists { name: "b" zone_secret: "b-zone" }
    blocklist_exceptions: ["192.0.2.0/24", "Abuse@x.test", "@y.test"])");
  ASSERT_TRUE(read.ok());
  const BlocklistSettings& settings = *read.settings.blocklists;
  const auto ip = [](std::string_view text) { return smtp::IpAddress::Parse(text).value(); };
  const auto to = [](std::string_view text) { return smtp::ParseMailbox(text, {}).path.value(); };
  EXPECT_EQ(settings.lists.at(0).zone, "bl.test");
  EXPECT_TRUE(settings.lists.at(0).Matches(ip("127.0.0.11")));
  EXPECT_TRUE(settings.lists.at(0).Matches(ip("127.0.1.4")));
  EXPECT_FALSE(settings.lists.at(0).Matches(ip("127.0.0.12")));
  EXPECT_TRUE(settings.lists.at(1).Matches(ip("127.0.0.255")));
  EXPECT_FALSE(settings.lists.at(1).Matches(ip("127.0.0.1")));
  EXPECT_FALSE(settings.lists.at(1).Matches(ip("127.255.255.254")));
  EXPECT_TRUE(settings.Exempts(ip("192.0.2.7")));
  EXPECT_FALSE(settings.Exempts(ip("192.0.3.7")));
  EXPECT_TRUE(settings.Exempts(to("\"ABUSE\"@X.test")));
  EXPECT_TRUE(settings.Exempts(to("anna@y.test")));
  EXPECT_FALSE(settings.Exempts(to("anna@x.test")));
}

TEST(BlocklistReaderTest, ReportsMistakes) {
  const std::pair<std::string_view, std::string_view> mistakes[] = {
      {R"(name: "a")", "set either zone"},
      {R"(name: "a" zone: "bl.test" zone_secret: "s")", "set either zone"},
      {R"(name: "a b" zone: "bl.test")", "not a valid name"},
      {R"(name: "a" zone: "bl test")", "not a valid DNS zone"},
      {R"(name: "a" zone: "bl.test" codes: "127.0.0.11-2")", "not a valid blocklist code"},
      {R"(name: "a" zone: "bl.test" codes: "127.0.0.2-256")", "not a valid blocklist code"},
      {R"(name: "a" zone: "bl.test" codes: "10.0.0.2")", "not a valid blocklist code"},
      {R"(name: "a" zone: "bl.test" codes: "127.0.0.1-3")", "would refuse every client"},
      {R"(name: "a" zone: "bl.test" codes: "127.255.255.254")", "would refuse every client"},
      {R"(name: "a" zone: "a.test" } blocklists { name: "a" zone: "b.test")", "two blocklists"}};
  for (const auto& [fields, words] : mistakes) {
    const auto read = ReadPolicy(format("blocklists {{ {} }}", fields));
    ASSERT_EQ(read.problems.size(), 1u) << fields;
    EXPECT_NE(read.problems[0].text.find(words), std::string::npos) << read.problems[0].text;
  }
  EXPECT_FALSE(ReadPolicy(R"(blocklist_exceptions: "x.test")").ok());
}

}  // namespace
}  // namespace holdfast::node
