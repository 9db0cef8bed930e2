// Tests a log file that RocksDB reports as missing at startup: one that it removed itself, and one
// that was lost.
#include "raft/storage/missing_log.h"

#include <gtest/gtest.h>
#include <rocksdb/listener.h>
#include <rocksdb/version.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <memory>

namespace holdfast::raft {
namespace {

// Syncs the log after a flush was recorded, while the log files that it made obsolete still exist.
// RocksDB then records them as synced, in a manifest that has no record of their removal.
class SyncInFlush final : public rocksdb::EventListener {
 public:
  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo&) override {
    EXPECT_TRUE(db->SyncWAL().ok());
  }
};

class MissingLogTest : public testing::Test {
 protected:
  MissingLogTest() {
    std::string folder = testing::TempDir() + "/missing-log-XXXXXX";
    EXPECT_NE(mkdtemp(folder.data()), nullptr);
    folder_ = folder;
    options_.env = rocksdb::Env::Default();
    options_.create_if_missing = true;
    options_.create_missing_column_families = true;
    options_.track_and_verify_wals_in_manifest = true;
  }
  ~MissingLogTest() override { std::filesystem::remove_all(folder_); }

  void Open(const rocksdb::DBOptions& options) {
    rocksdb::DB* db = nullptr;
    opened_ = rocksdb::DB::Open(options, folder_, families_, &handles_, &db);
    db_.reset(db);
  }
  void Close() {
    for (rocksdb::ColumnFamilyHandle* handle : handles_) db_->DestroyColumnFamilyHandle(handle);
    handles_.clear();
    db_.reset();
  }
  void Put(size_t family) {
    EXPECT_TRUE(db_->Put(rocksdb::WriteOptions(), handles_[family], "key", "value").ok());
  }

  std::string folder_;
  rocksdb::DBOptions options_;
  std::vector<rocksdb::ColumnFamilyDescriptor> families_{
      {rocksdb::kDefaultColumnFamilyName, rocksdb::ColumnFamilyOptions()}};
  std::vector<rocksdb::ColumnFamilyHandle*> handles_;
  rocksdb::Status opened_;
  std::unique_ptr<rocksdb::DB> db_;
};

TEST_F(MissingLogTest, OneThatNothingNeedsIsTold) {
#if ROCKSDB_MAJOR >= 9
  GTEST_SKIP() << "RocksDB 9 does not report this log file as missing";
#endif
  rocksdb::DBOptions hasty = options_;
  // A new manifest for each change, as happens at a certain size.
  hasty.max_manifest_file_size = 1;
  hasty.listeners.push_back(std::make_shared<SyncInFlush>());
  Open(hasty);
  ASSERT_TRUE(opened_.ok()) << opened_.ToString();
  Put(0);
  EXPECT_TRUE(db_->Flush(rocksdb::FlushOptions()).ok());
  Put(0);
  Close();
  Open(options_);
  ASSERT_TRUE(opened_.IsCorruption()) << opened_.ToString();
  EXPECT_TRUE(MissesNothingNeeded(opened_, options_, folder_, families_));
  EXPECT_FALSE(
      MissesNothingNeeded(rocksdb::Status::Corruption("another"), options_, folder_, families_));
  options_.track_and_verify_wals_in_manifest = false;
  Open(options_);
  ASSERT_TRUE(opened_.ok()) << opened_.ToString();
  std::string value;
  EXPECT_TRUE(db_->Get(rocksdb::ReadOptions(), "key", &value).ok());
  Close();
}

TEST_F(MissingLogTest, OneThatIsNeededIsLostAndLookingChangesNothing) {
  families_.emplace_back("other", rocksdb::ColumnFamilyOptions());
  Open(options_);
  ASSERT_TRUE(opened_.ok()) << opened_.ToString();
  Put(1);
  Put(0);
  // Flushing the first column family starts a new log file.
  EXPECT_TRUE(db_->Flush(rocksdb::FlushOptions()).ok());
  EXPECT_TRUE(db_->SyncWAL().ok());
  Close();
  std::vector<std::filesystem::path> logs;
  for (const auto& file : std::filesystem::directory_iterator(folder_)) {
    if (file.path().extension() == ".log") logs.push_back(file.path());
  }
  ASSERT_EQ(logs.size(), 2u);
  std::filesystem::remove(*std::min_element(logs.begin(), logs.end()));
  for (int look = 0; look < 2; ++look) {
    Open(options_);
    ASSERT_TRUE(opened_.IsCorruption()) << opened_.ToString();
    EXPECT_FALSE(MissesNothingNeeded(opened_, options_, folder_, families_));
  }
}

}  // namespace
}  // namespace holdfast::raft
