// The RocksDB store with flipped bits in its files.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "raft/storage/store_keys.h"
#include "tests/raft/storage/rocksdb_world.h"
#include "tests/raft/storage/store_contract.h"

namespace holdfast::raft {
namespace {

class FileDamageTest : public testing::Test {
 protected:
  static constexpr GroupId kOnly{1};

  // Bodies 1 to 3 are small, and 4 is large enough that its deletion causes a move.
  FileDamageTest() {
    GroupSeed seed;
    seed.group = kOnly;
    seed.conf_state.voters = {NodeId(1)};
    store_ = *world_.Create({"cluster", NodeId(1)}, {seed});
    for (LogIndex index = 1; index <= 4; ++index) {
      LogWrite write;
      write.group = kOnly;
      write.hard_state = HardState{1, NodeId(1), index};
      Entry& entry = write.entries.emplace_back();
      entry.index = index;
      entry.term = 1;
      entry.bodies = {MakePayload(Content(index))};
      EXPECT_TRUE(store_->Write({write}).ok());
    }
    std::unique_ptr<StateBatch> batch = store_->NewStateBatch(kOnly);
    batch->Put("row", "the value of the row");
    EXPECT_TRUE(store_->CommitState(std::move(batch), {4, 1, std::nullopt}).ok());
  }

