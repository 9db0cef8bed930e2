#include "node/runtime/store/salvage.h"

#include <google/protobuf/util/json_util.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <random>
#include <sstream>

#include "base/crc32c.h"
#include "node/replication/groups/group_tables.h"
#include "node/runtime/store/salvage_lists.h"
#include "node/runtime/store/salvage_replay.h"
#include "queue/state/command_codec.h"
#include "queue/testing/test_queue.h"
#include "raft/storage/rocksdb_store.h"
#include "smtp/compose/variables.h"

namespace holdfast::node {
namespace {

using queue::testing::MakeEnqueue;
using queue::testing::MakeIntent;
using queue::testing::MakeOutcome;
using queue::testing::TestId;

// One replica of three in a real store. Each export reads a copy of its files, as after a crash.
class SalvageTest : public ::testing::Test {
 protected:
  using Path = std::filesystem::path;
  static constexpr GroupId kGroup{1};
  static constexpr uint32_t kMessages = 30;

  void SetUp() override {
    std::string pattern = ::testing::TempDir() + "/salvage-XXXXXX";
    root_ = mkdtemp(pattern.data());
    options_.directory = root_ / "store";
    raft::ConfState members;
    members.voters = {NodeId(1), NodeId(2), NodeId(3)};
    store_ = *raft::CreateStore(options_, {"test", NodeId(1)}, {{kGroup, 1, members}});
  }
  void TearDown() override {
    store_.reset();
    std::filesystem::remove_all(root_);
  }

