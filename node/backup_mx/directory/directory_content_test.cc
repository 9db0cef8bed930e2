#include "node/backup_mx/directory/directory_content.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::node {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Key;
using ::testing::UnorderedElementsAre;

class DirectoryContentTest : public ::testing::Test {
 protected:
  void Add(DirectoryPart part, const LdapEntry& entry) {
    DirectorySearch search;
    search.other_attribute = part == DirectoryPart::kUsers ? "uid" : "target";
    if (part != DirectoryPart::kUsers) search.domains = {"a.example", "xn--bcher-kva.example"};
    ASSERT_TRUE(content_.Add(part, search, entry).ok());
  }

  DirectoryContent content_;
};

TEST_F(DirectoryContentTest, UnknownAliasTargetsAreNoted) {
  Add(DirectoryPart::kRecipients, {"uid=x", {{"mail", {"zoe@a.example", "anna@a.example"}}}});
  Add(DirectoryPart::kAliases,
      {"cn=all",
       {{"mail", {"all@a.example"}},
        {"target", {"anna+x", "Zoe", "all", "postmaster", "left", "far@other.example"}}}});
  content_.NoteUnknownTargets("a.example", "+");
  EXPECT_THAT(content_.notes.Sentences(),
              ElementsAre(HasSubstr("left@a.example of all@a.example")));
}

TEST_F(DirectoryContentTest, AReasonHasFiveExamples) {
  for (int i = 1; i <= 7; ++i) content_.notes.Add("why", format("{}", i));
  EXPECT_THAT(content_.notes.Sentences(),
              ElementsAre("why: 1", "why: 2", "why: 3", "why: 4", "why: 5, and 2 more"));
}

TEST_F(DirectoryContentTest, AddressesAreNormalizedAndOtherDomainsIgnored) {
  Add(DirectoryPart::kRecipients,
      {"uid=x",
       {{"mail", {" Anna@A.Example ", "anna@other.example", "bo@Bücher.example", "info"}},
        {"proxyaddresses", {"SMTP:\"a b\"@a.example", "sip:call@a.example", "X400:c=US;a= ;"}},
        {"description", {"boss@a.example"}}}});
  EXPECT_THAT(content_.recipients["a.example"], UnorderedElementsAre("anna", "info", "a b"));
  EXPECT_THAT(content_.recipients["xn--bcher-kva.example"], UnorderedElementsAre("bo", "info"));
  EXPECT_THAT(content_.notes.Sentences(), IsEmpty());
}

TEST_F(DirectoryContentTest, AnInvalidValueIsNotedOnOneLine) {
  Add(DirectoryPart::kRecipients,
      {"uid=x\r\n\xff", {{"mail", {"a@@a.example", "*@a.example", "ok@a.example"}}}});
  EXPECT_THAT(content_.recipients["a.example"], ElementsAre("ok"));
  EXPECT_THAT(content_.notes.Sentences(), ElementsAre(HasSubstr("`a@@a.example` of uid=x??"),
                                                      HasSubstr("`*@a.example` of uid=x??")));
}

TEST_F(DirectoryContentTest, TargetsOfOneAliasAddUp) {
  Add(DirectoryPart::kAliases,
      {"cn=1",
       {{"mail", {"team@a.example"}}, {"target", {"Anna", "uid=bo", "/tmp/x", "@b.example"}}}});
  Add(DirectoryPart::kAliases,
      {"cn=2", {{"mail", {"TEAM@a.example"}}, {"target", {"bo@b.example"}}}});
  Add(DirectoryPart::kAliases, {"cn=3", {{"mail", {"empty@a.example"}}}});
  ASSERT_THAT(content_.aliases["a.example"], ElementsAre(Key("team")));
  EXPECT_THAT(content_.aliases["a.example"]["team"], ElementsAre("anna@a.example", "bo@b.example"));
}

TEST_F(DirectoryContentTest, AUserNeedsItsOwnNameAndAWholeAddress) {
  Add(DirectoryPart::kUsers, {"uid=1", {{"uid", {"Zoe", "ANNA"}}, {"mail", {"A@b.example"}}}});
  Add(DirectoryPart::kUsers, {"uid=2", {{"uid", {"all"}}, {"mail", {"@a.example", "bare"}}}});
  Add(DirectoryPart::kUsers, {"uid=3", {{"uid", {"a b"}}, {"mail", {"c@a.example"}}}});
  for (const char* dn : {"ou=1", "ou=2", "ou=3"})
    Add(DirectoryPart::kUsers, {dn, {{"uid", {"twin"}}, {"mail", {"twin@a.example"}}}});
  ASSERT_THAT(content_.users, ElementsAre(Key("anna")));
  EXPECT_THAT(content_.users["anna"].senders, ElementsAre("a@b.example"));
  EXPECT_THAT(content_.notes.Sentences(), Contains(HasSubstr("several entries")));
}

TEST_F(DirectoryContentTest, TooManyUsersFailTheRead) {
  for (size_t i = 0; i < kDirectoryUsersMax; ++i) Add(DirectoryPart::kUsers, {});
  EXPECT_TRUE(absl::IsFailedPrecondition(content_.Add(DirectoryPart::kUsers, {}, {})));
}

TEST(LdapAttributeTest, ARangeNamesTheNextValue) {
  EXPECT_EQ(ParseLdapAttribute("proxyAddresses;Range=0-1499").value().type, "proxyaddresses");
  EXPECT_EQ(ParseLdapAttribute("mail;range=1500-2999;x").value().next_value, 3000U);
  EXPECT_EQ(ParseLdapAttribute("mail;range=1500-*").value().next_value, std::nullopt);
  EXPECT_EQ(ParseLdapAttribute("mail;lang-de").value().next_value, std::nullopt);
  for (const char* range : {"", "0", "0-", "0-1x", "0--1", "0-99999999999"})
    EXPECT_FALSE(ParseLdapAttribute(format("mail;range={}", range))) << range;
}

}  // namespace
}  // namespace holdfast::node
