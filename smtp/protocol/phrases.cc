#include "smtp/protocol/phrases.h"

#include <algorithm>
#include <cstddef>

namespace holdfast::smtp {
namespace {

constexpr size_t kNoMatch = std::string_view::npos;
constexpr int kGapWordsMax = 3;
constexpr size_t kGapWordBytesMax = 64;

bool IsLowerLetter(char c) { return c >= 'a' && c <= 'z'; }

bool FitsPhrase(char c, char wanted) {
  return c == wanted || (wanted == ' ' && (c == '-' || c == '_'));
}

// Removes the text up to `separator`, and the separator, and returns that text.
std::string_view TakeUntil(std::string_view& text, char separator) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

// The end of a match that begins at `at`, or kNoMatch. `pattern` has no `*`.
size_t MatchAt(std::string_view text, size_t at, std::string_view pattern);

size_t MatchChoice(std::string_view text, size_t at, std::string_view pattern) {
  std::string_view choices = TakeUntil(pattern, '}');
  const bool is_optional = choices.ends_with(',');
  while (!choices.empty()) {
    size_t end = MatchAt(text, at, TakeUntil(choices, ','));
    if (end != kNoMatch) end = MatchAt(text, end, pattern);
    if (end != kNoMatch) return end;
  }
  return is_optional ? MatchAt(text, at, pattern) : kNoMatch;
}

size_t MatchAfterGap(std::string_view text, size_t at, std::string_view pattern) {
  for (int words = 0; words <= kGapWordsMax; ++words) {
    if (const size_t end = MatchAt(text, at, pattern); end != kNoMatch) return end;
    const size_t size = text.substr(at, kGapWordBytesMax).find(' ');
    if (size == kNoMatch) break;
    const bool ends_clause = size > 1 && IsLowerLetter(text[at + size - 2]) &&
                             std::string_view(".,:;!").find(text[at + size - 1]) != kNoMatch;
    if (ends_clause) break;
    at += size + 1;
  }
  return kNoMatch;
}

size_t MatchAt(std::string_view text, size_t at, std::string_view pattern) {
  for (size_t i = 0; i < pattern.size(); ++i) {
    const char wanted = pattern[i];
    if (wanted == '{') return MatchChoice(text, at, pattern.substr(i + 1));
    if (wanted == '~') return MatchAfterGap(text, at, pattern.substr(i + 1));
    if (wanted == '$') {
      if (at < text.size() && IsLowerLetter(text[at])) return kNoMatch;
    } else if (at == text.size() || !FitsPhrase(text[at++], wanted)) {
      return kNoMatch;
    }
  }
  return at;
}

// The end of the first match at or after `at`.
size_t MatchFrom(std::string_view text, size_t at, std::string_view pattern) {
  const bool is_choice = pattern.starts_with('{');
  for (; at < text.size(); ++at) {
    if (!is_choice) at = text.find(pattern.substr(0, 1), at);
    if (at == kNoMatch) break;
    if (text[at] == ' ' || (at > 0 && IsLowerLetter(text[at - 1]) && IsLowerLetter(text[at]))) {
      continue;
    }
    if (const size_t end = MatchAt(text, at, pattern); end != kNoMatch) return end;
  }
  return kNoMatch;
}

}  // namespace

std::string_view FindPhrase(std::string_view text, std::string_view phrases) {
  while (!phrases.empty()) {
    const std::string_view phrase = TakeUntil(phrases, '|');
    size_t at = 0;
    for (std::string_view rest = phrase; !rest.empty() && at != kNoMatch;) {
      at = MatchFrom(text, at, TakeUntil(rest, '*'));
    }
    if (at != kNoMatch) return phrase;
  }
  return {};
}

}  // namespace holdfast::smtp
