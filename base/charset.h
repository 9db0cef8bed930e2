// base/charset.h
// Converts text in other character sets to UTF-8, with the C library's iconv.
// Threads: any.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace holdfast {

// nullopt: the character set is unknown, or `bytes` are not valid in it.
std::optional<std::string> CharsetToUtf8(const std::string& charset, std::string_view bytes);

// The same, but `substitute` stands for each code unit of `unit_bytes` that is invalid or cut off.
std::optional<std::string> CharsetToUtf8(const std::string& charset, std::string_view bytes,
                                         size_t unit_bytes, std::string_view substitute);

}  // namespace holdfast
