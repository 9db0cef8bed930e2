#include "node/runtime/store/store_proof.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <random>

#include "base/text.h"
#include "node/replication/peers/forming_file.h"
#include "node/runtime/store/rebuild_files.h"
#include "raft/storage/rocksdb_store.h"

namespace holdfast::node {
namespace {

class StoreProofTest : public ::testing::Test {
 protected:
  static constexpr GroupId kGroup{1};

  // All entries have term 1. Those after `common` are particular to the store.
  struct Shape {
    raft::LogIndex last;
    raft::LogIndex common = last;
    raft::LogIndex committed = last;
  };

  StoreProofTest() { EXPECT_NE(mkdtemp(root_.data()), nullptr); }
  ~StoreProofTest() override {
    member_.reset();
    std::filesystem::remove_all(root_);
  }

  std::unique_ptr<raft::Store> Make(const std::string& directory, const Shape& shape) {
    std::filesystem::remove_all(directory);
    std::filesystem::create_directory(directory);
    raft::ConfState members;
    members.voters = {NodeId(1), NodeId(2), NodeId(3)};
    auto store = *raft::CreateStore(raft::StoreOptions::ForTests(directory + "/store"),
                                    {"test", NodeId(1)}, {{kGroup, 1, members}});
    raft::LogWrite write;
    write.group = kGroup;
    write.hard_state = raft::HardState{1, NodeId(1), shape.committed};
    for (raft::LogIndex index = 1; index <= shape.last; ++index) {
      raft::Entry& entry = write.entries.emplace_back();
      entry.index = index;
      entry.term = 1;
      entry.command = format("{} {}", index, index <= shape.common ? "" : directory);
    }
    EXPECT_TRUE(store->Write({write}).ok());
    EXPECT_TRUE(store->CommitState(store->NewStateBatch(kGroup), {shape.committed, 1, {}}).ok());
    return store;
  }
  void MakeBoth(const Shape& old_store, const Shape& member) {
    EXPECT_TRUE(Make(old(), old_store)->Close().ok());
    EXPECT_TRUE(RecordInSync(old(), "same").ok());
    member_.reset();
    member_ = Make(root_ + "/member", member);
  }
  absl::StatusOr<StoreComparison> Compare(const std::string& processes) {
    return CompareStore(old(), processes, [this](const peer_call::Request& request) {
      AskMembers::result_type answers{{NodeId(3), absl::UnimplementedError("an older build")}};
      if (member_) answers[NodeId(2)] = AnswerCompareLog(*member_, request.compare_log());
      return answers;
    });
  }
  void ExpectOnlyTheSameProcessesProveIt() {
    EXPECT_EQ(Compare("same")->doubt, "");
    EXPECT_NE(Compare("restarted")->doubt, "");
    EXPECT_NE(Compare("")->doubt, "");
  }
  std::string old() const { return root_ + "/old"; }

  std::string root_ = ::testing::TempDir() + "/proof-XXXXXX";
  std::unique_ptr<raft::Store> member_;
};

TEST_F(StoreProofTest, APrefixOfTheClustersLogIsProved) {
  MakeBoth({700}, {900});
  EXPECT_EQ(Compare("restarted")->doubt, "");
  member_.reset();
  EXPECT_TRUE(absl::IsUnavailable(Compare("same").status()));
}

TEST_F(StoreProofTest, AnotherHistoryIsConfirmedOnlyUpToTheFork) {
  std::mt19937 random(7);
  for (int round = 0; round < 8; ++round) {
    const raft::LogIndex fork = 1 + random() % 600;
    MakeBoth({fork + 1 + random() % 1200, fork}, {fork + round % 3 * (random() % 900), fork});
    // A machine that is restored with its memory has the same process.
    const StoreComparison result = *Compare("same");
    EXPECT_NE(result.doubt, "");
    EXPECT_EQ(result.confirmed.at(kGroup), fork);
  }
}

TEST_F(StoreProofTest, AnEntryMayBeCommittedWithoutTheStoreKnowingIt) {
  MakeBoth({12, 10, 10}, {20, 10});
  ExpectOnlyTheSameProcessesProveIt();
}

TEST_F(StoreProofTest, ATruncatedLogIsNoEvidence) {
  MakeBoth({10}, {20});
  raft::LogWrite write;
  write.group = kGroup;
  write.truncate_before = 15;
  ASSERT_TRUE(member_->Write({write}).ok());
  ExpectOnlyTheSameProcessesProveIt();
}

TEST_F(StoreProofTest, DamageMayHideEntries) {
  MakeBoth({10}, {20});
  for (const auto& file : std::filesystem::directory_iterator(old() + "/store")) {
    if (file.path().extension() == ".log") std::filesystem::remove(file);
  }
  ExpectOnlyTheSameProcessesProveIt();
}

TEST_F(StoreProofTest, AGroupThatDamageHasInventedGetsAnAnswer) {
  MakeBoth({1}, {1});
  peer_call::CompareLog asked;
  asked.set_group(65537);
  asked.add_entries()->set_index(1);
  const auto answer = AnswerCompareLog(*member_, asked);
  ASSERT_TRUE(answer.ok()) << answer.status();
  EXPECT_EQ(answer->compare_log().equal(), 0u);
}

TEST_F(StoreProofTest, ARepeatedRebuildCountOverwritesNoStore) {
  for (int round = 0; round < 4; ++round) {
    std::filesystem::create_directories(root_ + "/store/mail");
    ASSERT_TRUE(ReplaceStore(root_, NewFormingToken(), 1, /*discard=*/false).ok());
    EXPECT_TRUE(round % 2 == 0 || PreserveOldStores(root_).ok());
  }
  ASSERT_TRUE(ReplaceStore(root_, NewFormingToken(), 2, /*discard=*/true).ok());
  EXPECT_EQ(KeptStores(root_).size(), 4u);
}

TEST_F(StoreProofTest, AStoreKeepsItsIncarnationInAnotherDataDirectory) {
  std::filesystem::create_directory(root_ + "/store");
  const FormingRecord own{NewFormingToken(), {}, true, NewFormingToken()};
  ASSERT_TRUE(SaveFormedRecord(root_, own).ok());
  ASSERT_TRUE(WriteFormingRecord(root_, {NewFormingToken(), {}, true, NewFormingToken()}).ok());
  EXPECT_EQ((*ReadFormingRecord(root_))->incarnation, own.incarnation);
  std::filesystem::remove(FormingFile(root_));
  EXPECT_EQ((*ReadFormingRecord(root_))->incarnation, own.incarnation);
}

TEST_F(StoreProofTest, TablesAloneAreADamagedStoreAndNoEmptyDirectory) {
  MakeBoth({10}, {10});
  for (const char* name : {"/store/CURRENT", "/store/witness"})
    std::filesystem::remove(old() + name);
  const auto options = raft::StoreOptions::ForTests(old() + "/store");
  EXPECT_TRUE(*raft::StoreExists(options));
  EXPECT_TRUE(absl::IsDataLoss(raft::OpenStore(options).status()));
}

}  // namespace
}  // namespace holdfast::node
