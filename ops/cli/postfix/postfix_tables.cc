#include "ops/cli/postfix/postfix_tables.h"

#include <algorithm>
#include <array>

#include "base/ascii.h"
#include "base/text.h"
#include "node/config/sender_key.h"
#include "smtp/mime/address_list.h"

namespace holdfast::cli {
namespace {

constexpr std::array<std::string_view, 7> kIndexed = {"hash", "btree", "lmdb",    "dbm",
                                                      "cdb",  "sdbm",  "texthash"};

bool IsIndexed(std::string_view type) {
  return std::find(kIndexed.begin(), kIndexed.end(), type) != kIndexed.end();
}

// "/pattern/i result": the pattern without its marks, and the result. False: it is none.
bool ReadExpression(std::string_view line, std::string* pattern, std::string* result) {
  if (line.empty() || line.front() == '!' || line.starts_with("if") || line.starts_with("endif")) {
    return false;
  }
  const char mark = line.front();
  size_t end = 1;
  while (end < line.size() && line[end] != mark) end += line[end] == '\\' ? 2 : 1;
  if (end >= line.size()) return false;
  *pattern = line.substr(1, end - 1);
  line.remove_prefix(end + 1);
  const size_t flags = std::min(line.find_first_of(" \t"), line.size());
  *result = Trimmed(line.substr(flags));
  return true;
}

// What the author of "@nas.example" means: "@nas\.example$". "@nas" is a prefix, and stays.
std::string NarrowedPattern(const std::string& pattern) {
  const auto is_alnum = [&](size_t i) {
    return i < pattern.size() && absl::ascii_isalnum(static_cast<unsigned char>(pattern[i]));
  };
  const size_t at = pattern.rfind('@');
  if (at == std::string::npos) return pattern;
  std::string narrow = is_alnum(0) ? "^" : "";
  for (size_t i = 0; i < pattern.size(); ++i) {
    if (pattern[i] == '.' && i > 0 && is_alnum(i - 1) && is_alnum(i + 1)) narrow += '\\';
    narrow += pattern[i];
  }
  if (is_alnum(pattern.size() - 1) && pattern.find('.', at) != std::string::npos) narrow += '$';
  return narrow;
}

// "$1@example.com" becomes "@example.com" if the first group is the local part.
void SimplifyGroup(std::string* pattern, std::string* result) {
  const size_t begin = pattern->starts_with('^') ? 1 : 0;
  const size_t reference = result->starts_with("${1}") ? 4 : result->starts_with("$1") ? 2 : 0;
  for (const std::string_view any : {".*", ".+", "[^@]+", "[^@]*"}) {
    const std::string group = format("({})@", any);
    if (pattern->substr(begin).starts_with(format("({}@)", any))) {
      pattern->replace(begin, group.size(), group);
      if (reference > 0) result->insert(reference, "@");
    }
    if (pattern->substr(begin).starts_with(group) && result->substr(reference).starts_with('@')) {
      result->erase(0, reference);
      return;
    }
  }
}

class Reader {
 public:
  explicit Reader(const ReadPostfixFile& read, bool keeps_expressions = false)
      : read_(read), keeps_expressions_(keeps_expressions) {}

  void Table(std::string_view text, PostfixTables* tables) {
    while (text.starts_with("proxy:")) text.remove_prefix(6);
    const size_t colon = std::min(text.find(':'), text.size());
    const std::string type = LowerAscii(text.substr(0, colon));
    const std::string path(text.substr(std::min(colon + 1, text.size())));
    if (type == "inline") return Inline(path, tables);
    if (type == "static") {
      tables->entries.push_back(
          {keeps_expressions_ ? "" : "*", std::string(WithoutBraces(path)), std::string(text), 0});
      return;
    }
    const bool is_expression = type == "regexp" || type == "pcre" || type == "pcre2";
    if (!IsIndexed(type) && !is_expression && type != "cidr") {
      tables->problems.push_back(format("{}: not a table type with a readable source file", text));
      return;
    }
    const std::optional<std::string> content = read_(path);
    if (!content) {
      tables->problems.push_back(format("{}: its source {} can't be read", text, path));
      return;
    }
    int conditions = 0;  // Open `if` blocks, whose lines do not hold for every key.
    for (PostfixEntry& entry : ReadPostfixTable(*content, path)) {
      entry.is_literal = IsIndexed(type);
      const std::string word = entry.is_literal ? "" : LowerAscii(entry.name);
      if (word == "if") ++conditions;
      const bool is_conditional = conditions > 0;
      if (word == "endif" && is_conditional) --conditions;
      if (is_conditional || (is_expression && !Expression(&entry, tables))) {
        if (is_expression) SplitAtResult(&entry);
        tables->lost.push_back(std::move(entry));
        continue;
      }
      if (!keeps_expressions_) entry.name = LowerAscii(entry.name);
      const bool is_last = is_expression && entry.name == "*";
      tables->entries.push_back(std::move(entry));
      if (is_last) break;  // Later entries are unreachable.
    }
  }

