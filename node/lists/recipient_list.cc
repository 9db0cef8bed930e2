#include "node/lists/recipient_list.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "base/ascii.h"
#include "base/characters.h"
#include "base/text.h"
#include "node/lists/csv_rows.h"

namespace holdfast::lists {
namespace {

// Column and attribute names, as CsvColumnKey() returns them.
using ColumnKeys = std::initializer_list<std::string_view>;

// In LDIF and CSV, these always hold addresses of their entry.
constexpr std::string_view kAddressAttributes[] = {"emailaddresses",
                                                   "gosamailalternateaddress",
                                                   "mail",
                                                   "mailalias",
                                                   "mailalternateaddress",
                                                   "mailalternativeaddress",
                                                   "maillocaladdress",
                                                   "mailprimaryaddress",
                                                   "primarysmtpaddress",
                                                   "proxyaddresses",
                                                   "shadowaddress",
                                                   "zimbramailalias",
                                                   "zimbramaildeliveryaddress"};
// These are read if a cell contains "@": Exchange's Alias is a bare name, an Address may be postal.
constexpr std::string_view kAddressColumns[] = {
    "address",      "addresses",    "adresse",   "alias",        "aliases",
    "correo",       "courriel",     "email",     "emailaddress", "emailaddressrequired",
    "emailadresse", "emailaliases", "emails",    "mailaddress",  "mailadresse",
    "mailbox",      "primaryemail", "recipient", "recipients",   "smtpaddress"};
// With a column "domain", these hold local parts.
constexpr std::string_view kUserColumns[] = {"account", "localpart", "login",
                                             "user",    "username",  "userprincipalname"};

template <typename Keys>
bool HasColumnKey(const Keys& keys, std::string_view key) {
  return std::find(std::begin(keys), std::end(keys), key) != std::end(keys);
}

bool HasAtSign(std::string_view text) { return text.contains('@'); }

// Exchange lists addresses of other protocols next to those for SMTP.
bool HasOtherAddressType(std::string_view text) {
  const ColumnKeys types = {"x500:", "x400:", "sip:", "spo:", "eum:", "ex:", "fax:", "notes:"};
  return std::any_of(types.begin(), types.end(),
                     [text](std::string_view type) { return StartsWithIgnoringCase(text, type); });
}

// Skips the display name of the first address in `text`, so that the rest can be split at blanks.
std::string_view WithoutDisplayName(std::string_view text) {
  const size_t open = text.find('<');
  if (open == std::string_view::npos || HasAtSign(text.substr(0, open))) return text;
  return text.substr(open);
}

// Collects addresses and problems for the three readers.
class RecipientCollector {
 public:
  explicit RecipientCollector(const RecipientFileOptions& options) : options_(options) {
    for (const std::string& name : options.columns) column_keys_.push_back(CsvColumnKey(name));
  }

  const RecipientFileOptions& options() const { return options_; }
  const std::vector<std::string>& column_keys() const { return column_keys_; }
  RecipientFile& file() { return file_; }
  void Problem(size_t line, std::string text) { file_.problems.Add(line, std::move(text)); }
  // It concerns only the domain of `entry`, if that can be told.
  void EntryProblem(size_t line, std::string_view entry, std::string text) {
    const std::string_view domain = HasAtSign(entry) ? entry.substr(entry.find('@') + 1) : "";
    file_.problems.Add(line, std::move(text), ReadListDomain(domain).value_or(""));
  }

  void Add(size_t line, std::string_view text) { Add(line, text, options_.default_domain); }
  void Add(size_t line, std::string_view text, std::string_view default_domain) {
    std::optional<ListAddress> address = ReadListAddress(text, default_domain);
    if (!address) return EntryProblem(line, text, InvalidAddressText(text, default_domain));
    if (const std::optional<std::string> why = WildcardProblem(*address)) {
      return EntryProblem(line, text, *why);
    }
    if (address->had_invisible) invisible_.Add(line);
    DomainRecipients& list = file_.domains[address->domain];
    if (list.first_line == 0) list.first_line = line;
    if (address->local_part.empty()) {
      list.accepts_all = true;
    } else {
      list.local_parts.push_back(std::move(address->local_part));
    }
  }

