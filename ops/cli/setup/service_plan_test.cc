#include "ops/cli/setup/service_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::cli {
namespace {

using testing::HasSubstr;
using testing::Not;

std::string ServiceResult(const absl::StatusOr<std::string>& result) {
  return result.ok() ? *result : result.status().ToString();
}

ServiceOptions AllServicePorts() {
  ServiceOptions options;
  options.acme = options.submission = options.api = options.console = true;
  return options;
}

TEST(ServicePlanTest, ASecondRunAddsNothing) {
  const std::string lines = ServiceResult(ServiceLines("", AllServicePorts(), {.ipv6 = true}));
  for (const char* const address :
       {"0.0.0.0:587", "[::]:465", "[::]:80", "*:443", "127.0.0.1:2525"}) {
    EXPECT_THAT(lines, HasSubstr(address));
  }
  EXPECT_EQ(ServiceResult(ServiceLines(lines, AllServicePorts(), {.ipv6 = true})), "");
  EXPECT_THAT(ServiceResult(ServiceLines("", AllServicePorts(), {})), Not(HasSubstr("[::]")));
}

TEST(ServicePlanTest, EachPortIsWrittenOnce) {
  ServiceOptions options = AllServicePorts();
  options.shared_names = {"relay.example"};
  const std::string lines = ServiceResult(
      ServiceLines("listeners { address: '*:25' }", options, {.ipv6 = true, .dual_stack = true}));
  for (const char* const address : {"*:587", "*:465", "*:80", "*:7443"})
    EXPECT_THAT(lines, HasSubstr(address));
  EXPECT_THAT(lines, Not(HasSubstr("url")));
  EXPECT_THAT(lines, Not(HasSubstr("[::]")));
}

TEST(ServicePlanTest, ANodeOnOneAddressStaysOnIt) {
  const std::string lines = ServiceResult(
      ServiceLines("listeners { address: '192.0.2.1:25' }", AllServicePorts(), {.ipv6 = true}));
  EXPECT_THAT(lines, HasSubstr("192.0.2.1:443"));
  EXPECT_THAT(lines, Not(HasSubstr("0.0.0.0")));
  EXPECT_THAT(lines, Not(HasSubstr("[::]")));
}

TEST(ServicePlanTest, ANodeFileThatContradictsAnOptionIsNamed) {
  ServiceOptions options = AllServicePorts();
  options.api_address = "0.0.0.0:8443";
  for (const auto& [file, words] :
       {std::pair("store_only: true", "is store-only"),
        std::pair("tls { stored: false }", "remove `stored: false`"),
        std::pair("api { address: '0.0.0.0:443' }", "already has the address 0.0.0.0:443"),
        std::pair("listeners { address: '[::]:587' roles: MX }", "add `roles: SUBMISSION`")}) {
    EXPECT_THAT(ServiceResult(ServiceLines(file, options, {})), HasSubstr(words));
  }
}

TEST(ServicePlanTest, OnlyTheMarkedStreamIsChanged) {
  ServiceOptions first;
  first.return_domain = "bounce.example.com";
  ServiceOptions second;
  second.unsubscribe_url = "https://example.com";
  const PolicyParts parts = SplitPolicy(ServiceResult(
      PolicyWithServices(ServiceResult(PolicyWithServices("# Mine.", first)), second)));
  EXPECT_EQ(parts.rest, "# Mine.\n");
  EXPECT_THAT(parts.marked, HasSubstr(R"("bounce.example.com" unsubscribe_url: "https:)"));
  const std::string own = "streams { name: 'bulk' return_domain: 'bounce.example.com' }";
  EXPECT_EQ(ServiceResult(PolicyWithServices(own, first)), own);
  EXPECT_THAT(ServiceResult(PolicyWithServices(own, second)), HasSubstr("written by hand"));
}

}  // namespace
}  // namespace holdfast::cli
