// node/common/json_string.h
// JSON strings (RFC 8259 7), for the node and the CLI.
// Threads: any; pure.
#pragma once

#include <string>
#include <string_view>

#include "base/text.h"

namespace holdfast::node {

// Appends `text` in quotes, with escapes. The result is valid JSON if `text` is valid UTF-8.
inline void AppendJsonString(std::string_view text, std::string* json) {
  json->push_back('"');
  for (const char c : text) {
    if (c == '"' || c == '\\') json->push_back('\\');
    if (static_cast<unsigned char>(c) < ' ') {
      json->append(c == '\n' ? std::string("\\n") : format("\\u{:04x}", static_cast<int>(c)));
    } else {
      json->push_back(c);
    }
  }
  json->push_back('"');
}

}  // namespace holdfast::node