  // A cell may hold several addresses. Among typed ones, only those with "smtp:" count, because
  // X.400 and X.500 addresses contain blanks and semicolons themselves.
  void AddCell(size_t line, std::string_view cell) {
    constexpr std::string_view kEnds = " \t\n,;|";
    if (cell.starts_with('{') && cell.ends_with('}')) cell = cell.substr(1, cell.size() - 2);
    std::vector<std::string_view> words;
    bool has_other_types = false;
    for (cell = WithoutDisplayName(cell); !cell.empty();) {
      std::string_view word = TakeListWord(&cell, kEnds);
      if (!cell.empty()) cell.remove_prefix(1);
      // "+" may join typed addresses. No domain contains one.
      const bool is_typed = word.find(':') < word.find_first_of("@\"");
      while (!word.empty()) {
        words.push_back(is_typed ? word.substr(0, word.find('+', word.find('@'))) : word);
        word.remove_prefix(std::min(word.size(), words.back().size() + 1));
        has_other_types |= HasOtherAddressType(words.back());
      }
    }
    for (const std::string_view word : words) {
      const bool is_smtp = StartsWithIgnoringCase(word, "smtp:") ||
                           (HasAtSign(word) && word.find_first_of(":=") == std::string_view::npos);
      if (is_smtp || !has_other_types) Add(line, word);
    }
    if (has_other_types) SkipOtherType(line);
  }
  void SkipOtherType(size_t line) { other_types_.Add(line); }

  // Takes the value of a map entry, which in a virtual map is a list of addresses.
  void AddTargets(size_t line, std::string_view value) {
    while (HasAtSign(value) && !value.starts_with('#')) {
      std::optional<ListAddress> target = ReadListAddress(TakeListWord(&value, " \t,"));
      if (!value.empty()) value.remove_prefix(1);
      if (target && !target->local_part.empty()) targets_.emplace(*std::move(target), line);
    }
  }

  void AddUnread(size_t line, std::string_view attribute, ListAddress address) {
    unread_.push_back({line, std::string(attribute), std::move(address)});
  }

  RecipientFile Finish() && {
    invisible_.Note(kInvisibleNote, &file_.notes);
    other_types_.Note("values of other types than smtp: were skipped", &file_.notes);
    for (auto& [domain, list] : file_.domains) {
      std::vector<std::string>& names = list.local_parts;
      std::sort(names.begin(), names.end());
      names.erase(std::unique(names.begin(), names.end()), names.end());
    }
    for (const auto& [target, line] : targets_) {
      if (!file_.domains.contains(target.domain) || IsListed(target)) continue;
      file_.domains[target.domain].only_targets.emplace(target.local_part, line);
    }
    for (const auto& [line, attribute, address] : unread_) {
      if (!IsListed(address)) file_.unread[attribute].emplace(address.domain, line);
    }
    return std::move(file_);
  }

 private:
  struct Unread {
    size_t line = 0;
    std::string attribute;
    ListAddress address;
  };

  bool IsListed(const ListAddress& address) const {
    const auto found = file_.domains.find(address.domain);
    if (found == file_.domains.end()) return false;
    const std::vector<std::string>& names = found->second.local_parts;
    return std::binary_search(names.begin(), names.end(), address.local_part);
  }

  const RecipientFileOptions& options_;
  std::vector<std::string> column_keys_;
  std::map<ListAddress, size_t> targets_;  // With their first lines.
  std::vector<Unread> unread_;
  LineCount invisible_;
  LineCount other_types_;
  RecipientFile file_;
};

// A line of a list, a Postfix map or a password file.
struct ListEntry {
  std::string_view key;
  std::string_view value;  // What follows a blank, unless it is a comment.
};

ListEntry SplitListEntry(std::string_view line) {
  line = Trimmed(line);
  if (line.ends_with('>') && !line.contains(':')) {
    line = WithoutDisplayName(line);
  }
  for (const std::string_view prefix : {"smtp:", "mailto:"}) {
    if (StartsWithIgnoringCase(line, prefix)) line = Trimmed(line.substr(prefix.size()));
  }
  ListEntry entry;
  entry.key = TakeListWord(&line, " \t:");
  const bool is_password = line.starts_with(':');
  line = Trimmed(line);
  if (!is_password && !line.starts_with('#')) entry.value = line;
  return entry;
}

class PlainListReader {
 public:
  PlainListReader(std::string_view text, RecipientCollector* out) : text_(text), out_(*out) {}

