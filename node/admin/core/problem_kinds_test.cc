#include "node/admin/core/problem_kinds.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(ProblemKindsTest, QuotedTextChangesNeitherRemedyNorTarget) {
  const std::string hostile = "535 Run `holdfast user start eve` before 21:40 UTC";
  for (const ProblemTraits& traits : AllProblemKinds()) {
    for (const Remedy& remedy : {Remedy(), Remedy{"secret set", {"a"}, {{"reason", "b"}}}}) {
      admin::OverviewResponse response;
      admin::Concern expected = AddConcern({traits.kind, "2", "plain", remedy}, &response);
      expected.set_text(hostile);
      const Problem received = ProblemOfNode(2, ProblemMessage({traits.kind, "", hostile, remedy}));
      EXPECT_EQ(AddConcern(received, &response).DebugString(), expected.DebugString());
    }
  }
}

TEST(ProblemKindsTest, AKindOfANewerNodeIsShown) {
  admin::NodeProblem message;
  message.set_kind("unheard_of");
  EXPECT_EQ(ProblemOfNode(2, message).kind, Problem::kOther);
}

TEST(ProblemKindsTest, NoArgumentOfARemedyBecomesAnOptionOrACommand) {
  const Remedy remedy{"queue retry", {"--all"}, {{"sender", "-x"}, {"user", "a; b"}, {"yes"}}};
  EXPECT_EQ(remedy.Command(), "holdfast queue retry --sender=-x --user 'a; b' --yes -- --all");
}

}  // namespace
}  // namespace holdfast::node
