// base/ascii.h
// Common text operations, implemented by Abseil.
// Threads: any; pure.
#pragma once

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include <string>
#include <string_view>

#include "base/text.h"

namespace holdfast {

// Without blanks, tabs and line ends in front and at the end; a view into `text`.
// C0 and DEL. Whether `char` is signed depends on the architecture.
inline bool IsAsciiControl(char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7F; }

inline std::string_view Trimmed(std::string_view text) {
  return FromAbsl(absl::StripAsciiWhitespace(ToAbsl(text)));
}

// With padding, in one line (RFC 4648 section 4).
inline std::string Base64(std::string_view octets) { return absl::Base64Escape(ToAbsl(octets)); }

}  // namespace holdfast
