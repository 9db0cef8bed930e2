#include "node/lists/mailing_list.h"

#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::lists {
namespace {

// "address=cell|cell " for each row, or else the first problem as "LINE: text".
std::string MailingRowsIn(std::string_view bytes, const std::string& column = "") {
  std::string rows;
  ListProblems problems;
  const auto take = [&](size_t, std::string_view address, const std::vector<std::string>& cells) {
    rows += format("{}={} ", address, fmt::join(cells, "|"));
  };
  ReadMailingList(bytes, {column}, take, &problems);
  if (problems.empty()) return rows;
  return format("{}: {}", problems.first()[0].line, problems.first()[0].text);
}

TEST(MailingListTest, TheSameListIsReadHoweverItWasSaved) {
  for (const char* const file : {
           "no,email\n00123,a@x.test\nZoë,b@x.test\n",
           "\uFEFFno;E-Mail\r\n00123;a@x.test\r\n;\r\nZoë;b@x.test",
           "sep=;\nno;email;\n00123;a@x.test;\nZo\xEB;b@x.test\n",
           "Email list\n\nno\tCustomer Email\n00123\ta@x.test\n\"Zoë\"\t b@x.test \n",
           "Exported by c@x.test\n#,email\n00123,a@x.test\n# gone\n#,email\nZoë,b@x.test\n",
       }) {
    EXPECT_EQ(MailingRowsIn(file), "a@x.test=00123|a@x.test b@x.test=Zoë|b@x.test ") << file;
  }
}

TEST(MailingListTest, NoRowIsLost) {
  const std::pair<const char*, const char*> cases[] = {
      {"order,email\n#1001,a@x.test\n", "a@x.test=#1001|a@x.test "},
      {"email,note\na@x.test,\"one\n\n# two\"\n", "a@x.test=a@x.test|one\n\n# two "},
      {"a@x.test\nno email\n", "a@x.test=a@x.test no email=no email "},
      {"Anna <a@x.test>\nmailto:b@x.test\n", "a@x.test=Anna <a@x.test> b@x.test=mailto:b@x.test "},
      {"email\na@x.test <b@x.test>\n", "a@x.test <b@x.test>=a@x.test <b@x.test> "},
      {"name,email\nAnna,\n", "=Anna| "},
  };
  for (const auto& [file, rows] : cases) EXPECT_EQ(MailingRowsIn(file), rows) << file;
}

TEST(MailingListTest, ProblemsNameTheLineAndTheRemedy) {
  const std::pair<const char*, const char*> cases[] = {
      {"", "0: the file is empty"},
      {"PK\x03\x04", "0: this is a spreadsheet"},
      {"a@x.test,Anna\n", "0: the file has no header"},
      {"who,name\na@x.test,Anna\n", "1: there is no address column among `who`, `name`"},
      {"work email,home email\n", "1: several columns may hold the address"},
      {"email,name,name\n", "1: two columns are named `name`"},
      {"email,name\na@x.test\n", "2: the row has 1 cell, but the header has 2"},
      {"email,name\na@x.test,Berg, Bo\n", "2: the row has 3 cells, but the header has 2; enclose"},
      {"email,name\na@x.test,\"Anna\nb@x.test,Bo\n", "2: a double quote is not closed"},
      {"email,name\na@x.test,Zoë\nb@x.test,Zo\xEB\n", "3: this line is not in UTF-8"},
  };
  for (const auto& [file, problem] : cases) {
    EXPECT_TRUE(MailingRowsIn(file).starts_with(problem)) << MailingRowsIn(file);
  }
}

TEST(MailingListTest, TheAddressColumnCanBeSelected) {
  EXPECT_EQ(MailingRowsIn("email,Who\na@x.test,b@x.test\n", "who"), "b@x.test=a@x.test|b@x.test ");
}

TEST(MailingListTest, ACellForASpreadsheetBeginsNoFormula) {
  const std::pair<const char*, const char*> cases[] = {
      {"a-b@x.test", "a-b@x.test"}, {"=1+1", "'=1+1"},          {"\t@SUM(A1)", " '@SUM(A1)"},
      {"550 no;-2", "550 no;'-2"},  {"a,\r\n+b", "\"a,  +b\""},
  };
  for (const auto& [text, cell] : cases) EXPECT_EQ(SpreadsheetCell(text), cell);
}

}  // namespace
}  // namespace holdfast::lists