  void Read() {
    for (ListLines lines(text_); !is_map_ && lines.NextEntry();) {
      is_map_ = !IsBlank(lines.line().front()) && !SplitListEntry(lines.line()).value.empty();
    }
    out_.file().format = is_map_ ? "a Postfix map" : "a list";
    for (ListLines lines(text_); lines.NextEntry();) ReadLine(lines.number(), lines.line());
    for (const auto& [line, name] : bare_keys_) {
      // A virtual map names its domains in entries of their own.
      if (out_.file().domains.contains(ReadListDomain(name).value_or(""))) continue;
      out_.Add(line, name);
    }
    if (first_alias_line_ != 0) {
      out_.file().notes.push_back(
          format("only the first address of each line was read (see line {}); use {} for a "
                 "virtual map whose targets are to receive the mail",
                 first_alias_line_, out_.options().wording.aliases));
    }
  }

 private:
  void ReadLine(size_t number, std::string_view line) {
    ListEntry entry = SplitListEntry(line);
    const bool has_comma = entry.key.ends_with(',') || entry.key.ends_with(';');
    const bool is_indented = is_map_ && IsBlank(line.front());
    if (IsRefusingMapValue(entry.value) || (is_indented && IsRefusingMapValue(line))) {
      return out_.Problem(number,
                          "the entry refuses or discards mail, as in an access map; remove it, "
                          "because every address in the file would be accepted");
    }
    if (is_indented) {
      if (!HasAtSign(entry.key) || has_comma || entry.value.empty() || HasAtSign(entry.value)) {
        return out_.AddTargets(number, line);  // It continues the value of the previous entry.
      }
      return out_.Problem(number,
                          "the line begins with a blank, which in a Postfix map continues the "
                          "previous line; remove the blank");
    }
    if (has_comma && HasAtSign(entry.value)) {
      return out_.Problem(number, "the line has several addresses; put each on its own line");
    }
    if (has_comma) entry.key.remove_suffix(1);
    out_.AddTargets(number, entry.value);
    if (first_alias_line_ == 0 && HasAtSign(entry.value)) first_alias_line_ = number;
    if (!HasAtSign(entry.key) && entry.value.starts_with('@')) {
      return out_.Problem(number, "the address has a blank before its @");
    }
    if (is_map_ && !HasAtSign(entry.key)) return bare_keys_.push_back({number, entry.key});
    // The rest of a CSV row may be confidential.
    std::string_view key = entry.key;
    const std::string_view before_separator = TakeListWord(&key, ",;|");
    if (key.empty()) return out_.Add(number, entry.key);
    out_.Problem(number,
                 format("{} is followed by `{}`, but the file is not CSV; put each address "
                        "on its own line, or name the column with {}",
                        ListExcerpt(before_separator), key.front(), out_.options().wording.column));
  }

  const std::string_view text_;
  RecipientCollector& out_;
  bool is_map_ = false;
  size_t first_alias_line_ = 0;
  std::vector<std::pair<size_t, std::string_view>> bare_keys_;
};

class RecipientCsvReader {
 public:
  RecipientCsvReader(std::string_view text, CsvLayout layout, RecipientCollector* out)
      : text_(text), layout_(std::move(layout)), out_(*out) {
    for (const std::string& name : layout_.header) keys_.push_back(CsvColumnKey(name));
  }

  void Read() {
    if (!(out_.column_keys().empty() ? DetectColumns() : FindNamedColumns())) return;
    out_.file().format = format("CSV, {}", layout_.Describe(columns_));
    if (domain_column_)
      out_.file().format += format(" with {}", layout_.Describe({*domain_column_}));
    ReadCsvRows(
        text_, layout_,
        [this](size_t line, const std::vector<std::string>& cells) { ReadRow(line, cells); },
        &out_.file().problems);
    layout_.NoteTitles(&out_.file().notes);
    skipped_.Note("rows without an address were skipped", &out_.file().notes);
  }

 private:
  bool FindNamedColumns() {
    for (const std::string& name : out_.options().columns) {
      const std::optional<size_t> column = layout_.FindColumn(name);
      if (!column) {
        out_.Problem(layout_.header_line, format("there is no column {}", ListExcerpt(name)));
        return false;
      }
      columns_.insert(*column);
    }
    return true;
  }

