#include "node/security/domains/domain_notes.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

class DomainNotesTest : public ::testing::Test {
 protected:
  DomainReport Report(const std::string& domain, Verdict verdict) {
    return {domain, {{verdict, "SPF", "why", {}}}};
  }
  // "+a -b": the domains that have started to fail, and those that have recovered.
  std::string Next(const std::vector<DomainReport>& reports, bool all) {
    const DomainCheckUpdate updates =
        NextDomainCheck(last_, reports, all, absl::FromUnixSeconds(1000));
    last_ = updates.now;
    std::string text;
    for (const record::DomainProblem& one : updates.broken) text += " +" + one.domain();
    for (const std::string& domain : updates.recovered) text += " -" + domain;
    return text;
  }

  record::DomainCheck last_;
};

TEST_F(DomainNotesTest, OnlyChangesAreReported) {
  EXPECT_EQ(Next({Report("a", Verdict::kFail), Report("b", Verdict::kWarn)}, true), " +a");
  EXPECT_EQ(Next({Report("a", Verdict::kFail), Report("b", Verdict::kFail)}, true), " +b");
  EXPECT_EQ(last_.problems_total(), 2u);
  EXPECT_EQ(last_.problems(0).text(), "SPF: why");
  EXPECT_EQ(Next({Report("a", Verdict::kOk)}, false), " -a");
  EXPECT_EQ(last_.problems_total(), 1u);
  EXPECT_EQ(last_.domains(), 2u);
}

TEST_F(DomainNotesTest, AFailedLookupKeepsThePreviousState) {
  Next({Report("a", Verdict::kFail)}, true);
  EXPECT_EQ(Next({Report("a", Verdict::kUnknown), Report("b", Verdict::kUnknown)}, true), "");
  EXPECT_EQ(last_.problems_total(), 1u);
}

TEST_F(DomainNotesTest, DomainsThatSendNoMoreAreForgotten) {
  Next({Report("a", Verdict::kFail), Report("b", Verdict::kOk)}, true);
  EXPECT_EQ(Next({Report("b", Verdict::kOk)}, true), "");
  EXPECT_EQ(last_.problems_total(), 0u);
}

}  // namespace
}  // namespace holdfast::node
