// base/shell_word.h
// Quoting for the commands that operators paste into a shell.
// Threads: any; pure.
#pragma once

#include <string>
#include <string_view>

namespace holdfast {

// `text` as one word of a POSIX shell, in quotes only if it needs them.
inline std::string ShellWord(std::string_view text) {
  constexpr std::string_view kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789@%+=:,./_-";
  if (!text.empty() && text.find_first_not_of(kPlain) == std::string_view::npos) {
    return std::string(text);
  }
  std::string quoted = "'";
  for (const char c : text) {
    if (c == '\'') quoted += "'\\'";
    quoted += c;
  }
  return quoted + "'";
}

}  // namespace holdfast
