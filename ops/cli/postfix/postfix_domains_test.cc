// What the import says of a gateway. tests/e2e/interop/postfix_gateway.py sends it mail.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <tuple>

#include "base/text.h"
#include "ops/cli/postfix/postfix_import.h"

namespace holdfast::cli {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::StartsWith;

PostfixImport ImportGateway(std::string_view more) {
  PostfixSource source;
  source.main = format(
      "compatibility_level = 3.6\nmynetworks = 10.0.0.0/8\nrelay_domains = corp.example\n{}\n",
      more);
  source.main_name = "main.cf";
  source.machine = "vm";
  source.read = [](const std::string&) { return std::optional<std::string>(); };
  return ImportPostfix(source);
}

std::string NotPossibleOf(const PostfixImport& result, std::string_view name) {
  std::string text;
  for (const PostfixFinding& one : result.findings) {
    if (one.name == name && one.verdict == PostfixVerdict::kNotPossible) text += one.text;
  }
  return text;
}

TEST(PostfixGatewayTest, AnAliasKeepsTheTargetsInHostedDomains) {
  const PostfixImport result = ImportGateway(
      "virtual_alias_maps = inline:{ {a@corp.example = b@corp.example, c@far.example} }");
  EXPECT_EQ(result.hosted.aliases, "a@corp.example b@corp.example\n");
  EXPECT_THAT(NotPossibleOf(result, "a@corp.example"), HasSubstr("only the targets in hosted"));
  EXPECT_NE(NotPossibleOf(result, "virtual_alias_maps"), "");
}

TEST(PostfixGatewayTest, AnAliasWhoseTargetWouldBeRewrittenAgainIsReported) {
  const PostfixImport result = ImportGateway(
      "virtual_alias_maps = inline:{a@corp.example=b@corp.example}\n"
      "recipient_canonical_maps = inline:{b@corp.example=c@corp.example}");
  EXPECT_EQ(result.hosted.aliases, "b@corp.example c@corp.example\n");
  EXPECT_THAT(NotPossibleOf(result, "a@corp.example"), HasSubstr("rewritten again"));
}

TEST(PostfixGatewayTest, APermitThatIsNotImportedIsReportedAsARefusal) {
  const PostfixImport result =
      ImportGateway("smtpd_relay_restrictions = permit_mynetworks, permit_mx_backup, reject");
  EXPECT_THAT(result.policy, HasSubstr("relay_domains { domain: \"corp.example\" }"));
  EXPECT_THAT(NotPossibleOf(result, "smtpd_relay_restrictions"),
              HasSubstr("refused until you add"));
}

TEST(PostfixGatewayTest, ASettingThatClientsNoticeIsReportedUnlessItsValueIsHarmless) {
  for (const auto& [name, harmless, other] : {std::tuple("maps_rbl_reject_code", "554", "450"),
                                              {"strict_rfc821_envelopes", "no", "yes"},
                                              {"fast_flush_domains", "$relay_domains", ""}}) {
    EXPECT_EQ(NotPossibleOf(ImportGateway(format("{} = {}", name, harmless)), name), "");
    EXPECT_NE(NotPossibleOf(ImportGateway(format("{} = {}", name, other)), name), "") << name;
  }
}

TEST(PostfixGatewayTest, DefaultsNeedNoDecision) {
  const PostfixImport result = ImportGateway("relayhost = [smtp.example]");
  for (const char* const name : {"local_header_rewrite_clients", "message_drop_headers"}) {
    EXPECT_EQ(NotPossibleOf(result, name), "");
    EXPECT_THAT(result.general, Contains(StartsWith(name)));
  }
}

}  // namespace
}  // namespace holdfast::cli
