#include "smtp/compose/header_writer.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <initializer_list>

#include "base/ascii.h"
#include "base/characters.h"
#include "base/utf8.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kFieldNameBytesMax = 64;
constexpr size_t kFoldedColumnsMax = 76;
// A word of this length fits a line of 998 octets behind any field name.
constexpr size_t kUnfoldedWordBytesMax = 930;
constexpr size_t kEncodedWordOverhead = 12;  // "=?utf-8?B?" and "?=".
constexpr size_t kPlainNameBytesMax = 200;
constexpr size_t kExcerptBytesMax = 80;

bool IsNameAmong(std::string_view name, std::initializer_list<std::string_view> names) {
  return std::any_of(names.begin(), names.end(),
                     [name](std::string_view one) { return EqualsIgnoreCase(name, one); });
}

bool AllowsEncodedWords(std::string_view name) {
  return !EqualsIgnoreCase(name.substr(0, 5), "list-") &&
         !IsNameAmong(name, {"message-id", "in-reply-to", "references", "date", "feedback-id"});
}

bool MayLookEncoded(std::string_view text) { return text.contains("=?"); }

// Removes the first word with the blanks before it.
std::string_view TakeSpacedWord(std::string_view& text) {
  size_t size = 0;
  while (size < text.size() && IsBlank(text[size])) ++size;
  while (size < text.size() && !IsBlank(text[size])) ++size;
  const std::string_view word = text.substr(0, size);
  text.remove_prefix(size);
  return word;
}

bool HasOverlongWord(std::string_view text) {
  while (text.size() > kUnfoldedWordBytesMax) {
    if (TakeSpacedWord(text).size() > kUnfoldedWordBytesMax) return true;
  }
  return false;
}

class FieldLines {
 public:
  FieldLines(std::string_view name, std::string& out) : out_(out), columns_(name.size() + 1) {
    out_ += name;
    out_ += ':';
  }

  // `word` follows `space`, or its own leading blanks. The first word stays beside the name, since
  // some readers keep the blank of a fold there.
  void Put(std::string_view space, std::string_view word) {
    if (!empty_ && columns_ + space.size() + word.size() > kFoldedColumnsMax) Fold();
    out_ += space;
    out_ += word;
    columns_ += space.size() + word.size();
    empty_ = false;
  }

  void PutEncoded(std::string_view text) {
    while (!text.empty()) {
      // A text that fits one word is not split: some readers show a blank between two of a name.
      if (!empty_ && OctetsThatFit() < text.size()) Fold();
      const std::string_view piece = CutUtf8(text, std::max<size_t>(OctetsThatFit(), 6));
      const std::string word = format(" =?utf-8?B?{}?=", Base64(piece));
      out_ += word;
      columns_ += word.size();
      empty_ = false;
      text.remove_prefix(piece.size());
    }
  }

  void End() { out_ += "\r\n"; }

 private:
  void Fold() {
    out_ += "\r\n";
    columns_ = 0;
  }
  size_t OctetsThatFit() const {
    const size_t used = columns_ + 1 + kEncodedWordOverhead;
    return used >= kFoldedColumnsMax ? 0 : (kFoldedColumnsMax - used) / 4 * 3;
  }

  std::string& out_;
  size_t columns_;
  bool empty_ = true;
};

void PutDisplayName(std::string_view name, FieldLines& lines) {
  if (!IsAscii(name) || MayLookEncoded(name) || name.size() > kPlainNameBytesMax) {
    return lines.PutEncoded(name);
  }
  const bool atoms = !name.contains("  ") && std::all_of(name.begin(), name.end(), [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == ' ';
  });
  lines.Put(" ", atoms ? std::string(name) : QuotedString(name));
}

}  // namespace

absl::Status CheckFieldName(std::string_view name) {
  const bool valid = std::all_of(name.begin(), name.end(), [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-' || c == '_' || c == '.';
  });
  if (!valid || name.empty() || name.size() > kFieldNameBytesMax) {
    return absl::InvalidArgumentError(
        format("{} is not a header field name; use at most {} letters, digits and hyphens",
               Excerpt(name), kFieldNameBytesMax));
  }
  if (IsNameAmong(name, {"from", "bcc", "mime-version", "content-type", "content-transfer-encoding",
                         "content-disposition", "return-path", "received", "dkim-signature"})) {
    return absl::InvalidArgumentError(format("the field {} cannot be set here; remove it", name));
  }
  return absl::OkStatus();
}

