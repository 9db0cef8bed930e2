// node/lists/mailing_list.h
// Reads a list of addresses with further columns, as spreadsheets and scripts save it, and writes
// cells that are safe to open in a spreadsheet.
//
// The separator (comma, semicolon, tab or bar), the header and the address column are detected. A
// file with one address in each line needs no header. The encoding is UTF-8, UTF-16 or, with a
// note, Windows-1252. Values stay text; only blanks around them are removed.
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "node/lists/list_text.h"

namespace holdfast::lists {

struct MailingListOptions {
  std::string address_column;  // Empty: it is recognized by its name.
};

struct MailingList {
  std::vector<std::string> columns;  // As in the header; "email" if the file has none.
  size_t address_column = 0;
  std::vector<std::string> notes;  // For the user.
};

// `address` is the address cell without a display name, angle brackets or "mailto:". It is not
// validated, and may be empty. `cells` has one element for each column.
using TakeMailingRow = std::function<void(size_t line, std::string_view address,
                                          const std::vector<std::string>& cells)>;

// Calls `take` for each row. Rows that cannot be read are added to `problems` instead, and so is a
// file that is no such list. If `header` is given, it is set before the first call of `take`.
MailingList ReadMailingList(std::string_view bytes, const MailingListOptions& options,
                            const TakeMailingRow& take, ListProblems* problems,
                            MailingList* header = nullptr);

// Converts UTF-16 and Windows-1252 to UTF-8, and removes a leading byte order mark. `*guessed` says
// that Windows-1252 was assumed. The result is empty, with a problem, if the encoding is mixed.
std::string DecodeSavedText(std::string_view bytes, bool* guessed, ListProblems* problems);

// A cell for a comma-separated file. Control characters become blanks, and an apostrophe is put
// before text that a spreadsheet would evaluate as a formula.
std::string SpreadsheetCell(std::string_view text);
// Removes that apostrophe from a cell that was read.
std::string_view WithoutFormulaGuard(std::string_view cell);

}  // namespace holdfast::lists
