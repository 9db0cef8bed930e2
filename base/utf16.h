// base/utf16.h
// Converts UTF-16 text and single code points to UTF-8.
// Threads: any; pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace holdfast {

void AppendUtf8(uint32_t point, std::string* text);

// The code point of a byte in Windows-1252; U+FFFD for the five unassigned bytes.
uint32_t FromWindows1252(unsigned char byte);

// A byte order mark is kept. Unpaired surrogates become U+FFFD. Returns nullopt unless a byte order
// mark, or a zero in every other byte, identifies the text as UTF-16.
std::optional<std::string> FromUtf16(std::string_view bytes);

}  // namespace holdfast