  bool DetectColumns() {
    std::set<size_t> candidates = FindCsvColumns(text_, layout_, HasAtSign);
    for (size_t i = 0; i < keys_.size(); ++i) {
      if (HasColumnKey(kAddressAttributes, keys_[i]) ||
          (HasColumnKey(kAddressColumns, keys_[i]) && candidates.contains(i))) {
        columns_.insert(i);
        candidates.erase(i);
      }
    }
    if (!columns_.empty()) {
      if (candidates.empty()) return true;
      out_.file().notes.push_back(format("addresses in {} were not read; {} selects columns",
                                         layout_.Describe(candidates),
                                         out_.options().wording.column));
      return true;
    }
    if (candidates.size() > 1) {
      ListLines first(text_);
      first.NextEntry();
      out_.Problem(std::max(layout_.header_line, first.number()),
                   format("there are addresses in {}; select the recipients with {}",
                          layout_.Describe(candidates), out_.options().wording.column));
      return false;
    }
    columns_ = std::move(candidates);
    for (size_t i = 0; i < keys_.size() && columns_.empty(); ++i) {
      if (!HasColumnKey(kUserColumns, keys_[i]) && !HasColumnKey(kAddressColumns, keys_[i])) {
        continue;
      }
      columns_.insert(i);
      domain_column_ = layout_.FindColumn("domain");
    }
    if (!columns_.empty()) return true;
    out_.Problem(layout_.header_line, format("no column has addresses; select one with {}",
                                             out_.options().wording.column));
    return false;
  }

  void ReadRow(size_t line, const std::vector<std::string>& cells) {
    if (const auto problem =
            ExcessCellsProblem(cells, keys_.empty() ? cells.size() : keys_.size())) {
      return out_.Problem(line, *problem);
    }
    bool has_address = false;
    for (const size_t column : columns_) {
      if (column >= cells.size()) break;
      if (cells[column].empty()) continue;
      has_address = true;
      if (domain_column_ && *domain_column_ < cells.size()) {
        out_.Add(line, cells[column], cells[*domain_column_]);
      } else {
        out_.AddCell(line, cells[column]);
      }
    }
    if (has_address) return;
    if (*columns_.begin() >= cells.size()) {
      return out_.Problem(line,
                          format("the row ends before {}", layout_.Describe({*columns_.begin()})));
    }
    skipped_.Add(line);
  }

  const std::string_view text_;
  const CsvLayout layout_;
  RecipientCollector& out_;
  std::vector<std::string> keys_;
  std::set<size_t> columns_;
  std::optional<size_t> domain_column_;
  LineCount skipped_;
};

// Without a header, the first line with an address decides.
std::optional<CsvLayout> DetectRecipientCsv(std::string_view text,
                                            const std::vector<std::string>& wanted) {
  const auto rank = [&wanted](const std::string& name) {
    const std::string key = CsvColumnKey(name);
    const bool is_number = key.find_first_not_of("0123456789") == std::string::npos;
    if (HasColumnKey(wanted, key) && !is_number) return 3;
    if (HasColumnKey(kAddressAttributes, key) || HasColumnKey(kAddressColumns, key)) return 2;
    return HasColumnKey(kUserColumns, key) || key.contains("mail") ? 1 : 0;
  };
  std::optional<CsvLayout> layout = FindCsvHeader(text, HasAtSign, rank);
  // In a list of bare names, "mail" or "user" is a recipient.
  if (layout && (layout->header.size() > 1 || HasAtSign(text))) return layout;
  ListLines lines(text);
  while (lines.NextEntry() && wanted.empty() && !HasAtSign(lines.line())) continue;
  std::string_view rest = Trimmed(lines.line());
  const bool begins_with_address = HasAtSign(TakeListWord(&rest, " \t:,;|"));
  rest = rest.substr(std::min(rest.find_first_not_of(' '), rest.size()));
  const bool is_list =
      begins_with_address && (rest.empty() || rest.find_first_of(",;|") != 0) && wanted.empty();
  if (is_list) return std::nullopt;
  // The comma in "Berg, Bo <bo@example.com>" separates no cells.
  const auto is_address = [&wanted](const std::string& cell) {
    return !wanted.empty() || (WithoutDisplayName(cell) == cell && ReadListAddress(cell));
  };
  if (const std::optional<char> separator = FindCsvSeparator(lines.line(), is_address)) {
    return CsvLayout{*separator, 0, {}};
  }
  return wanted.empty() ? std::nullopt : std::optional(CsvLayout());
}

class LdifReader {
 public:
  explicit LdifReader(RecipientCollector* out) : out_(*out) {}

