#include "ops/cli/formats/size_units.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>

#include "base/ascii.h"
#include "base/characters.h"

namespace holdfast::cli {
namespace {

bool IsQuoteMark(char c) { return c == '"' || c == '\''; }

bool IsWordCharacter(char c) { return absl::ascii_isalnum(c) || c == '_' || c == '.'; }

std::optional<uint64_t> SizeWithUnit(std::string_view token) {
  if (token.size() > 2 && IsQuoteMark(token.front()) && token.back() == token.front()) {
    token = token.substr(1, token.size() - 2);
  }
  uint64_t count = 0;
  const auto [rest, error] = std::from_chars(token.data(), token.data() + token.size(), count);
  token.remove_prefix(static_cast<size_t>(rest - token.data()));
  const std::string unit = absl::AsciiStrToLower(ToAbsl(Trimmed(token)));
  if (error != std::errc() || unit.empty()) return std::nullopt;
  const size_t power = std::string_view("kmg").find(unit.front());
  const std::string_view suffix = std::string_view(unit).substr(1);
  if (power == std::string_view::npos || (!suffix.empty() && suffix != "b" && suffix != "ib")) {
    return std::nullopt;
  }
  const size_t shift = 10 * (power + 1);
  if (count > UINT64_MAX >> shift) return std::nullopt;
  return count << shift;
}

}  // namespace

size_t TokenLength(std::string_view text) {
  const char first = text.front();
  if (first == '#') return std::min(text.find('\n'), text.size());
  size_t end = 1;
  if (IsQuoteMark(first)) {
    while (end < text.size() && text[end] != first && text[end] != '\n') {
      end += text[end] == '\\' ? 2 : 1;
    }
    return std::min(end + 1, text.size());
  }
  while (IsWordCharacter(first) && end < text.size() && IsWordCharacter(text[end])) ++end;
  return end;
}

std::string ConvertSizeUnits(std::string_view policy) {
  std::string converted;
  bool expects_size = false;
  while (!policy.empty()) {
    const std::string_view token = policy.substr(0, TokenLength(policy));
    policy.remove_prefix(token.size());
    const std::optional<uint64_t> bytes = expects_size ? SizeWithUnit(token) : std::nullopt;
    if (bytes) {
      converted += std::to_string(*bytes);
    } else {
      converted += token;
    }
    const bool is_separator = IsBlankOrLineEnd(token.front()) || token == ":" || token[0] == '#';
    if (!is_separator) expects_size = token.ends_with("bytes_max");
  }
  return converted;
}

}  // namespace holdfast::cli
