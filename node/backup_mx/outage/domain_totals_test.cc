#include "node/backup_mx/outage/domain_totals.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(DomainTotalsTest, SubdomainsCountForTheDomainThatIncludesThemNow) {
  std::map<std::string, QueuedMail> seen;
  DomainTotals totals([&](const std::string& name, const QueuedMail& mail) { seen[name] = mail; });
  const absl::Time early = absl::FromUnixSeconds(1);
  const absl::Time late = absl::FromUnixSeconds(2);
  totals.Set("a.example", "a.example", {1, 10, 1, late});
  totals.Set("eu.a.example", "a.example", {5, 50, 5, early});
  totals.Set("eu.a.example", "a.example", {2, 20, 3, early});
  EXPECT_EQ(seen["a.example"].messages, 3u);
  EXPECT_EQ(seen["a.example"].bytes, 30u);
  EXPECT_EQ(seen["a.example"].recipients, 4u);
  EXPECT_EQ(seen["a.example"].oldest, early);
  EXPECT_EQ(totals.DestinationsOf("a.example"),
            (std::vector<std::string>{"a.example", "eu.a.example"}));

  totals.Set("eu.a.example", "eu.a.example", {2, 20, 3, early});
  EXPECT_EQ(seen["a.example"].messages, 1u);
  EXPECT_EQ(seen["a.example"].oldest, late);
  EXPECT_EQ(seen["eu.a.example"].messages, 2u);
  totals.Set("a.example", "a.example", {});
  EXPECT_EQ(seen["a.example"].messages, 0u);
}

}  // namespace
}  // namespace holdfast::node
