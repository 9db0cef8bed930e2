// The vectorized scans against code that looks at one byte at a time.
#include "smtp/protocol/byte_classes.h"

#include <gtest/gtest.h>

#include <string>

#include "base/random.h"
#include "smtp/protocol/data_framing.h"
#include "tests/testing/sizes.h"

namespace holdfast::smtp {
namespace {

ByteClasses ScalarClasses(std::string_view text) {
  ByteClasses classes;
  for (size_t i = 0; i < text.size(); ++i) {
    const auto c = static_cast<unsigned char>(text[i]);
    const uint64_t bit = uint64_t{1} << i;
    if (c == '\r') classes.cr |= bit;
    if (c == '\n') classes.lf |= bit;
    if (c == '.') classes.dot |= bit;
    if (c == ' ') classes.space |= bit;
    if (c == '\t') classes.tab |= bit;
    if (c == 0) classes.nul |= bit;
    if (c > 127) classes.eight_bit |= bit;
    if (c < ' ' || c > '~' || c == '=') classes.escaped |= bit;
  }
  return classes;
}

TEST(ByteClassesTest, EveryInstructionSetClassifiesEveryByteAtEveryPosition) {
  for (size_t first = 0; first < 256; ++first) {
    std::string block;
    for (size_t i = 0; i < kBlockBytes; ++i) block += static_cast<char>(first + 7 * i);
    for (const BlockClassifier classify : BlockClassifiers()) {
      ASSERT_EQ(classify(block.data()), ScalarClasses(block)) << first;
    }
    const std::string_view shorter = std::string_view(block).substr(0, first % 65);
    ASSERT_EQ(ClassifyBlock(shorter), ScalarClasses(shorter)) << first;
  }
}

struct Framed {
  std::string encoded;
  std::string decoded;
  size_t used = 0;
  ContentFacts facts;
};

Framed FrameInPieces(std::string_view text, size_t piece_bytes, BareLineEnds bare, FramedBy lines) {
  Framed framed;
  DataEncoder encoder;
  DataDecoder decoder(bare, lines);
  for (size_t at = 0; at < text.size(); at += piece_bytes) {
    encoder.Encode(text.substr(at, piece_bytes), framed.encoded);
    framed.used += decoder.Feed(text.substr(at, piece_bytes), &framed.decoded);
  }
  framed.facts = decoder.facts();
  return framed;
}

// A single byte is never a whole line, so it takes the scalar path.
TEST(ByteClassesTest, FramingOfLongPiecesEqualsFramingByteByByte) {
  const std::string odd[] = {"\r", "\n", ".", "\r\n.", "\n.", "\r\n\r\n", "\xE4", {'\0'}};
  constexpr uint64_t kSeeds = kFullSize ? 1500 : 150;
  for (uint64_t seed = 0; seed < kSeeds; ++seed) {
    Random random(seed);
    std::string text;
    while (text.size() < 500) {
      if (!random.OneIn(5)) text.append(random.Below(seed % 2 == 0 ? 140 : 8), 'a');
      text += random.OneIn(1 + seed % 7) ? odd[random.Below(std::size(odd))] : "\r\n";
    }
    const BareLineEnds bare = random.OneIn(4) ? BareLineEnds::kKeep : BareLineEnds::kNormalise;
    const FramedBy lines = random.OneIn(4) ? FramedBy::kAnyLf : FramedBy::kCrLf;
    const Framed scalar = FrameInPieces(text, 1, bare, lines);
    const Framed fast = FrameInPieces(text, random.Between(2, 700), bare, lines);
    ASSERT_EQ(fast.encoded, scalar.encoded) << seed;
    ASSERT_EQ(fast.decoded, scalar.decoded) << seed;
    ASSERT_EQ(fast.used, scalar.used) << seed;
    ASSERT_EQ(fast.facts, scalar.facts) << seed;
  }
}

}  // namespace
}  // namespace holdfast::smtp