 private:
  static void Inline(std::string_view text, PostfixTables* tables) {
    for (const std::string& word : SplitPostfixList(WithoutBraces(text))) {
      const std::string_view pair = WithoutBraces(word);
      const size_t equals = pair.find('=');
      if (equals == std::string_view::npos) continue;
      tables->entries.push_back({LowerAscii(Trimmed(pair.substr(0, equals))),
                                 std::string(Trimmed(pair.substr(equals + 1))), "inline", 0, true});
    }
  }

  // The line was split at its first blank, which may be part of the pattern.
  static void SplitAtResult(PostfixEntry* entry) {
    const std::string line = format("{} {}", entry->name, entry->value);
    std::string pattern;
    ReadExpression(line.substr(line.starts_with('!') ? 1 : 0), &pattern, &entry->value);
  }

  bool Expression(PostfixEntry* entry, PostfixTables* tables) const {
    const std::string line = format("{} {}", entry->name, entry->value);
    std::string pattern;
    std::string result;
    if (!ReadExpression(line, &pattern, &result)) return false;
    if (keeps_expressions_) {
      entry->name = pattern;
      entry->value = result;
      return true;
    }
    SimplifyGroup(&pattern, &result);
    const std::string exact = AddressOfPostfixPattern(pattern);
    const std::string name =
        exact.empty() ? AddressOfPostfixPattern(NarrowedPattern(pattern)) : exact;
    if (name.empty() || result.contains('$')) return false;
    entry->name = LowerAscii(name);
    entry->value = result;
    if (exact.empty()) tables->narrowed.push_back(*entry);
    return true;
  }

