#include "node/lists/csv_rows.h"

#include <absl/strings/numbers.h>
#include <csv.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "base/check.h"

namespace holdfast::lists {
namespace {

// Feeds libcsv line by line, so that the caller knows where a row begins.
class CsvRowParser {
 public:
  // Without `strict`, a misplaced quote is part of its cell.
  CsvRowParser(char separator, bool strict) {
    HOLDFAST_CHECK(csv_init(&parser_, strict ? CSV_STRICT : 0) == 0) << "csv_init failed";
    csv_set_delim(&parser_, static_cast<unsigned char>(separator));
    // By default libcsv also skips tabs around a cell, even if they are separators.
    csv_set_space_func(&parser_, [](unsigned char c) -> int { return c == ' '; });
    // The buffer grows by this much, so that a long cell is not copied again every 128 bytes.
    csv_set_blk_size(&parser_, size_t{1} << 16);
  }
  CsvRowParser(const CsvRowParser&) = delete;
  CsvRowParser& operator=(const CsvRowParser&) = delete;
  ~CsvRowParser() { csv_free(&parser_); }

  // False if the line has a misplaced quote, or the row too many cells; it is then dropped.
  bool Feed(std::string_view line) {
    if (!in_row_) cells_.clear();
    in_row_ = true;
    if (Parse(line) && Parse("\n")) return true;
    (void)csv_fini(&parser_, nullptr, nullptr, nullptr);  // Only resets the parser.
    in_row_ = false;
    return false;
  }
  // A quoted cell continues on the next line.
  bool in_row() const { return in_row_; }
  const std::vector<std::string>& cells() const { return cells_; }
  bool is_too_wide() const { return cells_.size() > kCsvCellsMax; }

 private:
  bool Parse(std::string_view text) {
    // In pieces, because libcsv cannot be stopped from a callback.
    for (size_t at = 0; at < text.size(); at += kCsvCellsMax) {
      const std::string_view piece = text.substr(at, kCsvCellsMax);
      const size_t read = csv_parse(&parser_, piece.data(), piece.size(), OnCell, OnRowEnd, this);
      if (read != piece.size() || is_too_wide()) return false;
    }
    return true;
  }
  static void OnCell(void* text, size_t size, void* self) {
    const std::string_view cell(static_cast<const char*>(text), size);
    static_cast<CsvRowParser*>(self)->cells_.emplace_back(Trimmed(cell));
  }
  static void OnRowEnd(int /*terminator*/, void* self) {
    static_cast<CsvRowParser*>(self)->in_row_ = false;
  }

  csv_parser parser_{};
  std::vector<std::string> cells_;
  bool in_row_ = false;
};

size_t CountFilledCells(const std::vector<std::string>& cells) {
  return static_cast<size_t>(std::count_if(cells.begin(), cells.end(),
                                           [](const std::string& cell) { return !cell.empty(); }));
}

// The separator of Excel's "sep=;" line.
std::optional<char> DeclaredSeparator(std::string_view line) {
  if (line.starts_with('"')) line.remove_prefix(1);
  if (line.size() < 5 || !StartsWithIgnoringCase(line, "sep=")) return std::nullopt;
  if (line.find_first_not_of("\",;\t ", 5) != std::string_view::npos) return std::nullopt;
  // A byte beyond ASCII is only a part of a character.
  if (line[4] == '"' || (line[4] & 0x80) != 0) return std::nullopt;
  return line[4];
}

// Reads the row that begins in the current line as a header. It has no cells if it does not end.
CsvLayout ReadHeaderAt(ListLines lines, char separator,
                       const std::function<bool(std::string_view line)>& is_entry) {
  constexpr size_t kHeaderLinesMax = 100;
  CsvLayout layout{separator, lines.number(), {}};
  CsvRowParser parser(separator, /*strict=*/false);
  while (parser.Feed(lines.line()) && parser.in_row()) {
    if (!lines.Next() || is_entry(lines.line())) return layout;
    if (lines.number() - layout.header_line == kHeaderLinesMax) return layout;
  }
  layout.header = parser.cells();
  layout.header_end = lines.number();
  return layout;
}

}  // namespace

std::optional<size_t> CsvLayout::FindColumn(std::string_view name) const {
  const std::string key = CsvColumnKey(name);
  for (const bool exact : {true, false}) {
    for (size_t i = 0; i < header.size(); ++i) {
      if (exact ? header[i] == name : !key.empty() && CsvColumnKey(header[i]) == key) return i;
    }
  }
  size_t number = 0;
  if (!absl::SimpleAtoi(ToAbsl(name), &number) || number == 0) return std::nullopt;
  return number - 1;
}

std::string CsvLayout::Describe(const std::set<size_t>& columns) const {
  constexpr size_t kNamesMax = 12;
  std::vector<std::string> names;
  for (const size_t column : columns) {
    if (names.size() == kNamesMax) break;
    const bool has_name = column < header.size() && !header[column].empty();
    names.push_back(has_name ? ListExcerpt(header[column]) : std::to_string(column + 1));
  }
  return format(
      "column{} {}{}", columns.size() == 1 ? "" : "s", fmt::join(names, ", "),
      columns.size() > kNamesMax ? format(" and {} more", columns.size() - kNamesMax) : "");
}

void CsvLayout::NoteTitles(std::vector<std::string>* notes) const {
  titles.Note("lines above the header were skipped", notes);
}

std::vector<std::string> SplitCsvLine(std::string_view line, char separator) {
  CsvRowParser parser(separator, /*strict=*/false);
  (void)parser.Feed(line);  // ReadCsvRows() reports a row that is too wide.
  return parser.cells();
}

std::string CsvColumnKey(std::string_view name) {
  std::string key;
  for (const char c : name) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= 0x80 || absl::ascii_isalnum(byte)) key += absl::ascii_tolower(byte);
  }
  return key;
}

