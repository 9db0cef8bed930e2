#include "smtp/protocol/written_address.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "base/utf8.h"

namespace holdfast::smtp {
namespace {

bool IsWideBlank(char32_t point) {
  return point == 0xA0 || (point >= 0x2000 && point <= 0x200A) || point == 0x202F ||
         point == 0x205F || point == 0x3000;
}

bool IsZeroWidth(char32_t point) {
  return point == 0xAD || point == 0x34F || point == 0x180E || point == 0xFEFF ||
         (point >= 0x200B && point <= 0x200D) || (point >= 0x2060 && point <= 0x2064);
}

// `text` is UTF-8. Unicode's other blanks become spaces.
std::string VisibleText(std::string_view text, bool* had_invisible) {
  std::string visible;
  while (!text.empty()) {
    const std::string_view character = text.substr(0, Utf8CharacterBytes(text));
    text.remove_prefix(character.size());
    const char32_t point = CodePointOf(character);
    // Persian and Indic words are spelled with joiners (RFC 5892 A.1 and A.2).
    const bool joins =
        (point == 0x200C || point == 0x200D) && !visible.empty() && (visible.back() & 0x80) != 0;
    if (point >= 0x80 && !joins && (IsZeroWidth(point) || ControlCharacterBytes(character) > 0)) {
      *had_invisible = true;
    } else {
      visible += IsWideBlank(point) ? " " : character;
    }
  }
  return visible;
}

std::string_view WithoutQuotes(std::string_view text) {
  for (const char quote : {'"', '\''}) {
    if (text.size() < 2 || text.front() != quote || text.back() != quote) continue;
    text = Trimmed(text.substr(1, text.size() - 2));
  }
  return text;
}

absl::Status AddressError(std::string_view text, std::string_view why) {
  constexpr size_t kQuotedBytesMax = 80;
  const std::string mended = MendUtf8(text.substr(0, 2 * kQuotedBytesMax));
  return absl::InvalidArgumentError(format("`{}{}` {}", CutUtf8(mended, kQuotedBytesMax),
                                           mended.size() > kQuotedBytesMax ? "..." : "", why));
}

std::optional<Path> ReadBarePath(std::string_view text, const AddressForms& forms) {
  for (const std::string_view scheme : {"smtp:", "mailto:"}) {
    if (!EqualsIgnoreCase(text.substr(0, scheme.size()), scheme)) continue;
    text = Trimmed(text.substr(scheme.size()));
  }
  PathRules rules;
  rules.allow_utf8 = true;
  if (!text.contains('@')) {
    return ParseMailbox(format("{}@{}", text, forms.default_domain), rules).path;
  }
  if (text.ends_with('.')) text.remove_suffix(1);
  if (!forms.whole_domain || !text.starts_with('@')) return ParseMailbox(text, rules).path;
  std::optional<Path> path = ParseMailbox(format("x{}", text), rules).path;
  if (path) path->local_part.clear();
  return path;
}

}  // namespace

std::string WrittenAddress::Key() const {
  return format("{}@{}", ToLowerAscii(UnquoteLocalPart(path.local_part)), path.domain_key);
}

absl::StatusOr<WrittenAddress> ReadAddress(std::string_view text, const AddressForms& forms) {
  WrittenAddress address;
  std::string visible;
  if (!IsAscii(text)) {
    if (!IsUtf8(text)) return AddressError(text, "is not valid UTF-8");
    visible = VisibleText(text, &address.had_invisible);
    text = visible;
  }
  text = Trimmed(text);
  if (text.empty()) return absl::InvalidArgumentError("the address is missing");
  const AddressParts parts = SplitDisplayName(WithoutQuotes(text));
  // An unpaired quote must not hide an address.
  const bool is_quoted = parts.name.starts_with('"') && parts.name.ends_with('"') &&
                         FindOutsideQuotes(parts.name, '@') == parts.name.size();
  if (parts.name.contains('@') && !is_quoted &&
      !EqualsIgnoreCase(WithoutQuotes(parts.name), parts.address)) {
    return AddressError(text, "has more than one address");
  }
  std::optional<Path> path = ReadBarePath(parts.address, forms);
  if (!path || parts.name.find_first_of("\r\n") != std::string_view::npos) {
    return AddressError(text, "is not a valid mail address");
  }
  address.path = *std::move(path);
  return address;
}

AddressParts SplitDisplayName(std::string_view text) {
  text = Trimmed(text);
  if (!text.ends_with('>')) return {"", text};
  size_t open = FindOutsideQuotes(text, '<');
  // A name may have an unpaired quote.
  if (open == text.size()) open = text.rfind('<');
  if (open == std::string_view::npos) return {"", text};
  return {Trimmed(text.substr(0, open)), Trimmed(text.substr(open + 1, text.size() - open - 2))};
}

size_t FindOutsideQuotes(std::string_view text, char wanted) {
  bool quoted = false;
  bool bracketed = false;
  for (size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == wanted && !quoted && !bracketed) return at;
    if (c == '\\' && quoted) ++at;
    if (c == '"') quoted = !quoted;
    if (!quoted && (c == '<' || c == '>')) bracketed = c == '<';
  }
  return text.size();
}

}  // namespace holdfast::smtp
