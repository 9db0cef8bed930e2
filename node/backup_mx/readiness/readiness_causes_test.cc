#include "node/backup_mx/readiness/readiness_causes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::node {
namespace {

ReadinessReport ReportWith(std::string domain, Verdict verdict, const std::string& cause = "typo") {
  return {std::move(domain), {{{verdict, "primary", cause, {}}, cause}}};
}

std::vector<std::string> ProblemsAfter(const std::vector<ReadinessReport>& reports,
                                       CheckOccasion occasion, readiness::Failures* failures) {
  const readiness::Failures before = *failures;
  if (occasion == CheckOccasion::kAllDomains) failures->clear_causes();
  NoteReadiness(before, reports, occasion, failures);
  std::vector<std::string> texts;
  for (const Problem& one : ReadinessProblems(*failures)) texts.push_back(one.text);
  return texts;
}

TEST(ReadinessCausesTest, TenThousandDomainsHaveOneProblemForEachCause) {
  std::vector<ReadinessReport> reports;
  for (int i = 0; i < 10'000; ++i)
    reports.push_back(ReportWith(format("d{:04}", i), Verdict::kFail, i % 2 ? "odd" : "even"));
  readiness::Failures failures;
  EXPECT_THAT(ProblemsAfter(reports, CheckOccasion::kAllDomains, &failures),
              ::testing::ElementsAre("d0000, d0002, d0004 and 4997 more are not ready: even",
                                     "d0001, d0003, d0005 and 4997 more are not ready: odd"));
  for (ReadinessReport& one : reports) one = ReportWith(one.domain, Verdict::kFail, one.domain);
  EXPECT_EQ(ProblemsAfter(reports, CheckOccasion::kAllDomains, &failures).size(), kCausesMax + 1U);
  EXPECT_LT(failures.ByteSizeLong(), 10'000U);
}

TEST(ReadinessCausesTest, OnlyAConclusiveCheckEndsAProblem) {
  readiness::Failures failures;
  const auto count = [&](Verdict verdict, CheckOccasion occasion) {
    return ProblemsAfter({ReportWith("a.example", verdict)}, occasion, &failures).size();
  };
  EXPECT_EQ(count(Verdict::kFail, CheckOccasion::kAfterChange), 0U) << "DNS may come later";
  EXPECT_EQ(count(Verdict::kUnknown, CheckOccasion::kAllDomains), 0U);
  EXPECT_EQ(count(Verdict::kFail, CheckOccasion::kSomeDomains), 1U);
  EXPECT_EQ(count(Verdict::kUnknown, CheckOccasion::kAllDomains), 1U);
  EXPECT_EQ(count(Verdict::kFail, CheckOccasion::kAfterChange), 1U);
  EXPECT_EQ(count(Verdict::kOk, CheckOccasion::kAfterChange), 0U);
}

}  // namespace
}  // namespace holdfast::node
