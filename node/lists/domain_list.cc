#include "node/lists/domain_list.h"

#include <fmt/ranges.h>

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

// A line is an entry if it begins with a domain.
bool IsDomainEntry(std::string_view line) {
  line = Trimmed(line);
  if (line.starts_with('"')) line.remove_prefix(1);
  const std::string_view word = line.substr(0, line.find_first_of(" \t,;|\""));
  return word.find('.') != std::string_view::npos && ReadListDomain(word).has_value();
}

class DomainFileReader {
 public:
  DomainFile Read(std::string_view bytes) && {
    const std::string text = DecodeListText(bytes, &file_.problems);
    std::optional<CsvLayout> layout = FindCsvHeader(
        text, IsDomainEntry, [](const std::string& key) { return DomainFieldOf(key) == 0u; });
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
    return std::move(file_);
  }

 private:
  static std::vector<std::string> Words(std::string_view line) {
    std::vector<std::string> words;
    while (!(line = Trimmed(line)).empty() && !line.starts_with('#')) {
      const std::string_view word = TakeListWord(&line, " \t");
      const bool is_quoted = word.size() > 1 && word.starts_with('"') && word.ends_with('"');
      words.emplace_back(is_quoted ? word.substr(1, word.size() - 2) : word);
    }
    // Repeated blanks are one separator, so an empty profile is recognized by the contact's "@".
    if (words.size() == 3 && words[2].find('@') != std::string::npos)
      words.insert(words.end() - 1, "");
    return words;
  }

  void ReadHeader(const CsvLayout& layout) {
    constexpr size_t kIgnoredMax = 10;
    has_header_ = true;
    columns_.fill(std::nullopt);
    width_ = layout.header.size();
    std::vector<std::string> ignored;
    for (size_t i = 0; i < layout.header.size(); ++i) {
      const std::string& name = layout.header[i];
      const std::optional<size_t> field = DomainFieldOf(CsvColumnKey(name));
      if (field && columns_.at(*field)) {
        file_.problems.Add(layout.header_line,
                           format("column {} repeats an earlier column", ListExcerpt(name)));
      } else if (field) {
        columns_.at(*field) = i;
      } else if (!name.empty() && ignored.size() < kIgnoredMax) {
        ignored.push_back(ListExcerpt(name));
      }
    }
    if (ignored.empty()) return;
    file_.notes.push_back(
        format("columns other than domain, primary, profile and contact were "
               "ignored: {}",
               fmt::join(ignored, ", ")));
  }

  void ReadRow(size_t line, const std::vector<std::string>& cells) {
    for (size_t i = width_; i < cells.size(); ++i) {
      if (cells[i].empty()) continue;
      return file_.problems.Add(
          line, format("the row has {} cells, but at most {} are expected", cells.size(), width_));
    }
    std::array<std::string, kDomainFields> fields;
    for (size_t i = 0; i < kDomainFields; ++i) {
      if (columns_[i] && *columns_[i] < cells.size()) fields[i] = cells[*columns_[i]];
      if (IsUtf8(fields[i])) continue;
      return file_.problems.Add(
          line, format("{} is not valid UTF-8; save the file as UTF-8", ListExcerpt(fields[i])));
    }
    const std::optional<std::string> domain = ReadListDomain(fields[0]);
    if (!domain || domain->find('.') == std::string::npos) {
      return file_.problems.Add(
          line, format("{} is not a domain, such as example.com", ListExcerpt(fields[0])));
    }
    if (IsRefusingMapValue(format("{} {}", fields[1], fields[2]))) {
      return file_.problems.Add(
          line, format("the entry refuses or discards mail for {}; remove it", *domain));
    }
    DropPlaceholder(line, &fields[1]);
    for (const std::string_view transport : {"smtp:", "relay:"}) {
      // In "smtp:25" the word is a host name.
      const size_t next = fields[1].find_first_not_of("0123456789", transport.size());
      if (!StartsWithIgnoringCase(fields[1], transport) || next == std::string::npos) continue;
      fields[1].erase(0, transport.size());
    }
    // Only CSV can express an empty cell.
    const auto has = [&](size_t field) {
      const std::optional<size_t> column = columns_.at(field);
      return !fields.at(field).empty() || (is_csv_ && column && *column < cells.size());
    };
    Add({line, *domain, fields[1], fields[2], fields[3], has(2), has(3)});
  }

  // Postfix ignores the values of a relay_domains map, so they can be any word.
  void DropPlaceholder(size_t line, std::string* primary) {
    if (has_header_ || primary->empty() || primary->find_first_of(".:[") != std::string::npos) {
      return;
    }
    if (!std::exchange(has_placeholder_, true)) {
      file_.notes.push_back(
          format("values such as {} (line {}) are not primaries and were ignored; write a host "
                 "name without a dot in brackets",
                 ListExcerpt(*primary), line));
    }
    primary->clear();
  }

  void Add(DomainRow row) {
    const auto [found, is_new] = positions_.emplace(row.domain, file_.rows.size());
    if (is_new) return file_.rows.push_back(std::move(row));
    const DomainRow& first = file_.rows[found->second];
    if (std::tie(first.primary, first.profile, first.contact) !=
        std::tie(row.primary, row.profile, row.contact)) {
      file_.problems.Add(row.line, format("{} has other settings in line {}; remove one of the two",
                                          row.domain, first.line));
    }
  }

  std::array<std::optional<size_t>, kDomainFields> columns_ = {0, 1, 2, 3};
  size_t width_ = kDomainFields;
  bool is_csv_ = false;
  bool has_header_ = false;
  bool has_placeholder_ = false;
  std::map<std::string, size_t> positions_;
  DomainFile file_;
};

}  // namespace

DomainFile ReadDomainFile(std::string_view bytes) { return DomainFileReader().Read(bytes); }

std::string DomainFileLine(const DomainRow& row) {
  return format("{},{},{},{}\n", CsvCell(row.domain), CsvCell(row.primary), CsvCell(row.profile),
                CsvCell(row.contact));
}

}  // namespace holdfast::lists
