// Fuzzes the reader of mailing lists. All text that it returns is UTF-8, every row has the header's
// width, and a cell for a spreadsheet is one cell that does not begin a formula.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/utf8.h"
#include "node/lists/csv_rows.h"
#include "node/lists/mailing_list.h"

namespace holdfast::lists {
namespace {

void CheckMailingList(std::string_view bytes, const MailingListOptions& options) {
  MailingList header;
  ListProblems problems;
  size_t last_line = 0;
  const auto take = [&](size_t line, std::string_view address,
                        const std::vector<std::string>& cells) {
    HOLDFAST_CHECK(line > last_line && cells.size() == header.columns.size());
    last_line = line;
    HOLDFAST_CHECK(IsUtf8(address) &&
                   cells.at(header.address_column).find(address) != std::string::npos);
    for (const std::string& cell : cells) HOLDFAST_CHECK(IsUtf8(cell));
  };
  const MailingList list = ReadMailingList(bytes, options, take, &problems, &header);
  for (const std::string& column : list.columns) HOLDFAST_CHECK(IsUtf8(column));
  for (const ListProblem& problem : problems.first()) HOLDFAST_CHECK(IsUtf8(problem.text));
}

void CheckSpreadsheetCell(std::string_view bytes) {
  const std::vector<std::string> cells = SplitCsvLine(SpreadsheetCell(bytes), ',');
  HOLDFAST_CHECK(cells.size() <= 1);
  HOLDFAST_CHECK(cells.empty() || cells.front().find_first_of("=+-@") != 0);
}

}  // namespace
}  // namespace holdfast::lists

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  holdfast::lists::CheckMailingList(bytes, {});
  holdfast::lists::CheckMailingList(bytes, {"name"});
  holdfast::lists::CheckSpreadsheetCell(bytes);
  return 0;
}
