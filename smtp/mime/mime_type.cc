#include "smtp/mime/mime_type.h"

#include <algorithm>
#include <cstddef>

#include "base/characters.h"

namespace holdfast::smtp {
namespace {

std::string DecodePercent(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    const bool whole = text[i] == '%' && i + 2 < text.size();
    const int high = whole ? HexDigitValue(text[i + 1]) : -1;
    const int low = whole ? HexDigitValue(text[i + 2]) : -1;
    if (high < 0 || low < 0) {
      out += text[i];
      continue;
    }
    out += static_cast<char>(high * 16 + low);
    i += 2;
  }
  return out;
}

// Reads a structured field from left to right.
class FieldReader {
 public:
  explicit FieldReader(std::string_view text) : rest_(text) {}

  // Blanks, folds and comments (RFC 5322 3.2.2), which may be nested.
  void SkipBlanks() {
    int depth = 0;
    while (!rest_.empty()) {
      const char c = rest_.front();
      if (c == '(') ++depth;
      if (depth == 0 && !IsBlankOrLineEnd(c)) return;
      if (c == ')') --depth;
      rest_.remove_prefix(c == '\\' && rest_.size() > 1 ? 2 : 1);
    }
  }

  bool Skip(char c) {
    SkipBlanks();
    if (rest_.empty() || rest_.front() != c) return false;
    rest_.remove_prefix(1);
    return true;
  }

  // Reads up to one of `ends` or a blank.
  std::string Word(std::string_view ends) {
    SkipBlanks();
    size_t size = 0;
    while (size < rest_.size() && !IsBlankOrLineEnd(rest_[size]) && !ends.contains(rest_[size])) {
      ++size;
    }
    const std::string word(rest_.substr(0, size));
    rest_.remove_prefix(size);
    return word;
  }

  // Reads a parameter's value. Unquoted values often contain '=', '/' or '?', which require quotes.
  std::string Value() {
    if (!Skip('"')) return Word(";");
    std::string value;
    while (!rest_.empty() && rest_.front() != '"') {
      if (rest_.front() == '\\' && rest_.size() > 1) rest_.remove_prefix(1);
      if (rest_.front() != '\r' && rest_.front() != '\n') value += rest_.front();
      rest_.remove_prefix(1);
    }
    if (!rest_.empty()) rest_.remove_prefix(1);
    return value;
  }

  // Skips past the next semicolon; false at the end.
  bool NextParameter() {
    while (!Skip(';')) {
      if (rest_.empty()) return false;
      rest_.remove_prefix(1);
    }
    return true;
  }

 private:
  std::string_view rest_;
};

}  // namespace

std::string LowerCase(std::string_view text) {
  std::string lower(text);
  std::transform(lower.begin(), lower.end(), lower.begin(), [](char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c + ('a' - 'A')) : c;
  });
  return lower;
}

MimeType ParseContentType(std::string_view value) {
  FieldReader reader(value);
  MimeType type;
  type.type = LowerCase(reader.Word("/;("));
  if (type.type.empty() || !reader.Skip('/')) return {};
  type.subtype = LowerCase(reader.Word(";("));
  if (type.subtype.empty()) return {};
  while (reader.NextParameter()) {
    const std::string name = LowerCase(reader.Word("=;("));
    if (name != "boundary" && !name.starts_with("boundary*")) continue;
    if (!reader.Skip('=')) continue;
    std::string part = reader.Value();
    if (name == "boundary") {
      type.boundary = std::move(part);
      continue;
    }
    if (name.ends_with('*')) {  // Encoded; the first piece names charset and language before it.
      const bool first = name == "boundary*" || name == "boundary*0*";
      const size_t quote = first ? part.find('\'', part.find('\'') + 1) : std::string::npos;
      if (quote != std::string::npos) part.erase(0, quote + 1);
      part = DecodePercent(part);
    }
    type.boundary += part;
  }
  while (!type.boundary.empty() && IsBlankOrLineEnd(type.boundary.back())) type.boundary.pop_back();
  return type;
}

TransferEncoding ParseTransferEncoding(std::string_view value) {
  std::string word = LowerCase(FieldReader(value).Value());
  if (word == "7bit" || word.empty()) return TransferEncoding::kSevenBit;
  if (word == "quoted-printable") return TransferEncoding::kQuotedPrintable;
  if (word == "base64") return TransferEncoding::kBase64;
  if (word.starts_with("x-")) word.erase(0, 2);
  const bool known = word.starts_with("uu") || word.starts_with("yenc") || word == "binhex" ||
                     word == "mac-binhex40" || word == "gzip64";
  return known ? TransferEncoding::kOther : TransferEncoding::kIdentity;
}

}  // namespace holdfast::smtp
