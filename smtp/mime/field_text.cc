#include "smtp/mime/field_text.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/ascii.h"
#include "base/characters.h"
#include "base/text.h"
#include "base/utf8.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kEncodedWordColumnsMax = 76;  // For a line with encoded words (RFC 2047 2).
// The capacity of an encoded word of 75 columns, excluding "=?unknown-8bit?Q??=": octets for the B
// encoding, and columns for the Q encoding.
constexpr size_t kBase64OctetsMax = 39;
constexpr size_t kQuotedColumnsMax = 55;

bool IsOneOf(std::string_view name, std::initializer_list<std::string_view> names) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

bool HoldsAddresses(std::string_view name) {
  if (name.starts_with("resent-")) name.remove_prefix(7);
  return IsOneOf(name, {"from", "sender", "reply-to", "to", "cc", "bcc", "list-id", "mail-reply-to",
                        "mail-followup-to", "disposition-notification-to", "return-receipt-to",
                        "errors-to", "apparently-to", "delivered-to"});
}

bool HoldsParameters(std::string_view name) {
  return IsOneOf(name, {"content-type", "content-disposition"});
}

// Structured fields in which encoded words are not allowed.
bool HoldsNoText(std::string_view name) {
  return name.starts_with("arc-") || name.starts_with("list-") ||
         IsOneOf(name, {"received", "return-path", "message-id", "resent-message-id", "references",
                        "in-reply-to", "date", "resent-date", "dkim-signature", "mime-version",
                        "content-transfer-encoding", "content-id", "content-location",
                        "authentication-results", "received-spf", "autocrypt"});
}

// --- encoded words ---

std::string Quoted(std::string_view text) {
  std::string out;
  for (const char c : text) {
    const bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
    if (plain) {
      out += c;
    } else if (c == ' ') {
      out += '_';
    } else {
      out += format("={:02X}", static_cast<unsigned char>(c));
    }
  }
  return out;
}

// `text` as encoded words of at most 75 columns. Characters are not split.
std::vector<std::string> EncodedWords(std::string_view text) {
  const std::string_view charset = CharsetOf(text);
  const size_t eight_bit = static_cast<size_t>(std::count_if(
      text.begin(), text.end(), [](char c) { return static_cast<unsigned char>(c) >= 0x80; }));
  const bool as_base64 = eight_bit * 3 > text.size() * 2;
  std::vector<std::string> words;
  while (!text.empty()) {
    std::string_view piece;
    while (piece.size() < text.size()) {
      const size_t character = std::max<size_t>(Utf8CharacterBytes(text.substr(piece.size())), 1);
      const std::string_view longer = text.substr(0, piece.size() + character);
      const bool fits = as_base64 ? longer.size() <= kBase64OctetsMax
                                  : Quoted(longer).size() <= kQuotedColumnsMax;
      if (!fits) break;
      piece = longer;
    }
    words.push_back(format("=?{}?{}?{}?=", charset, as_base64 ? 'B' : 'Q',
                           as_base64 ? Base64(piece) : Quoted(piece)));
    text.remove_prefix(piece.size());
  }
  return words;
}

// --- text as a sequence of words ---

struct Word {
  std::string space;  // The preceding white space, without line ends.
  std::string text;
  bool encode = false;  // `text` is display text and is not ASCII.
};

bool LooksEncoded(std::string_view text) {
  return text.size() > 6 && text.starts_with("=?") && text.ends_with("?=");
}

// Writes words after the field's name, folded at their blanks.
class WordLines {
 public:
  WordLines(std::string& out, size_t columns) : out_(out), columns_(columns) {}

  void Put(std::string_view space, std::string_view text) {
    if (!space.empty() && columns_ > 0 &&
        columns_ + space.size() + text.size() > kEncodedWordColumnsMax) {
      out_ += "\r\n";
      columns_ = 0;
    }
    out_ += space;
    out_ += text;
    columns_ += space.size() + text.size();
  }

 private:
  std::string& out_;
  size_t columns_;
};

