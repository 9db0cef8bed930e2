// smtp/compose/header_writer.h
// Writes header fields from plain UTF-8 values: folded (RFC 5322 2.2.3), and with encoded words
// (RFC 2047) where a reader would otherwise not see the value as it was given. No value can end its
// field or add an address.
// Threads: pure functions.
// Errors:  kInvalidArgument. `out` may then hold a part of the field.
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "smtp/compose/draft.h"

namespace holdfast::smtp {

// Whether an application may set a field of this name.
absl::Status CheckFieldName(std::string_view name);
bool IsAddressField(std::string_view name);

// An empty value writes nothing. With `keep_encoded_words`, an ASCII value is taken as already
// encoded. Fields that allow no encoded words, such as List-Unsubscribe, must be ASCII.
absl::Status AppendTextField(std::string_view name, std::string_view value, bool keep_encoded_words,
                             std::string& out);
// Entries without an address are left out. Domains are written as A-labels.
absl::Status AppendAddressField(std::string_view name, const std::vector<NamedAddress>& addresses,
                                std::string& out);
// The address as a header field has it.
absl::StatusOr<std::string> HeaderMailbox(std::string_view address);
// Refuses invalid UTF-8, line breaks and other ASCII control characters except tab.
absl::Status CheckFieldText(std::string_view text);
// In double quotes, with backslashes where needed (RFC 5322 3.2.4).
std::string QuotedString(std::string_view text);

// The beginning of a user's text in quotes, safe to show in an error message.
std::string Excerpt(std::string_view text);

// `prefix` and two upper-case hexadecimal digits.
constexpr std::array<char, 3> HexEscape(char prefix, char c) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  const auto octet = static_cast<unsigned char>(c);
  return {prefix, kDigits[octet >> 4], kDigits[octet & 15]};
}

}  // namespace holdfast::smtp
