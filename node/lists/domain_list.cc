#include "node/lists/domain_list.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/lists/csv_rows.h"

namespace holdfast::lists {
namespace {

constexpr size_t kDomainFields = 4;

// Each column name with its position among domain, primary, profile and contact.
constexpr std::pair<std::string_view, size_t> kDomainColumns[] = {
    {"domain", 0},    {"domains", 0}, {"domainname", 0},     {"primary", 1},
    {"primarymx", 1}, {"nexthop", 1}, {"primaryserver", 1},  {"transport", 1},
    {"profile", 2},   {"contact", 3}, {"contactaddress", 3}, {"contactemail", 3}};

std::optional<size_t> DomainFieldOf(std::string_view key) {
  for (const auto& [name, field] : kDomainColumns) {
    if (key == name) return field;
  }
  return std::nullopt;
}

// An IPv4 address is not.
bool IsDottedDomain(std::string_view word) {
  return word.contains('.') && ReadListDomain(word).has_value() &&
         word.find_first_not_of("0123456789.") != std::string_view::npos;
}

// A line is an entry if it begins with a domain.
bool IsDomainEntry(std::string_view line) {
  line = Trimmed(line);
  if (line.starts_with('"')) line.remove_prefix(1);
  return IsDottedDomain(line.substr(0, line.find_first_of(" \t,;|:\"")));
}

class DomainFileReader {
 public:
  explicit DomainFileReader(DomainPairs pairs) : pairs_(pairs) {}

  DomainFile Read(std::string_view bytes) && {
    const std::string text =
        DecodeListText(bytes, SavedFormat::kAddressList, &file_.problems, &file_.notes);
    pairs_ == DomainPairs::kDomains ? ReadWords(text) : ReadTable(text);
    wildcards_.Note("entries for all domains or for subdomains were skipped", &file_.notes,
                    "list each domain, or give its parent a profile with include_subdomains");
    placeholders_.Note(format("values such as {} are not primaries and were ignored", placeholder_),
                       &file_.notes, "write a host name without a dot in brackets");
    assumed_.Note("lines whose second domain was read as the primary of the first", &file_.notes,
                  "--format table confirms this, and --format list hosts both");
    invisible_.Note(kInvisibleNote, &file_.notes);
    return std::move(file_);
  }

 private:
  void ReadWords(std::string_view text) {
    for (ListLines lines(text); lines.NextEntry();) {
      std::string line(lines.line());
      for (const char separator : kCsvSeparators)
        std::replace(line.begin(), line.end(), separator, ' ');
      for (const std::string& word : Words(line)) ReadRow(lines.number(), {word});
    }
  }

  void ReadTable(std::string_view text) {
    std::optional<CsvLayout> layout = FindCsvHeader(
        text, IsDomainEntry,
        [](const std::string& name) { return DomainFieldOf(CsvColumnKey(name)) == 0u; });
    if (layout) {
      ReadHeader(*layout);
    } else if (ListLines first(text); first.NextEntry()) {
      const std::string_view line = first.line().substr(0, first.line().find(" #"));
      const size_t separator = line.find_first_of(",;|");
      if (separator != std::string_view::npos) layout = CsvLayout{line[separator], 0, {}};
    }
    is_csv_ = layout.has_value();
    if (layout) {
      const auto take = [this](size_t line, const auto& cells) { ReadRow(line, cells); };
      ReadCsvRows(text, *layout, take, &file_.problems);
    } else {
      for (ListLines lines(text); lines.NextEntry();) ReadRow(lines.number(), Words(lines.line()));
    }
  }

  static std::vector<std::string> Words(std::string_view line) {
    std::vector<std::string> words;
    while (!(line = Trimmed(line)).empty() && !line.starts_with('#') &&
           words.size() <= kCsvCellsMax) {
      const std::string_view word = TakeListWord(&line, " \t");
      const bool is_quoted = word.size() > 1 && word.starts_with('"') && word.ends_with('"');
      words.emplace_back(is_quoted ? word.substr(1, word.size() - 2) : word);
    }
    // Repeated blanks are one separator, so an empty profile is recognized by the contact's "@".
    if (words.size() == 3 && words[2].contains('@')) words.insert(words.end() - 1, "");
    return words;
  }

  void ReadHeader(const CsvLayout& layout) {
    layout.NoteTitles(&file_.notes);
    has_header_ = true;
    columns_.fill(std::nullopt);
    width_ = layout.header.size();
    std::set<size_t> ignored;
    for (size_t i = 0; i < layout.header.size(); ++i) {
      const std::string& name = layout.header[i];
      const std::optional<size_t> field = DomainFieldOf(CsvColumnKey(name));
      if (field && columns_.at(*field)) {
        file_.problems.Add(layout.header_line,
                           format("column {} repeats an earlier column", ListExcerpt(name)));
      } else if (field) {
        columns_.at(*field) = i;
        if (*field == 1) names_primary_ = CsvColumnKey(name) != "transport";
      } else if (!name.empty()) {
        ignored.insert(i);
      }
    }
    if (ignored.empty()) return;
    file_.notes.push_back(format("only domain, primary, profile and contact are read, not {}",
                                 layout.Describe(ignored)));
  }

