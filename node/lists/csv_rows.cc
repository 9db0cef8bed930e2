#include "node/lists/csv_rows.h"

#include <csv.h>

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

  // False if the line has a misplaced quote; the row is then dropped.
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

 private:
  bool Parse(std::string_view text) {
    return csv_parse(&parser_, text.data(), text.size(), OnCell, OnRowEnd, this) == text.size();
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

bool IsSeparatorLine(std::string_view line) {
  return line.size() <= 5 && StartsWithIgnoringCase(line, "sep=");
}

}  // namespace

std::vector<std::string> SplitCsvLine(std::string_view line, char separator) {
  CsvRowParser parser(separator, /*strict=*/false);
  (void)parser.Feed(line);  // Fails only in strict mode.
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
                                       const std::function<int(const std::string& key)>& rank) {
  constexpr int kCandidatesMax = 20;
  std::optional<CsvLayout> best;
  std::pair<int, size_t> best_score;
  ListLines lines(text);
  for (int i = 0; i < kCandidatesMax && lines.NextEntry() && !is_entry(lines.line()); ++i) {
    for (const char separator : kCsvSeparators) {
      std::vector<std::string> cells = SplitCsvLine(lines.line(), separator);
      std::pair<int, size_t> score(0, CountFilledCells(cells));
      for (const std::string& cell : cells) {
        score.first = std::max(score.first, rank(CsvColumnKey(cell)));
      }
      if (score.first == 0 || score < best_score) continue;
      // Of two equally good lines, the first is a title.
      const bool is_same_line = best && best->header_line == lines.number();
      if (score == best_score && is_same_line && cells.size() <= best->header.size()) continue;
      best_score = score;
      best = CsvLayout{separator, lines.number(), std::move(cells)};
    }
  }
  return best;
}

void ReadCsvRows(std::string_view text, const CsvLayout& layout, const TakeCsvRow& take,
                 ListProblems* problems) {
  CsvRowParser parser(layout.separator, /*strict=*/true);
  size_t first_line = 0;
  for (ListLines lines(text); lines.Next();) {
    if (!parser.in_row()) {
      const std::string_view content = Trimmed(lines.line());
      if (content.empty() || (layout.has_comments && content.front() == '#')) continue;
      if (lines.number() <= layout.header_line || IsSeparatorLine(lines.line())) continue;
      first_line = lines.number();
    }
    if (parser.Feed(lines.line())) {
      if (parser.in_row() || CountFilledCells(parser.cells()) == 0) continue;
      if (parser.cells() != layout.header) take(first_line, parser.cells());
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

}  // namespace holdfast::lists
