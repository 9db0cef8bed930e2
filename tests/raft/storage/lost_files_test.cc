// The RocksDB store while another program deletes, renames or truncates its files.
#include "raft/storage/lost_files.h"

#include <gtest/gtest.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <thread>

#include "tests/raft/storage/rocksdb_world.h"

namespace holdfast::raft {
namespace {

class LostFilesTest : public testing::Test {
 protected:
  using Path = std::filesystem::path;
  static constexpr GroupId kOnly{1};

  // Three entries are in tables and a blob file that this process has not read, and three in a log.
  LostFilesTest() {
    GroupSeed seed;
    seed.group = kOnly;
    seed.conf_state.voters = {NodeId(1)};
    store_ = *world_.Create({"cluster", NodeId(1)}, {seed});
    Append(3);
    EXPECT_TRUE(store_->Close().ok());
    store_.reset();
    store_ = world_.Open().value();
    Append(3);
  }

  std::string Content(LogIndex index) const {
    return std::string(body_bytes_, static_cast<char>('a' + index % 26));
  }
  // Each has a new term, so it also replaces the witness.
  void Append(int count) {
    for (int i = 0; i < count; ++i) {
      ++last_;
      LogWrite write;
      write.group = kOnly;
      write.hard_state = HardState{last_, NodeId(1), last_};
      Entry& entry = write.entries.emplace_back();
      entry.index = entry.term = last_;
      entry.bodies = {MakePayload(Content(last_))};
      ASSERT_TRUE(store_->Write({write}).ok());
    }
  }
  std::vector<Path> Files(std::string_view part) const {
    std::vector<Path> paths;
    for (const auto& file : std::filesystem::directory_iterator(world_.folder())) {
      if (file.path().filename().string().find(part) != std::string::npos)
        paths.push_back(file.path());
    }
    EXPECT_FALSE(paths.empty()) << part;
    return paths;
  }
  void ExpectSaved() {
    const std::vector<LostFile> lost = SaveLostFiles(*store_);
    EXPECT_FALSE(lost.empty());
    for (const LostFile& file : lost) EXPECT_EQ(file.failure, "") << file.name;
    EXPECT_TRUE(SaveLostFiles(*store_).empty());
    EXPECT_EQ(store_->Counters().damage_found, 0U);
  }
  void ExpectAllAfterACrash() {
    Append(2);
    store_.reset();
    EXPECT_EQ(world_.fatal_errors(), std::vector<std::string>());
    ExpectAllAfterOpening();
  }
  void ExpectAllAfterOpening() {
    absl::StatusOr<std::unique_ptr<Store>> opened = world_.Open();
    ASSERT_TRUE(opened.ok()) << opened.status();
    store_ = *std::move(opened);
    for (LogIndex index = 1; index <= last_; ++index) {
      const absl::StatusOr<Body> body = store_->ReadBody({kOnly, index, index, 0});
      ASSERT_TRUE(body.ok()) << body.status();
      EXPECT_EQ((*body)->front(), Content(index).front());
    }
  }