// Readers drop blanks between encoded words, so a significant blank goes into one of them.
void AppendWords(const std::vector<Word>& words, size_t columns, std::string& out) {
  WordLines lines(out, columns);
  for (size_t i = 0; i < words.size();) {
    if (!words[i].encode) {
      const bool after_encoded = i > 0 && words[i - 1].encode && words[i].space.empty();
      lines.Put(after_encoded ? " " : words[i].space, words[i].text);
      ++i;
      continue;
    }
    std::string run;
    if (i > 0 && LooksEncoded(words[i - 1].text)) run = words[i].space;
    std::string_view space = words[i].space.empty() ? " " : std::string_view(words[i].space);
    size_t end = i;
    for (; end < words.size() && words[end].encode; ++end) {
      if (end > i) run += words[end].space;
      run += words[end].text;
    }
    if (end < words.size() && LooksEncoded(words[end].text)) run += words[end].space;
    for (const std::string& encoded : EncodedWords(run)) {
      lines.Put(space, encoded);
      space = " ";
    }
    i = end;
  }
}

std::string Unfold(std::string_view text) {
  std::string out;
  std::copy_if(text.begin(), text.end(), std::back_inserter(out),
               [](char c) { return c != '\r' && c != '\n'; });
  while (!out.empty() && IsBlank(out.back())) out.pop_back();
  return out;
}

std::string TakeBlanks(std::string_view& text) {
  size_t size = 0;
  while (size < text.size() && IsBlank(text[size])) ++size;
  std::string blanks(text.substr(0, size));
  text.remove_prefix(size);
  return blanks;
}

std::vector<Word> WordsOfText(std::string_view text) {
  std::vector<Word> words;
  while (!text.empty()) {
    Word& word = words.emplace_back();
    word.space = TakeBlanks(text);
    const size_t size = std::min(text.find_first_of(" \t"), text.size());
    word.text = text.substr(0, size);
    word.encode = !IsSevenBit(word.text);
    text.remove_prefix(size);
  }
  return words;
}

// The length of the enclosed text that `text` begins with, including the closing character.
size_t EnclosedBytes(std::string_view text, char open, char close) {
  int depth = 0;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\') {
      ++i;
    } else if (i > 0 && text[i] == close && --depth == 0) {
      return i + 1;
    } else if (text[i] == open) {
      ++depth;
    }
  }
  return text.size();
}

// The text between the first and the last character, without backslashes.
std::string Unquote(std::string_view text) {
  std::string out;
  for (size_t i = 1; i + 1 < text.size(); ++i) {
    if (text[i] == '\\' && i + 2 < text.size()) ++i;
    out += text[i];
  }
  return out;
}

// Splits a mailbox list (RFC 5322 3.4) into words. Only display names and comments are encoded.
std::vector<Word> WordsOfAddresses(std::string_view text) {
  std::vector<Word> words;
  while (!text.empty()) {
    Word& word = words.emplace_back();
    word.space = TakeBlanks(text);
    if (text.empty()) break;
    const char first = text.front();
    size_t size = 1;
    if (first == '"') size = EnclosedBytes(text, '"', '"');
    if (first == '(') size = EnclosedBytes(text, '(', ')');
    if (first == '<') size = std::min(text.find('>'), text.size() - 1) + 1;
    const bool special = std::string_view("\"(<>,:;").contains(first);
    if (!special) size = std::min(text.find_first_of(" \t\"(<>,:;"), text.size());
    word.text = text.substr(0, size);
    text.remove_prefix(size);
    const bool of_address =
        first == '<' || word.text.contains('@') || (!text.empty() && text.front() == '@');
    if (IsSevenBit(word.text) || (of_address && first != '"' && first != '(')) continue;
    if (first == '(') {
      std::string comment;
      for (const std::string& encoded : EncodedWords(Unquote(word.text))) {
        comment += (comment.empty() ? "" : " ") + encoded;
      }
      word.text = format("({})", comment);
      continue;
    }
    if (first == '"' && !text.empty() && text.front() == '@') continue;  // A local part.
    if (first == '"') word.text = Unquote(word.text);
    word.encode = true;
  }
  return words;
}

// --- parameters ---

