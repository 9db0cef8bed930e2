#include "smtp/mime/from_addresses.h"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <optional>
#include <utility>

#include "base/ascii.h"
#include "base/characters.h"
#include "base/text.h"
#include "smtp/mime/address_list.h"
#include "smtp/mime/header_fields.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

// Whether an octet of 0x40 is the only way in which this charset writes an '@'. That excludes
// UTF-7 and EBCDIC, and charsets that we do not know.
bool HasAsciiAtSign(std::string_view charset) {
  const std::string name = ToLowerAscii(charset);
  for (const std::string_view family : {"utf-8", "us-ascii", "iso-8859-", "windows-125", "koi8-",
                                        "gb", "big5", "euc-", "shift_jis", "ks_c_5601"}) {
    if (name.starts_with(family)) return true;
  }
  return false;
}

// The octets of an encoded word's text (RFC 2047 4); nullopt if it is malformed.
std::optional<std::string> EncodedWordOctets(std::string_view encoding, std::string_view text) {
  std::string octets;
  if (EqualsIgnoreCase(encoding, "b")) {
    if (!absl::Base64Unescape(ToAbsl(text), &octets)) return std::nullopt;
    return octets;
  }
  if (!EqualsIgnoreCase(encoding, "q")) return std::nullopt;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '=') {
      octets += text[i];
      continue;
    }
    if (i + 2 >= text.size() || HexDigitValue(text[i + 1]) < 0 || HexDigitValue(text[i + 2]) < 0) {
      return std::nullopt;
    }
    octets += static_cast<char>(HexDigitValue(text[i + 1]) * 16 + HexDigitValue(text[i + 2]));
    i += 2;
  }
  return octets;
}

// Whether a mail reader may show an '@' for this text. An encoded word that we cannot decode may.
bool MayShowAddress(std::string_view text) {
  if (text.contains('@')) return true;
  for (size_t begin = text.find("=?"); begin != std::string_view::npos; begin = text.find("=?")) {
    text.remove_prefix(begin + 2);
    std::array<std::string_view, 3> parts;  // Charset, encoding and text, each ended by '?'.
    for (std::string_view& part : parts) {
      const size_t end = text.find('?');
      if (end == std::string_view::npos) return true;
      part = text.substr(0, end);
      text.remove_prefix(end + 1);
    }
    if (!text.starts_with('=') || !HasAsciiAtSign(parts[0])) return true;
    const std::optional<std::string> octets = EncodedWordOctets(parts[1], parts[2]);
    // Some readers decode twice.
    if (!octets || octets->find_first_of("@=") != std::string::npos) return true;
  }
  return false;
}

// Reads one field's tokens. An entry is the text between two commas; a piece is its part inside or
// outside angle brackets. Each piece with an '@' counts, even where the grammar expects a display
// name, because mail clients differ in which one they show.
class FromReader {
 public:
  explicit FromReader(std::vector<std::string>& found) : found_(found) {}

  void Read(std::string_view value) {
    const size_t found_before = found_.size();
    bool has_open_comment = false;
    for (std::string_view rest = value; const auto token = TakeAddressToken(rest);) {
      if (token->kind == AddressToken::kComment) {
        has_open_comment = token->is_open;
      } else if (token->kind == AddressToken::kSpecial) {
        ReadSpecial(*token);
      } else {
        has_at_ |= token->kind == AddressToken::kText && token->text.contains('@');
        std::ranges::copy_if(token->text, std::back_inserter(piece_),
                             [](char c) { return c != '\r' && c != '\n'; });
      }
    }
    EndEntry();
    const bool has_any = found_.size() > found_before;
    for (std::string& entry : odd_) {
      // If there is an address, a display name may contain a comma: Müller, Anna <anna@x.example>.
      if (!has_any || MayShowAddress(entry)) found_.push_back(std::move(entry));
    }
    // Mail clients differ on an entry that is entirely a comment, or in an unterminated one.
    const std::string_view text = Trimmed(value);
    if (!text.empty() && (has_open_comment || found_.size() == found_before)) {
      found_.emplace_back(text);
    }
  }

 private:
  void ReadSpecial(const AddressToken& token) {
    if (token.Is(',') || token.Is(';')) return EndEntry();
    const bool is_route = piece_.starts_with('@') && !piece_.contains(':');
    if (!token.Is(':') || (has_at_ && !is_route)) return EndPiece();
    // A group's name, or a route in front of an address: <@a.example:b@c.example>.
    piece_.clear();
    has_at_ = false;
  }

  void EndPiece() {
    if (std::exchange(has_at_, false)) {
      found_.push_back(piece_);
      has_address_ = true;
    } else {
      rest_ += piece_;
    }
    piece_.clear();
  }

  void EndEntry() {
    EndPiece();
    if (!std::exchange(has_address_, false) && !rest_.empty()) odd_.push_back(rest_);
    rest_.clear();
  }

  std::vector<std::string>& found_;
  std::string piece_;
  std::string rest_;              // The entry's pieces that are not addresses.
  std::vector<std::string> odd_;  // Entries without an address.
  bool has_at_ = false;
  bool has_address_ = false;  // Whether the current entry has one.
};

}  // namespace

std::vector<std::string> FromAddresses(std::string_view header) {
  std::vector<std::string> found;
  while (const std::optional<HeaderField> field = TakeField(header)) {
    if (EqualsIgnoreCase(field->name, "From")) FromReader(found).Read(field->text);
  }
  return found;
}

}  // namespace holdfast::smtp
