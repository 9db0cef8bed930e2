// node/lists/csv_rows.h
// Reads the tables of all lists as CSV (RFC 4180), with libcsv, and finds their separators, headers
// and columns.
// Threads: pure functions. The text is the result of DecodeListText().
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "node/lists/list_text.h"

namespace holdfast::lists {

inline constexpr std::string_view kCsvSeparators = ",;\t|";
// In one row, as in spreadsheets. Reading stops there.
inline constexpr size_t kCsvCellsMax = 16'384;

struct CsvLayout {
  char separator = ',';
  size_t header_line = 0;  // 0: the file has no header.
  std::vector<std::string> header;
  bool has_comments = true;  // Lines that begin with '#' are skipped.
  size_t header_end = 0;     // Its last line: a quoted name may contain line breaks.
  LineCount titles = {};     // The lines above it.

  // The column with this name, or else with this number from 1, which may exceed the header.
  std::optional<size_t> FindColumn(std::string_view name) const;
  // "column `Email`", "columns 1, 3".
  std::string Describe(const std::set<size_t>& columns) const;
  void NoteTitles(std::vector<std::string>* notes) const;
};

// The cells of one line, without quotes and surrounding blanks.
std::vector<std::string> SplitCsvLine(std::string_view line, char separator);

// A column name for comparisons, in lower case and without punctuation: "email" for "E-Mail".
std::string CsvColumnKey(std::string_view name);

// Looks for the header among the lines before the first for which `is_entry` holds; the other
// lines before it are titles. `rank` says how certainly a column name is that of a header (0: not).
std::optional<CsvLayout> FindCsvHeader(std::string_view text,
                                       const std::function<bool(std::string_view line)>& is_entry,
                                       const std::function<int(const std::string& name)>& rank,
                                       bool has_comments = true);

using CellTest = std::function<bool(const std::string& cell)>;
// For a table without a header: the separator that divides `line` so that a cell passes `test`.
std::optional<char> FindCsvSeparator(std::string_view line, const CellTest& test);
// The columns in which any cell passes `test`.
std::set<size_t> FindCsvColumns(std::string_view text, const CsvLayout& layout,
                                const CellTest& test);
// A filled cell beyond the last column shows that the others may have shifted.
std::optional<std::string> ExcessCellsProblem(const std::vector<std::string>& cells,
                                              size_t columns);

// Calls `take` for each row below the header, with the line in which the row begins. Empty rows,
// comments, repetitions of the header and Excel's "sep=" line are skipped. A quote that is not
// closed is a problem, because it would hide the rows after it.
using TakeCsvRow = std::function<void(size_t line, const std::vector<std::string>& cells)>;
void ReadCsvRows(std::string_view text, const CsvLayout& layout, const TakeCsvRow& take,
                 ListProblems* problems);

// A cell for a comma-separated file, quoted if necessary.
std::string CsvCell(std::string_view text);

// Puts an apostrophe before each part of `text` that a spreadsheet would evaluate as a formula.
std::string WithFormulaGuards(std::string_view text);
// The exact inverse.
std::string WithoutFormulaGuards(std::string_view text);
// CsvCell() with formula guards, and with blanks for control characters.
std::string SpreadsheetCell(std::string_view text);

}  // namespace holdfast::lists
