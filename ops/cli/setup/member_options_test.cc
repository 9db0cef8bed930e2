#include "ops/cli/setup/member_options.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "ops/cli/setup/setup_plan.h"

namespace holdfast::cli {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

SetupAnswers GivenAnswers(const std::string& network, const std::string& hop = "") {
  SetupAnswers answers;
  if (!network.empty()) answers.trusted = {network};
  answers.next_hop = hop;
  return answers;
}

TEST(MemberOptionsTest, AnOptionReplacesOnlyItsOwnEarlierValue) {
  const SetupAnswers first = GivenAnswers("10.1.0.0/16", "a.test");
  std::string policy = Signed(PolicyText(first));
  EXPECT_EQ(PolicyWithAnswers(policy, first).value(), policy);
  policy = PolicyWithAnswers(policy, GivenAnswers("10.2.0.9/16")).value();
  EXPECT_THAT(policy, AllOf(HasSubstr("[a.test]"), HasSubstr("::1"), Not(HasSubstr("10.1."))));
  EXPECT_THAT(PolicyWithAnswers(policy, GivenAnswers("", "b.test:587")).value(),
              AllOf(HasSubstr("[b.test]:587"), HasSubstr("10.2.0.0/16"), Not(HasSubstr("a.test"))));
}

TEST(MemberOptionsTest, ANetworkIsWithdrawnFromAnEditedPolicyOrTheOptionFails) {
  const std::string edited =
      Signed(PolicyText(GivenAnswers("10.1.0.0/16"))) + "keep_subjects: false\n";
  const SetupAnswers given = GivenAnswers("10.2.0.0/16");
  EXPECT_THAT(PolicyWithAnswers(edited, given).value(), Not(HasSubstr("10.1.")));
  EXPECT_FALSE(PolicyWithAnswers(edited + "trusted_networks: '10.1.0.0/16'\n", given).ok());
}

TEST(MemberOptionsTest, EditsAndDefaultsAreKept) {
  const SetupAnswers given = GivenAnswers("10.1.0.0/16", "a.test");
  EXPECT_THAT(PolicyWithAnswers("", given).value(), HasSubstr("127.0.0.0/8"));
  for (const char* const policy : {"trusted_networks: '10.2.0.0/16'", "routes { destination: '*' }",
                                   "domain_profiles { name: 'backup' }"}) {
    EXPECT_TRUE(absl::IsFailedPrecondition(PolicyWithAnswers(policy, given).status())) << policy;
  }
  EXPECT_FALSE(PolicyWithAnswers("", GivenAnswers("0.0.0.0/1")).ok());
}

TEST(MemberOptionsTest, TheRelayDomainsOfABackupMxGetTheNextHop) {
  SetupAnswers given = GivenAnswers("", "a.test");
  EXPECT_FALSE(IsBackupMxPolicy(Signed(PolicyText(given))));
  given.role = "backup-mx";
  given.domains = {"one.test", "two.test"};
  const std::string hosted = Signed(PolicyText(given));
  EXPECT_TRUE(IsBackupMxPolicy(hosted));
  EXPECT_EQ(PolicyWithAnswers(hosted, given).value(), hosted);
  given.hosted_domains = false;
  std::string policy = Signed(PolicyText(given));
  for (const char* const hop : {"b.test", "c.test"}) {
    EXPECT_TRUE(IsBackupMxPolicy(policy));
    EXPECT_EQ(SetupRelayDomains(policy), given.domains);
    const std::string old = given.next_hop;
    given.next_hop = hop;
    policy = PolicyWithAnswers(policy, given).value() + "relay_domains { domain: \"edit.test\" }\n";
    EXPECT_THAT(policy, AllOf(HasSubstr(hop), Not(HasSubstr(old)), Not(HasSubstr("*"))));
  }
}

TEST(MemberOptionsTest, ATrustedListenerNeverBecomesPublic) {
  SetupAnswers given = GivenAnswers("10.1.0.0/16");
  const std::string file = "listeners { address: '127.0.0.1:25' roles: [MX, TRUSTED] }";
  EXPECT_EQ(NodeFileWithAnswers(file, given).value(), file);
  given.listen = "0.0.0.0:26";
  EXPECT_THAT(NodeFileWithAnswers(file, given).value(),
              AllOf(HasSubstr("127.0.0.1:25"), HasSubstr(given.listen)));
}

TEST(MemberOptionsTest, BothAddressFamiliesOpenAndMove) {
  SetupAnswers given = GivenAnswers("10.1.0.0/16");
  given.ipv6 = true;
  const std::string open =
      NodeFileWithAnswers("listeners { address: '127.0.0.1:25' }", given).value();
  EXPECT_THAT(open, AllOf(HasSubstr("0.0.0.0:25"), HasSubstr("[::]:25")));
  given.listen = "10.1.0.1:26";
  EXPECT_THAT(NodeFileWithAnswers(open, given).value(), Not(HasSubstr(":25")));
}

}  // namespace
}  // namespace holdfast::cli
