#include <gtest/gtest.h>

#include "base/text.h"
#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

std::string ProblemsOfListeners(std::string_view first, std::string_view second) {
  const std::string text = format(
      "listeners {{ address: \"{}\" }}\nlisteners {{ address: \"{}\" }}\nhostname: \"a.example\"",
      first, second);
  return ReadNodeConfig(text, {.check_files = false}).ProblemText("f");
}

TEST(NodeReaderTest, OverlappingListenersAreAMistake) {
  EXPECT_EQ(ProblemsOfListeners("0.0.0.0:25", "127.0.0.1:25"),
            "f:2:13: this overlaps listener 0.0.0.0:25; keep one\n");
  EXPECT_NE(ProblemsOfListeners("192.0.2.1:25", "0.0.0.0:25"), "");
  EXPECT_NE(ProblemsOfListeners("[::1]:25", "[::]:25"), "");
  EXPECT_NE(ProblemsOfListeners("[::1]:25", "[0:0::1]:25"), "");
}

TEST(NodeReaderTest, ListenersOfAnotherFamilyAddressOrPortDoNotOverlap) {
  EXPECT_EQ(ProblemsOfListeners("0.0.0.0:25", "[::]:25"), "");
  EXPECT_EQ(ProblemsOfListeners("[::]:25", "127.0.0.1:25"), "");
  EXPECT_EQ(ProblemsOfListeners("192.0.2.1:25", "127.0.0.1:25"), "");
  EXPECT_EQ(ProblemsOfListeners("0.0.0.0:25", "127.0.0.1:26"), "");
  EXPECT_EQ(ProblemsOfListeners("0.0.0.0:0", "127.0.0.1:0"), "");
}

TEST(NodeReaderTest, NoTwoSettingsShareAPort) {
  const auto problems = [](std::string_view text) {
    return ReadNodeConfig(text, {.check_files = false}).ProblemText("f");
  };
  EXPECT_EQ(problems("api { address: '127.0.0.1:443' }\nconsole { address: '127.0.0.1:443' }"),
            "f:2:11: this overlaps the HTTP API 127.0.0.1:443; keep one\n");
  EXPECT_EQ(problems("acme_addresses: '[::]:7080'\nacme_addresses: '0.0.0.0:7080'"),
            "f:2:1: this overlaps http_address 127.0.0.1:7080; keep one\n");
  EXPECT_NE(problems("ready_address: '0.0.0.0:2525'"), "");
}

TEST(NodeReaderTest, TheConsoleNeedsTlsBeyondLoopbackAndAnHttpsUrl) {
  const auto is_valid = [](std::string_view fields) {
    return ReadNodeConfig(format("console {{ {} }}", fields), {.check_files = false}).ok();
  };
  EXPECT_TRUE(is_valid("address: '127.0.0.1:7443' url: 'https://a.example/mail/'"));
  EXPECT_FALSE(is_valid("address: '127.0.0.1:7443' url: 'a.example'"));
  EXPECT_FALSE(is_valid("address: '0.0.0.0:7443'"));
  EXPECT_TRUE(is_valid("address: '0.0.0.0:7443' tls { certificate_file: 'c' key_file: 'k' }"));
}

TEST(NodeReaderTest, SingleSignOnNeedsProxiesAndASecret) {
  const auto is_valid = [](std::string_view fields) {
    return ReadNodeConfig(format("console {{ address: '127.0.0.1:7443' sso {{ {} }} }}", fields),
                          {.check_files = false})
        .ok();
  };
  EXPECT_TRUE(is_valid("proxies: '10.0.0.5' secret_file: 's' default_role: 'helpdesk'"));
  EXPECT_FALSE(is_valid("proxies: '10.0.0.5' secret_file: 's' default_role: 'member'"));
  EXPECT_FALSE(is_valid("proxies: '10.0.0.5' secret_file: 's' user_header: 'User:'"));
  EXPECT_FALSE(is_valid("proxies: '0.0.0.0/0' secret_file: 's'"));
  EXPECT_FALSE(is_valid("proxies: '10.0.0.5'"));
  EXPECT_FALSE(is_valid("secret_file: 's'"));
}

}  // namespace
}  // namespace holdfast::node
