#include "node/lists/mailing_list.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "node/lists/csv_rows.h"

namespace holdfast::lists {
namespace {

constexpr size_t kMailingColumnsMax = 1000;
constexpr int kCertainRank = 3;

bool IsAmong(std::string_view key, std::initializer_list<std::string_view> keys) {
  return std::find(keys.begin(), keys.end(), key) != keys.end();
}

// How certainly a column of this name holds the addresses; 0: it does not say.
int AddressColumnRank(const std::string& name) {
  const std::string key = CsvColumnKey(name);
  if (IsAmong(key, {"email", "emailaddress", "emailadresse", "mail", "mailaddress", "mailadresse",
                    "courriel", "correo"})) {
    return kCertainRank;
  }
  if (key.contains("email")) return 2;
  return IsAmong(key, {"address", "recipient", "to"}) ? 1 : 0;
}

// How a column of another product's export says that a person gets no mail.
enum class OptOutMark { kFalse, kTrueOrDate, kStatus };

std::optional<OptOutMark> OptOutMarkOf(std::string_view name) {
  const std::string key = CsvColumnKey(name);
  if (IsAmong(key, {"subscribed", "issubscribed", "subscribedtoemails", "acceptsmarketing",
                    "acceptsemailmarketing"})) {
    return OptOutMark::kFalse;
  }
  if (IsAmong(key, {"unsubscribed", "unsubscribedat", "unsubscribedfromallemail", "unsubtime",
                    "cleantime", "optout", "optedout", "emailoptout", "hasoptedoutofemail",
                    "donotemail", "emaildisabled"})) {
    return OptOutMark::kTrueOrDate;
  }
  if (IsAmong(key, {"status", "emailstatus", "subscriptionstatus", "subscriberstatus",
                    "emailmarketingstatus", "emailmarketingconsent"})) {
    return OptOutMark::kStatus;
  }
  return std::nullopt;
}

bool MarksOptOut(OptOutMark mark, std::string_view cell) {
  const std::string word = CsvColumnKey(cell);
  if (IsAmong(word,
              {"unsubscribed", "nonsubscribed", "notsubscribed", "neversubscribed", "optedout",
               "blocklisted", "blacklisted", "cleaned", "bounced", "complained"})) {
    return true;
  }
  // A spreadsheet saves true and false in the language of its user.
  if (mark == OptOutMark::kFalse) {
    return IsAmong(word, {"false", "f", "no", "n", "0", "falsch", "faux", "falso", "nein", "non"});
  }
  return mark == OptOutMark::kTrueOrDate &&
         (word.find_first_of("123456789") != std::string::npos ||
          IsAmong(word, {"true", "t", "yes", "y", "x", "wahr", "vrai", "verdadero", "vero", "ja",
                         "oui"}));
}

// These may as well describe an order or an account.
bool IsDoubtfulStatus(std::string_view cell) {
  return IsAmong(CsvColumnKey(cell), {"unconfirmed", "pending", "cancelled", "canceled", "disabled",
                                      "inactive", "unreachable", "deleted", "archived"});
}

// It need not be valid: a mistyped address in the first row must not make that row a title.
bool ResemblesAddress(const std::string& cell) {
  const std::string_view address = smtp::SplitDisplayName(cell).address;
  return address.find('@', 1) != std::string_view::npos &&
         address.find_first_of(" \t,;|") == std::string_view::npos;
}

bool IsMailingEntry(std::string_view line) {
  return ResemblesAddress(std::string(line)) || FindCsvSeparator(line, ResemblesAddress);
}

class MailingListReader {
 public:
  MailingListReader(const MailingListOptions& options, MailingList* list)
      : options_(options), list_(*list) {}