  RocksDbWorld world_;
  std::unique_ptr<Store> store_;
  LogIndex last_{};
  size_t body_bytes_ = 1000;
};

TEST_F(LostFilesTest, EachKindOfFileIsRestoredAfterItsDeletionOrRenaming) {
  for (const bool renames : {false, true}) {
    for (const char* part : {".log", ".sst", ".blob", "MANIFEST", "CURRENT", "IDENTITY", "LOCK"}) {
      SCOPED_TRACE(part);
      Append(1);
      for (const Path& path : Files(part)) {
        if (renames) std::filesystem::rename(path, world_.folder() + "/../moved");
        std::filesystem::remove(path);
      }
      Append(1);
      ExpectSaved();
      ASSERT_NO_FATAL_FAILURE(ExpectAllAfterACrash());
    }
  }
}

TEST_F(LostFilesTest, WhatMemoryHoldsIsSavedAfterATruncationAlsoIfAWriteFollows) {
  for (const int writes : {0, 1}) {
    for (const char* part : {".log", "MANIFEST", "CURRENT"}) {
      SCOPED_TRACE(part);
      Append(1);
      for (const Path& path : Files(part)) std::filesystem::resize_file(path, 5);
      Append(writes);
      ExpectSaved();
      ASSERT_NO_FATAL_FAILURE(ExpectAllAfterACrash());
    }
  }
}

TEST_F(LostFilesTest, AnEmptyLogIsRestoredTwice) {
  for (int round = 0; round < 3; ++round) {
    for (const Path& path : Files(".log")) std::filesystem::remove(path);
    ExpectSaved();
  }
  ExpectAllAfterACrash();
}

TEST_F(LostFilesTest, AFileThatTookThePlaceOfALogIsKept) {
  const Path log = Files(".log").front();
  std::filesystem::remove(log);
  std::ofstream(log) << std::string(100'000, 'x');
  ExpectSaved();
  EXPECT_EQ(std::filesystem::file_size(Files("replaced-").front()), 100'000U);
  ExpectAllAfterACrash();
}

TEST_F(LostFilesTest, TheWholeDirectoryIsRestoredAlthoughAWriteComesFirst) {
  std::filesystem::remove_all(Path(world_.folder()).parent_path());
  Append(1);
  ExpectSaved();
  std::filesystem::rename(world_.folder(), world_.folder() + ".old");
  std::filesystem::create_directory(world_.folder());
  ExpectSaved();
  ExpectAllAfterACrash();
}

TEST_F(LostFilesTest, AnotherStoreInItsPlaceIsLeftAlone) {
  std::filesystem::rename(world_.folder(), world_.folder() + ".old");
  std::filesystem::create_directory(world_.folder());
  std::ofstream(world_.folder() + "/CURRENT") << "other";
  EXPECT_TRUE(SaveLostFiles(*store_).empty());
  EXPECT_EQ(world_.fatal_errors().size(), 1U);
  EXPECT_EQ(Files("").size(), 1U);
}

TEST_F(LostFilesTest, AReadOrAStopDoesNotWaitForTheNextCheck) {
  std::filesystem::remove(Files(".blob").front());
  EXPECT_TRUE(store_->ReadBody({kOnly, 1, 1, 0}).ok());
  for (const Path& path : Files("")) std::filesystem::remove(path);
  EXPECT_TRUE(store_->Close().ok());
  store_.reset();
  ExpectAllAfterOpening();
}

TEST_F(LostFilesTest, AFatalErrorFirstRestoresTheFiles) {
  std::filesystem::remove(Files(".log").front());
  world_.files().FailOnce(FaultKind::kSync, ".log");
  EXPECT_FALSE(store_->MendBody({kOnly, 1, 1, 0}, MakePayload(Content(1)).bytes).ok());
  store_.reset();
  ExpectAllAfterOpening();
}

TEST_F(LostFilesTest, ATruncatedBlobFileIsReportedOnceAsDamage) {
  const Path blob = Files(".blob").front();
  std::filesystem::resize_file(blob, 10);
  const std::vector<LostFile> lost = SaveLostFiles(*store_);
  ASSERT_EQ(lost.size(), 1U);
  EXPECT_EQ(lost[0].name, blob.filename().string());
  EXPECT_EQ(lost[0].failure, "it was truncated");
  EXPECT_TRUE(SaveLostFiles(*store_).empty());
  EXPECT_EQ(store_->Counters().damage_found, 1U);
}

TEST_F(LostFilesTest, FlushesAndCompactionsAreNoLoss) {
  const Path first_log = Files(".log").front();
  std::atomic<bool> done{false};
  std::thread checks([&] {
    while (!done) EXPECT_TRUE(SaveLostFiles(*store_).empty());
  });
  body_bytes_ = 200'000;
  Append(300);
  done = true;
  checks.join();
  EXPECT_TRUE(store_->Close().ok());
  store_.reset();
  EXPECT_FALSE(std::filesystem::exists(first_log));
  ExpectAllAfterOpening();
}

}  // namespace
}  // namespace holdfast::raft