bool IsAddressField(std::string_view name) {
  return IsNameAmong(name, {"to", "cc", "reply-to", "sender", "disposition-notification-to"});
}

absl::Status CheckFieldText(std::string_view text) {
  for (const char c : text) {
    if (c == '\r' || c == '\n') {
      return absl::InvalidArgumentError("a header value cannot contain a line break");
    }
    if (c != '\t' && absl::ascii_iscntrl(static_cast<unsigned char>(c))) {
      return absl::InvalidArgumentError("a header value cannot contain a control character");
    }
  }
  return IsUtf8(text) ? absl::OkStatus() : absl::InvalidArgumentError("the value is not UTF-8");
}

absl::Status AppendTextField(std::string_view name, std::string_view value, bool keep_encoded_words,
                             std::string& out) {
  HOLDFAST_RETURN_IF_ERROR(CheckFieldText(value));
  value = Trimmed(value);
  if (value.empty()) return absl::OkStatus();
  const bool must_encode = !IsAscii(value) || HasOverlongWord(value);
  const bool may_encode = AllowsEncodedWords(name);
  if (must_encode && !may_encode) {
    return absl::InvalidArgumentError(
        format("this field must be ASCII, with at most {} characters between blanks",
               kUnfoldedWordBytesMax));
  }
  FieldLines lines(name, out);
  if (must_encode || (may_encode && !keep_encoded_words && MayLookEncoded(value))) {
    lines.PutEncoded(value);
  } else {
    lines.Put(" ", TakeSpacedWord(value));
    while (!value.empty()) lines.Put("", TakeSpacedWord(value));
  }
  lines.End();
  return absl::OkStatus();
}

absl::StatusOr<std::string> HeaderMailbox(std::string_view address) {
  PathRules rules;
  rules.allow_utf8 = true;
  PathResult parsed = ParseMailbox(address, rules);
  if (!parsed.path || parsed.path->domain.empty()) {
    return absl::InvalidArgumentError(
        format("{} is not an email address such as anna@shop.example", Excerpt(address)));
  }
  parsed.path->local_part = StrictLocalPart(parsed.path->local_part);
  return AsciiMailbox(*parsed.path).value_or(parsed.path->mailbox());
}

absl::Status AppendAddressField(std::string_view name, const std::vector<NamedAddress>& addresses,
                                std::string& out) {
  auto left = std::count_if(addresses.begin(), addresses.end(),
                            [](const NamedAddress& one) { return !one.address.empty(); });
  if (left == 0) return absl::OkStatus();
  FieldLines lines(name, out);
  for (const NamedAddress& one : addresses) {
    if (one.address.empty()) continue;
    HOLDFAST_RETURN_IF_ERROR(CheckFieldText(one.name));
    HOLDFAST_ASSIGN_OR_RETURN(std::string mailbox, HeaderMailbox(one.address));
    if (const std::string_view display = Trimmed(one.name); !display.empty()) {
      PutDisplayName(display, lines);
      mailbox = format("<{}>", mailbox);
    }
    if (--left > 0) mailbox += ',';
    lines.Put(" ", mailbox);
  }
  lines.End();
  return absl::OkStatus();
}

std::string QuotedString(std::string_view text) {
  std::string out(1, '"');
  for (const char c : text) {
    if (c == '"' || c == '\\') out += '\\';
    out += c;
  }
  out += '"';
  return out;
}

std::string Excerpt(std::string_view text) {
  const std::string whole = MendUtf8(text.substr(0, kExcerptBytesMax + 4));
  std::string_view rest = CutUtf8(whole, kExcerptBytesMax);
  const bool cut = rest.size() < text.size();
  std::string shown;
  while (!rest.empty()) {
    const size_t control = ControlCharacterBytes(rest);
    shown += control > 0 ? '?' : rest.front();
    rest.remove_prefix(std::max<size_t>(control, 1));
  }
  return format("\"{}{}\"", shown, cut ? "..." : "");
}

}  // namespace holdfast::smtp
