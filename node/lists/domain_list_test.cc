#include "node/lists/domain_list.h"

#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::lists {
namespace {

// The rows as CSV, or else the first problem as "LINE: text".
std::string DomainsIn(std::string_view bytes, DomainPairs pairs = DomainPairs::kAmbiguous) {
  const DomainFile file = ReadDomainFile(bytes, pairs);
  if (!file.problems.empty()) {
    return format("{}: {}", file.problems.first()[0].line, file.problems.first()[0].text);
  }
  std::string text;
  for (const DomainRow& row : file.rows) text += DomainFileLine(row);
  return text;
}

TEST(DomainFileTest, CsvAndTransportMapsAreRead) {
  constexpr std::string_view kRows = "a.example,[mx.a.example]:25,backup,\nb.example,b.example,,\n";
  for (const std::string& file : std::initializer_list<std::string>{
           std::string(kRows),
           format("{}{}", kDomainFileHeader, kRows),
           "Customers\r\nProfile;Name;Domain;Primary\r\nbackup;A;A.Example.;[mx.a.example]:25\r\n"
           ";;;\r\n;\"B; Inc.\";b.example;b.example\r\n",
           "a.example smtp:[mx.a.example]:25 backup # A, Inc.\nb.example\trelay:b.example\n",
       }) {
    EXPECT_EQ(DomainsIn(file), kRows) << file;
  }
  EXPECT_EQ(DomainsIn("bücher.example\n"), "xn--bcher-kva.example,,,\n");
}

TEST(DomainFileTest, AnEmptyCellBetweenTabsKeepsItsPlace) {
  EXPECT_EQ(DomainsIn("a.example\t[mx]\t\tit@b.example\n"), "a.example,[mx],,it@b.example\n");
  EXPECT_EQ(DomainsIn("a.example\t\t[mx]\n"), "a.example,[mx],,\n");
}

TEST(DomainFileTest, TheValuesOfARelayDomainsMapAreNoPrimaries) {
  EXPECT_EQ(DomainsIn("a.example OK\nb.example 1\n"), "a.example,,,\nb.example,,,\n");
  EXPECT_EQ(ReadDomainFile("a.example OK\nb.example 1\n").notes.size(), 1u);
  EXPECT_EQ(DomainsIn("a.example smtp:store\n"), "a.example,store,,\n");
  EXPECT_EQ(DomainsIn("domain,primary\na.example,store\n"), "a.example,store,,\n");
  EXPECT_TRUE(DomainsIn("a.example OK\nb.example REJECT\n").starts_with("2: the entry refuses"));
}

TEST(DomainFileTest, AMissingColumnDiffersFromAnEmptyCell) {
  const auto columns = [](std::string_view bytes) {
    const DomainRow row = ReadDomainFile(bytes).rows.at(0);
    return format("{}{}", row.has_profile ? "p" : "", row.has_contact ? "c" : "");
  };
  EXPECT_EQ(columns("a.example smtp:[mx]\n"), "");
  EXPECT_EQ(columns("a.example [mx] it@b.example\n"), "c");
  EXPECT_EQ(columns("domain,profile\na.example,\n"), "p");
  EXPECT_EQ(columns("a.example,[mx],,\n"), "pc");
}

TEST(DomainFileTest, ProblemsNameTheirLine) {
  EXPECT_TRUE(DomainsIn("a.example\nb..example\n").starts_with("2: `b..example` is not a domain"));
  EXPECT_TRUE(DomainsIn("a.example [x]\nA.example [y]\n").starts_with("2: a.example has other"));
  EXPECT_TRUE(DomainsIn("domain,primary\na.example,x,y\n").starts_with("2: the row has 3 cells"));
  EXPECT_TRUE(
      DomainsIn("ä.example\nb.example \xFF\n").starts_with("2: this line is not valid UTF-8"));
}

TEST(DomainFileTest, TwoDomainsInALineAreNotSilentlyADomainAndItsPrimary) {
  for (const char* const file :
       {"a.example, b.example\n", "a.example b.example\n", "a.example,b.example,\n"}) {
    EXPECT_TRUE(
        DomainsIn(file).starts_with("1: `b.example` may be another domain (--format list)"));
    EXPECT_EQ(DomainsIn(file, DomainPairs::kDomains), "a.example,,,\nb.example,,,\n");
    EXPECT_EQ(DomainsIn(file, DomainPairs::kPrimary), "a.example,b.example,,\n");
    EXPECT_EQ(ReadDomainFile(file, DomainPairs::kAssumePrimary).notes.size(), 1u);
  }
  EXPECT_EQ(DomainsIn("a.example 192.0.2.1\n"), "a.example,192.0.2.1,,\n");
}

TEST(DomainFileTest, TransportsAndAccountsAreNoPrimaries) {
  for (const char* const file :
       {"domain,transport\na.example,virtual\n", "a.example dovecot:\n", "a.example: alice\n",
        "*: nobody\na.example\n", "a.example\n.a.example smtp:[gw]\n"}) {
    EXPECT_EQ(DomainsIn(file), "a.example,,,\n") << file;
    EXPECT_EQ(ReadDomainFile(file).notes.size(), 1u) << file;
  }
  EXPECT_EQ(DomainsIn("a.example :[gw.example]\nb.example relay:\n"),
            "a.example,[gw.example],,\nb.example,b.example,,\n");
  EXPECT_TRUE(
      DomainsIn("a.example: mx.a.example\n").starts_with("1: `mx.a.example` may be an account"));
}

}  // namespace
}  // namespace holdfast::lists
