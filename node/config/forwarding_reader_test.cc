#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

constexpr const char* kForwarding = "forwarding { domain: 'Fwd.Example.NET.' secret: 'srs' }\n";

TEST(ForwardingReaderTest, TheDomainIsNormalized) {
  const ConfigResult<PolicySettings> read = ReadPolicy(kForwarding);
  ASSERT_EQ(read.ProblemText("f"), "");
  EXPECT_EQ(read.settings.forwarding.value_or(ForwardingSettings()).domain, "fwd.example.net");
}

TEST(ForwardingReaderTest, OwnDomainsAreNormalized) {
  const ConfigResult<PolicySettings> read = ReadPolicy(
      "forwarding { domain: 'f.example' secret: 'srs' own_domains: ['A.example', '.B.example.'] }");
  ASSERT_TRUE(read.ok()) << read.ProblemText("f");
  EXPECT_EQ(read.settings.forwarding.value_or(ForwardingSettings()).own_domains,
            (std::set<std::string>{"a.example", ".b.example"}));
}

TEST(ForwardingReaderTest, AMistakeIsNamed) {
  const std::pair<const char*, const char*> mistakes[] = {
      {"domain_profiles { name: 'a' forward: true }", "this needs `forwarding {"},
      {"forwarding { secret: 'srs' }", "domain"},
      {"forwarding { domain: 'f.example' secret: 'srs' own_domains: 'a b' }", "not a valid domain"},
      {"forwarding { domain: 'fwd.example.net' }", "secret"},
      {"forwarding { domain: 'localhost' secret: 'srs' }", "not a valid domain"},
      {"forwarding { domain: '192.0.2.1' secret: 'srs' }", "not a valid domain"},
      {"forwarding { domain: 'f.example' secret: 'srs' imported_secrets: 'a b/c=' }",
       "the name of a secret"}};
  for (const auto& [text, part] : mistakes) {
    const std::string problems = ReadPolicy(text).ProblemText("f");
    EXPECT_NE(problems.find(part), std::string::npos) << text << "\n" << problems;
  }
}

}  // namespace
}  // namespace holdfast::node
