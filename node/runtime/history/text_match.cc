#include "node/runtime/history/text_match.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <array>
#include <bit>
#include <clocale>
#include <cstdint>
#include <cstring>
#include <cwctype>
#include <map>

#include "base/utf8.h"

namespace holdfast::node {
namespace {

constexpr char32_t kCasedPointsEnd = 0x20000;  // Later planes have no letter case.
constexpr size_t kSpellingsEnough = 6;         // Each costs a pass over the bytes.

void AppendCodePoint(char32_t point, std::string& out) {
  if (point < 0x80) return out.push_back(static_cast<char>(point));
  int following = 1 + static_cast<int>(point >= 0x800) + static_cast<int>(point >= 0x10000);
  out += static_cast<char>(0xFF80 >> following | point >> (6 * following));
  while (following-- > 0) out += static_cast<char>(0x80 | (point >> (6 * following) & 0x3F));
}

char32_t FoldPoint(char32_t point) {
  static auto* const kUnicode = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  // Through upper case, because Greek has two small sigmas.
  return kUnicode == nullptr ? point : towlower_l(towupper_l(point, kUnicode), kUnicode);
}

// For a folded character, the others beyond ASCII that fold to it. Even "i" has some, in Turkish.
using Spellings = std::multimap<std::string, std::string, std::less<>>;
Spellings OtherSpellings() {
  Spellings spellings;
  for (char32_t point = 0x80; point < kCasedPointsEnd; ++point) {
    if (FoldPoint(point) == point) continue;
    std::string folded;
    AppendCodePoint(FoldPoint(point), folded);
    AppendCodePoint(point, spellings.emplace(folded, "")->second);
  }
  return spellings;
}

// Compiles to SSE2 or NEON.
using ByteVector = signed char __attribute__((vector_size(16)));

// Compares one byte of a needle at sixteen positions.
class ByteProbe {
 public:
  ByteProbe(std::string_view needle, size_t offset) : offset_(offset) {
    wanted_ += static_cast<signed char>(needle[offset]);
    if (absl::ascii_islower(needle[offset])) case_bit_ += 'a' - 'A';
  }
  ByteVector At(const char* position) const {
    ByteVector bytes;
    std::memcpy(&bytes, position + offset_, sizeof bytes);
    return (bytes | case_bit_) == wanted_;
  }

 private:
  size_t offset_;
  ByteVector wanted_ = {};
  ByteVector case_bit_ = {};
};

}  // namespace

std::string FoldCase(std::string text) {
  unsigned char all_bits = 0;
  for (char& c : text) {
    all_bits |= static_cast<unsigned char>(c);
    c = absl::ascii_tolower(c);
  }
  if (all_bits < 0x80) return text;
  std::string folded;
  for (std::string_view rest = text; !rest.empty();) {
    const size_t bytes = std::max<size_t>(Utf8CharacterBytes(rest), 1);
    if (bytes == 1) {
      folded += rest.front();
    } else {
      AppendCodePoint(FoldPoint(CodePointOf(rest.substr(0, bytes))), folded);
    }
    rest.remove_prefix(bytes);
  }
  return folded;
}

// A text has either the same bytes, apart from ASCII case, or another spelling of some character.
std::vector<std::string> NeedlesOf(std::string_view folded) {
  static const auto* const kSpellings = new Spellings(OtherSpellings());
  std::vector<std::string> needles;
  size_t end = 0;
  while (end < folded.size() && needles.size() < kSpellingsEnough) {
    const size_t bytes = std::max<size_t>(Utf8CharacterBytes(folded.substr(end)), 1);
    for (auto [one, last] = kSpellings->equal_range(folded.substr(end, bytes)); one != last;
         ++one) {
      if (std::ranges::find(needles, one->second) == needles.end()) needles.push_back(one->second);
    }
    end += bytes;
  }
  needles.emplace_back(folded.substr(0, end));
  return needles;
}

size_t FindNeedle(std::string_view bytes, std::string_view needle, size_t from) {
  if (needle.empty()) return bytes.find(needle, from);
  const auto is_at = [&](size_t at) {
    return std::equal(needle.begin(), needle.end(), bytes.data() + at,
                      [](char wanted, char c) { return wanted == absl::ascii_tolower(c); });
  };
  const ByteProbe first(needle, 0);
  const ByteProbe middle(needle, needle.size() / 2);
  const ByteProbe last(needle, needle.size() - 1);
  for (; from + needle.size() + sizeof(ByteVector) <= bytes.size(); from += sizeof(ByteVector)) {
    const char* const at = bytes.data() + from;
    const ByteVector hits = first.At(at) & middle.At(at) & last.At(at);
    const auto halves = std::bit_cast<std::array<uint64_t, 2>>(hits);
    if ((halves[0] | halves[1]) == 0) [[likely]]
      continue;
    for (size_t i = 0; i < sizeof(ByteVector); ++i) {
      if (hits[i] != 0 && is_at(from + i)) return from + i;
    }
  }
  for (; from + needle.size() <= bytes.size(); ++from) {
    if (is_at(from)) return from;
  }
  return std::string_view::npos;
}

}  // namespace holdfast::node
