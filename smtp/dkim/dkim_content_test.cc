#include "smtp/dkim/dkim_content.h"

#include <gtest/gtest.h>

#include "base/random.h"

namespace holdfast::smtp {
namespace {

const DkimKey& Key() {
  static const DkimKey key = DkimKey::Generate(1024).value();
  return key;
}

// `cut`: nullptr gives it whole.
std::string Signed(std::string_view content, Random* cut) {
  DkimContent all(DkimContent::kAll);
  while (!content.empty()) {
    const std::string_view piece = content.substr(0, cut ? cut->Between(1, 30) : content.size());
    EXPECT_TRUE(all.Feed(piece));
    content.remove_prefix(piece.size());
  }
  return all.Sign({"shop.example", "s"}, Key(), absl::UnixEpoch()).value();
}

TEST(DkimContentTest, AnyCutGivesTheSameSignature) {
  Random rng(8301);
  constexpr std::string_view kPieces[] = {
      "\r\n", "\r\n ", "\r", "\n", " ", "\t", ".", "word", "\r\n\r\n", "To: ", "\r\nFrom: a@b.c"};
  for (int round = 0; round < 300; ++round) {
    std::string content = "From: a@shop.example\r\n";
    for (uint64_t i = rng.Below(60); i > 0; --i) {
      content += kPieces[rng.Below(std::size(kPieces))];
    }
    ASSERT_EQ(Signed(content, &rng), Signed(content, nullptr)) << ::testing::PrintToString(content);
  }
}

TEST(DkimContentTest, HeaderAloneStopsAtItsEnd) {
  DkimContent look(DkimContent::kHeader);
  EXPECT_TRUE(look.Feed("From: a@shop.example\r"));
  EXPECT_TRUE(look.Feed("\n"));
  EXPECT_FALSE(look.Feed("\r\nbody"));
  EXPECT_EQ(FromDomain(look.header().fields()), "shop.example");
}

TEST(DkimContentTest, LineEndsAreThoseThatLeave) {
  EXPECT_EQ(Signed("From: a@b.c\n\na\nb\n", nullptr),
            Signed("From: a@b.c\r\n\r\na\r\nb\r\n", nullptr));
  EXPECT_NE(Signed("From: a@b.c\r\n\r\na\r\nb\r\n", nullptr),
            Signed("From: a@b.c\r\n\r\na b\r\n", nullptr));
}

}  // namespace
}  // namespace holdfast::smtp
