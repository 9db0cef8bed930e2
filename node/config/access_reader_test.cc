#include <gtest/gtest.h>

#include <string_view>
#include <utility>

#include "base/text.h"
#include "node/config/access_settings.h"
#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

TEST(AccessReaderTest, TheMostSpecificEntryDecides) {
  const auto read = ReadPolicy(R"(inbound_checks { name: "a"
    clients: ["2001:db8::/32", "!2001:db8:1::/48"]
    senders: ["Anna@", "!*@x.test", "Ben@x.test", ".bücher.test"] })");
  ASSERT_TRUE(read.ok()) << read.ProblemText("policy");
  const AccessCheck& check = read.settings.inbound_checks->checks.at(0);
  const auto find = [&check](std::string_view text) {
    return check.senders.Find(smtp::ParseMailbox(text, {}).path.value(), "+");
  };
  EXPECT_EQ(find("anna+1@y.test"), true);
  EXPECT_EQ(find("anna@x.test"), false);
  EXPECT_EQ(find("BEN@x.test"), true);
  EXPECT_EQ(find("c@a.xn--bcher-kva.test"), true);
  EXPECT_EQ(find("c@xn--bcher-kva.test"), std::nullopt);
  EXPECT_EQ(check.clients.Find(smtp::IpAddress::Parse("2001:db8::1").value()), true);
  EXPECT_EQ(check.clients.Find(smtp::IpAddress::Parse("2001:db8:1::1").value()), false);
}

TEST(AccessReaderTest, ReportsMistakes) {
  const std::pair<std::string_view, std::string_view> mistakes[] = {
      {"", "would match all mail"},
      {"clients: '192.0.2'", "not a valid entry"},
      {"clients: '192.0.2.1/24'", "not a valid entry"},
      {"senders: '*.x.test'", "not a valid entry"},
      {"senders: '@'", "not a valid entry"},
      {"recipients: '<>'", "not a valid entry"},
      {"senders: '!x.test'", "only exceptions"},
      {"senders: ['x.test', '!@X.test']", "both an entry and an exception"},
      {"require: VALID_HELO action: ALLOW", "ALLOW refuses nothing"},
      {"require: VALID_HELO skip_blocklists: true", "needs `action: ALLOW`"},
      {"require: VALID_HELO text: 'ü'", "ASCII"},
      {"senders: '<>' } inbound_checks { name: 'a' senders: '<>'", "two inbound checks"}};
  for (const auto& [fields, words] : mistakes) {
    const auto read = ReadPolicy(format("inbound_checks {{ name: 'a' {} }}", fields));
    EXPECT_NE(read.ProblemText("policy").find(words), std::string::npos) << fields;
  }
}

TEST(AccessReaderTest, WarnsOfACheckOfTrustedClients) {
  const auto warnings = [](std::string_view clients) {
    return ReadPolicy(
               format(
                   "trusted_networks: '192.0.2.0/24' inbound_checks {{ name: 'a' clients: '{}' }}",
                   clients))
        .warnings.size();
  };
  EXPECT_EQ(warnings("192.0.2.0/24"), 1U);
  EXPECT_EQ(warnings("192.0.2.7"), 1U);
  EXPECT_EQ(warnings("192.0.2.0/23"), 0U);
}

TEST(AccessReaderTest, ChecksAreOffByDefault) {
  EXPECT_EQ(ReadPolicy("").settings.inbound_checks, nullptr);
}

}  // namespace
}  // namespace holdfast::node