  // Whether the cells could also be several domains, as in the value of relay_domains.
  bool MayBeDomains(const std::vector<std::string>& cells) const {
    if (has_header_ || pairs_ == DomainPairs::kPrimary || cells.size() < 2) return false;
    const auto is_domain = [](std::string_view cell) {
      return IsDottedDomain(cell.substr(0, cell.find(',')));
    };
    return cells[0] != cells[1] && is_domain(cells[0]) && is_domain(cells[1]) &&
           (cells.size() == 2 || is_domain(cells[2]) || (cells.size() == 3 && cells[2].empty()));
  }

  void ReadRow(size_t line, const std::vector<std::string>& cells) {
    if (MayBeDomains(cells)) {
      if (pairs_ == DomainPairs::kAmbiguous) {
        return file_.problems.Add(line, format("{} may be another domain (--format list) or the "
                                               "primary (--format table)",
                                               ListExcerpt(cells[1])));
      }
      assumed_.Add(line);
    }
    if (const auto problem = ExcessCellsProblem(cells, width_))
      return file_.problems.Add(line, *problem);
    std::array<std::string, kDomainFields> fields;
    for (size_t i = 0; i < kDomainFields; ++i) {
      if (columns_[i] && *columns_[i] < cells.size()) fields[i] = cells[*columns_[i]];
    }
    std::string_view key = fields[0];
    const bool has_colon = key.ends_with(':');  // As in Exim's files.
    if (has_colon) key.remove_suffix(1);
    if (key == "*" || ((key.starts_with('.') || key.starts_with("*.")) &&
                       ReadListDomain(key.substr(key.find('.') + 1)))) {
      return wildcards_.Add(line);
    }
    const std::optional<ListAddress> name = ReadListAddress(format("@{}", key));
    if (!name || !name->domain.contains('.')) {
      return file_.problems.Add(
          line, format("{} is not a domain, such as example.com", ListExcerpt(fields[0])));
    }
    const std::string& domain = name->domain;
    if (name->had_invisible) invisible_.Add(line);
    if (IsRefusingMapValue(format("{} {}", fields[1], fields[2]))) {
      return file_.problems.Add(
          line, format("the entry refuses or discards mail for {}; remove it", domain), domain);
    }
    if (has_colon && IsDottedDomain(fields[1])) {
      return file_.problems.Add(line,
                                format("{} may be an account or a host; remove it, or write "
                                       "a host in brackets",
                                       ListExcerpt(fields[1])),
                                domain);
    }
    // Only CSV can express an empty cell.
    const auto has = [&](size_t field) {
      const std::optional<size_t> column = columns_.at(field);
      return !fields.at(field).empty() || (is_csv_ && column && *column < cells.size());
    };
    Add({line, domain, ReadPrimary(line, domain, fields[1]), WithoutFormulaGuards(fields[2]),
         WithoutFormulaGuards(fields[3]), has(2), has(3)});
  }

  std::string ReadPrimary(size_t line, const std::string& domain, const std::string& value) {
    for (const std::string_view transport : {"smtp:", "relay:", ":"}) {
      if (!StartsWithIgnoringCase(value, transport)) continue;
      // transport(5): the default next hop is the domain. In "smtp:25" the word is a host name.
      if (value.size() == transport.size()) return domain;
      if (value.find_first_not_of("0123456789", transport.size()) == std::string::npos) continue;
      return value.substr(transport.size());
    }
    // The values of a relay_domains map can be any word, and "virtual:" names no host either.
    const bool is_word =
        value.substr(0, value.size() - value.ends_with(':')).find_first_of(".:[") ==
        std::string::npos;
    if (names_primary_ || value.empty() || !is_word) return value;
    if (placeholder_.empty()) placeholder_ = ListExcerpt(value);
    placeholders_.Add(line);
    return "";
  }

  void Add(DomainRow row) {
    const auto [found, is_new] = positions_.emplace(row.domain, file_.rows.size());
    if (is_new) return file_.rows.push_back(std::move(row));
    const DomainRow& first = file_.rows[found->second];
    if (std::tie(first.primary, first.profile, first.contact) !=
        std::tie(row.primary, row.profile, row.contact)) {
      file_.problems.Add(
          row.line,
          format("{} has other settings in line {}; remove one of the two", row.domain, first.line),
          row.domain);
    }
  }

  const DomainPairs pairs_;
  std::array<std::optional<size_t>, kDomainFields> columns_ = {0, 1, 2, 3};
  size_t width_ = kDomainFields;
  bool is_csv_ = false;
  bool has_header_ = false;
  bool names_primary_ = false;  // A header says that the values are hosts, and not transports.
  std::string placeholder_;     // The first.
  LineCount placeholders_;
  LineCount wildcards_;
  LineCount assumed_;
  LineCount invisible_;
  std::map<std::string, size_t> positions_;
  DomainFile file_;
};

}  // namespace

DomainFile ReadDomainFile(std::string_view bytes, DomainPairs pairs) {
  return DomainFileReader(pairs).Read(bytes);
}

std::string DomainFileLine(const DomainRow& row) {
  return format("{},{},{},{}\n", CsvCell(row.domain), CsvCell(row.primary),
                SpreadsheetCell(row.profile), SpreadsheetCell(row.contact));
}

}  // namespace holdfast::lists
