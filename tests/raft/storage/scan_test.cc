// Tests the cost of a scan of the RocksDB store: it reads its range, and none of the deleted rows
// after it.
#include <gtest/gtest.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/perf_level.h>

#include "tests/raft/storage/rocksdb_world.h"
#include "tests/raft/storage/store_contract.h"

namespace holdfast::raft {
namespace {

constexpr GroupId kScanGroup{1};
constexpr int kMailThatLeft = 5000;

class ScanTest : public testing::Test {
 protected:
  ScanTest() {
    GroupSeed seed;
    seed.group = kScanGroup;
    seed.conf_state.voters = {NodeId(1)};
    store_ = *world_.Create({"00112233445566778899aabbccddeeff", NodeId(1)}, {seed});
    LogWrite write;
    write.group = kScanGroup;
    write.hard_state = HardState{1, NodeId(1), 2};
    for (LogIndex index = 1; index <= 2; ++index) {
      Entry entry;
      entry.index = index;
      entry.term = 1;
      entry.command = "c";
      write.entries.push_back(std::move(entry));
    }
    EXPECT_TRUE(store_->Write({write}).ok());
    std::unique_ptr<StateBatch> arrived = store_->NewStateBatch(kScanGroup);
    arrived->Put("a1", "");
    for (int i = 0; i < kMailThatLeft; ++i) arrived->Put(KeyOf(i), "row");
    arrived->Put("z1", "");
    Commit(std::move(arrived));
    std::unique_ptr<StateBatch> left = store_->NewStateBatch(kScanGroup);
    for (int i = 0; i < kMailThatLeft; ++i) left->Delete(KeyOf(i));
    Commit(std::move(left));
  }

  static std::string KeyOf(int i) { return holdfast::format("m{:06}", i); }
  void Commit(std::unique_ptr<StateBatch> batch) {
    EXPECT_TRUE(
        store_->CommitState(std::move(batch), AppliedMark{++applied_, 1, std::nullopt}).ok());
  }
  // The number of deleted rows that a scan from "a" skips.
  static uint64_t PassedOver(const StateReader& reader, std::string_view to, size_t rows) {
    rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount);
    rocksdb::get_perf_context()->Reset();
    const absl::StatusOr<ScanEnd> end =
        reader.Scan("a", to, 100, [](std::string_view, std::string_view) { return true; });
    EXPECT_TRUE(end.ok()) << end.status();
    EXPECT_EQ(end->rows, rows);
    EXPECT_TRUE(end->complete);
    return rocksdb::get_perf_context()->internal_delete_skipped_count;
  }

  RocksDbWorld world_;
  std::unique_ptr<Store> store_;
  LogIndex applied_ = 0;
};

TEST_F(ScanTest, WhatWasDeletedBehindTheRangeCostsNothing) {
  EXPECT_EQ(PassedOver(*store_->Reader(kScanGroup), "b", 1), 0u);
  EXPECT_EQ(PassedOver(*store_->NewStateBatch(kScanGroup), "b", 1), 0u);
}

// Shows that the counter works.
TEST_F(ScanTest, WhatWasDeletedWithinItIsPassedOver) {
  EXPECT_GE(PassedOver(*store_->Reader(kScanGroup), "", 2), uint64_t{kMailThatLeft});
  EXPECT_GE(PassedOver(*store_->NewStateBatch(kScanGroup), "", 2), uint64_t{kMailThatLeft});
}

}  // namespace
}  // namespace holdfast::raft
