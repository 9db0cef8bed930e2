#include "node/admin/services/table_backup.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/text.h"
#include "node/replication/tables/fake_tables.h"

namespace holdfast::node {
namespace {

class TableBackupTest : public testing::Test {
 protected:
  TableBackupTest() {
    Put(old_, "domains", "", "a.test", "primary a");
    Put(old_, "recipients", "a.test", "anna", "");
    Put(old_, "runtime/outages", "", "primary a", "down");
    TableLoad load(old_.store);
    EXPECT_TRUE(load.AddList("recipients", "empty.test").ok());
    EXPECT_TRUE(load.Commit(std::nullopt).ok());
  }

  static void Put(FakeTables& fake, std::string_view table, std::string_view list,
                  std::string_view key, std::string_view value) {
    TableBatch batch;
    batch.Put(table, list, key, value);
    ASSERT_TRUE(fake.store.WriteAndWait(batch, absl::InfiniteFuture()).ok());
  }
  static std::string Dump(const FakeTables& fake) {
    std::string text;
    const TableReader& reader = fake.store.reader();
    const absl::Status read = reader.ForEachList("", [&](const TableList& list) {
      text += format("[{}/{}]", list.table, list.name);
      return reader.ForEachRow(list.table, list.name, [&](const TableRow& row) {
        text += format("{}={};", row.key, row.value);
        return absl::OkStatus();
      });
    });
    return read.ok() ? text : read.ToString();
  }
  std::vector<std::string> Chunks() const {
    std::vector<std::string> chunks;
    const auto keep = [&chunks](std::string rows) {
      chunks.push_back(std::move(rows));
      return absl::OkStatus();
    };
    EXPECT_TRUE(SendBackupRows(old_.store.reader(), keep).ok());
    return chunks;
  }
  absl::Status Restore(const TableRestore::Options& options = {}) {
    summary_.Clear();
    TableRestore restore(new_.store, options, &summary_);
    for (const std::string& chunk : Chunks()) HOLDFAST_RETURN_IF_ERROR(restore.Add(chunk));
    HOLDFAST_RETURN_IF_ERROR(restore.Finish());
    return options.dry_run ? absl::OkStatus() : restore.Commit({"anna", "restore", "", ""});
  }

  FakeTables old_;
  FakeTables new_;
  admin::BackupRestoreResponse summary_;
};

TEST_F(TableBackupTest, RestoresAllButRuntimeTablesOnce) {
  admin::Backup backup;
  ASSERT_TRUE(ListBackupTables(old_.store.reader(), &backup).ok());
  ASSERT_EQ(backup.tables_size(), 2);
  EXPECT_EQ(backup.tables(1).ShortDebugString(), "name: \"recipients\" lists: 2 rows: 1");
  for (int time = 0; time < 2; ++time) {
    ASSERT_EQ(Restore(), absl::OkStatus());
    EXPECT_EQ(Dump(new_),
              "[domains/]a.test=primary a;[recipients/a.test]anna=;[recipients/empty.test]");
    EXPECT_EQ(new_.audit.size(), 1u);
    EXPECT_EQ(summary_.tables(1).ShortDebugString(), backup.tables(1).ShortDebugString());
  }
}

TEST_F(TableBackupTest, AListMaySpanChunks) {
  for (int i = 0; i < 8; ++i) Put(old_, "z", "large", format("{}", i), std::string(100'000, 'v'));
  EXPECT_EQ(Chunks().size(), 3u);
  ASSERT_EQ(Restore(), absl::OkStatus());
  EXPECT_EQ(new_.store.reader().FindList("z", "large").value().value_or(TableList()).rows, 8u);
}

TEST_F(TableBackupTest, ChangingAListNeedsForceAndKeepsOtherDomains) {
  Put(new_, "domains", "", "b.test", "primary b");
  Put(new_, "recipients", "a.test", "anna", "");
  Put(new_, "recipients", "a.test", "bert", "");
  const std::string before = Dump(new_);
  EXPECT_TRUE(absl::IsFailedPrecondition(Restore()));
  ASSERT_EQ(Restore({.force = true, .dry_run = true}), absl::OkStatus());
  ASSERT_EQ(summary_.replaced_size(), 1);
  EXPECT_EQ(summary_.replaced(0), "recipients of a.test");
  EXPECT_EQ(Dump(new_), before);
  ASSERT_EQ(Restore({.force = true}), absl::OkStatus());
  EXPECT_EQ(Dump(new_),
            "[domains/]a.test=primary a;b.test=primary b;[recipients/a.test]anna=;"
            "[recipients/empty.test]");
}

TEST_F(TableBackupTest, ChangingADomainNeedsForce) {
  Put(new_, "domains", "", "a.test", "another primary");
  EXPECT_TRUE(absl::IsFailedPrecondition(Restore()));
}

TEST_F(TableBackupTest, RefusesMalformedRows) {
  admin::BackupRows rows;
  rows.add_lists()->add_keys("a key without a value");
  const std::string chunk = Chunks().front();
  for (const std::string& bytes : {std::string("\xff"), rows.SerializeAsString(), chunk + chunk}) {
    EXPECT_TRUE(absl::IsInvalidArgument(TableRestore(new_.store, {}, &summary_).Add(bytes)));
  }
  EXPECT_EQ(Dump(new_), "");
}

}  // namespace
}  // namespace holdfast::node
