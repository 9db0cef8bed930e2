#include "node/runtime/history/covers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::Pair;

absl::Time At(int second) { return absl::FromUnixSeconds(second); }

std::vector<std::pair<uint64_t, uint64_t>> Gaps(const history::GroupCover& cover) {
  std::vector<std::pair<uint64_t, uint64_t>> gaps;
  for (const history::Gap& gap : cover.gaps()) gaps.emplace_back(gap.first(), gap.last());
  return gaps;
}

history::GroupCover With(std::vector<std::pair<uint64_t, uint64_t>> gaps, uint64_t reached) {
  history::GroupCover cover;
  for (const auto& [first, last] : gaps) AddGap(first, last, At(10), &cover);
  Reach(reached, At(20), &cover);
  return cover;
}

TEST(CoversTest, AGapLastsFromWhatWasSeenBefore) {
  history::GroupCover cover;
  Reach(5, At(1), &cover);
  AddGap(6, 9, At(3), &cover);
  ASSERT_EQ(cover.gaps_size(), 1);
  EXPECT_EQ(cover.gaps(0).from_us(), absl::ToUnixMicros(At(1)));
  EXPECT_EQ(cover.gaps(0).to_us(), absl::ToUnixMicros(At(3)));
  AddGap(10, 9, At(3), &cover);
  AddGap(10, 12, At(4), &cover);
  EXPECT_THAT(Gaps(cover), ElementsAre(Pair(6, 12)));
  ForgetGaps(At(5), &cover);
  EXPECT_THAT(Gaps(cover), IsEmpty());
}

TEST(CoversTest, PeersFillItPieceByPiece) {
  history::GroupCover cover = With({{10, 20}, {30, 40}}, 50);
  FillGap(10, 14, &cover);
  EXPECT_THAT(Gaps(cover), ElementsAre(Pair(15, 20), Pair(30, 40)));
  FillGap(18, 32, &cover);
  EXPECT_THAT(Gaps(cover), ElementsAre(Pair(15, 17), Pair(33, 40)));
  FillGap(35, 36, &cover);
  EXPECT_THAT(Gaps(cover), ElementsAre(Pair(15, 17), Pair(33, 34), Pair(37, 40)));
}

TEST(CoversTest, ANodeSpeaksForWhatItSawWithoutAGap) {
  const history::GroupCover cover = With({{10, 20}, {30, 40}}, 50);
  const auto known = [&cover](uint64_t first, uint64_t last) {
    const EntryRange range = KnownPart({first, last}, cover);
    return range.empty() ? std::pair<uint64_t, uint64_t>(0, 0) : std::pair(range.first, range.last);
  };
  EXPECT_THAT(known(1, 100), Pair(1, 9));
  EXPECT_THAT(known(12, 100), Pair(21, 29));
  EXPECT_THAT(known(35, 100), Pair(41, 50));
  EXPECT_THAT(known(12, 18), Pair(0, 0));
  EXPECT_THAT(known(51, 60), Pair(0, 0));
}

TEST(CoversTest, VeryManyGapsBecomeLongerOnes) {
  history::GroupCover cover;
  for (uint64_t i = 0; i < 1000; ++i) AddGap(i * 10 + 1, i * 10 + 2, At(1), &cover);
  EXPECT_LE(cover.gaps_size(), kGapsMax);
  EXPECT_EQ(cover.gaps(cover.gaps_size() - 1).last(), 9992u);
}

}  // namespace
}  // namespace holdfast::node
