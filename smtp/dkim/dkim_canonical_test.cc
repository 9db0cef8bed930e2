#include "smtp/dkim/dkim_canonical.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "base/random.h"

namespace holdfast::smtp {
namespace {

std::string Relaxed(std::string_view body) {
  std::string out;
  RelaxedBody relaxed([&out](std::string_view text) { out.append(text); });
  relaxed.Feed(body);
  relaxed.Finish();
  return out;
}

// RFC 6376 3.4.5, the first example.
TEST(DkimCanonicalTest, FieldsAreThoseOfTheStandardsExample) {
  EXPECT_EQ(RelaxedField("A: X\r\n"), "a:X");
  EXPECT_EQ(RelaxedField("B : Y\t\r\n\tZ  \r\n"), "b:Y Z");
}

TEST(DkimCanonicalTest, BodyIsThatOfTheStandardsExample) {
  EXPECT_EQ(Relaxed(" C \r\nD \t E\r\n\r\n\r\n"), " C\r\nD E\r\n");
}

TEST(DkimCanonicalTest, FieldsWithoutValueOrLineEnd) {
  EXPECT_EQ(RelaxedField("Subject:\r\n"), "subject:");
  EXPECT_EQ(RelaxedField("Subject: \r\n \r\n"), "subject:");
  EXPECT_EQ(RelaxedField("Subject: a:b"), "subject:a:b");
}

TEST(DkimCanonicalTest, EmptyBodiesAreNothing) {
  EXPECT_EQ(Relaxed(""), "");
  EXPECT_EQ(Relaxed("\r\n\r\n"), "");
  EXPECT_EQ(Relaxed(" \t\r\n \r\n"), "");
}

TEST(DkimCanonicalTest, TheLastLineGetsItsEnd) {
  EXPECT_EQ(Relaxed("a"), "a\r\n");
  EXPECT_EQ(Relaxed("a \t"), "a\r\n");
  EXPECT_EQ(Relaxed("\r\n\r\na\r\n  "), "\r\n\r\na\r\n");
}

TEST(DkimCanonicalTest, AnyCutGivesTheSame) {
  Random rng(6376);
  constexpr std::string_view kPieces[] = {"\r\n", " ", "\t", "word", ".", "\xc3\xa9", "\r\n"};
  for (int round = 0; round < 2000; ++round) {
    std::string body;
    for (uint64_t i = rng.Below(40); i > 0; --i) body += kPieces[rng.Below(std::size(kPieces))];
    std::string cut;
    RelaxedBody relaxed([&cut](std::string_view text) { cut.append(text); });
    for (std::string_view rest = body; !rest.empty();) {
      const std::string_view piece = rest.substr(0, rng.Between(0, 5));
      relaxed.Feed(piece);
      rest.remove_prefix(piece.size());
    }
    relaxed.Finish();
    ASSERT_EQ(cut, Relaxed(body)) << "of: " << ::testing::PrintToString(body);
  }
}

TEST(DkimCanonicalTest, ManyEmptyLinesTakeNoMemory) {
  uint64_t bytes = 0;
  size_t longest = 0;
  RelaxedBody relaxed([&](std::string_view text) {
    bytes += text.size();
    longest = std::max(longest, text.size());
  });
  std::string lines;
  for (int i = 0; i < 500; ++i) lines += "\r\n";
  for (int i = 0; i < 1000; ++i) relaxed.Feed(lines);
  relaxed.Feed("end");
  relaxed.Finish();
  EXPECT_EQ(bytes, 1'000'005u);
  EXPECT_LT(longest, 64u << 10);
}

// Pieces of one byte take the scalar path.
TEST(DkimCanonicalTest, TheVectorizedPathEqualsTheScalarOne) {
  const std::string_view tokens[] = {" ", "\t", "\r\n", "w", "\xE4", "\r", "\n"};
  for (uint64_t seed = 0; seed < 600; ++seed) {
    Random random(seed);
    std::string body;
    while (body.size() < (seed % 50 == 0 ? 20'000 : 700)) {
      const bool may_be_bare = seed % 4 == 1 && random.OneIn(50);
      const std::string_view token = tokens[random.Below(may_be_bare ? 7 : 5)];
      for (size_t i = random.OneIn(40) ? random.Below(150) : 1; i > 0; --i) body += token;
    }
    const auto in_pieces = [&body](size_t bytes) {
      std::string out;
      RelaxedBody relaxed([&out](std::string_view text) { out.append(text); });
      for (size_t at = 0; at < body.size(); at += bytes) relaxed.Feed(body.substr(at, bytes));
      relaxed.Finish();
      return out;
    };
    const std::string scalar = in_pieces(1);
    ASSERT_EQ(Relaxed(body), scalar) << seed;
    ASSERT_EQ(in_pieces(random.Between(100, 400)), scalar) << seed;
  }
}

}  // namespace
}  // namespace holdfast::smtp
