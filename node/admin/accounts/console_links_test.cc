#include "node/admin/accounts/console_links.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(ConsoleLinksTest, PreferTheConsoleAndNameWhatNeedsATunnel) {
  const auto link = [](const char* console, const char* http) {
    const admin::ConsoleLink made = MakeConsoleLink({"a.example", console, http}, "login", "T", {});
    return made.url() + " " + made.loopback_address();
  };
  EXPECT_EQ(link("https://a.example/mail", "127.0.0.1:7080"), "https://a.example/mail/#/login/T ");
  EXPECT_EQ(link("", "0.0.0.0:7080"), "http://127.0.0.1:7080/#/login/T 127.0.0.1:7080");
  EXPECT_EQ(link("", ":::7080"), "http://[::1]:7080/#/login/T [::1]:7080");
  EXPECT_EQ(link("", "off"), " ");
}

}  // namespace
}  // namespace holdfast::node