std::string ExtendedValue(std::string_view text) {
  std::string out = format("{}''", CharsetOf(text));
  for (const char c : text) {
    const bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                       c == '.' || c == '-' || c == '_';
    if (plain) {
      out += c;
    } else {
      out += format("%{:02X}", static_cast<unsigned char>(c));
    }
  }
  return out;
}

// name="Grüße.pdf" becomes name*=utf-8''Gr%C3%BC%C3%9Fe.pdf.
void AppendParameters(std::string_view value, size_t columns, std::string& out) {
  WordLines lines(out, columns);
  while (!value.empty()) {
    const std::string space = TakeBlanks(value);
    size_t size = 0;
    size_t equals = std::string_view::npos;
    while (size < value.size() && value[size] != ';') {
      if (value[size] == '=' && equals == std::string_view::npos) equals = size;
      size += value[size] == '"' ? EnclosedBytes(value.substr(size), '"', '"') : 1;
    }
    size = std::min(size, value.size());
    std::string part(value.substr(0, size));
    const bool ends = size < value.size();
    value.remove_prefix(size + (ends ? 1 : 0));
    if (!IsSevenBit(part) && equals != std::string_view::npos) {
      std::string text = part.substr(equals + 1);
      if (text.starts_with('"')) text = Unquote(text);
      std::string name = part.substr(0, equals);
      while (!name.empty() && IsBlank(name.back())) name.pop_back();
      if (IsSevenBit(name) && !name.ends_with('*'))
        part = format("{}*={}", name, ExtendedValue(text));
    }
    lines.Put(space, part + (ends ? ";" : ""));
  }
}

// --- folding ---

// Where to fold an overlong line: at a blank, or after the comma of a list. 0: nowhere.
size_t FoldAt(std::string_view line, bool at_commas) {
  const size_t last = line.find_last_not_of(" \t");
  size_t at = 0;
  bool quoted = false;
  bool text_seen = false;
  for (size_t i = 0; last != std::string_view::npos && i < last; ++i) {
    if (at > 0 && i + 1 >= kMailLineBytesMax) break;
    if (line[i] == '"') quoted = !quoted;
    if (IsBlank(line[i])) {
      if (text_seen) at = i;
    } else {
      text_seen = true;
      if (at_commas && !quoted && line[i] == ',') at = i + 1;
    }
  }
  return at;
}

void AppendFolded(std::string_view field, bool at_commas, std::string& out) {
  while (!field.empty()) {
    const size_t newline = field.find("\r\n");
    std::string_view line = field.substr(0, newline);
    std::string_view indent;
    while (indent.size() + line.size() > kMailLineBytesMax) {
      const size_t at = FoldAt(line, at_commas);
      if (at == 0) break;
      out += indent;
      out += line.substr(0, at);
      out += "\r\n";
      line.remove_prefix(at);
      indent = IsBlank(line.front()) ? "" : " ";
    }
    out += indent;
    out += line;
    if (newline == std::string_view::npos) return;
    out += "\r\n";
    field.remove_prefix(newline + 2);
  }
}

}  // namespace

bool IsSevenBit(std::string_view text) {
  return std::all_of(text.begin(), text.end(),
                     [](char c) { return static_cast<unsigned char>(c) < 0x80; });
}

std::string_view CharsetOf(std::string_view text) {
  return IsUtf8(text) ? "utf-8" : "unknown-8bit";
}

void AppendFitted(std::string_view name, std::string_view field, bool ascii_only,
                  std::string& out) {
  const size_t colon = field.find(':');
  const bool encode = ascii_only && !IsSevenBit(field) && colon != std::string_view::npos;
  const bool addresses = HoldsAddresses(name);
  if (!encode || (HoldsNoText(name) && !addresses)) return AppendFolded(field, addresses, out);
  std::string encoded(field.substr(0, colon + 1));
  const std::string value = Unfold(field.substr(colon + 1));
  if (HoldsParameters(name)) {
    AppendParameters(value, encoded.size(), encoded);
  } else {
    AppendWords(addresses ? WordsOfAddresses(value) : WordsOfText(value), encoded.size(), encoded);
  }
  encoded += "\r\n";
  AppendFolded(encoded, addresses, out);
}

}  // namespace holdfast::smtp
