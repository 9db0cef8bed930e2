#include "node/backup_mx/hosted/list_import.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/backup_mx/hosted/hosted_fixture.h"

namespace holdfast::node {
namespace {

class ListImportTest : public HostedFixture {
 protected:
  ListImportTest() { Load({List("a.example", {"anna", "ben"})}); }

  absl::Status Import(const std::string& file) {
    request_.set_domain("A.example");
    request_.set_file(file);
    response_.Clear();
    return ImportList(fake_.store, policy_.Current(), call_, request_, &response_);
  }

  admin::RecipientsImportRequest request_;
  admin::RecipientsImportResponse response_;
};

TEST_F(ListImportTest, ADryRunNamesTheDifferencesAndOtherDomainsAreSkipped) {
  const std::string file = "Name;Email\r\nA;Anna@a.example\r\nC;cy@a.example\r\nD;di@b.example\r\n";
  for (const bool dry_run : {true, false}) {
    request_.set_dry_run(dry_run);
    ASSERT_TRUE(Import(file).ok());
    EXPECT_THAT(response_.added(), testing::ElementsAre("cy@a.example"));
    EXPECT_THAT(response_.removed(), testing::ElementsAre("ben@a.example"));
    EXPECT_THAT(response_.notes(), testing::Contains(testing::HasSubstr("skipped: b.example")));
    EXPECT_EQ(Listed("ben"), dry_run);
    request_.set_list_version(response_.list_version());
  }
  EXPECT_FALSE(Listed("di", "b.example"));
  EXPECT_TRUE(absl::IsAborted(Import("anna\n")));
}

TEST_F(ListImportTest, AnInvalidLineChangesNothingEvenWithForce) {
  request_.set_force(true);
  ASSERT_TRUE(Import("anna@a.example\nx@@a.example\n").ok());
  ASSERT_EQ(response_.change().problems_size(), 1);
  EXPECT_EQ(response_.change().problems(0).line(), 2U);
  EXPECT_TRUE(Listed("ben"));
  EXPECT_TRUE(absl::IsInvalidArgument(Import(std::string(2 << 20, 'x'))));
}

TEST_F(ListImportTest, AnEmptyFileAndAVirtualMapNeedForceAsRecipients) {
  for (const char* file : {"", "anna@a.example ben@a.example\n"}) {
    ASSERT_TRUE(Import(file).ok());
    ASSERT_EQ(response_.change().problems_size(), 1) << file;
    EXPECT_TRUE(response_.change().problems(0).needs_force());
    EXPECT_TRUE(Listed("ben"));
  }
  request_.set_aliases(true);
  ASSERT_TRUE(Import("info anna, ben\n@a.example anna\n").ok());
  EXPECT_THAT(response_.added(),
              testing::ElementsAre("@a.example anna@a.example",
                                   "info@a.example anna@a.example, ben@a.example"));
}

}  // namespace
}  // namespace holdfast::node
