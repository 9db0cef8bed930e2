#include "smtp/compose/template_dialect.h"

#include <absl/strings/ascii.h>

#include <set>

#include "base/ascii.h"
#include "base/text.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

// `length` and `0` in "items.length" and "items.0.title", or a segment in brackets.
bool HasListProperty(std::string_view name) {
  for (size_t dot = name.find('.'); dot != std::string_view::npos; dot = name.find('.')) {
    name.remove_prefix(dot + 1);
    const std::string_view segment = name.substr(0, name.find('.'));
    if (segment == "length" || segment.starts_with('[') ||
        (!segment.empty() && segment.find_first_not_of("0123456789") == std::string_view::npos)) {
      return true;
    }
  }
  return false;
}

class DialectScan {
 public:
  explicit DialectScan(std::string_view source)
      : source_(source), last_comment_end_(source.rfind("--}}")) {}

  bool IsHandlebars() {
    size_t at = 0;
    for (size_t open = 0; (open = source_.find("{{", at)) != std::string_view::npos;) {
      const std::string_view tag =
          source_.substr(open + 2, source_.find("}}", open + 2) - open - 2);
      at = open + 2 + tag.size();
      NoteBackslash(source_.substr(0, open));
      // A Mustache comment would end at the first braces.
      suggests_handlebars_ |= tag.starts_with("!--") && !tag.ends_with("--") &&
                              last_comment_end_ != std::string_view::npos && last_comment_end_ > at;
      if (!tag.starts_with('!') && IsElse(tag)) return true;
    }
    return !blocks_.empty() || (suggests_handlebars_ && !only_mustache_);
  }

 private:
  // "\{{" is an escape in Handlebars, but "CORP\{{user}}" and "C:\{{folder}}" are meant as written.
  void NoteBackslash(std::string_view before) {
    if (!before.ends_with('\\')) return;
    const char previous = before.size() > 1 ? before[before.size() - 2] : ' ';
    const bool is_in_word = absl::ascii_isalnum(static_cast<unsigned char>(previous)) ||
                            std::string_view(":\\}").contains(previous);
    (is_in_word ? only_mustache_ : suggests_handlebars_) = true;
  }

  // Also notes what else the tag shows.
  bool IsElse(std::string_view tag) {
    suggests_handlebars_ |= SkipTagPrefix("~", tag) || tag.ends_with('~');
    if (tag.ends_with('~')) tag.remove_suffix(1);
    if (depth_ > 0 && (Trimmed(tag) == "else" || tag == "^" || tag.starts_with("else if "))) {
      return true;
    }
    if (SkipTagPrefix("/", tag)) {
      --depth_;
      // Names may contain blanks, so {{#with guest}} is Mustache if {{/with guest}} closes it.
      only_mustache_ |= blocks_.erase(Trimmed(tag)) > 0;
      return false;
    }
    const bool opens = SkipTagPrefix("#", tag) || SkipTagPrefix("^", tag);
    if (!opens && !SkipTagPrefix("&", tag)) SkipTagPrefix("{", tag);
    NoteName(Trimmed(tag));
    if (opens) ++depth_;
    if (opens && BlockHelperOf(Trimmed(tag))) blocks_.insert(Trimmed(tag));
    return false;
  }

  void NoteName(std::string_view name) {
    const bool is_position =
        name == "@index" || name == "@key" || name == "@first" || name == "@last";
    if ((depth_ > 0 && (is_position || name == "this")) || name.starts_with("@root.") ||
        name.starts_with("this.") || name.starts_with("./") || name.starts_with("../") ||
        HasListProperty(name) || (name.starts_with('[') && name.find(']') != name.npos)) {
      suggests_handlebars_ = true;
    } else if (name.starts_with('@')) {
      only_mustache_ = true;
    }
  }

  const std::string_view source_;
  const size_t last_comment_end_;
  std::set<std::string_view> blocks_;
  int depth_ = 0;
  bool suggests_handlebars_ = false;
  bool only_mustache_ = false;
};

}  // namespace

bool IsHandlebarsSource(std::string_view source) { return DialectScan(source).IsHandlebars(); }

bool IsUnsubscribeName(std::string_view name) {
  while (SkipTagPrefix("../", name) || SkipTagPrefix("@root.", name)) continue;
  for (const char* known : {"unsubscribe_url", "unsubscribe", "unsubscribe_preferences",
                            "asm_global_unsubscribe_raw_url", "asm_group_unsubscribe_raw_url",
                            "asm_preferences_raw_url"}) {
    if (EqualsIgnoreCase(name, known)) return true;
  }
  return false;
}

bool SkipTagPrefix(std::string_view prefix, std::string_view& text) {
  if (!text.starts_with(prefix)) return false;
  text.remove_prefix(prefix.size());
  return true;
}

std::string_view FirstWordOfTag(std::string_view content) {
  return content.substr(0, content.find_first_of(" \t\r\n"));
}

std::optional<Instruction::Op> BlockHelperOf(std::string_view content) {
  const std::string_view helper = FirstWordOfTag(content);
  if (helper == content) return std::nullopt;
  if (helper == "if") return Instruction::kIf;
  if (helper == "unless") return Instruction::kInverted;
  if (helper == "each") return Instruction::kEach;
  if (helper == "with") return Instruction::kWith;
  return std::nullopt;
}

}  // namespace holdfast::smtp
