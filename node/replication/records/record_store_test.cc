#include "node/replication/records/record_store.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "node/replication/records/applying_groups.h"

namespace holdfast::node {
namespace {

class RecordStoreTest : public ::testing::Test {
 protected:
  RecordStoreTest() { std::ofstream(directory_ + "/key") << std::string(64, '7'); }
  ~RecordStoreTest() override { std::filesystem::remove_all(directory_); }

  void RemoveKey() {
    std::filesystem::remove(directory_ + "/key");
    clock_.Advance(absl::Seconds(2));
    (void)keys_.Seal("x", "x");  // Notices the change, but keeps the old keys briefly.
    clock_.Advance(absl::Seconds(5));
  }

  RecordEdit Edit(const std::string& secret) {
    RecordEdit edit = book_.EditOf("secret", "ses");
    edit.open = "open";
    edit.secret = secret;
    return edit;
  }
  absl::Status Change(const RecordEdit& edit) {
    return book_.Change({edit}, {"local:alice", "secret set", "why", "ses"},
                        clock_.Now() + absl::Seconds(5));
  }

  static std::string NewDirectory() {
    std::string directory = ::testing::TempDir() + "/bookXXXXXX";
    EXPECT_NE(mkdtemp(directory.data()), nullptr);
    return directory;
  }

  const std::string directory_ = NewDirectory();
  ManualClock clock_{absl::FromUnixSeconds(1'700'000'000)};
  RecordHolder records_;
  ApplyingGroups groups_{records_};
  SecretKeys keys_{directory_ + "/key", clock_};
  absl::Status may_stamp_;
  RecordStore book_{{records_, keys_, groups_, clock_, [this] { return may_stamp_; }}};
};

TEST_F(RecordStoreTest, ASecretIsNowhereInTheLogAndCanBeRead) {
  ASSERT_EQ(Change(Edit("marker-word")), absl::OkStatus());
  EXPECT_EQ(groups_.last.SerializeAsString().find("marker-word"), std::string::npos);
  EXPECT_EQ(groups_.last.detail(), "ses");
  const auto records = book_.Current();
  const RecordRow* const row = records->Find("secret", "ses");
  ASSERT_NE(row, nullptr);
  EXPECT_EQ(RecordStore::OpenPart(*row), "open");
  EXPECT_TRUE(RecordStore::HasSecret(*row));
  EXPECT_EQ(book_.Secret(*row).value(), "marker-word");
}

TEST_F(RecordStoreTest, AnEditOfAnOlderVersionIsRefused) {
  const RecordEdit early = Edit("one");
  ASSERT_EQ(Change(Edit("two")), absl::OkStatus());
  EXPECT_EQ(Change(early).code(), absl::StatusCode::kAborted);
  RecordEdit gone = book_.EditOf("secret", "ses");
  gone.remove = true;
  ASSERT_EQ(Change(gone), absl::OkStatus());
  EXPECT_TRUE(book_.Current()->All().empty());
}

TEST_F(RecordStoreTest, NeedsTheClockAndTheKey) {
  may_stamp_ = absl::UnavailableError("the clock is off");
  EXPECT_EQ(Change(Edit("x")).code(), absl::StatusCode::kUnavailable);
  may_stamp_ = absl::OkStatus();
  EXPECT_EQ(Change(Edit(std::string(kSecretBytesMax + 1, 'x'))).code(),
            absl::StatusCode::kInvalidArgument);
  RemoveKey();
  EXPECT_EQ(Change(Edit("x")).code(), absl::StatusCode::kFailedPrecondition);
}

TEST_F(RecordStoreTest, ANodeWithoutTheKeyKnowsThatItLacksIt) {
  EXPECT_TRUE(book_.CheckKeys().ok());
  ASSERT_EQ(Change(Edit("x")), absl::OkStatus());
  EXPECT_TRUE(book_.CheckKeys().ok());
  RemoveKey();
  EXPECT_EQ(book_.CheckKeys().code(), absl::StatusCode::kFailedPrecondition);
}

}  // namespace
}  // namespace holdfast::node