  const ReadPostfixFile& read_;
  const bool keeps_expressions_;
};

bool IsTable(std::string_view word) {
  const size_t colon = word.find(':');
  // Neither "[::1]" nor "2001:db8::1".
  return colon != std::string_view::npos && colon > 1 && !word.starts_with('[') &&
         word.find_first_not_of("abcdefghijklmnopqrstuvwxyz_0123456789") == colon &&
         word.substr(0, colon).find_first_not_of("0123456789abcdef") != std::string_view::npos;
}

}  // namespace

std::vector<std::string> ReadPostfixTargets(const std::string& result) {
  std::vector<std::string> words = SplitPostfixList(result);
  const auto is_special = [](std::string_view word) {
    return word.substr(word.starts_with('"') ? 1 : 0).find_first_of("|/:\\@") == 0;
  };
  // Postfix takes "root admin" as two accounts, where a header field would have a person's name.
  if (result.find_first_of("<(\"") == std::string::npos ||
      (!result.contains('<') && std::ranges::any_of(words, is_special))) {
    return words;
  }
  const smtp::AddressList list = smtp::ReadAddressList(result);
  if (list.addresses.empty() || !list.odd.empty() || is_special(result)) return {result};
  words.clear();
  for (const smtp::ListedAddress& one : list.addresses) words.push_back(one.address);
  return words;
}

std::string AddressOfPostfixPattern(std::string_view pattern) {
  if (pattern == "^") return "*";
  const bool ends = pattern.ends_with('$') && !pattern.ends_with("\\$");
  if (ends) pattern.remove_suffix(1);
  const bool begins = pattern.starts_with('^');
  if (begins) pattern.remove_prefix(1);
  bool is_open = !begins;
  for (const std::string_view any : {"(.*)", "(.+)", "([^@]+)", "([^@]*)", "[^@]+", ".*", ".+"}) {
    if (!pattern.starts_with(any)) continue;
    pattern.remove_prefix(any.size());
    is_open = true;
    break;
  }
  for (const std::string_view rest : {"", ".", "@", "@.*", "@.+", "@(.*)", "@(.+)"}) {
    if (pattern == rest) return is_open ? "*" : "";
  }
  if (!ends) return "";
  std::string address;
  for (size_t i = 0; i < pattern.size(); ++i) {
    char c = pattern[i];
    const bool is_escaped = c == '\\' && i + 1 < pattern.size();
    if (is_escaped) c = pattern[++i];
    const bool is_plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                          (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '@' || c == '=';
    // "\d" means digits, and "." any character.
    if (is_escaped == is_plain && c != '@' && c != '-') return "";
    address += c;
  }
  const size_t at = address.find('@');
  if (is_open) return at == 0 || (at == std::string::npos && address[0] == '.') ? address : "";
  return at == std::string::npos || at == 0 ? "" : address;
}

std::string_view ParentPattern(std::string_view pattern) {
  if (const size_t at = pattern.rfind('@'); at != std::string_view::npos)
    return pattern.substr(at + 1);
  const size_t dot = pattern.find('.', 1);
  return dot == std::string_view::npos ? "*" : pattern.substr(dot);
}

std::vector<std::string> PostfixDomainKeys(std::string_view pattern, bool parents_match) {
  std::vector<std::string> keys;
  for (; pattern != "*"; pattern = ParentPattern(pattern)) {
    keys.emplace_back(pattern.substr(parents_match && pattern.starts_with('.') ? 1 : 0));
  }
  return keys;
}

PostfixLookup::PostfixLookup(std::vector<PostfixEntry> entries) : entries_(std::move(entries)) {
  for (size_t i = 0; i < entries_.size(); ++i) {
    (entries_[i].is_literal ? literals_ : patterns_).emplace(entries_[i].name, i);
  }
}

const PostfixEntry* PostfixLookup::Find(const std::vector<std::string>& keys,
                                        const std::vector<std::string>& patterns) const {
  size_t first = entries_.size();
  const auto consider = [&first](const auto& places, const std::string& name) {
    if (const auto found = places.find(name); found != places.end()) {
      first = std::min(first, found->second);
    }
  };
  consider(patterns_, "*");
  for (const std::string& pattern : patterns) consider(patterns_, pattern);
  for (const std::string& key : keys) {
    consider(literals_, key);
    if (first < entries_.size()) break;
  }
  return first < entries_.size() ? &entries_[first] : nullptr;
}

const PostfixEntry* PostfixLookup::FindSender(const std::string& sender,
                                              std::string_view delimiters) const {
  const std::string domain = sender.substr(std::min(sender.find('@'), sender.size()));
  return Find({sender, node::SenderKeyWithoutExtension(sender, delimiters), domain},
              {sender, domain});
}

PostfixTables ReadPostfixTables(std::string_view value, const ReadPostfixFile& read) {
  PostfixTables tables;
  Reader reader(read);
  for (const std::string& word : SplitPostfixList(value)) reader.Table(word, &tables);
  return tables;
}

PostfixTables ReadPostfixExpressions(std::string_view value, const ReadPostfixFile& read) {
  PostfixTables tables;
  Reader reader(read, /*keeps_expressions=*/true);
  for (const std::string& word : SplitPostfixList(value)) reader.Table(word, &tables);
  return tables;
}

std::string ScopeOfPostfixLine(const PostfixEntry& line) {
  std::string pattern;
  std::string result;
  if (!ReadExpression(line.name, &pattern, &result)) return "*";
  int depth = 0;
  for (const char c : pattern) {
    depth += c == '(' ? 1 : c == ')' ? -1 : 0;
    if (c == '|' && depth <= 0) return "*";
  }
  const std::string domain =
      AddressOfPostfixPattern(pattern.substr(std::min(pattern.rfind('@'), pattern.size())));
  return domain.starts_with('@') ? LowerAscii(domain.substr(1)) : "*";
}

PostfixTables ReadPostfixPatterns(std::string_view value, const PostfixEntry& from,
                                  const ReadPostfixFile& read) {
  constexpr size_t kFilesMax = 100;  // One may name another, or itself.
  PostfixTables tables;
  Reader reader(read);
  struct Part {
    std::string word;
    PostfixEntry from;
  };
  std::vector<Part> parts;
  for (const std::string& word : SplitPostfixList(value)) parts.push_back({word, from});
  size_t files = 0;
  for (size_t i = 0; i < parts.size(); ++i) {
    const Part part = parts[i];
    const std::string_view word = part.word;
    if (!word.starts_with('/')) {
      if (IsTable(word)) {
        reader.Table(word, &tables);
      } else {
        tables.entries.push_back({LowerAscii(word), "", part.from.file, part.from.line});
      }
      continue;
    }
    const std::optional<std::string> content = ++files > kFilesMax ? std::nullopt : read(part.word);
    if (!content) {
      tables.problems.push_back(format("{} can't be read", word));
      continue;
    }
    std::vector<Part> inside;
    for (const PostfixEntry& line : ReadPostfixTable(*content, word)) {
      for (const std::string& name : SplitPostfixList(format("{} {}", line.name, line.value))) {
        inside.push_back({name, line});
      }
    }
    parts.insert(parts.begin() + static_cast<std::ptrdiff_t>(i) + 1, inside.begin(), inside.end());
  }
  return tables;
}

}  // namespace holdfast::cli
