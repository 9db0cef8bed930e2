#include "node/lists/alias_map.h"

#include <absl/strings/match.h>

#include <optional>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"

namespace holdfast::lists {
namespace {

// What kind of local delivery `target` asks for; empty if it is an ordinary address.
std::string_view LocalDeliveryKind(std::string_view target) {
  if (target.starts_with('"')) target.remove_prefix(1);
  if (target.starts_with('|')) return "a pipe to a command";
  if (target.starts_with('/')) return "a file";
  return StartsWithIgnoringCase(target, ":include:") ? "an include file" : "";
}

class AliasFileReader {
 public:
  explicit AliasFileReader(std::string_view default_domain) : default_domain_(default_domain) {}

  AliasFile Read(std::string_view bytes) && {
    const std::string text =
        DecodeListText(bytes, SavedFormat::kAddressList, &file_.problems, &file_.notes);
    std::string entry;
    size_t indent = 0;  // That of the first entry, in a map that was pasted with a margin.
    for (ListLines lines(text); lines.NextEntry();) {
      const size_t blanks = lines.line().find_first_not_of(" \t");
      if (line_ == 0) indent = blanks;
      if (line_ != 0 && blanks > indent) {
        entry += ' ';
        entry += lines.line();
        continue;
      }
      if (line_ != 0) ReadEntry(entry);
      entry = lines.line();
      line_ = lines.number();
    }
    if (line_ != 0) ReadEntry(entry);
    invisible_.Note(kInvisibleNote, &file_.notes);
    declarations_.Note("lines that only declare a domain were skipped", &file_.notes);
    return std::move(file_);
  }

 private:
  void Problem(std::string text) { file_.problems.Add(line_, std::move(text), domain_); }

  void ReadEntry(std::string_view rest) {
    domain_.clear();
    rest = Trimmed(rest);
    std::string_view key = TakeListWord(&rest, " \t");
    // "example.com anything" only declares a virtual alias domain.
    const bool declares_domain =
        key.contains('.') && !rest.contains('@') && ReadListDomain(key).has_value();
    if (declares_domain && (default_domain_.empty() || ReadListDomain(key) == default_domain_)) {
      return declarations_.Add(line_);
    }
    if (key.ends_with(':')) key.remove_suffix(1);  // As in aliases(5).
    const std::optional<ListAddress> alias = ReadListAddress(key, default_domain_);
    if (!alias) return Problem(InvalidAddressText(key.substr(0, key.find(':')), default_domain_));
    domain_ = alias->domain;
    if (alias->had_invisible) invisible_.Add(line_);
    if (const std::optional<std::string> why = WildcardProblem(*alias)) return Problem(*why);
    AliasEntry entry{line_, {}};
    while (!(rest = Trimmed(rest)).empty() && !rest.starts_with('#')) {
      const std::string_view word = TakeListWord(&rest, " \t,");
      if (!rest.empty()) rest.remove_prefix(1);
      if (!word.empty() && !ReadTarget(*alias, word, &entry.targets)) return;
    }
    if (entry.targets.empty()) return Problem(format("{} has no target", ListExcerpt(key)));
    const auto [found, is_new] = file_.domains[alias->domain].emplace(alias->local_part, entry);
    if (is_new || found->second.targets == entry.targets) return;
    Problem(format("{} has other targets in line {}; merge the two lines or remove one",
                   ListExcerpt(key), found->second.line));
  }

  bool ReadTarget(const ListAddress& alias, std::string_view word,
                  std::vector<std::string>* targets) {
    if (const std::string_view kind = LocalDeliveryKind(word); !kind.empty()) {
      Problem(format("{} is {}; a target must be an address in a hosted domain", ListExcerpt(word),
                     kind));
      return false;
    }
    std::optional<ListAddress> target = ReadListAddress(word, default_domain_);
    if (!target) {
      Problem(InvalidAddressText(word, default_domain_));
      return false;
    }
    if (const std::optional<std::string> why = WildcardProblem(*target)) {
      Problem(*why);
      return false;
    }
    if (target->had_invisible) invisible_.Add(line_);
    const bool is_domain = target->local_part.empty();
    if (!targets->empty() && (is_domain || targets->front().starts_with('@'))) {
      Problem("a target such as @example.com must be the only one of its line");
      return false;
    }
    if (is_domain) target->local_part = alias.local_part;
    const std::string text = target->Text();
    targets->emplace_back(absl::EqualsIgnoreCase(text, ToAbsl(word)) ? word : text);
    return true;
  }

  const std::string_view default_domain_;
  size_t line_ = 0;     // Where the current entry begins.
  std::string domain_;  // Of the current entry, once it is known.
  LineCount invisible_;
  LineCount declarations_;
  AliasFile file_;
};

}  // namespace

size_t AliasFile::LineMentionedIn(std::string_view message) const {
  while (!message.empty()) {
    const std::optional<ListAddress> address = ReadListAddress(TakeListWord(&message, " ,;:`()"));
    if (!message.empty()) message.remove_prefix(1);
    const auto domain = address ? domains.find(address->domain) : domains.end();
    if (domain == domains.end()) continue;
    const auto alias = domain->second.find(address->local_part);
    if (alias != domain->second.end()) return alias->second.line;
  }
  return 0;
}

AliasFile ReadAliasFile(std::string_view bytes, std::string_view default_domain) {
  return AliasFileReader(default_domain).Read(bytes);
}

}  // namespace holdfast::lists
