#include "node/runtime/history/index_entry.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "queue/state/queue_types.h"

namespace holdfast::node {
namespace {

using testing::ElementsAre;

std::string IdAt(uint64_t ms, uint32_t node = 1, uint32_t counter = 1) {
  return queue::QueueId::FromParts(ms, node, counter).ToString();
}

TEST(IndexEntryTest, SaysWhatWasPutIn) {
  const std::string id = IdAt(1'734'000'123'456, 4'095, 1'048'575);
  EXPECT_EQ(QueueIdOf(TermEntry(0x12'3456'789A'BCDE, id)), id);
  const LogPosition position{GroupId(12), 987'654'321'000};
  EXPECT_EQ(PlaceOf(MessageEntry(id, position)), position);
}

TEST(IndexEntryTest, OfOneTermTheNewestMessageComesFirst) {
  const uint64_t hash = 0x12'3456'789A'BCDE;
  EXPECT_LT(TermEntry(hash, IdAt(9)), TermEntry(hash, IdAt(8)));
  EXPECT_LT(TermEntry(hash, IdAt(9, 2)), TermEntry(hash, IdAt(9, 1)));
  EXPECT_TRUE(TermEntry(hash, IdAt(9)).SharesKeyWith(TermEntry(hash, IdAt(8))));
  EXPECT_FALSE(TermEntry(hash, IdAt(9)).SharesKeyWith(TermEntry(hash + (1 << 10), IdAt(9))));
}

TEST(IndexEntryTest, OfOneMessageTheEntriesOfItsLogAscend) {
  EXPECT_LT(MessageEntry(IdAt(9), {GroupId(3), 255}), MessageEntry(IdAt(9), {GroupId(3), 256}));
  EXPECT_TRUE(MessageEntry(IdAt(9), {}).SharesKeyWith(MessageEntry(IdAt(9), {GroupId(3), 256})));
  EXPECT_FALSE(MessageEntry(IdAt(9), {}).SharesKeyWith(MessageEntry(IdAt(9, 1, 2), {})));
}

TEST(IndexEntryTest, BytesHaveTheSameOrder) {
  const IndexEntry less{1, 0x80};
  const IndexEntry more{0x80, 0};
  EXPECT_LT(BytesOf(less), BytesOf(more));
  EXPECT_LT(BytesOf(less), BytesOf(less.Next()));
  EXPECT_EQ((IndexEntry{1, UINT64_MAX}.Next()), (IndexEntry{2, 0}));
}

TEST(IndexEntryTest, APageGivesItsEntriesBack) {
  const IndexEntry one{0x0102'0304'0506'0708, 0x1112'1314'1516'1718};
  const IndexEntry other{0xF102'0304'0506'0709, 0xF112'1314'1516'1719};
  const std::string bytes = PageOf({one, other});
  const IndexPage page(bytes);
  EXPECT_THAT((std::vector{page[0], page[1]}), ElementsAre(one, other));
  EXPECT_EQ(page.LowerBound(one), 0U);
  EXPECT_EQ(page.LowerBound(one.Next()), 1U);
  EXPECT_EQ(page.LowerBound(other.Next()), page.size());
  EXPECT_EQ(IndexPage("").size(), 0U);
}

}  // namespace
}  // namespace holdfast::node