  static std::string Content(uint32_t id) {
    return format("Subject: <{}>\r\n\r\n{}\r\n", id, std::string(id % 10 == 0 ? 70'000 : 900, 'x'));
  }
  static std::string Bytes(const Path& path) {
    return (std::ostringstream() << std::ifstream(path).rdbuf()).str();
  }

  enum Stage { kAppended, kCommitted, kApplied };
  void Add(const command::Command& command, Stage stage, const std::string& body = "") {
    raft::LogWrite write;
    write.group = kGroup;
    raft::Entry& entry = write.entries.emplace_back();
    entry.index = ++index_;
    entry.term = 1;
    entry.command = *queue::EncodeCommand(command);
    std::vector<queue::BodyRef> bodies;
    if (const auto size = static_cast<uint32_t>(body.size()); size > 0) {
      entry.bodies.push_back({std::make_shared<const std::string>(body), size, Crc32c(body)});
      bodies.push_back({index_, 1, 0, size, Crc32c(body)});
    }
    if (stage >= kCommitted) write.hard_state = raft::HardState{1, NodeId(1), index_};
    ASSERT_EQ(store_->Write({write}), absl::OkStatus());
    if (stage != kApplied) return;
    auto batch = store_->NewStateBatch(kGroup);
    GroupTables tables(*batch);
    ASSERT_TRUE(queue::QueueState().Apply(index_, 1, command, bodies, tables).verdict.ok());
    ASSERT_TRUE(store_->CommitState(std::move(batch), {index_, 1, std::nullopt}).ok());
  }
  void Enqueue(uint32_t id, Stage stage) {
    Add(MakeEnqueue({.id = id, .to = {"a@one.test", "b@two.test"}}), stage, Content(id));
  }
  void Fill(Stage stage) {
    for (uint32_t id = 1; id <= kMessages; ++id) Enqueue(id, stage);
  }
  // Moves everything into table and blob files.
  void Restart(bool truncate_log) {
    raft::LogWrite write;
    write.group = kGroup;
    if (truncate_log) write.truncate_before = index_ + 1;
    ASSERT_EQ(store_->Write({write}), absl::OkStatus());
    ASSERT_TRUE(store_->Close().ok());
    store_.reset();
    store_ = *raft::OpenStore(options_);
  }

  // Exports after `damage` has changed each file, or removed it by emptying it. Returns the exit
  // code, and verifies all content in messages/.
  int Export(const std::function<void(const Path&, std::string&)>& damage = nullptr) {
    for (const char* name : {"copy", "out"}) std::filesystem::remove_all(root_ / name);
    std::filesystem::create_directories(root_ / "copy/store");
    for (const auto& file : std::filesystem::directory_iterator(root_ / "store")) {
      std::string bytes = Bytes(file.path());
      const bool was_empty = bytes.empty();
      if (damage && !was_empty) damage(file.path().filename(), bytes);
      if (bytes.empty() && !was_empty) continue;
      std::ofstream(root_ / "copy/store" / file.path().filename()) << bytes;
    }
    std::ostringstream out;
    const int code = RunSalvage({root_ / "copy", root_ / "out"}, out, out);
    output_ = out.str();
    mail_.clear();
    for (uint32_t id = 1; id <= kMessages; ++id) {
      const std::string name = root_ / "out/messages" / TestId(id).text();
      if (!std::filesystem::exists(name + ".eml")) continue;
      EXPECT_TRUE(Bytes(name + ".eml") == Content(id)) << id;
      const std::string json = Bytes(name + ".json");
      EXPECT_TRUE(google::protobuf::util::JsonStringToMessage(json, &mail_[id]).ok());
    }
    return code;
  }
  // XORs the first byte of `text` with `mask` in the files that contain it.
  int ExportWithFlip(const std::string& text, char mask) {
    return Export([&](const Path&, std::string& bytes) {
      if (const size_t at = bytes.find(text); at != std::string::npos) bytes[at] ^= mask;
    });
  }
  int ExportWithoutRows() {
    return Export([](const Path& name, std::string& bytes) {
      if (name.extension() == ".sst" && bytes.find("state") != std::string::npos) bytes.clear();
    });
  }

  Path root_;
  raft::StoreOptions options_;
  std::unique_ptr<raft::Store> store_;
  raft::LogIndex index_ = 0;
  std::map<uint32_t, salvage::Mail> mail_;
  std::string output_;
};

TEST_F(SalvageTest, ReplaysTheLogAndMarksUncommittedAndInDoubtMail) {
  Enqueue(1, kApplied);
  Enqueue(2, kApplied);
  Restart(/*truncate_log=*/true);
  Enqueue(3, kCommitted);
  Add(MakeOutcome({.id = 1}), kCommitted);
  Add(MakeOutcome({.id = 2}), kCommitted);
  Add(MakeOutcome({.id = 2, .unit = 1, .first_recipient = 1}), kCommitted);
  Add(MakeIntent({.id = 3}), kAppended);
  Enqueue(10, kAppended);
  ASSERT_EQ(Export(), 0) << output_;
  ASSERT_EQ(mail_.size(), 3u);
  ASSERT_EQ(mail_[1].envelope().recipients_size(), 1);
  EXPECT_EQ(mail_[1].envelope().recipients(0).address(), "b@two.test");
  EXPECT_EQ(Bytes(root_ / "out/ended.txt"), TestId(2).ToString() + "\n");
  ASSERT_EQ(mail_[3].in_doubt_size(), 1);
  EXPECT_EQ(mail_[3].in_doubt(0), "a@one.test");
  EXPECT_FALSE(mail_[3].uncommitted());
  EXPECT_TRUE(mail_[10].uncommitted());
}

TEST_F(SalvageTest, DamagedContentCostsOneMessageInTheLogAndInABlobFile) {
  Fill(kCommitted);
  for (const char* file : {".log", ".blob"}) {
    EXPECT_EQ(ExportWithFlip("Subject: <7>", 1), 3);
    EXPECT_EQ(mail_.size(), kMessages - 1);
    const std::string json = Bytes(root_ / "out/damaged" / (TestId(7).ToString() + ".json"));
    EXPECT_NE(json.find(file), std::string::npos) << output_;
    Restart(/*truncate_log=*/false);
  }
}

TEST_F(SalvageTest, OneFlippedBitInTheRowsIsCorrectedAndMoreLeaveFragments) {
  Fill(kApplied);
  Restart(/*truncate_log=*/true);
  EXPECT_EQ(ExportWithFlip("a@one.test", 2), 3);
  EXPECT_EQ(mail_.size(), kMessages) << output_;
  EXPECT_EQ(mail_[1].envelope().recipients(0).address(), "a@one.test");
  EXPECT_EQ(ExportWithFlip("a@one.test", 3), 3);
  EXPECT_FALSE(mail_.contains(1));
  EXPECT_TRUE(mail_.contains(kMessages));
  EXPECT_EQ(Bytes(root_ / "out/damaged/1-1-1-0.fragment"), Content(1));
}

TEST_F(SalvageTest, TheLogReplacesLostRows) {
  Fill(kApplied);
  Add(MakeOutcome({.id = 1}), kApplied);
  Restart(/*truncate_log=*/false);
  EXPECT_EQ(ExportWithoutRows(), 3);
  EXPECT_EQ(mail_.size(), kMessages);
  EXPECT_EQ(mail_[1].envelope().recipients_size(), 1);
}

TEST_F(SalvageTest, TheManifestOfAnInterruptedStartHidesNoMissingTable) {
  Fill(kApplied);
  Restart(/*truncate_log=*/true);
  const std::string current = Bytes(root_ / "store/CURRENT");
  const std::string manifest = Bytes(root_ / "store" / current.substr(0, current.size() - 1));
  const size_t first_record_bytes = 7 + static_cast<unsigned char>(manifest[4]);
  std::ofstream(root_ / "store/MANIFEST-999999") << manifest.substr(0, first_record_bytes);
  EXPECT_EQ(Export(), 0) << output_;
  EXPECT_EQ(ExportWithoutRows(), 3);
  EXPECT_NE(output_.find(".sst: the file is missing"), std::string::npos) << output_;
}

TEST_F(SalvageTest, RandomDamageNeverLosesMailSilently) {
  for (uint32_t id = 1; id <= kMessages; ++id) {
    Enqueue(id, id <= 25 ? kApplied : kCommitted);
    if (id == 15) Restart(/*truncate_log=*/true);
  }
  ASSERT_TRUE(store_->Witness().ok());
  for (const auto& file : std::filesystem::directory_iterator(root_ / "store")) {
    const std::string victim = file.path().filename();
    if (victim.starts_with("LO") || victim.starts_with("OPTIONS")) continue;
    std::mt19937 random(Crc32c(victim));
    for (int round = 0; round < 5; ++round) {
      const int code = Export([&](const Path& name, std::string& bytes) {
        if (name != victim) return;
        const size_t at = round == 0 ? 0 : random() % bytes.size();
        if (round < 2) return bytes.resize(at);
        bytes[at] ^= static_cast<char>(1 << random() % 8);
      });
      SCOPED_TRACE(format("{}, round {}: {}", victim, round, output_));
      EXPECT_TRUE(code == 3 || mail_.size() == kMessages);
      EXPECT_TRUE(file.path().has_extension() || mail_.size() == kMessages);
      EXPECT_TRUE(round < 2 || mail_.size() >= kMessages - 1);
      for (const auto& [id, mail] : mail_) EXPECT_EQ(mail.envelope().recipients_size(), 2);
    }
  }
}

TEST_F(SalvageTest, AListHasAColumnForEachVariableAndMissingBatchesAreReported) {
  SalvageFiles files(root_ / "out", root_ / "store");
  SalvagedLists lists(files);
  command::MailingRecipient recipient;
  recipient.set_address("a@one.test");
  lists.Add("M", "", recipient);
  smtp::VariablesWriter variables;
  variables.BeginObject();
  variables.Key("note").Text("1,\"2\"\n");
  variables.End();
  recipient.set_variables(variables.Finish());
  lists.Add("M", "", recipient);
  salvage::Mailing mailing;
  mailing.mutable_definition()->set_id("M");
  mailing.mutable_state()->set_batches(2);
  lists.Describe(mailing.definition(), mailing.state());
  lists.NoteBatch("M", 1);
  salvage::Report report;
  lists.Finish(&report);
  EXPECT_EQ(report.mailing_recipients(), 2u);
  EXPECT_EQ(report.problems_size(), 1);
  EXPECT_EQ(Bytes(root_ / "out/mailings/M.csv"),
            "\"email\",\"note\"\r\n\"a@one.test\",\r\n\"a@one.test\",\"1,\"\"2\"\"\n\"\r\n");
}

TEST(ReplayedQueueTest, NoLostRowButTheEnvelopeLosesARecipient) {
  queue::testing::TestQueue before;
  before.Enqueue({.to = {"a@one.test", "b@two.test"}, .fingerprint = "one"});
  const auto entry = [](raft::LogIndex index, const command::Command& command) {
    return std::pair(index,
                     raft::LogHeader{index, 1, {}, *queue::EncodeCommand(command), {{1, 0}}});
  };
  const ReplayedQueue::Log log = {
      entry(2, MakeOutcome({})),
      entry(3, MakeEnqueue({.id = 2, .at = 9999, .fingerprint = "two"}))};
  for (const auto& [lost, value] : before.tables().rows()) {
    if (lost == queue::MessageKey(TestId(1))) continue;
    ReplayedQueue::Rows rows = before.tables().rows();
    rows.erase(lost);
    const ReplayedQueue after(rows, /*is_partial=*/true, log, 1);
    const auto row = queue::ReadMessage(after, TestId(1));
    ASSERT_TRUE(row.ok()) << lost;
    const salvage::Mail mail = after.Describe(TestId(1), *row);
    EXPECT_EQ(mail.envelope().recipients().rbegin()->address(), "b@two.test");
    EXPECT_EQ(mail.in_doubt_size(), lost[0] == 'U' ? 1 : 0);
  }
}

}  // namespace
}  // namespace holdfast::node
