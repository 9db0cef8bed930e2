#include "base/written_text.h"

#include <gtest/gtest.h>

#include <string>

namespace holdfast {
namespace {

using std::string_literals::operator""s;

constexpr std::string_view kPlain = "host: \"a\"  # über\nport: 25\n";

std::string Utf16(std::u16string_view text, bool little) {
  std::string bytes;
  for (const char16_t unit : text) {
    const char high = static_cast<char>(unit >> 8);
    const char low = static_cast<char>(unit & 0xFF);
    bytes += little ? std::string{low, high} : std::string{high, low};
  }
  return bytes;
}

// The plain text, or its problems with their places.
std::string Read(std::string_view bytes) {
  const WrittenText read = ReadWrittenText(bytes);
  std::string problems;
  for (const WrittenProblem& problem : read.problems) {
    problems += std::to_string(problem.line) + ":" + std::to_string(problem.column) + ": " +
                problem.text + "\n";
  }
  return read.problems.empty() ? read.text : problems;
}

TEST(WrittenTextTest, APlainTextStaysAsItIs) {
  EXPECT_EQ(Read(kPlain), kPlain);
  EXPECT_EQ(Read(""), "");
  constexpr std::string_view kStrings =
      "a: \"‘it’s’ “so”\\\" # \u00A0\" b: 'x\\'\u200B' # ‘ ” \u00A0 ' \"\n";
  EXPECT_EQ(Read(kStrings), kStrings) << "comments and strings keep what they say";
}

TEST(WrittenTextTest, EncodingsAndLineEndsOfOtherSystems) {
  EXPECT_EQ(Read("\xEF\xBB\xBF" + std::string(kPlain)), kPlain);
  const std::u16string wide = u"host: \"a\"  # über\r\nport: 25\r\n";
  for (const bool little : {true, false}) {
    EXPECT_EQ(Read(Utf16(u"\uFEFF" + wide, little)), kPlain);
    EXPECT_EQ(Read(Utf16(wide, little)), kPlain) << "without a mark";
  }
  EXPECT_EQ(Read(Utf16(u"\uFEFF# \U0001F600", true)), "# \U0001F600");
  EXPECT_EQ(Read("host: \"a\"  # über\rport: 25\r"), kPlain) << "no comment to the end of the file";
  EXPECT_EQ(Read("a: 1\r\n\x1A"), "a: 1\n");
  EXPECT_EQ(Read("\xFF\xFE\0\0a\0\0\0"s), "a");
  EXPECT_EQ(Read(Utf16(u"\uFEFFa: 1", true) + "\n"), "a: 1") << "appended by `echo`";
}

TEST(WrittenTextTest, ARemovedCharacterDoesNotSplitALineEnd) {
  EXPECT_EQ(Read("a: 1\r\uFEFF\r\nb: 2\r\u200B\nc: 3\r\x1A\n"), "a: 1\nb: 2\nc: 3\n");
}

TEST(WrittenTextTest, AFullWidthNumberSignStartsAComment) {
  EXPECT_EQ(Read("a: 1 ＃ 設定 “x”\nb: \"＃\""), "a: 1 # 設定 “x”\nb: \"＃\"");
}

TEST(WrittenTextTest, AQuoteOnTheNextLineDoesNotCloseAString) {
  EXPECT_EQ(Read("a: \"x” # C:\\\nb: \"y\""), "a: \"x\" # C:\\\nb: \"y\"");
}

TEST(WrittenTextTest, LatinOneMayStandInComments) {
  EXPECT_EQ(Read("# f\xFCr \x84uns\x93\na: 1\n"), "# für „uns“\na: 1\n");
  EXPECT_EQ(Read("a: 1\n\tb: \"f\xFCr \xFCns\""),
            "2:7: the byte 0xFC is not valid UTF-8: save the file with the encoding UTF-8\n");
}

TEST(WrittenTextTest, BlanksAndQuotesOfWordProcessorsAreMeantAsPlainOnes) {
  EXPECT_EQ(Read("a:\u00A0“x”\u3000b: „it's“\u200B c: ‘y’ d: \"z” e： 1"),
            "a: \"x\" b: \"it's\" c: 'y' d: \"z\" e: 1");
  EXPECT_EQ(Read("a: \"x\\”\" b: “say \\\"hi\\\"”"), "a: \"x\\”\" b: \"say \\\"hi\\\"\"");
  EXPECT_EQ(Read("a: “x\nb: 1"), "a: \"x\nb: 1") << "the parser says that it has no end";
}

TEST(WrittenTextTest, WhatHasNoPlainMeaningIsNamedWithItsPlace) {
  EXPECT_EQ(Read("a: 1\nüb: –1"),
            "2:1: `ü` is not allowed outside quotes and comments\n"
            "2:5: `–` is not allowed outside quotes and comments\n");
}

TEST(WrittenTextTest, OddCharactersHaveNames) {
  EXPECT_EQ(OddCharacterIn("usual text, über"), "");
  EXPECT_EQ(OddCharacterIn("a\u00A0b"), "a no-break space (U+00A0)");
  EXPECT_EQ(OddCharacterIn("a\u200B"), "an invisible character (U+200B)");
  EXPECT_EQ(OddCharacterIn("“a"), "a typographic quote (U+201C)");
}

}  // namespace
}  // namespace holdfast
