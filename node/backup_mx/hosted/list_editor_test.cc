#include "node/backup_mx/hosted/list_editor.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "node/backup_mx/hosted/hosted_fixture.h"

namespace holdfast::node {
namespace {

class ListEditorTest : public HostedFixture {
 protected:
  static std::vector<std::string> Names(int count, std::string_view suffix = "") {
    std::vector<std::string> names;
    for (int i = 0; i < count; ++i) names.push_back(format("u{}{}", i, suffix));
    return names;
  }

  admin::RecipientsChangeResponse Edit(bool add, const std::string& address, bool force = false) {
    admin::RecipientsEditRequest request;
    request.add_addresses(address);
    request.set_force(force);
    admin::RecipientsChangeResponse response;
    EXPECT_TRUE(
        EditRecipients(fake_.store, *policy_.Current(), call_, request, add, &response).ok());
    return response;
  }

  bool IsRefused(const Aliases& aliases, std::string_view why) {
    const admin::RecipientsChangeResponse response = Load({AliasList("a.example", aliases)});
    return response.problem_count() > 0 &&
           response.problems(0).text().find(why) != std::string::npos;
  }
};

TEST_F(ListEditorTest, ALoadReplacesTheListsItNamesAndWritesOneAuditLine) {
  Load({List("a.example", {"x", "y"}), List("b.example", {"x"})});
  const auto response = Load({List("A.example", {"Y", "z"}), List("A.example", {"y", "w"})});
  EXPECT_EQ(response.added(), 2u);
  EXPECT_EQ(response.removed(), 1u);
  EXPECT_EQ(response.entries(), 3u);
  EXPECT_TRUE(Listed("w") && Listed("y") && !Listed("x") && Listed("x", "b.example"));
  ASSERT_EQ(fake_.audit.size(), 2u);
  EXPECT_EQ(fake_.audit[1].detail(), "1 domain, +2 -1");
}

TEST_F(ListEditorTest, ADryRunAndAnUnchangedListWriteNothing) {
  Load({List("a.example", {"x"})});
  const raft::LogIndex applied = fake_.statuses[kControlGroup].applied;
  EXPECT_EQ(Load({List("a.example", {"x"})}).domains_changed(), 0u);
  options_.set_dry_run(true);
  EXPECT_EQ(Load({List("a.example", {"x", "y"})}).added(), 1u);
  EXPECT_EQ(fake_.statuses[kControlGroup].applied, applied);
}

TEST_F(ListEditorTest, AProblemInALaterDomainLeavesTheEarlierOnesUnchanged) {
  for (const admin::RecipientList& bad :
       {List("b.example", {"a b"}), List("b.example", {"x@b.example"}), List("b.example", {""}),
        List("b.example", {}), List("c.example", {"x"}), List("", {"x"})}) {
    EXPECT_GT(Load({List("a.example", Names(5000)), bad}).problem_count(), 0u) << bad.DebugString();
    EXPECT_FALSE(Listed("u0"));
  }
  EXPECT_EQ(Load({List("a.example", {"x"}), List("b.example", {"x"}), List("a.example", {"y"})})
                .problem_count(),
            1u);
  EXPECT_TRUE(fake_.audit.empty());
}

TEST_F(ListEditorTest, EmptyingOrShrinkingByOverAFifthAndTenNeedsForce) {
  const auto needs_force = [this](int before, int after) {
    options_.set_force(true);
    EXPECT_EQ(Load({List("a.example", Names(before))}).problem_count(), 0u);
    options_.set_force(false);
    const auto response = Load({List("a.example", Names(after))});
    const bool refused = response.problem_count() > 0 && response.problems(0).needs_force();
    EXPECT_EQ(Listed(format("u{}", before - 1)), refused);
    return refused;
  };
  EXPECT_FALSE(needs_force(100, 80));
  EXPECT_TRUE(needs_force(100, 79));
  EXPECT_FALSE(needs_force(12, 2));
  EXPECT_TRUE(needs_force(12, 1));
  EXPECT_TRUE(needs_force(1, 0));
}

TEST_F(ListEditorTest, ReplacingAllOfMoreThanTenAddressesNeedsForce) {
  Load({List("a.example", Names(10, "old"))});
  EXPECT_EQ(Load({List("a.example", Names(11))}).problem_count(), 0u);
  const auto refused = Load({List("a.example", Names(11, "new"))});
  ASSERT_EQ(refused.problem_count(), 1u);
  EXPECT_TRUE(refused.problems(0).needs_force() && Listed("u0"));
  options_.set_force(true);
  EXPECT_EQ(Load({List("a.example", Names(11, "new"))}).problem_count(), 0u);
}

TEST_F(ListEditorTest, AStarIsNotAnAddress) {
  EXPECT_EQ(Load({List("a.example", {"*", "x"})}).problem_count(), 1u);
  EXPECT_EQ(Edit(true, "*@a.example", /*force=*/true).problem_count(), 1u);
}

TEST_F(ListEditorTest, AnUnlistedAliasTargetNeedsForce) {
  Load({List("b.example", {"x"})});
  const Aliases typo = {{"team", {"x@b.example", "y@b.example"}}};
  EXPECT_TRUE(IsRefused(typo, "y@b.example is not in the recipient list"));
  const Aliases valid = {{"team", {"x+tag@b.example", "postmaster@b.example"}},
                         {"", {"@b.example"}}};
  EXPECT_EQ(Load({AliasList("a.example", valid)}).problem_count(), 0u);
  options_.set_force(true);
  EXPECT_EQ(Load({AliasList("a.example", typo)}).problem_count(), 0u);
  options_.set_force(false);
  ASSERT_TRUE(Host("b.example", "backup").ok());
  EXPECT_EQ(Load({AliasList("a.example", typo)}).problem_count(), 0u);
}

TEST_F(ListEditorTest, ADeletedListDiffersFromAnEmptyOne) {
  options_.set_force(true);
  admin::RecipientList list = List("a.example", {});
  Load({list});
  EXPECT_TRUE(fake_.store.reader().FindList(kRecipientsTable, "a.example")->has_value());
  list.set_delete_list(true);
  Load({list});
  EXPECT_FALSE(fake_.store.reader().FindList(kRecipientsTable, "a.example")->has_value());
  EXPECT_EQ(fake_.audit.size(), 2u);
}

TEST_F(ListEditorTest, TheFirstAndTheLastAddressOfAListNeedForce) {
  EXPECT_EQ(Edit(true, "x@a.example").problem_count(), 1u);
  EXPECT_EQ(Edit(true, "x@a.example", /*force=*/true).added(), 1u);
  EXPECT_EQ(Edit(true, "Y@a.example").added(), 1u);
  EXPECT_EQ(Edit(false, "x@a.example").removed(), 1u);
  EXPECT_EQ(Edit(false, "y@a.example").problem_count(), 1u);
  EXPECT_TRUE(Listed("y") && !Listed("x"));
}

TEST_F(ListEditorTest, InvalidAliasesAreRefused) {
  Load({AliasList("b.example", {{"x", {"x@a.example"}}})});
  EXPECT_TRUE(IsRefused({{"x", {"x@b.example"}}}, "loop"));
  EXPECT_TRUE(IsRefused({{"x", {"x@c.example"}}}, "not in a hosted domain"));
  EXPECT_TRUE(IsRefused({{"x", {"|run@a.example"}}}, "pipes and files"));
  EXPECT_TRUE(IsRefused({{"x", {"/var/mail/x"}}}, "pipes and files"));
  EXPECT_TRUE(IsRefused({{"x", {}}}, "1 to 1000 targets"));
  EXPECT_TRUE(IsRefused({{"x", {"@b.example"}}}, "catch-all"));
  EXPECT_TRUE(IsRefused({{"x", {"y@a.example"}}, {"X", {"z@a.example"}}}, "twice"));
  const Aliases::value_type team{"team", Names(1000, "@b.example")};
  EXPECT_TRUE(IsRefused({team, {"all", {"team@a.example", "y@a.example"}}}, "more than 1000"));
  EXPECT_EQ(Load({AliasList("a.example", {team})}).problem_count(), 0u);
}

}  // namespace
}  // namespace holdfast::node
