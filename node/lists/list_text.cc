#include "node/lists/list_text.h"

#include <absl/strings/match.h>

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "base/utf16.h"
#include "base/utf8.h"
#include "node/config/sender_key.h"

namespace holdfast::lists {
namespace {

std::string_view WithoutEnclosing(std::string_view text, char open, char close) {
  const bool is_enclosed = text.size() > 1 && text.front() == open && text.back() == close;
  return is_enclosed ? Trimmed(text.substr(1, text.size() - 2)) : text;
}

// An address with a character that cannot be seen would silently never match.
bool HasInvisibleCharacter(std::string_view text) {
  for (size_t i = 0; i < text.size(); ++i) {
    if (static_cast<unsigned char>(text[i]) < 0x80) continue;
    const std::string_view rest = text.substr(i);
    constexpr std::string_view kZeroWidthSpace = "\u200B";
    constexpr std::string_view kReplacementCharacter = "\uFFFD";
    if (ControlCharacterBytes(rest) > 0 || rest.starts_with(kZeroWidthSpace) ||
        rest.starts_with(kReplacementCharacter)) {
      return true;
    }
  }
  return false;
}

}  // namespace

void ListProblems::Add(size_t line, std::string text) {
  if (++count_ <= kKeptMax) first_.push_back({line, std::move(text)});
}

std::string DecodeListText(std::string_view bytes, ListProblems* problems) {
  const std::optional<std::string> converted = FromUtf16(bytes);
  if (converted && bytes.size() % 2 != 0) {
    problems->Add(0, "the UTF-16 text ends in the middle of a character; copy the file again");
    return "";
  }
  const std::string_view source = converted ? std::string_view(*converted) : bytes;
  if (source.find('\0') != std::string_view::npos) {
    problems->Add(0,
                  "this is not a text file in UTF-8 or UTF-16; use the source of a Postfix map "
                  "instead of its .db file, and save a spreadsheet as CSV");
    return "";
  }
  constexpr std::string_view kByteOrderMark = "\uFEFF";
  constexpr std::string_view kNoBreakSpace = "\u00A0";
  std::string text;
  text.reserve(source.size());
  for (size_t i = 0; i < source.size(); ++i) {
    const char c = source[i];
    if (c == '\r') {
      if (i + 1 == source.size() || source[i + 1] != '\n') text += '\n';
    } else if (c == kByteOrderMark.front() && source.substr(i).starts_with(kByteOrderMark)) {
      i += kByteOrderMark.size() - 1;  // Concatenated files have one in the middle.
    } else if (c == kNoBreakSpace.front() && source.substr(i).starts_with(kNoBreakSpace)) {
      i += kNoBreakSpace.size() - 1;
      text += ' ';
    } else if (c != '\x1A' || i + 1 != source.size()) {  // `copy` on Windows appends Ctrl-Z.
      text += c;
    }
  }
  return text;
}

bool ListLines::Next() {
  if (rest_.empty()) return false;
  line_ = rest_.substr(0, rest_.find('\n'));
  rest_.remove_prefix(std::min(rest_.size(), line_.size() + 1));
  ++number_;
  return true;
}

bool ListLines::NextEntry() {
  while (Next()) {
    const std::string_view content = Trimmed(line_);
    if (!content.empty() && content.front() != '#') return true;
  }
  return false;
}

std::string_view TakeListWord(std::string_view* text, std::string_view ends) {
  size_t end = 0;
  for (bool quoted = false; end < text->size(); ++end) {
    const char c = (*text)[end];
    if (c == '"') {
      quoted = !quoted;
    } else if (quoted && c == '\\' && end + 1 < text->size()) {
      ++end;
    } else if (!quoted && ends.find(c) != std::string_view::npos) {
      break;
    }
  }
  const std::string_view word = text->substr(0, end);
  text->remove_prefix(end);
  return word;
}

std::string ListAddress::Text() const {
  return format("{}@{}", QuotedLocalPart(local_part), domain);
}

std::string QuotedLocalPart(std::string local_part) {
  const bool is_plain =
      local_part.find_first_of(" \"(),:;<>@[\\]|") == std::string::npos &&
      (local_part.empty() || local_part.find_first_not_of('.') != std::string::npos) &&
      !local_part.starts_with('#');  // It would begin a comment in a list.
  if (is_plain) return local_part;
  std::string quoted;
  for (const char c : local_part) {
    if (c == '"' || c == '\\') quoted += '\\';
    quoted += c;
  }
  return format("\"{}\"", quoted);
}

std::optional<ListAddress> ReadListAddress(std::string_view text, std::string_view default_domain) {
  text = WithoutEnclosing(WithoutEnclosing(Trimmed(text), '"', '"'), '\'', '\'');
  text = WithoutEnclosing(text, '<', '>');
  for (const std::string_view prefix : {"smtp:", "mailto:"}) {
    if (StartsWithIgnoringCase(text, prefix)) text = Trimmed(text.substr(prefix.size()));
  }
  if (text.empty() || HasInvisibleCharacter(text)) return std::nullopt;
  const bool is_bare = text.find('@') == std::string_view::npos;
  if (is_bare && default_domain.empty()) return std::nullopt;
  if (!is_bare && text.ends_with('.')) text.remove_suffix(1);
  const std::optional<std::string> key =
      is_bare ? node::SenderKey(format("{}@{}", text, default_domain)) : node::SenderKey(text);
  if (!key || key->ends_with(']')) return std::nullopt;
  const size_t at = key->rfind('@');
  if (at == 0 && !text.starts_with('@')) return std::nullopt;  // The local part "".
  return ListAddress{key->substr(0, at), key->substr(at + 1)};
}

std::string InvalidAddressText(std::string_view text) {
  const std::string excerpt = ListExcerpt(text);
  if (!IsUtf8(text)) return format("{} is not valid UTF-8; save the file as UTF-8", excerpt);
  if (HasInvisibleCharacter(text)) {
    return format("{} contains an invisible or damaged character; type it again", excerpt);
  }
  if (text.find('@') == std::string_view::npos) {
    return format("{} is not a mail address: expected user@domain, or --domain with one domain",
                  excerpt);
  }
  return format("{} is not a valid mail address", excerpt);
}

std::optional<std::string> WildcardProblem(const ListAddress& address) {
  const std::string& name = address.local_part;
  if (name != "*" && name != ".*" && name != "%") return std::nullopt;
  return format("`{0}@{1}` is not a wildcard; write `@{1}` to match every address", name,
                address.domain);
}

bool IsRefusingMapValue(std::string_view value) {
  value = Trimmed(value);
  const std::string_view word = TakeListWord(&value, " \t");
  for (const char* const action :
       {"reject", "discard", "defer", "defer_if_permit", "defer_if_reject"}) {
    if (absl::EqualsIgnoreCase(ToAbsl(word), action)) return true;
  }
  if (StartsWithIgnoringCase(word, "error:") || StartsWithIgnoringCase(word, "discard:")) {
    return true;
  }
  // In access(5), a number without text means OK.
  return word.size() == 3 && (word.front() == '4' || word.front() == '5') &&
         word.find_first_not_of("0123456789") == std::string_view::npos && !value.empty();
}

std::optional<std::string> ReadListDomain(std::string_view text) {
  std::optional<ListAddress> address = ReadListAddress(format("@{}", Trimmed(text)));
  return address ? std::optional(std::move(address->domain)) : std::nullopt;
}

std::string ListExcerpt(std::string_view text) {
  constexpr size_t kBytesMax = 80;
  const std::string mended = MendUtf8(text.substr(0, 2 * kBytesMax));
  return format("`{}{}`", CutUtf8(mended, kBytesMax), mended.size() > kBytesMax ? "..." : "");
}

bool StartsWithIgnoringCase(std::string_view text, std::string_view prefix) {
  return absl::StartsWithIgnoreCase(ToAbsl(text), ToAbsl(prefix));
}

}  // namespace holdfast::lists
