#include "node/lists/mailing_list.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "base/utf16.h"
#include "base/utf8.h"
#include "node/lists/csv_rows.h"

namespace holdfast::lists {
namespace {

constexpr int kTitleLinesMax = 30;
constexpr size_t kMailingColumnsMax = 1000;
constexpr std::string_view kUtf8Mark = "\uFEFF";

bool IsSpreadsheetFile(std::string_view bytes) {
  return bytes.starts_with("PK\x03\x04") || bytes.starts_with("\xD0\xCF\x11\xE0");
}

// How certainly a column of this name holds the addresses; 0: it does not.
int AddressColumnRank(std::string_view name, const MailingListOptions& options) {
  const std::string key = CsvColumnKey(name);
  if (!options.address_column.empty()) {
    if (name == options.address_column) return 2;
    return !key.empty() && key == CsvColumnKey(options.address_column) ? 1 : 0;
  }
  for (const char* const known : {"email", "emailaddress", "emailadresse", "mail", "mailaddress",
                                  "mailadresse", "courriel", "correo"}) {
    if (key == known) return 3;
  }
  if (key.find("email") != std::string::npos) return 2;
  return key == "address" || key == "recipient" || key == "to" ? 1 : 0;
}

std::string_view BareMailingAddress(std::string_view cell) {
  const size_t open = cell.rfind('<');
  // "a@example.com, B <b@example.com>" stays whole, so that it is refused and nobody is dropped.
  if (open != std::string_view::npos && cell.ends_with('>')) {
    const std::string_view name = Trimmed(cell.substr(0, open));
    const std::string_view inside = Trimmed(cell.substr(open + 1, cell.size() - open - 2));
    if (name.find('@') == std::string_view::npos || name == inside) cell = inside;
  }
  constexpr std::string_view kScheme = "mailto:";
  return StartsWithIgnoringCase(cell, kScheme) ? cell.substr(kScheme.size()) : cell;
}

bool LooksLikeMailingAddress(const std::string& cell) {
  const std::string_view address = BareMailingAddress(cell);
  return address.find('@') != std::string_view::npos &&
         address.find_first_of(" \t,;|") == std::string_view::npos;
}

// The separator of Excel's "sep=;" line.
std::optional<char> DeclaredSeparator(std::string_view line) {
  if (line.starts_with('"')) line.remove_prefix(1);
  if (line.size() < 5 || !StartsWithIgnoringCase(line, "sep=")) return std::nullopt;
  // A byte beyond ASCII is only a part of a character.
  if (line[4] == '"' || (line[4] & 0x80) != 0) return std::nullopt;
  return line[4];
}

// What the lines before the first address say.
struct MailingListTop {
  std::optional<CsvLayout> layout;
  std::vector<std::string> widest;  // The cells of the line that is most like a header.
  size_t widest_line = 0;
  size_t first_row_cells = 0;  // Of the first line with an address; 0: there is none.
};

MailingListTop ReadMailingListTop(std::string_view text, const MailingListOptions& options) {
  MailingListTop top;
  std::string separators(kCsvSeparators);
  std::tuple<int, size_t, size_t> best;
  ListLines lines(text);
  for (int seen = 0; seen < kTitleLinesMax && top.first_row_cells == 0 && lines.Next();) {
    if (Trimmed(lines.line()).empty()) continue;
    if (const std::optional<char> declared = DeclaredSeparator(lines.line());
        seen++ == 0 && declared) {
      separators.assign(1, *declared);
      continue;
    }
    std::vector<CsvLayout> readings;
    for (const char separator : separators) {
      std::vector<std::string> cells = SplitCsvLine(lines.line(), separator);
      if (std::any_of(cells.begin(), cells.end(), LooksLikeMailingAddress)) {
        top.first_row_cells = std::max(top.first_row_cells, cells.size());
      }
      readings.push_back({separator, lines.number(), std::move(cells), /*has_comments=*/false});
    }
    if (top.first_row_cells > 0) break;
    for (CsvLayout& reading : readings) {
      int rank = 0;
      size_t filled = 0;
      for (const std::string& cell : reading.header) {
        rank = std::max(rank, AddressColumnRank(cell, options));
        filled += cell.empty() ? 0 : 1;
      }
      if (filled > 0 && reading.header.size() > top.widest.size()) {
        top.widest = reading.header;
        top.widest_line = lines.number();
      }
      const std::tuple<int, size_t, size_t> score(rank, filled, reading.header.size());
      // Of two equally good lines, the first is a title.
      const bool is_same_line = top.layout && top.layout->header_line == lines.number();
      if (rank == 0 || score < best || (score == best && is_same_line)) continue;
      best = score;
      top.layout = std::move(reading);
    }
  }
  return top;
}

std::string ColumnNames(const std::vector<std::string>& names) {
  constexpr size_t kShownMax = 12;
  std::vector<std::string> shown;
  for (const std::string& name : names) {
    if (!name.empty() && shown.size() < kShownMax) shown.push_back(ListExcerpt(name));
  }
  return format("{}", fmt::join(shown, ", "));
}

std::string MissingAddressColumnText(const MailingListTop& top, const MailingListOptions& options) {
  if (top.widest.empty()) {
    return top.first_row_cells == 0
               ? "the file is empty"
               : "the file has no header; add a first line that names the columns, such as "
                 "`email,name`";
  }
  if (!options.address_column.empty()) {
    return format("there is no column {}; the columns are {}", ListExcerpt(options.address_column),
                  ColumnNames(top.widest));
  }
  return format("there is no address column among {}; name it `email`, or select it with --column",
                ColumnNames(top.widest));
}

// False, with a problem, if the header is ambiguous.
bool ReadMailingColumns(const CsvLayout& layout, const MailingListOptions& options,
                        MailingList* list, ListProblems* problems) {
  list->columns = layout.header;
  while (list->columns.back().empty()) list->columns.pop_back();
  if (list->columns.size() > kMailingColumnsMax) {
    problems->Add(layout.header_line, format("the file has more than {} columns; remove those that "
                                             "are not needed",
                                             kMailingColumnsMax));
    return false;
  }
  std::set<std::string> names;
  std::vector<std::string> candidates;
  int best = 1;
  for (size_t i = 0; i < list->columns.size(); ++i) {
    const std::string& name = list->columns[i];
    if (!name.empty() && !names.insert(name).second) {
      problems->Add(layout.header_line,
                    format("two columns are named {}; rename one", ListExcerpt(name)));
      return false;
    }
    const int rank = AddressColumnRank(name, options);
    if (rank < best) continue;
    if (rank > best) candidates.clear();
    best = rank;
    candidates.push_back(name);
    list->address_column = i;
  }
  if (candidates.size() == 1) return true;
  problems->Add(layout.header_line,
                format("several columns may hold the address: {}; select one with --column",
                       ColumnNames(candidates)));
  return false;
}

void ReadMailingRows(std::string_view text, const CsvLayout& layout, const TakeMailingRow& take,
                     MailingList* list, ListProblems* problems) {
  const size_t width = list->columns.size();
  size_t comments = 0;
  size_t first_comment = 0;
  const auto take_row = [&](size_t line, const std::vector<std::string>& cells) {
    size_t used = cells.size();
    while (used > width && cells[used - 1].empty()) --used;
    // "#1001" in a first column of order numbers begins a row, not a comment.
    const bool is_row = used == width && list->address_column != 0 &&
                        cells[list->address_column].find('@') != std::string::npos;
    if (cells.front().starts_with('#') && !is_row) {
      if (comments++ == 0) first_comment = line;
    } else if (used != width) {
      problems->Add(line, format("the row has {} cell{}, but the header has {}; {}", used,
                                 used == 1 ? "" : "s", width,
                                 used < width ? "add the missing cells, even if they are empty"
                                              : "enclose cells that contain the separator in "
                                                "double quotes"));
    } else if (cells.size() == width) {
      take(line, BareMailingAddress(cells[list->address_column]), cells);
    } else {
      take(line, BareMailingAddress(cells[list->address_column]),
           {cells.begin(), cells.begin() + static_cast<std::ptrdiff_t>(width)});
    }
  };
  ReadCsvRows(text, layout, take_row, problems);
  if (comments > 0) {
    list->notes.push_back(format("lines that begin with # were skipped: {}, the first is line {}",
                                 comments, first_comment));
  }
}

}  // namespace

std::string DecodeSavedText(std::string_view bytes, bool* guessed, ListProblems* problems) {
  *guessed = false;
  std::optional<std::string> text = FromUtf16(bytes);
  if (text && bytes.size() % 2 != 0) {
    problems->Add(0, "the UTF-16 text ends in the middle of a character; copy the file again");
    return "";
  }
  if (!text && IsUtf8(bytes)) text = bytes;
  if (text) return text->starts_with(kUtf8Mark) ? text->substr(kUtf8Mark.size()) : *std::move(text);
  size_t utf8_line = 0;
  size_t other_line = 0;
  for (ListLines lines(bytes); (utf8_line == 0 || other_line == 0) && lines.Next();) {
    const std::string_view line = lines.line();
    if (std::all_of(line.begin(), line.end(), [](char c) { return (c & 0x80) == 0; })) continue;
    size_t& first = IsUtf8(line) ? utf8_line : other_line;
    if (first == 0) first = lines.number();
  }
  if (utf8_line != 0 || bytes.starts_with(kUtf8Mark)) {
    problems->Add(other_line,
                  "this line is not in UTF-8, but other parts of the file are; correct it, and "
                  "save the file as UTF-8");
    return "";
  }
  *guessed = true;
  std::string converted;
  for (const char c : bytes) AppendUtf8(FromWindows1252(static_cast<unsigned char>(c)), &converted);
  return converted;
}

MailingList ReadMailingList(std::string_view bytes, const MailingListOptions& options,
                            const TakeMailingRow& take, ListProblems* problems,
                            MailingList* header) {
  MailingList list;
  if (IsSpreadsheetFile(bytes)) {
    problems->Add(0,
                  "this is a spreadsheet (.xlsx, .xls or .ods) or a ZIP archive; open it and save "
                  "it as \"CSV UTF-8\"");
    return list;
  }
  const size_t problems_before = problems->count();
  bool guessed = false;
  std::string text = DecodeSavedText(bytes, &guessed, problems);
  if (text.find('\0') != std::string::npos) {
    problems->Add(0, "this is not a text file; save the list as \"CSV UTF-8\"");
  }
  if (problems->count() > problems_before) return list;
  text = DecodeListText(text, problems);
  if (guessed) {
    list.notes.emplace_back(
        "the file is not in UTF-8 and was read as Windows-1252; if accented letters come out "
        "wrong, save it as \"CSV UTF-8\"");
  }
  MailingListTop top = ReadMailingListTop(text, options);
  if (top.layout) {
    if (!ReadMailingColumns(*top.layout, options, &list, problems)) return list;
  } else if (top.first_row_cells == 1 && options.address_column.empty()) {
    top.layout.emplace().has_comments = false;
    list.columns = {"email"};
  } else {
    problems->Add(top.widest_line, MissingAddressColumnText(top, options));
    return list;
  }
  if (header != nullptr) *header = list;
  ReadMailingRows(text, *top.layout, take, &list, problems);
  return list;
}

std::string SpreadsheetCell(std::string_view text) {
  std::string cell(text);
  std::replace_if(
      cell.begin(), cell.end(), [](char c) { return (c >= 0 && c < ' ') || c == '\x7F'; }, ' ');
  constexpr std::string_view kFormulaStarts = "=+-@";
  // A spreadsheet that splits at semicolons begins a cell after each, even within double quotes
  // that do not enclose that whole cell.
  std::string safe;
  bool at_start = true;
  for (const char c : cell) {
    if (at_start && kFormulaStarts.find(c) != std::string_view::npos) safe += '\'';
    at_start = c == ';' || (at_start && (c == ' ' || c == '"'));
    safe += c;
  }
  return CsvCell(safe);
}

std::string_view WithoutFormulaGuard(std::string_view cell) {
  const bool is_guarded = cell.size() > 1 && cell.front() == '\'' &&
                          std::string_view("=+-@").find(cell[1]) != std::string_view::npos;
  return cell.substr(is_guarded ? 1 : 0);
}

}  // namespace holdfast::lists
