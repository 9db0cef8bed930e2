#include "base/saved_text.h"

#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

#include "base/utf8.h"

namespace holdfast {
namespace {

constexpr SavedFormat kCheckedFormats[] = {SavedFormat::kPlain,        SavedFormat::kCommentLines,
                                           SavedFormat::kCommentTails, SavedFormat::kPem,
                                           SavedFormat::kAddressList,  SavedFormat::kAddressTable};

template <typename Unit>
std::string InUnits(std::basic_string_view<Unit> text, bool little) {
  std::string bytes;
  for (const Unit unit : text) {
    for (size_t i = 0; i < sizeof unit; ++i)
      bytes += static_cast<char>(unit >> 8 * (little ? i : sizeof unit - 1 - i));
  }
  return bytes;
}

std::string Decoded(std::string_view bytes, SavedFormat format) {
  const absl::StatusOr<std::string> text = SavedTextOf("f", bytes, format);
  return text.value_or(std::string(Message(text.status())));
}

TEST(SavedTextTest, AMarkDecidesInEveryFormat) {
  for (const SavedFormat format : kCheckedFormats) {
    EXPECT_EQ(Decoded("\uFEFFgrün \U0001F511\r\n", format), "grün \U0001F511\r\n");
    for (const bool little : {true, false}) {
      EXPECT_EQ(Decoded(InUnits<char16_t>(u"\uFEFFgrün \U0001F511", little), format),
                "grün \U0001F511");
      EXPECT_EQ(Decoded(InUnits<char32_t>(U"\uFEFFgrün \U0001F511", little), format),
                "grün \U0001F511");
      EXPECT_TRUE(DecodeSavedText(InUnits<char16_t>(u"no mark", little), format).is_binary);
    }
  }
}

TEST(SavedTextTest, ACommentNeverChangesAValue) {
  for (const SavedFormat format : {SavedFormat::kCommentLines, SavedFormat::kCommentTails,
                                   SavedFormat::kAddressList, SavedFormat::kAddressTable}) {
    EXPECT_EQ(Decoded(" # f\xFCr\rgrün\r\n#\x81", format), " # für\rgrün\r\n#\uFFFD");
    EXPECT_FALSE(DecodeSavedText("# f\xFCr\nplain", format).is_windows_1252);
  }
  EXPECT_EQ(Decoded("grün # f\xFCr", SavedFormat::kCommentTails), "grün # für");
  EXPECT_EQ(Decoded("f\xFCr\n-----BEGIN X-----\nAA\n-----END X-----\n\xE4", SavedFormat::kPem),
            "für\n-----BEGIN X-----\nAA\n-----END X-----\nä");
}

TEST(SavedTextTest, AnInvalidValueIsRefusedWithItsLine) {
  const auto expect_line = [](std::string_view bytes, SavedFormat format, size_t line) {
    const SavedText saved = DecodeSavedText(bytes, format);
    EXPECT_EQ(saved.line, line) << bytes;
    EXPECT_TRUE(saved.text.empty() && !saved.problem.empty()) << bytes;
  };
  expect_line("a\r\n\r\nb #gr\xFCn", SavedFormat::kCommentLines, 3);
  expect_line("a\r# gr\xFCn", SavedFormat::kPlain, 2);
  expect_line("x\n-----BEGIN X-----\n\xFC\n-----END X-----\n", SavedFormat::kPem, 3);
  expect_line("grün\nb\xFC", SavedFormat::kAddressList, 2);
  expect_line("\uFEFFa\nb\xFC", SavedFormat::kAddressTable, 2);
  expect_line("\xFC\n\x81", SavedFormat::kAddressTable, 2);
  expect_line(InUnits<char16_t>(u"\uFEFFa\nb\xD800 ", true), SavedFormat::kPlain, 2);
  expect_line(InUnits<char16_t>(u"\uFEFFa\n", true) + "b", SavedFormat::kPlain, 2);
  EXPECT_EQ(Decoded("a\ngr\xFCn", SavedFormat::kPlain),
            "f:2: this line is not valid UTF-8; correct it, and save the file as UTF-8");
}

TEST(SavedTextTest, OnlyAddressListsMayBeWindows1252) {
  for (const SavedFormat format : {SavedFormat::kAddressList, SavedFormat::kAddressTable}) {
    const SavedText saved = DecodeSavedText("j\xF6rg \x80\n", format);
    EXPECT_EQ(saved.text, "jörg €\n");
    EXPECT_TRUE(saved.is_windows_1252);
  }
}

TEST(SavedTextTest, TextsLongerThanTheConvertersBufferAreWhole) {
  std::u16string wide = u"\uFEFF";
  std::string wanted;
  for (int i = 0; i < 10'000; ++i) {
    wide += u"a€\U0001F511";
    wanted += "a€\U0001F511";
  }
  EXPECT_EQ(Decoded(InUnits<char16_t>(wide, true), SavedFormat::kPlain), wanted);
}

TEST(SavedTextTest, DrawnBytesGiveUtf8OrAProblem) {
  const std::vector<std::string> pieces = {"a",  "ü",    "\xFC",     "\x81",   "#",          "\n",
                                           "\r", {'\0'}, "\xFF\xFE", "\uFEFF", "-----BEGIN "};
  std::mt19937 random(1);
  for (int round = 0; round < 2000; ++round) {
    std::string bytes;
    for (size_t count = random() % 9; count > 0; --count) bytes += pieces[random() % pieces.size()];
    for (const SavedFormat format : kCheckedFormats) {
      const SavedText saved = DecodeSavedText(bytes, format);
      ASSERT_TRUE(IsUtf8(saved.text) && !saved.text.contains('\0')) << bytes;
      ASSERT_EQ(saved.problem.empty(), saved.line == 0) << bytes;
    }
  }
}

}  // namespace
}  // namespace holdfast