  ListProblems Read(std::string_view bytes, const std::function<void(const MailingRow&)>& take) && {
    text_ = DecodeListText(bytes, SavedFormat::kAddressTable, &problems_, &list_.notes);
    if (!problems_.empty() || !FindLayout() || !FindAddressColumn()) return std::move(problems_);
    if (layout_.header.empty()) list_.columns[list_.address_column] = "email";
    for (size_t i = 0; i < list_.columns.size(); ++i) {
      if (const auto mark = OptOutMarkOf(list_.columns[i])) marks_.emplace_back(i, *mark);
    }
    list_.has_guards = format("{}", fmt::join(list_.columns, ",")) == kFailureColumns ||
                       std::ranges::contains(list_.columns, kGuardedColumn);
    const auto unguarded = [](std::vector<std::string> cells) {
      for (std::string& cell : cells) cell = WithoutFormulaGuards(cell);
      return cells;
    };
    if (list_.has_guards) list_.columns = unguarded(list_.columns);
    const auto read = [&](size_t line, const std::vector<std::string>& cells) {
      if (IsComment(cells)) return comments_.Add(line);
      list_.has_guards ? take(ReadRow(line, unguarded(cells))) : take(ReadRow(line, cells));
    };
    ReadCsvRows(text_, layout_, read, &problems_);
    layout_.NoteTitles(&list_.notes);
    comments_.Note("lines that begin with # were skipped", &list_.notes);
    doubtful_.Note("rows with a status such as `pending` or `cancelled` were not skipped",
                   &list_.notes);
    invisible_.Note(kInvisibleNote, &list_.notes);
    return std::move(problems_);
  }

 private:
  bool Refuse(std::string text) {
    problems_.Add(list_.header_line, std::move(text));
    return false;
  }

  bool FindLayout() {
    const std::string wanted = CsvColumnKey(options_.address_column);
    const auto rank = [&wanted](const std::string& name) {
      return !wanted.empty() && CsvColumnKey(name) == wanted ? kCertainRank + 1
                                                             : AddressColumnRank(name);
    };
    std::optional<CsvLayout> layout =
        FindCsvHeader(text_, IsMailingEntry, rank, /*has_comments=*/false);
    ListLines first(text_);
    while (first.NextEntry() && !IsMailingEntry(first.line())) continue;
    const std::optional<char> separator = FindCsvSeparator(first.line(), ResemblesAddress);
    const bool has_entry = IsMailingEntry(first.line());
    if (!layout) {
      // In a file without any address, the rows begin at the second line.
      int seen = 0;
      const auto is_row = [&](std::string_view line) {
        return has_entry ? IsMailingEntry(line) : seen++ > 0;
      };
      layout = FindCsvHeader(text_, is_row, [](const std::string&) { return 1; });
      if (layout && has_entry && layout->header.size() == 1) layout.reset();  // It may be a row.
    }
    layout_ = layout.value_or(CsvLayout{separator.value_or(','), 0, {}});
    layout_.has_comments = false;
    if (!layout && !has_entry) return Refuse("the file is empty");
    list_.header_line = layout ? layout->header_line : first.number();
    std::vector<std::string> cells =
        layout ? layout->header : SplitCsvLine(first.line(), layout_.separator);
    while (!cells.empty() && cells.back().empty()) cells.pop_back();
    if (cells.size() > kMailingColumnsMax) {
      return Refuse(format("the file has more than {} columns; remove those that are not needed",
                           kMailingColumnsMax));
    }
    if (!layout) cells.assign(std::max<size_t>(cells.size(), 1), "");
    list_.columns = std::move(cells);
    // A column without a name might say who has unsubscribed.
    if (layout || list_.columns.size() == 1 || options_.only_addresses || !wanted.empty())
      return true;
    return Refuse(
        format("the file has no header; add a first line that names the columns, such as "
               "`email,name`, or give the number of the address column with {}",
               options_.wording.column));
  }

  // Those of `columns` whose names fit best.
  std::set<size_t> BestNamed(const std::set<size_t>& columns, int rank_min) const {
    std::set<size_t> best;
    for (const size_t column : columns) {
      if (column >= list_.columns.size()) break;
      const int rank = AddressColumnRank(list_.columns[column]);
      if (rank > rank_min) best.clear();
      if (rank >= rank_min) best.insert(column);
      rank_min = std::max(rank_min, rank);
    }
    return best;
  }

