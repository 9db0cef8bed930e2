#include "node/backup_mx/hosted/domain_editor.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "node/backup_mx/hosted/hosted_fixture.h"

namespace holdfast::node {
namespace {

using DomainEditorTest = HostedFixture;

TEST_F(DomainEditorTest, OtherSettingsNeedReplaceAndKeepTheLists) {
  Load({List("a.example", {"x"})});
  admin::HostedDomain domain = Domain("A.Example.");
  EXPECT_TRUE(Host(domain, /*replace=*/false).ok());
  domain.set_primary("[mail.example]:26");
  EXPECT_TRUE(absl::IsAlreadyExists(Host(domain, /*replace=*/false)));
  EXPECT_TRUE(Host(domain, /*replace=*/true).ok());
  EXPECT_EQ(policy_.Current()->RouteFor("a.example").host, "mail.example");
  EXPECT_TRUE(Listed("x"));
}

TEST_F(DomainEditorTest, InvalidSettingsAreRefused) {
  for (const char* name : {"relayed.example", "192.0.2.1", "[192.0.2.1]", ".example", ""}) {
    EXPECT_TRUE(absl::IsInvalidArgument(Host(name))) << name;
  }
  EXPECT_TRUE(absl::IsInvalidArgument(Host("c.example", "no-such-profile")));
  EXPECT_TRUE(Message(Host("c.example", "no-such-profile")).ends_with("one of: backup, default"));
  admin::HostedDomain domain = Domain("c.example");
  for (const char* contact : {"admin@C.example", "admin"}) {
    domain.set_contact(contact);
    EXPECT_TRUE(absl::IsInvalidArgument(Host(domain, /*replace=*/false))) << contact;
  }
  EXPECT_EQ(policy_.Current()->hosted_domains()->size(), 2u);
}

TEST_F(DomainEditorTest, AnUnreadableRowHasNoPrimaryUntilItIsReplaced) {
  TableBatch batch;
  batch.Put(kHostedDomainsTable, "", "a.example", "\xff");
  ASSERT_TRUE(fake_.store.WriteAndWait(std::move(batch), absl::InfiniteFuture()).ok());
  ASSERT_NE(policy_.Current()->Hosted("a.example"), nullptr);
  EXPECT_EQ(policy_.Current()->RouteFor("a.example").host, "");
  EXPECT_TRUE(Host("a.example").ok());
  EXPECT_EQ(policy_.Current()->RouteFor("a.example").host, "192.0.2.1");
}

TEST_F(DomainEditorTest, RemovingADomainRemovesItsLists) {
  Load({List("a.example", {"x"})});
  ASSERT_TRUE(editor_.Remove(call_, {"a.example"}).ok());
  EXPECT_EQ(policy_.Current()->Hosted("a.example"), nullptr);
  EXPECT_FALSE(Listed("x"));
}

TEST_F(DomainEditorTest, ALoadIsValidatedAsAWholeAndWritesOneAuditLine) {
  admin::HostedLoadRequest request;
  for (int i = 0; i < 1200; ++i) *request.add_domains() = Domain(format("d{}.example", i));
  *request.add_domains() = Domain("D7.example");
  admin::HostedChangeResponse refused;
  ASSERT_TRUE(editor_.Load(call_, request, &refused).ok());
  ASSERT_EQ(refused.problem_count(), 1u);
  EXPECT_EQ(refused.problems(0).index(), 1200u);
  EXPECT_EQ(policy_.Current()->hosted_domains()->size(), 2u);

  request.mutable_domains()->RemoveLast();
  admin::HostedChangeResponse loaded;
  ASSERT_TRUE(editor_.Load(call_, request, &loaded).ok());
  EXPECT_EQ(loaded.added(), 1200u);
  EXPECT_EQ(policy_.Current()->hosted_domains()->size(), 1202u);
  EXPECT_EQ(fake_.audit.size(), 1u);
}

}  // namespace
}  // namespace holdfast::node
