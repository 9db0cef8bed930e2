#include "node/admin/overview/providers.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(ProvidersTest, TheHostSaysMoreThanTheDomain) {
  EXPECT_EQ(ProviderOf("shop.test", "ASPMX.L.GOOGLE.COM. [192.0.2.1]:25"), "google");
  EXPECT_EQ(ProviderOf("shop.test", "shop-test.mail.protection.outlook.com [192.0.2.1]:25"),
            "microsoft");
  EXPECT_EQ(ProviderOf("shop.test", "a.mx.microsoft [192.0.2.1]:25"), "microsoft");
  // All mail goes through a smarthost, so it waits for the smarthost and not for the provider.
  EXPECT_EQ(ProviderOf("gmail.com", "smtp.relay.test [192.0.2.1]:587"), "other");
  EXPECT_EQ(ProviderOf("gmail.com", ""), "google");
  EXPECT_EQ(ProviderOf("shop.test", ""), "other");
}

TEST(ProvidersTest, ANameThatOnlyEndsAlikeIsAnotherOne) {
  EXPECT_EQ(ProviderOf("notgmail.com", ""), "other");
  EXPECT_EQ(ProviderOf("a.test", "mx.notgoogle.com [192.0.2.1]:25"), "other");
}

}  // namespace
}  // namespace holdfast::node