  bool FindAddressColumn() {
    std::set<size_t> all;
    for (size_t i = 0; i < list_.columns.size(); ++i) all.insert(i);
    if (const std::string& name = options_.address_column; !name.empty()) {
      const size_t column = layout_.FindColumn(name).value_or(all.size());
      if (!all.contains(column)) {
        return Refuse(format("there is no column {}; the file has the {}", ListExcerpt(name),
                             layout_.Describe(all)));
      }
      list_.address_column = column;
      return std::count(list_.columns.begin(), list_.columns.end(), name) < 2 ||
             Refuse(format("two columns are named {}; give a number with {}", ListExcerpt(name),
                           options_.wording.column));
    }
    if (all.size() == 1 && layout_.header.empty()) return true;
    std::set<size_t> found = BestNamed(all, kCertainRank);
    if (found.size() != 1) {
      const auto is_address = [](const std::string& cell) {
        return ResemblesAddress(cell) && smtp::ReadAddress(cell).ok();
      };
      found =
          BestNamed(FindCsvColumns(text_, layout_, is_address), found.empty() ? 0 : kCertainRank);
      const std::set<size_t> named = BestNamed(all, 1);
      if (found.empty()) found = named;
      if (found.size() == 1 && found != named) {
        list_.notes.push_back(format("the addresses were found in {}; {} selects another",
                                     layout_.Describe(found), options_.wording.column));
      }
    }
    if (found.empty()) {
      return Refuse(
          format("there is no address in the {}; name the address column `email`, or "
                 "select it with {}",
                 layout_.Describe(all), options_.wording.column));
    }
    list_.address_column = *found.begin();
    return found.size() == 1 ||
           Refuse(format("the {} may each hold the address; select one with {}",
                         layout_.Describe(found), options_.wording.column));
  }

  // "#1001" in a first column of order numbers begins a row, not a comment.
  bool IsComment(const std::vector<std::string>& cells) const {
    const size_t column = list_.address_column;
    return cells.front().starts_with('#') &&
           (column == 0 || column >= cells.size() || !cells[column].contains('@'));
  }

  MailingRow ReadRow(size_t line, const std::vector<std::string>& cells) {
    if (const auto problem = ExcessCellsProblem(cells, list_.columns.size())) {
      return {line, cells, absl::InvalidArgumentError(*problem)};
    }
    std::string_view cell;
    if (list_.address_column < cells.size()) cell = cells[list_.address_column];
    MailingRow row{line, cells, smtp::ReadAddress(cell)};
    if (row.address.ok() && row.address->had_invisible) invisible_.Add(line);
    for (const auto& [column, mark] : marks_) {
      if (column < cells.size()) {
        if (MarksOptOut(mark, cells[column])) row.unsubscribed_by = column;
        if (mark == OptOutMark::kStatus && IsDoubtfulStatus(cells[column])) doubtful_.Add(line);
      } else if (row.address.ok() && !options_.only_addresses) {
        row.address = absl::InvalidArgumentError(
            format("the row ends before {}, which may mark it as unsubscribed",
                   layout_.Describe({column})));
      }
    }
    return row;
  }

  const MailingListOptions& options_;
  MailingList& list_;
  std::string text_;
  CsvLayout layout_;
  std::vector<std::pair<size_t, OptOutMark>> marks_;
  LineCount comments_;
  LineCount doubtful_;
  LineCount invisible_;
  ListProblems problems_;
};

}  // namespace

ListProblems ReadMailingList(std::string_view bytes, const MailingListOptions& options,
                             const std::function<void(const MailingRow&)>& take,
                             MailingList* list) {
  return MailingListReader(options, list).Read(bytes, take);
}

}  // namespace holdfast::lists