std::optional<CsvLayout> FindCsvHeader(std::string_view text,
                                       const std::function<bool(std::string_view line)>& is_entry,
                                       const std::function<int(const std::string& name)>& rank,
                                       bool has_comments) {
  constexpr int kCandidatesMax = 30;
  std::optional<CsvLayout> best;
  std::pair<int, size_t> best_score;
  std::string separators(kCsvSeparators);
  LineCount titles;
  ListLines lines(text);
  for (int seen = 0; seen < kCandidatesMax && (has_comments ? lines.NextEntry() : lines.Next());) {
    if (Trimmed(lines.line()).empty() || (best && lines.number() <= best->header_end)) continue;
    if (const std::optional<char> declared = DeclaredSeparator(lines.line());
        seen++ == 0 && declared) {
      separators.assign(1, *declared);
      continue;
    }
    if (is_entry(lines.line())) break;
    for (const char separator : separators) {
      CsvLayout layout = ReadHeaderAt(lines, separator, is_entry);
      std::pair<int, size_t> score(0, CountFilledCells(layout.header));
      for (const std::string& name : layout.header) {
        if (!name.empty()) score.first = std::max(score.first, rank(name));
      }
      if (score.first == 0 || score < best_score) continue;
      // Of two equally good lines, the first is a title.
      const bool is_tie = score == best_score && best->header_line == lines.number();
      if (is_tie && layout.header.size() <= best->header.size()) continue;
      layout.has_comments = has_comments;
      layout.titles = titles;
      best_score = score;
      best = std::move(layout);
    }
    titles.Add(lines.number());
  }
  return best;
}

std::optional<char> FindCsvSeparator(std::string_view line, const CellTest& test) {
  for (const char separator : kCsvSeparators) {
    const std::vector<std::string> cells = SplitCsvLine(line, separator);
    if (cells.size() > 1 && std::any_of(cells.begin(), cells.end(), test)) return separator;
  }
  return std::nullopt;
}

std::set<size_t> FindCsvColumns(std::string_view text, const CsvLayout& layout,
                                const CellTest& test) {
  std::set<size_t> columns;
  ListProblems reported_later;
  const auto look = [&](size_t /*line*/, const std::vector<std::string>& cells) {
    if (!layout.header.empty() && ExcessCellsProblem(cells, layout.header.size())) return;
    for (size_t i = 0; i < cells.size(); ++i) {
      if (!columns.contains(i) && test(cells[i])) columns.insert(i);
    }
  };
  ReadCsvRows(text, layout, look, &reported_later);
  return columns;
}

std::optional<std::string> ExcessCellsProblem(const std::vector<std::string>& cells,
                                              size_t columns) {
  size_t used = cells.size();
  while (used > columns && cells[used - 1].empty()) --used;
  if (used <= columns) return std::nullopt;
  return format(
      "the row has {} cells, but the table has {} column{}; enclose cells that contain "
      "the separator in double quotes",
      used, columns, columns == 1 ? "" : "s");
}

void ReadCsvRows(std::string_view text, const CsvLayout& layout, const TakeCsvRow& take,
                 ListProblems* problems) {
  CsvRowParser parser(layout.separator, /*strict=*/true);
  size_t first_line = 0;
  for (ListLines lines(text); lines.Next();) {
    if (!parser.in_row()) {
      const std::string_view content = Trimmed(lines.line());
      if (content.empty() || (layout.has_comments && content.front() == '#')) continue;
      if (lines.number() <= layout.header_end || DeclaredSeparator(lines.line())) continue;
      first_line = lines.number();
    }
    if (parser.Feed(lines.line())) {
      if (parser.in_row() || CountFilledCells(parser.cells()) == 0) continue;
      if (parser.cells() != layout.header) take(first_line, parser.cells());
    } else if (parser.is_too_wide()) {
      return problems->Add(first_line, format("the row has more than {} cells", kCsvCellsMax));
    } else {
      problems->Add(first_line,
                    "misplaced double quote: enclose the whole cell in double quotes, and double "
                    "those inside it");
    }
  }
  if (parser.in_row()) problems->Add(first_line, "a double quote is not closed");
}

std::string CsvCell(std::string_view text) {
  if (text.find_first_of(",\"\n") == std::string_view::npos) return std::string(text);
  std::string cell(csv_write(nullptr, 0, text.data(), text.size()), '\0');
  csv_write(cell.data(), cell.size(), text.data(), text.size());
  return cell;
}

namespace {

// A spreadsheet that splits at semicolons or tabs begins a cell after each, even within double
// quotes that do not enclose that whole cell. Apostrophes before a formula count as part of it, so
// that those of the text can be told from the guard.
std::string ChangeFormulaGuards(std::string_view text, bool add) {
  std::string changed;
  bool at_start = true;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    const size_t first = at_start ? text.find_first_not_of('\'', i) : text.size();
    const bool is_formula = first < text.size() && std::string_view("=+-@").contains(text[first]);
    if (is_formula && add) changed += '\'';
    if (!is_formula || add || c != '\'') changed += c;
    at_start = c == ';' || IsAsciiControl(c) || (at_start && (c == ' ' || c == '"'));
  }
  return changed;
}

}  // namespace

std::string WithFormulaGuards(std::string_view text) { return ChangeFormulaGuards(text, true); }

std::string WithoutFormulaGuards(std::string_view text) { return ChangeFormulaGuards(text, false); }

std::string SpreadsheetCell(std::string_view text) {
  std::string cell(text);
  std::replace_if(cell.begin(), cell.end(), IsAsciiControl, ' ');
  return CsvCell(WithFormulaGuards(cell));
}

}  // namespace holdfast::lists
