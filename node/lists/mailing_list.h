// node/lists/mailing_list.h
// Reads a list of addresses with further columns, as spreadsheets and scripts save it.
//
// The separator (comma, semicolon, tab or bar), the header and the address column are detected. A
// file with one address in each line needs no header. The encoding is UTF-8, UTF-16 or, with a
// note, Windows-1252. Values stay text; only blanks around them are removed.
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/lists/list_text.h"
#include "smtp/protocol/written_address.h"

namespace holdfast::lists {

// The header of `holdfast mailing failures --csv`, whose cells are from SpreadsheetCell().
inline constexpr std::string_view kFailureColumns = "email,outcome,reason,reply,time,queue_id";
// A list with this column has cells from WithFormulaGuards().
inline constexpr std::string_view kGuardedColumn = "holdfast:guarded";

struct MailingListOptions {
  std::string address_column;  // A name, or a number from 1. Empty: it is detected.
  // The other columns will not be used, so they need no header.
  bool only_addresses = false;
  ListWording wording = {};
};

struct MailingList {
  // As in the header. Without one, the address column is "email", and the others have no names.
  std::vector<std::string> columns;
  size_t address_column = 0;
  size_t header_line = 0;          // Without a header: the first row.
  std::vector<std::string> notes;  // What was skipped or assumed.
  bool has_guards = false;         // The file has formula guards, which were removed.
};

struct MailingRow {
  size_t line = 0;
  const std::vector<std::string>& cells;         // There may be fewer or more than columns.
  absl::StatusOr<smtp::WrittenAddress> address;  // Or why the row is invalid.
  // The column that marks the person as unsubscribed or undeliverable.
  std::optional<size_t> unsubscribed_by = std::nullopt;
};

// Sets the columns of `*list`, calls `take` for each row, and then completes the notes. Returns the
// problems that may affect more than one row, such as an ambiguous header or an unclosed quote.
ListProblems ReadMailingList(std::string_view bytes, const MailingListOptions& options,
                             const std::function<void(const MailingRow&)>& take, MailingList* list);

}  // namespace holdfast::lists
