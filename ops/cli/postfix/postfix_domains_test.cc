// What the import says of a gateway. tests/e2e/interop/postfix_gateway.py sends it mail.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <tuple>

#include "base/text.h"
#include "ops/cli/postfix/postfix_import.h"

namespace holdfast::cli {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::StartsWith;

PostfixImport ImportGateway(std::string_view more,
                            const std::map<std::string, std::string>& files = {}) {
  PostfixSource source;
  source.main = format(
      "compatibility_level = 3.6\nmynetworks = 10.0.0.0/8\nrelay_domains = corp.example\n{}\n",
      more);
  source.main_name = "main.cf";
  source.machine = "vm";
  source.read = [&files](const std::string& path) {
    return files.contains(path) ? std::optional(files.at(path)) : std::nullopt;
  };
  return ImportPostfix(source);
}

std::string NotPossibleOf(const PostfixImport& result, std::string_view name) {
  std::string text;
  for (const PostfixFinding& one : result.findings) {
    if (one.name == name && one.verdict == PostfixVerdict::kNotPossible) text += one.text;
  }
  return text;
}

TEST(PostfixGatewayTest, AnAliasWithAnOutsideTargetIsForwarded) {
  const PostfixImport result = ImportGateway(
      "myhostname = mx.corp.example\n"
      "virtual_alias_maps = inline:{ {a@corp.example = b@corp.example, c@far.example} }");
  EXPECT_EQ(result.hosted.aliases, "a@corp.example b@corp.example, c@far.example\n");
  EXPECT_THAT(result.policy,
              HasSubstr("forwarding { domain: \"mx.corp.example\" secret: \"srs\" }"));
  EXPECT_THAT(result.policy, HasSubstr("forward: true"));
  EXPECT_THAT(result.secret_commands, Contains(HasSubstr("secret set srs")));
  EXPECT_THAT(NotPossibleOf(result, "virtual_alias_maps"), HasSubstr("publish SPF"));
}

TEST(PostfixGatewayTest, AWholeOutsideDomainIsNoTarget) {
  const PostfixImport result =
      ImportGateway("virtual_alias_maps = inline:{@corp.example=@far.example}");
  EXPECT_EQ(result.hosted.aliases, "");
  EXPECT_THAT(NotPossibleOf(result, "@corp.example"), HasSubstr("reaches only the targets"));
}

TEST(PostfixGatewayTest, PostSrsdsDatabaseIsReported) {
  const PostfixImport result = ImportGateway(
      "sender_canonical_maps = socketmap:unix:srs:forward",
      {{"/etc/postsrsd.conf", "domains-file = \"/d\"\noriginal-envelope = database\n"},
       {"/d", "# Ours\none.example\ntwo.example\n"}});
  EXPECT_THAT(NotPossibleOf(result, "sender_canonical_maps"), HasSubstr("get 550"));
  EXPECT_THAT(result.policy, HasSubstr("forwarding { domain: \"one.example\""));
  EXPECT_THAT(result.policy, HasSubstr("own_domains: \"two.example\""));
}

TEST(PostfixGatewayTest, BothVersionsOfPostSrsdAreConverted) {
  const std::map<std::string, std::string> files = {
      {"/etc/default/postsrsd",
       "#SRS_DOMAIN=no.example\nSRS_DOMAIN=one.example\nSRS_FORWARD_PORT=7001\n"
       "SRS_EXCLUDE_DOMAINS=\".one.example,a.example\"\n"},
      {"/etc/postsrsd.secret", "first\n\nsecond\n"},
      {"/etc/postsrsd.conf",
       "domains = {\n  \"two.example\", \"b.example\" }\nsecrets-file = \"/s\"\n"}};
  const PostfixImport first = ImportGateway(
      "sender_canonical_maps = tcp:127.0.0.1:7001\nrecipient_canonical_maps = tcp:localhost:10002",
      files);
  EXPECT_THAT(first.policy, HasSubstr("domain: \"one.example\" secret: \"srs\" imported_secrets: "
                                      "\"srs\" imported_secrets: \"srs-2\""));
  EXPECT_THAT(first.secret_commands,
              Contains("sed -n 3p '/etc/postsrsd.secret' | holdfast secret set srs-2"));
  const PostfixImport second = ImportGateway(
      "sender_canonical_maps = socketmap:unix:srs:forward\nrecipient_canonical_maps = "
      "socketmap:unix:srs:reverse",
      files);
  EXPECT_THAT(second.policy, HasSubstr("domain: \"two.example\""));
  EXPECT_THAT(first.policy, HasSubstr(R"(own_domains: "one.example" own_domains: ".one.example" )"
                                      R"(own_domains: "a.example" })"));
  EXPECT_THAT(second.policy, HasSubstr(R"(own_domains: "two.example" own_domains: "b.example" })"));
  EXPECT_THAT(second.secret_commands, Contains("sed -n 1p '/s' | holdfast secret set srs"));
  for (const PostfixImport& result : {first, second}) {
    EXPECT_EQ(result.policy.find("held.invalid"), std::string::npos) << result.policy;
    for (const char* const name : {"sender_canonical_maps", "recipient_canonical_maps"})
      EXPECT_EQ(NotPossibleOf(result, name), "");
  }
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
