#include "node/config/primary.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(PrimaryAddressTest, EqualPrimariesHaveEqualTexts) {
  for (const auto& [written, canonical] : {
           std::pair("[Mail.Example.]:25", "[mail.example]"),
           std::pair("smtp:[mail.example]:2525", "[mail.example]:2525"),
           std::pair("relay:example.net", "example.net"),
           std::pair("example.net:26", "example.net:26"),
           std::pair("192.0.2.1:26", "[192.0.2.1]:26"),
           std::pair("[IPv6:2001:DB8:0::1]", "[2001:db8::1]"),
           std::pair("lmtp:[store.example]", "lmtp:[store.example]:24"),
           std::pair("lmtp:inet:store.example:2003", "lmtp:[store.example]:2003"),
       }) {
    for (const char* text : {written, canonical}) {
      const absl::StatusOr<PrimaryAddress> primary = PrimaryAddress::Parse(text);
      ASSERT_TRUE(primary.ok()) << text;
      EXPECT_EQ(primary->ToString(), canonical);
    }
  }
}

TEST(PrimaryAddressTest, MalformedPrimariesAreRefused) {
  for (const char* text : {"", "mx", "[", "[]", "[mail.example", "[mail.example]25", "[a b]",
                           "[mail.example]:0", "[mail.example]:65536", "[mail.example]:", "lmtp:",
                           "lmtp:unix:private/dovecot-lmtp", "2001:db8::1"}) {
    EXPECT_FALSE(PrimaryAddress::Parse(text).ok()) << text;
  }
}

}  // namespace
}  // namespace holdfast::node
