#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "base/text.h"
#include "node/config/config_reader.h"
#include "node/config/pool_settings.h"

namespace holdfast::node {
namespace {

TEST(PoolReaderTest, ReadsPools) {
  const std::string text = R"(
    pools { name: "a"
            addresses { ip: "2001:DB8::1" ehlo_name: "M1.test" warm_up { first_day: 9 } } }
    next_hops { host: ".test" address_message_rate: "5/1m" })";
  const auto read = ReadPolicy(text);
  ASSERT_TRUE(read.ok());
  const PoolAddress& address = read.settings.pools->by_name.at("a").addresses.at(0);
  EXPECT_EQ(address.ip.ToString(), "2001:db8::1");
  EXPECT_EQ(address.ehlo_name, "m1.test");
  EXPECT_EQ(address.warm_up.value().first_day, 9u);
  EXPECT_EQ(read.settings.next_hops.at(".test").address_message_rate.value().count, 5u);
}

TEST(PoolReaderTest, NamesEachMistake) {
  const std::string one = R"(addresses { ip: "192.0.2.1" ehlo_name: "m.test" })";
  const std::pair<std::string, std::string> kCases[] = {
      {R"(pools { name: "a" })", "needs 1 to 64"},
      {R"(pools { name: "a" addresses { ip: "192.0.2.0/24" ehlo_name: "m.test" } })",
       "not a valid source address"},
      {R"(pools { name: "a" addresses { ip: "192.0.2.1" ehlo_name: "m" } })", "not a valid host"},
      {format(R"(pools {{ name: "a" {0} }} pools {{ name: "b" {0} }})", one), "listed twice"},
      {format(R"(pools {{ name: "a" {} fallback_pool: "b" }})", one), "there is no pool `b`"},
      {format(R"(pools {{ name: "a" {} fallback_pool: "a" }})", one), "form a loop"},
      {R"(streams { name: "news" kind: BULK pool: "b" })", "there is no pool `b`"},
      {R"(next_hops { host: ".test" address_message_rate: "5" })", "not a valid rate"},
  };
  for (const auto& [text, expected] : kCases) {
    const auto read = ReadPolicy(text);
    ASSERT_EQ(read.problems.size(), 1u) << text;
    EXPECT_NE(read.problems[0].text.find(expected), std::string::npos) << read.problems[0].text;
  }
}

}  // namespace
}  // namespace holdfast::node