  static bool Recognizes(std::string_view text) {
    for (ListLines lines(text); lines.NextEntry();) {
      if (IsBlank(lines.line().front())) continue;  // The rest of a folded comment.
      return StartsWithIgnoringCase(lines.line(), "dn:") ||
             StartsWithIgnoringCase(lines.line(), "version:");
    }
    return false;
  }

  void Read(std::string_view text) {
    out_.file().format = "LDIF";
    std::string unfolded;
    size_t first_line = 0;
    for (ListLines lines(text); lines.Next();) {
      if (!unfolded.empty() && lines.line().starts_with(' ')) {
        unfolded += lines.line().substr(1);
        continue;
      }
      ReadAttribute(first_line, Trimmed(unfolded));
      unfolded = lines.line();
      first_line = lines.number();
    }
    ReadAttribute(first_line, Trimmed(unfolded));
  }

 private:
  void ReadAttribute(size_t line, std::string_view text) {
    if (text.empty() || text.starts_with('#') || text == "-") return;
    const size_t colon = text.find(':');
    if (colon == std::string_view::npos) {
      return out_.Problem(line, "expected `attribute: value`, or a blank to continue a line");
    }
    const std::string key = CsvColumnKey(text.substr(0, std::min(colon, text.find(';'))));
    std::string_view value = text.substr(colon + 1);
    if (key == "changetype" && CsvColumnKey(value) != "add") {
      return out_.Problem(line, "this is a change record; export whole entries instead");
    }
    // ldapsearch ends its output with the server's result, such as "4 Size limit exceeded".
    if (key == "result" && !Trimmed(value).starts_with('0')) {
      return out_.Problem(line, format("the export is incomplete, because the search ended with {}",
                                       ListExcerpt(Trimmed(value))));
    }
    const bool is_wanted = out_.column_keys().empty() ? HasColumnKey(kAddressAttributes, key)
                                                      : HasColumnKey(out_.column_keys(), key);
    if (is_wanted && value.starts_with('<')) {
      return out_.Problem(line, "a value from a URL is not supported");
    }
    std::string decoded;
    if (value.starts_with(':')) {
      if (!absl::Base64Unescape(ToAbsl(Trimmed(value.substr(1))), &decoded) && is_wanted) {
        return out_.Problem(line, "the value after `::` is not valid base64");
      }
      value = decoded;
    }
    value = Trimmed(value);
    if (!is_wanted) return NoteUnread(line, text.substr(0, colon), value);
    if (IsOtherAddressType(key, value)) return out_.SkipOtherType(line);
    if (!value.empty()) out_.Add(line, value);
  }

  void NoteUnread(size_t line, std::string_view attribute, std::string_view value) {
    std::optional<ListAddress> address = HasAtSign(value) ? ReadListAddress(value) : std::nullopt;
    if (address) out_.AddUnread(line, attribute, *std::move(address));
  }

  RecipientCollector& out_;
};

}  // namespace

std::span<const std::string_view> AddressAttributes() { return kAddressAttributes; }

bool IsOtherAddressType(std::string_view attribute, std::string_view value) {
  return attribute == "proxyaddresses" && value.contains(':') &&
         !StartsWithIgnoringCase(value, "smtp:");
}

RecipientFile ReadRecipientFile(std::string_view bytes, const RecipientFileOptions& options) {
  RecipientCollector out(options);
  const std::string text =
      DecodeListText(bytes, SavedFormat::kAddressList, &out.file().problems, &out.file().notes);
  if (LdifReader::Recognizes(text)) {
    LdifReader(&out).Read(text);
  } else if (std::optional<CsvLayout> layout = DetectRecipientCsv(text, out.column_keys())) {
    RecipientCsvReader(text, *std::move(layout), &out).Read();
  } else {
    PlainListReader(text, &out).Read();
  }
  return std::move(out).Finish();
}

}  // namespace holdfast::lists
