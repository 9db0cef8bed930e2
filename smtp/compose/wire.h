// smtp/compose/wire.h
// The integers and strings of which stored variables and templates consist. Integers are varints
// (LEB128); a string is its length and its bytes.
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace holdfast::smtp::wire {

inline void PutNumber(std::string& out, uint64_t number) {
  for (; number >= 0x80; number >>= 7) out += static_cast<char>((number & 0x7f) | 0x80);
  out += static_cast<char>(number);
}

inline void PutString(std::string& out, std::string_view text) {
  PutNumber(out, text.size());
  out += text;
}

// Each removes the item from the front of `bytes`; nullopt if it is cut off or above 2^28.
inline std::optional<uint32_t> TakeNumber(std::string_view& bytes) {
  uint32_t number = 0;
  for (int shift = 0; shift < 28 && !bytes.empty(); shift += 7) {
    const auto byte = static_cast<unsigned char>(bytes.front());
    bytes.remove_prefix(1);
    number |= static_cast<uint32_t>(byte & 0x7f) << shift;
    if (byte < 0x80) return number;
  }
  return std::nullopt;
}

inline std::optional<std::string_view> TakeString(std::string_view& bytes) {
  const std::optional<uint32_t> size = TakeNumber(bytes);
  if (!size || *size > bytes.size()) return std::nullopt;
  const std::string_view text = bytes.substr(0, *size);
  bytes.remove_prefix(*size);
  return text;
}

}  // namespace holdfast::smtp::wire