  static std::string Content(LogIndex index) {
    return std::string(index == 4 ? 600'000 : 100, static_cast<char>('a' + index));
  }
  static BodyKey Key(LogIndex index) { return {kOnly, index, 1, 0}; }
  static std::string Bytes(const std::string& path) {
    std::string bytes(std::filesystem::file_size(path), '\0');
    std::ifstream(path).read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
    return bytes;
  }
  static void Flip(const std::string& path, size_t offset, int mask = 1) {
    std::fstream file(path);
    const int byte = file.seekg(static_cast<std::streamoff>(offset)).get();
    file.seekp(static_cast<std::streamoff>(offset)).put(static_cast<char>(byte ^ mask));
  }
  std::string Find(std::string_view name, std::string_view content = "") const {
    for (const auto& file : std::filesystem::directory_iterator(world_.folder())) {
      if (file.path().filename().string().find(name) == std::string::npos) continue;
      if (Bytes(file.path()).find(content) != std::string::npos) return file.path();
    }
    return "no such file";
  }
  std::string Damage(std::string_view name, std::string_view content, int mask = 1) const {
    std::string path = Find(name, content);
    Flip(path, Bytes(path).find(content), mask);
    return path;
  }
  static void ExpectNames(const absl::Status& status, const std::string& path) {
    EXPECT_TRUE(absl::IsDataLoss(status)) << status;
    EXPECT_NE(status.ToString().find(path), std::string::npos) << status;
  }
  void Stop() {
    EXPECT_TRUE(store_->Close().ok());
    store_.reset();
  }
  void Start() { store_ = world_.Open().value(); }
  bool Intact(LogIndex index) const {
    const absl::StatusOr<Body> body = store_->ReadBody(Key(index));
    return body.ok() && **body == Content(index);
  }
  FileCheck Verify() {
    return store_->VerifyFiles([](uint64_t) { return true; }).value();
  }
  void VoteAndCrash() {
    LogWrite write;
    write.group = kOnly;
    write.hard_state = HardState{2, NodeId(1), 4};
    EXPECT_TRUE(store_->Write({write}).ok());
    EXPECT_TRUE(store_->Witness().ok());
    store_.reset();
  }
  void DeleteAndMove() {
    std::unique_ptr<StateBatch> batch = store_->NewStateBatch(kOnly);
    batch->DeleteBody(Key(4));
    EXPECT_TRUE(store_->CommitState(std::move(batch), {4, 1, std::nullopt}).ok());
    Stop();
    Start();
    EXPECT_EQ(store_->TendSpace(/*is_short=*/true), absl::OkStatus());
    EXPECT_TRUE(world_.fatal_errors().empty());
  }

  RocksDbWorld world_;
  std::unique_ptr<Store> store_;
};

TEST_F(FileDamageTest, AMoveKeepsADamagedBodyAsDamagedUntilItIsRepaired) {
  Stop();
  const std::string path = Damage(".blob", Content(2));
  Start();
  ExpectNames(store_->ReadBody(Key(2)).status(), path);
  DeleteAndMove();
  EXPECT_EQ(store_->Counters().damage_found, 1u);
  Stop();
  EXPECT_FALSE(std::filesystem::exists(path));
  Start();
  EXPECT_TRUE(Intact(1) && Intact(3));
  ExpectNames(store_->ReadBody(Key(2)).status(), Find(".blob", Content(2).substr(1)));
  EXPECT_TRUE(store_->MendBody(Key(2), MakePayload(Content(2)).bytes).ok());
  EXPECT_TRUE(Intact(2));
}

TEST_F(FileDamageTest, AMoveDoesNotUndoARepairOrADeletion) {
  Stop();
  for (const LogIndex index : {1, 2, 4}) Damage(".blob", Content(index));
  Start();
  EXPECT_TRUE(store_->MendBody(Key(2), MakePayload(Content(2)).bytes).ok());
  DeleteAndMove();
  EXPECT_EQ(store_->Counters().damage_found, 1u);
  EXPECT_TRUE(Intact(2));
  EXPECT_TRUE(absl::IsNotFound(store_->ReadBody(Key(4)).status()));
}

TEST_F(FileDamageTest, ADamagedHeaderOfABlobFileCostsNoBody) {
  Stop();
  Flip(Find(".blob"), 0);
  Start();
  EXPECT_TRUE(Intact(1));
  DeleteAndMove();
  EXPECT_EQ(store_->Counters().bodies_rewritten, 2u);
  EXPECT_TRUE(Intact(1) && Intact(2) && Intact(3));
}

TEST_F(FileDamageTest, TheBodiesOfAMissingFileAreDamagedAndNotDeleted) {
  Stop();
  const std::string path = Find(".blob");
  std::filesystem::remove(path);
  Start();
  ExpectNames(store_->ReadBody(Key(1)).status(), path);
}

TEST_F(FileDamageTest, GarbageIsCollectedAroundADamagedBody) {
  Stop();
  Damage(".blob", Content(2));
  Start();
  EXPECT_TRUE((*store_->BeginInstall(kOnly))->PutBody(Key(4), MakePayload("new").bytes).ok());
  EXPECT_TRUE(store_->CollectGarbage(kOnly, std::vector{Key(2)}, 100).value());
  EXPECT_TRUE(absl::IsDataLoss(store_->ReadBody(Key(2)).status()));
  EXPECT_TRUE(absl::IsNotFound(store_->ReadBody(Key(3)).status()));
}

TEST_F(FileDamageTest, ACleanStopDoesNotDependOnTheLog) {
  Damage(".log", Content(1));
  Stop();
  EXPECT_EQ(Bytes(Find(".log")), "");
  Start();
  EXPECT_TRUE(Intact(1) && Intact(4));
}

TEST_F(FileDamageTest, VerificationReplacesADamagedLog) {
  EXPECT_EQ(Verify().repaired, 0u);
  Damage(".log", Content(1));
  EXPECT_EQ(Verify().repaired, 1u);
  store_.reset();
  Start();
  EXPECT_TRUE(Intact(1) && Intact(4));
}

TEST_F(FileDamageTest, AFlippedBitInTheLogIsRefusedAlsoAfterTheWitness) {
  store_.reset();
  const std::string path = Damage(".log", Content(3));
  ExpectNames(world_.Open().status(), path);
}

TEST_F(FileDamageTest, ALogThatLostSyncedWritesIsKeptForSalvage) {
  EXPECT_TRUE(store_->Witness().ok());
  store_.reset();
  const std::string path = Damage(".log", Content(2), 0xff);
  ExpectNames(world_.Open().status(), path);
  EXPECT_EQ(Find(".log", Content(3)), path);
}

TEST_F(FileDamageTest, ZerosThatRecoveryWouldSkipAreRefusedBeforeASyncedWrite) {
  Stop();
  Start();
  std::unique_ptr<StateBatch> batch = store_->NewStateBatch(kOnly);
  batch->Put("row", "a value that is lost");
  EXPECT_TRUE(store_->CommitState(std::move(batch), {4, 1, std::nullopt}).ok());
  const std::string path = Find(".log", "a value that is lost");
  const size_t lost_bytes = Bytes(path).size();
  VoteAndCrash();
  // As if the lost writes had filled the first block.
  const std::string damaged = std::string(32768, '\0') + Bytes(path).substr(lost_bytes);
  std::ofstream(path) << damaged;
  ExpectNames(world_.Open().status(), path);
}

TEST_F(FileDamageTest, ZerosInALogThatAnEarlierStartHasRecoveredAreHarmless) {
  Stop();
  std::ofstream(Find(".log")) << std::string(100, '\0');
  Start();
  VoteAndCrash();
  EXPECT_EQ(world_.Open().status(), absl::OkStatus());
}

TEST_F(FileDamageTest, VerificationRestoresATruncatedManifest) {
  Stop();
  Start();
  EXPECT_TRUE(Verify().damaged.empty());
  const std::string path = Find("MANIFEST");
  const std::string whole = Bytes(path);
  std::filesystem::resize_file(path, whole.size() - 1);
  EXPECT_TRUE(Verify().damaged.empty());
  EXPECT_TRUE(Bytes(path).starts_with(whole));
}

TEST_F(FileDamageTest, AScanReportsTheDamagedFirstBlockOfALaterTable) {
  // Tables that do not overlap move to the next level as they are.
  for (int table = 0; table < 7; ++table) {
    std::unique_ptr<StateBatch> batch = store_->NewStateBatch(kOnly);
    batch->Put("row" + std::to_string(table), "in table " + std::to_string(table));
    EXPECT_TRUE(store_->CommitState(std::move(batch), {4, 1, std::nullopt}).ok());
    Stop();
    Start();
  }
  Damage(".sst", "in table 1");
  EXPECT_FALSE(store_->OpenStateView(kOnly).value()->Next(1000).ok());
  EXPECT_FALSE(store_->Reader(kOnly)->Scan("", "", 100, [](auto, auto) { return true; }).ok());
}

TEST_F(FileDamageTest, RowsOfADroppedSnapshotDoNotReturnAfterARestart) {
  EXPECT_TRUE(store_->BeginInstall(kOnly).value()->PutRows({{"dropped", "row"}}).ok());
  Stop();
  Start();
  EXPECT_TRUE(store_->BeginInstall(kOnly).ok());
  Stop();
  Start();
  const std::unique_ptr<StateInstall> install = store_->BeginInstall(kOnly).value();
  EXPECT_EQ(install->Reader()->Scan("", "", 100, [](auto, auto) { return true; })->rows, 0u);
}

TEST_F(FileDamageTest, ADamagedManifestIsRefusedAndNoFileIsDeleted) {
  Stop();
  const std::string path = Find("MANIFEST");
  for (size_t at = 0; at < std::filesystem::file_size(path) && !HasFailure(); ++at) {
    SCOPED_TRACE(at);
    Flip(path, at, 0x40);
    ExpectNames(world_.Open().status(), path);
    Flip(path, at, 0x40);
  }
  Start();
  EXPECT_TRUE(Intact(1));
}

TEST_F(FileDamageTest, AShortManifestOrAMissingCurrentIsRefusedAndNoFileIsDeleted) {
  Stop();
  const std::string manifest = Find("MANIFEST");
  const std::string blob = Find(".blob");
  std::filesystem::resize_file(manifest, Bytes(manifest).find(BodyDiskKey(1, Key(1))));
  ExpectNames(world_.Open().status(), manifest);
  const std::string current = Find("CURRENT");
  std::filesystem::remove(current);
  EXPECT_TRUE(*StoreExists(world_.options()));
  ExpectNames(world_.Open().status(), current);
  EXPECT_EQ(Find(".blob"), blob);
}

TEST_F(FileDamageTest, AFlippedBitInCurrentOrTheWitnessIsCorrected) {
  Stop();
  Flip(Find("CURRENT"), 14);
  Flip(Find("witness"), 4);
  Start();
  EXPECT_TRUE(Intact(1));
}

TEST_F(FileDamageTest, VerificationFindsDamageAnywhereInATable) {
  Stop();
  Start();
  const std::string path = Find(".sst", "the value of the row");
  const size_t size = std::filesystem::file_size(path);
  constexpr size_t kFooterBytes = 53;  // It has padding and no checksum.
  for (size_t at = 0; at < size && !HasFailure(); at += at + kFooterBytes + 7 < size ? 7 : 1) {
    const int mask = 1 << at % 8;
    Flip(path, at, mask);
    const FileCheck check = Verify();
    EXPECT_TRUE(check.damaged.empty() ? at + kFooterBytes >= size
                                      : check.damaged[0].starts_with(path))
        << at;
    Flip(path, at, mask);
  }
  EXPECT_TRUE(Verify().damaged.empty());
  EXPECT_TRUE(world_.fatal_errors().empty());
  EXPECT_TRUE(absl::IsCancelled(store_->VerifyFiles([](uint64_t) { return false; }).status()));
}

TEST_F(FileDamageTest, ADamagedTableOfBodiesIsFatal) {
  Stop();
  const std::string path = Damage(".sst", BodyDiskKey(1, Key(1)));
  Start();
  ExpectNames(store_->ReadBody(Key(3)).status(), path);
  EXPECT_EQ(world_.fatal_errors().size(), 1u);
}

TEST_F(FileDamageTest, ReadingADamagedRowIsFatalAndNamesTheFile) {
  Stop();
  world_.options().block_cache_bytes = 0;
  Start();
  const std::string path = Damage(".sst", "the value of the row");
  EXPECT_FALSE(store_->Reader(kOnly)->Get("row").ok());
  ASSERT_EQ(world_.fatal_errors().size(), 1u);
  EXPECT_TRUE(ReportsDamage(world_.fatal_errors()[0]));
  ExpectNames(absl::DataLossError(world_.fatal_errors()[0]), path);
}

}  // namespace
}  // namespace holdfast::raft
