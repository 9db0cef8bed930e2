#include "smtp/compose/quoted_text.h"

#include <gtest/gtest.h>

#include "base/random.h"
#include "base/text.h"

namespace holdfast::smtp {
namespace {

std::string QuotedByteByByte(std::string_view text) {
  const auto ends_line = [text](size_t i) {
    return i == text.size() || text[i] == '\r' || text[i] == '\n';
  };
  std::string out;
  size_t column = 0;
  for (size_t i = 0; i < text.size(); ++i) {
    if (ends_line(i)) {
      if (text.substr(i, 2) == "\r\n") ++i;
      out += "\r\n";
      column = 0;
      continue;
    }
    const auto c = static_cast<unsigned char>(text[i]);
    const bool plain = c == ' ' ? !ends_line(i + 1) : c > ' ' && c <= '~' && c != '=';
    const std::string piece = plain ? std::string(1, text[i]) : format("={:02X}", c);
    if (column + piece.size() > 75) {
      out += "=\r\n";
      column = 0;
    }
    out += piece;
    column += piece.size();
  }
  return out;
}

TEST(QuotedTextTest, EqualsTheScalarEncoder) {
  constexpr std::string_view kOdd = "\r\n \t=\xC3\x7F";
  for (uint64_t seed = 0; seed < 1000; ++seed) {
    Random random(seed);
    std::string text(random.Below(500), 'a');
    for (char& c : text) {
      if (random.OneIn(uint64_t{1} << seed % 8)) c = kOdd[random.Below(kOdd.size())];
    }
    std::string quoted;
    AppendQuotedText(text, quoted);
    ASSERT_EQ(quoted, QuotedByteByByte(text)) << seed;
  }
}

}  // namespace
}  // namespace holdfast::smtp
