#include "smtp/mime/subject_text.h"

#include <absl/strings/escaping.h>

#include <optional>

#include "base/characters.h"
#include "base/charset.h"
#include "base/text.h"
#include "base/utf8.h"
#include "smtp/mime/header_fields.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kFieldBytesMax = 2048;

// RFC 2047 4.2.
std::string DecodeQ(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    const bool escaped = text[i] == '=' && i + 2 < text.size() && HexDigitValue(text[i + 1]) >= 0 &&
                         HexDigitValue(text[i + 2]) >= 0;
    if (escaped) {
      out += static_cast<char>(HexDigitValue(text[i + 1]) * 16 + HexDigitValue(text[i + 2]));
      i += 2;
    } else {
      out += text[i] == '_' ? ' ' : text[i];
    }
  }
  return out;
}

// "=?utf-8?q?Gr=C3=BC=C3=9Fe?=", whole.
std::optional<std::string> DecodeWord(std::string_view word, bool any_charset) {
  if (word.size() < 8 || !word.starts_with("=?") || !word.ends_with("?=")) return std::nullopt;
  word = word.substr(2, word.size() - 4);
  const size_t first = word.find('?');
  if (first == std::string_view::npos || first + 2 >= word.size() || word[first + 2] != '?') {
    return std::nullopt;
  }
  // A language may follow: RFC 2231 5.
  const std::string_view charset = word.substr(0, std::min(first, word.find('*')));
  const char encoding = word[first + 1];
  const std::string_view text = word.substr(first + 3);
  std::string decoded;
  if (encoding == 'q' || encoding == 'Q') {
    decoded = DecodeQ(text);
  } else if ((encoding != 'b' && encoding != 'B') ||
             !absl::Base64Unescape(ToAbsl(text), &decoded)) {
    return std::nullopt;
  }
  if (EqualsIgnoreCase(charset, "iso-8859-1")) return ToUtf8(charset, decoded);
  if (EqualsIgnoreCase(charset, "utf-8") || EqualsIgnoreCase(charset, "us-ascii")) return decoded;
  return any_charset ? ToUtf8(charset, decoded) : std::nullopt;
}

std::string DecodeWords(std::string_view text, bool any_charset) {
  std::string out;
  bool after_word = false;  // Blanks between two encoded words don't count.
  while (!text.empty()) {
    size_t blanks = 0;
    while (blanks < text.size() && IsBlankOrLineEnd(text[blanks])) ++blanks;
    size_t end = blanks;
    while (end < text.size() && !IsBlankOrLineEnd(text[end])) ++end;
    const std::string_view word = text.substr(blanks, end - blanks);
    const std::optional<std::string> decoded = DecodeWord(word, any_charset);
    if (blanks > 0 && !out.empty() && !word.empty() && !(after_word && decoded)) out += ' ';
    out += decoded ? *decoded : std::string(word);
    after_word = decoded.has_value();
    text.remove_prefix(end);
  }
  // Multi-byte characters may be split between two words.
  return MendUtf8(out);
}

}  // namespace

std::string DecodeEncodedWords(std::string_view text) { return DecodeWords(text, false); }
std::string DecodeAnyEncodedWords(std::string_view text) { return DecodeWords(text, true); }

std::optional<std::string> ToUtf8(std::string_view charset, std::string_view bytes) {
  // To iconv, an empty name is the locale's, and a slash begins options.
  if (charset.empty() || charset.contains('/')) return std::nullopt;
  std::string name = ToLowerAscii(charset);
  // Mail programs use these labels for Microsoft's larger character sets.
  if (name == "ks_c_5601-1987") name = "cp949";
  if (name == "gb2312") name = "gb18030";
  return CharsetToUtf8(name, bytes);
}

std::string SubjectText(std::string_view header) {
  while (const std::optional<HeaderField> field = TakeField(header)) {
    if (!EqualsIgnoreCase(field->name, "Subject")) continue;
    return DecodeEncodedWords(field->text.substr(0, kFieldBytesMax));
  }
  return "";
}

}  // namespace holdfast::smtp
