// Tests that RocksDB survives the faults that FaultFileSystem injects.
#include "tests/raft/storage/fault_file_system.h"

#include <gtest/gtest.h>
#include <rocksdb/db.h>

#include <memory>

#include "tests/raft/storage/rocksdb_world.h"

namespace holdfast::raft {
namespace {

TEST(FaultFileSystemTest, SyncWalFailsWithoutAbortingAfterACrashInTheWalSyncOfAFlush) {
  RocksDbWorld world;
  rocksdb::Options options;
  options.env = world.options().env;
  options.create_if_missing = true;
  rocksdb::DB* opened = nullptr;
  ASSERT_TRUE(rocksdb::DB::Open(options, world.folder(), &opened).ok());
  const std::unique_ptr<rocksdb::DB> db(opened);
  // A flush syncs closed WAL files only if there are several column families.
  rocksdb::ColumnFamilyHandle* family = nullptr;
  ASSERT_TRUE(db->CreateColumnFamily({}, "second", &family).ok());
  ASSERT_TRUE(db->DestroyColumnFamilyHandle(family).ok());
  ASSERT_TRUE(db->Put({}, "key", "value").ok());

  world.files().CrashAt(world.files().operations() + 1);  // After the next WAL file is created.
  EXPECT_FALSE(db->Flush({}).ok());
  EXPECT_FALSE(db->SyncWAL().ok());
}

}  // namespace
}  // namespace holdfast::raft
