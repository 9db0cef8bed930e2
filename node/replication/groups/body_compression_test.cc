#include "node/replication/groups/body_compression.h"

#include <gtest/gtest.h>

#include "base/ascii.h"
#include "base/random.h"

namespace holdfast::node {
namespace {

std::string Paragraphs(size_t bytes) {
  std::string text;
  while (text.size() < bytes) text += format("<p class=\"article\">{}</p>\r\n", text.size());
  return text.substr(0, bytes);
}

TEST(BodyCompressionTest, TextShrinksAndIsRestored) {
  for (const uint32_t bytes : {4096, 40'000, 1 << 20}) {
    const raft::Body stored = CompressBody(Paragraphs(bytes));
    ASSERT_NE(stored, nullptr);
    EXPECT_LT(stored->size(), bytes / 2);
    EXPECT_EQ(*DecompressBody(stored, bytes).value(), Paragraphs(bytes));
  }
}

TEST(BodyCompressionTest, ShortAndRandomContentIsNotCompressed) {
  EXPECT_EQ(CompressBody(Paragraphs(4095)), nullptr);
  Random random(1);
  std::string octets(30'000, '\0');
  for (char& octet : octets) octet = static_cast<char>(random.Next());
  EXPECT_EQ(CompressBody(Base64(octets)), nullptr);
}

TEST(BodyCompressionTest, AnyOtherRecordedSizeIsDataLoss) {
  const raft::Body stored = CompressBody(Paragraphs(40'000));
  for (const uint32_t bytes : {1U, 39'999U, 40'001U, 0xFFFFFFFFU}) {
    EXPECT_TRUE(absl::IsDataLoss(DecompressBody(stored, bytes).status())) << bytes;
  }
  const auto cut = std::make_shared<const std::string>(stored->substr(0, stored->size() - 1));
  EXPECT_TRUE(absl::IsDataLoss(DecompressBody(cut, 40'000).status()));
}

}  // namespace
}  // namespace holdfast::node
