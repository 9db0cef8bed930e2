#include "node/lists/mailing_list.h"

#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include "base/text.h"
#include "node/lists/csv_rows.h"

namespace holdfast::lists {
namespace {

// "address=cell|cell " for each row, or else the first problem as "LINE: text". An invalid address
// is empty.
std::string MailingRowsIn(std::string_view bytes, const std::string& column = "") {
  std::string rows;
  MailingList list;
  const auto take = [&](const MailingRow& row) {
    const auto width = static_cast<std::ptrdiff_t>(std::min(row.cells.size(), list.columns.size()));
    rows += format("{}={} ", row.address.ok() ? row.address->path.mailbox() : "",
                   fmt::join(row.cells.begin(), row.cells.begin() + width, "|"));
  };
  const ListProblems problems = ReadMailingList(bytes, {column}, take, &list);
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
           "\"Customer\nNo\",email\n00123,a@x.test\nZoë,b@x.test\n",
           "E-mail 1 - Label,E-mail 1 - Value\n00123,a@x.test\nZoë,b@x.test\n",
           "Kunden\nAddress;Kontakt\n00123;a@x.test\nZoë;b@x.test\n",
           "Kunden\nNr;Kontakt\n00123;a@x.test\nZoë;b@x.test\n",
       }) {
    EXPECT_EQ(MailingRowsIn(file), "a@x.test=00123|a@x.test b@x.test=Zoë|b@x.test ") << file;
  }
}

TEST(MailingListTest, NoRowIsLost) {
  const std::pair<const char*, const char*> cases[] = {
      {"order,email\n#1001,a@x.test\n", "a@x.test=#1001|a@x.test "},
      {"email,note\na@x.test,\"one\n\n# two\"\n", "a@x.test=a@x.test|one\n\n# two "},
      {"a@x.test\nno email\n", "a@x.test=a@x.test =no email "},
      {"Anna <a@x.test>\nmailto:b@x.test\n", "a@x.test=Anna <a@x.test> b@x.test=mailto:b@x.test "},
      {"email\na@x.test <b@x.test>\n", "=a@x.test <b@x.test> "},
      {"email,manager\n,m@x.test\n", "=|m@x.test "},
      {"name,email\nAnna,\n", "=Anna| "},
  };
  for (const auto& [file, rows] : cases) EXPECT_EQ(MailingRowsIn(file), rows) << file;
}

TEST(MailingListTest, ProblemsNameTheLineAndTheRemedy) {
  const std::pair<const char*, const char*> cases[] = {
      {"", "0: the file is empty"},
      {"PK\x03\x04", "0: this is a spreadsheet"},
      {"a@x.test,Anna\n", "1: the file has no header"},
      {"who,name\na,Anna\n", "1: there is no address in the columns `who`, `name`"},
      {"work email,home email\na@x.test,\n,b@x.test\n",
       "1: the columns `work email`, `home email` may each"},
      {"who,boss\na@x.test,b@x.test\n",
       "1: the columns `who`, `boss` may each hold the address; select one with --column"},
      {"email,name\na@x.test,\"Anna\nb@x.test,Bo\n", "2: a double quote is not closed"},
      {"email,name\na@x.test,Zoë\nb@x.test,Zo\xEB\n", "3: this line is not valid UTF-8"},
  };
  for (const auto& [file, problem] : cases) {
    EXPECT_TRUE(MailingRowsIn(file).starts_with(problem)) << MailingRowsIn(file);
  }
}

TEST(MailingListTest, TheAddressColumnCanBeSelected) {
  EXPECT_EQ(MailingRowsIn("email,Who\na@x.test,b@x.test\n", "who"), "b@x.test=a@x.test|b@x.test ");
  EXPECT_EQ(MailingRowsIn("a@x.test;b@x.test\n", "2"), "b@x.test=a@x.test|b@x.test ");
}

TEST(MailingListTest, ACellForASpreadsheetBeginsNoFormula) {
  const std::pair<const char*, const char*> cases[] = {
      {"a-b@x.test", "a-b@x.test"}, {"=1+1", "'=1+1"},          {"\t@SUM(A1)", " '@SUM(A1)"},
      {"550 no;-2", "550 no;'-2"},  {"a,\r\n+b", "\"a,  +b\""},
  };
  for (const auto& [text, cell] : cases) EXPECT_EQ(SpreadsheetCell(text), cell);
}

TEST(MailingListTest, FormulaGuardsAreRemovedExactly) {
  for (const char* text : {"=1", "'=1", "''-1", "'a", "a;\"@b\n+c", "'", ""}) {
    EXPECT_EQ(WithoutFormulaGuards(WithFormulaGuards(text)), text);
  }
  EXPECT_EQ(MailingRowsIn("email,sum,holdfast:guarded\n'+a@x.test,'-5,\n"),
            "+a@x.test=+a@x.test|-5| ");
  EXPECT_EQ(MailingRowsIn("email,sum\na@x.test,'-5\n"), "a@x.test=a@x.test|'-5 ");
}

}  // namespace
}  // namespace holdfast::lists
