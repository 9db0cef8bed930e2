// ops/cli/postfix/postfix_text.h
// Parses Postfix's configuration files as Postfix does: a line that begins with whitespace
// continues the previous one, and empty lines and comments are ignored everywhere.
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/saved_text.h"
#include "base/status.h"

namespace holdfast::cli {

// A setting, or a line of a lookup table.
struct PostfixEntry {
  std::string name;
  std::string value;
  std::string file;
  int line = 0;
  // The key of an indexed table (hash:, inline:). Postfix compares it as text, so "*" and
  // "10.0.0.0/8" are not patterns there.
  bool is_literal = false;
};

// A line of master.cf.
struct PostfixService {
  std::string name;                     // "smtp", "127.0.0.1:10025".
  std::string type;                     // "inet", "unix", "pass".
  std::string command;                  // "smtpd".
  std::vector<PostfixEntry> overrides;  // Each -o, with the line that the service begins in.
  int line = 0;
  std::string chroot = "n";  // "y", "n", or "-" for the default.
};

// UTF-8 with lines that end in LF. Fails as SavedTextOf().
absl::StatusOr<std::string> PlainPostfixText(std::string_view file, std::string_view bytes,
                                             SavedFormat saved_as = SavedFormat::kCommentLines);

// "name = value". A malformed line has an empty name and its whole text as the value.
std::vector<PostfixEntry> ReadPostfixSettings(std::string_view text, std::string_view file);
// "key value".
std::vector<PostfixEntry> ReadPostfixTable(std::string_view text, std::string_view file);
// "name: value, value".
std::vector<PostfixEntry> ReadPostfixAliases(std::string_view text, std::string_view file);
std::vector<PostfixService> ReadPostfixServices(std::string_view text, std::string_view file);

// Splits a list at whitespace and commas, except within braces.
std::vector<std::string> SplitPostfixList(std::string_view text);
// "{ a b }" without its braces and the blanks inside; other text as it is.
std::string_view WithoutBraces(std::string_view text);

// "a, b, c, d, e and 7 more", for messages.
std::string AbridgedList(const std::vector<std::string>& names);

std::string LowerAscii(std::string_view text);

}  // namespace holdfast::cli
