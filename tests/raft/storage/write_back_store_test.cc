// Tests the store contract with a WriteBackStore over RocksDB, and its own behaviour.
#include "raft/storage/write_back_store.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <utility>

#include "base/clock.h"
#include "base/random.h"
#include "tests/raft/storage/rocksdb_world.h"
#include "tests/raft/storage/sim_store.h"
#include "tests/raft/storage/store_contract.h"

namespace holdfast::raft {
namespace {

// Every commit passes through the young rows, and is written before it returns.
class EagerWorld final : public StoreWorld {
 public:
  EagerWorld() {
    options_.clock = &clock_;
    options_.bytes_max = 1;
  }
  absl::StatusOr<std::unique_ptr<Store>> Create(const StoreIdentity& identity,
                                                const std::vector<GroupSeed>& groups) override {
    return Cover(below_->Create(identity, groups));
  }
  absl::StatusOr<std::unique_ptr<Store>> Open() override { return Cover(below_->Open()); }
  void CutPower() override { below_->CutPower(); }

 private:
  absl::StatusOr<std::unique_ptr<Store>> Cover(absl::StatusOr<std::unique_ptr<Store>> below) {
    HOLDFAST_RETURN_IF_ERROR(below.status());
    return std::make_unique<WriteBackStore>(*std::move(below), options_);
  }

  const std::unique_ptr<StoreWorld> below_ = MakeRocksDbWorld();
  ManualClock clock_{absl::UnixEpoch()};
  WriteBackStoreOptions options_;
};

std::unique_ptr<StoreWorld> MakeEagerWorld() { return std::make_unique<EagerWorld>(); }

INSTANTIATE_TEST_SUITE_P(WriteBack, StoreContractTest, testing::Values(&MakeEagerWorld));
INSTANTIATE_TEST_SUITE_P(WriteBack, StoreInstallTest, testing::Values(&MakeEagerWorld));

constexpr GroupId kBufferedGroup{3};
constexpr GroupId kUrgent{4};
const std::string kRow = "row";

class WriteBackStoreTest : public testing::Test {
 protected:
  WriteBackStoreTest() {
    below_.clock = &clock_;
    options_.clock = &clock_;
    options_.at_once = {kUrgent};
    std::vector<GroupSeed> seeds;
    for (const GroupId group : {kBufferedGroup, kUrgent}) {
      seeds.push_back({group, 1, {}});
      seeds.back().conf_state.voters = {NodeId(7)};
    }
    EXPECT_TRUE(CreateSimStore(disk_, below_, {"cluster", NodeId(7)}, seeds).ok());
    Open();
  }

  void Open() { store_ = std::make_unique<WriteBackStore>(*OpenSimStore(disk_, below_), options_); }
  void Crash() {
    store_.reset();
    disk_.CutPower(/*kept=*/0);
    Open();
  }
  // Entries up to `last`, each with a body that is its index.
  void Log(GroupId group, LogIndex last, bool bodies_wanted = false) {
    LogWrite write;
    write.bodies_wanted = bodies_wanted;
    write.group = group;
    write.hard_state = HardState{1, NodeId(7), 0};
    for (LogIndex index = store_->LoadGroup(group)->last + 1; index <= last; ++index) {
      Entry entry;
      entry.index = index;
      entry.term = 1;
      entry.command = CommandOf(index, 1);
      entry.bodies.push_back(MakePayload(std::to_string(index)));
      write.entries.push_back(std::move(entry));
    }
    ASSERT_TRUE(store_->Write({write}).ok());
  }
  std::unique_ptr<StateBatch> Batch(GroupId group = kBufferedGroup) {
    return store_->NewStateBatch(group);
  }
  void Commit(std::unique_ptr<StateBatch> batch, LogIndex applied) {
    ASSERT_TRUE(store_->CommitState(std::move(batch), {applied, 1, std::nullopt}).ok());
  }
  void Put(GroupId group, LogIndex applied, const std::string& value) {
    std::unique_ptr<StateBatch> batch = Batch(group);
    batch->Put(kRow, value);
    Commit(std::move(batch), applied);
  }
  std::string Seen(GroupId group = kBufferedGroup) const {
    return store_->Reader(group)->Get(kRow)->value_or("");
  }
  std::string OnDisk(GroupId group = kBufferedGroup) const {
    return NewSimReader(disk_, group)->Get(kRow)->value_or("");
  }
  bool HasBody(LogIndex index) const {
    return disk_.now()
        .groups.at(kBufferedGroup)
        .bodies.contains({1, BodyKey{kBufferedGroup, index, 1, 0}});
  }

  ManualClock clock_{absl::UnixEpoch()};
  SimDisk disk_;
  SimStoreOptions below_;
  WriteBackStoreOptions options_;
  std::unique_ptr<WriteBackStore> store_;
};

TEST_F(WriteBackStoreTest, RowsAreReadAtOnceAndWrittenLater) {
  Log(kBufferedGroup, 2);
  Put(kBufferedGroup, 1, "one");
  EXPECT_EQ(Seen(), "one");
  EXPECT_EQ(OnDisk(), "");
  EXPECT_EQ(store_->LoadGroup(kBufferedGroup)->applied, 1u);
  EXPECT_EQ(store_->RowsWritten(kBufferedGroup), 0u);
  EXPECT_GT(store_->Counters().unflushed_bytes, 0u);

  ASSERT_TRUE(store_->WriteOldRows().ok());
  EXPECT_EQ(OnDisk(), "");
  clock_.Advance(options_.interval);
  ASSERT_TRUE(store_->WriteOldRows().ok());
  EXPECT_EQ(OnDisk(), "one");
  EXPECT_EQ(Seen(), "one");
  EXPECT_EQ(store_->RowsWritten(kBufferedGroup), 1u);
  EXPECT_EQ(store_->Counters().unflushed_bytes, 0u);
}

TEST_F(WriteBackStoreTest, ARangeThatWasEmptyBelowHasWhatIsWrittenThereLater) {
  const auto rows_in = [this](std::string_view from, std::string_view to) {
    return Batch()->Scan(from, to, 10, [](auto, auto) { return true; })->rows;
  };
  Log(kBufferedGroup, 1);
  EXPECT_EQ(rows_in("a", "z"), 0u);
  Put(kBufferedGroup, 1, "one");
  EXPECT_EQ(rows_in("a", "z"), 1u);
  ASSERT_TRUE(store_->WriteRows(kBufferedGroup).ok());
  EXPECT_EQ(rows_in("a", "z"), 1u);
  EXPECT_EQ(rows_in("a", "b"), 0u);
  EXPECT_EQ(rows_in("a", "s"), 1u);
  EXPECT_EQ(rows_in("a", ""), 1u);
  EXPECT_EQ(rows_in("s", "z"), 0u);
  EXPECT_EQ(rows_in("r", "z"), 1u);
}

TEST_F(WriteBackStoreTest, RowsInFrontOfALongListAreFoundWhereverTheyComeFrom) {
  const auto listed = [this] {
    std::set<std::string> keys;
    const auto take = [&keys](std::string_view key, auto) { return keys.emplace(key).second; };
    EXPECT_TRUE(store_->Reader(kBufferedGroup)->Scan("l", "m", 1000, take)->complete);
    return keys;
  };
  Random random(1);
  std::set<std::string> expected;
  Log(kBufferedGroup, 200);
  for (LogIndex index = 1; index <= 200; ++index) {
    std::unique_ptr<StateBatch> batch = Batch();
    const std::string key = "l" + std::to_string(random.Between(1000, 9999));
    if (expected.size() > 30 && random.OneIn(2)) {
      batch->Delete(expected.extract(expected.begin()).value());
    } else {
      batch->Put(*expected.insert(key).first, "");
    }
    Commit(std::move(batch), index);
    ASSERT_EQ(listed(), expected) << index;
    if (random.OneIn(2)) {
      ASSERT_TRUE(store_->WriteRows(kBufferedGroup).ok());
    }
  }

  const std::unique_ptr<StateInstall> install = *store_->BeginInstall(kBufferedGroup);
  ASSERT_TRUE(install->PutRows({{"l0", ""}}).ok());
  LogWrite write;
  write.group = kBufferedGroup;
  write.install = {install->generation(), 300, 1, store_->LoadGroup(kBufferedGroup)->conf_state, 0};
  ASSERT_TRUE(store_->Write({write}).ok());
  Log(kBufferedGroup, 301);
  Put(kBufferedGroup, 301, "young");
  EXPECT_EQ(listed(), std::set<std::string>{"l0"});
}

TEST_F(WriteBackStoreTest, RowsAboveAllOthersOfTheirKindAreFoundOnceTheyAreWritten) {
  const auto found = [this](std::string_view key) { return Batch()->Get(key)->value_or("none"); };
  Log(kBufferedGroup, 2);
  EXPECT_EQ(found("ra"), "none");
  Put(kBufferedGroup, 1, "one");
  ASSERT_TRUE(store_->WriteRows(kBufferedGroup).ok());
  EXPECT_EQ(found(kRow), "one");

  Log(kBufferedGroup, 3);  // Its sync covers the rows.
  Crash();
  EXPECT_EQ(found("ra"), "none");
  EXPECT_EQ(found("rz"), "none");
  EXPECT_EQ(found(kRow), "one");

  const std::unique_ptr<StateInstall> install = *store_->BeginInstall(kBufferedGroup);
  ASSERT_TRUE(install->PutRows({{"rz", "nine"}}).ok());
  LogWrite write;
  write.group = kBufferedGroup;
  write.install = {install->generation(), 9, 1, store_->LoadGroup(kBufferedGroup)->conf_state, 0};
  ASSERT_TRUE(store_->Write({write}).ok());
  EXPECT_EQ(found("rz"), "nine");
}

TEST_F(WriteBackStoreTest, ABodyThatIsWantedIsReadOnceFromMemory) {
  Entry entry{1, 1, EntryType::kNormal, CommandOf(1, 1), {MakePayload("mail")}};
  const Body given = entry.bodies[0].bytes;
  LogWrite write;
  write.group = kBufferedGroup;
  write.entries = {entry};
  write.bodies_wanted = true;
  ASSERT_TRUE(store_->Write({write}).ok());
  const long holders = given.use_count();
  EXPECT_EQ(*store_->ReadBody({kBufferedGroup, 1, 1, 0}), given);
  EXPECT_EQ(given.use_count(), holders - 1);
  EXPECT_EQ(**store_->ReadBody({kBufferedGroup, 1, 1, 0}), "mail");
}

TEST_F(WriteBackStoreTest, AWantedBodyIsGoneWhenItHasEndedOrItsEntryWasReplaced) {
  Log(kBufferedGroup, 3, /*bodies_wanted=*/true);
  LogWrite write;
  write.group = kBufferedGroup;
  write.hard_state = HardState{2, NodeId(7), 0};
  write.entries = {{3, 2, EntryType::kNormal, CommandOf(3, 2), {}}};
  ASSERT_TRUE(store_->Write({write}).ok());
  EXPECT_TRUE(absl::IsNotFound(store_->ReadBody({kBufferedGroup, 3, 1, 0}).status()));

  std::unique_ptr<StateBatch> batch = Batch();
  batch->DeleteBody({kBufferedGroup, 1, 1, 0});
  Commit(std::move(batch), 2);
  EXPECT_TRUE(absl::IsNotFound(store_->ReadBody({kBufferedGroup, 1, 1, 0}).status()));
  ASSERT_TRUE(store_->WriteRows(kBufferedGroup).ok());
  EXPECT_TRUE(absl::IsNotFound(store_->ReadBody({kBufferedGroup, 1, 1, 0}).status()));
  EXPECT_EQ(**store_->ReadBody({kBufferedGroup, 2, 1, 0}), "2");
}

TEST_F(WriteBackStoreTest, NewRowsThatEndYoungLeaveNoTrace) {
  Log(kBufferedGroup, 2);
  std::unique_ptr<StateBatch> batch = Batch();
  batch->PutNew(kRow, "one");
  batch->PutNew("short", "two");
  batch->Delete("short");
  Commit(std::move(batch), 1);
  EXPECT_EQ(Seen(), "one");
  batch = Batch();
  batch->Delete(kRow);
  Commit(std::move(batch), 2);
  EXPECT_EQ(Seen(), "");
  EXPECT_EQ(store_->Counters().unflushed_bytes, 0u);
}

TEST_F(WriteBackStoreTest, ANewRowInThePlaceOfAWrittenOneTakesThatAlongWhenItEnds) {
  Log(kBufferedGroup, 3);
  Put(kBufferedGroup, 1, "one");
  ASSERT_TRUE(store_->WriteRows(kBufferedGroup).ok());
  std::unique_ptr<StateBatch> batch = Batch();
  batch->Delete(kRow);
  batch->PutNew(kRow, "two");
  Commit(std::move(batch), 2);
  batch = Batch();
  batch->Delete(kRow);
  Commit(std::move(batch), 3);
  ASSERT_TRUE(store_->WriteRows(kBufferedGroup).ok());
  EXPECT_EQ(OnDisk(), "");
  EXPECT_EQ(Seen(), "");
}

TEST_F(WriteBackStoreTest, MembersAndUrgentGroupsAreWrittenAtOnce) {
  Log(kBufferedGroup, 1);
  Log(kUrgent, 1);
  Put(kUrgent, 1, "policy");
  EXPECT_EQ(OnDisk(kUrgent), "policy");
  std::unique_ptr<StateBatch> batch = Batch();
  batch->Put(kRow, "one");
  ConfState members;
  members.voters = {NodeId(7), NodeId(8)};
  ASSERT_TRUE(store_->CommitState(std::move(batch), {1, 1, members}).ok());
  EXPECT_EQ(OnDisk(), "one");
  EXPECT_EQ(disk_.now().groups.at(kBufferedGroup).record.conf_state, members);
}

TEST_F(WriteBackStoreTest, ACrashTakesRowsAndEndedBodiesBackTogether) {
  Log(kBufferedGroup, 2);
  Put(kBufferedGroup, 1, "one");
  ASSERT_TRUE(store_->WriteRows(kBufferedGroup).ok());
  Log(kBufferedGroup, 3);  // Its sync covers the rows.
  std::unique_ptr<StateBatch> batch = Batch();
  batch->Delete(kRow);
  batch->DeleteBody({kBufferedGroup, 1, 1, 0});
  Commit(std::move(batch), 2);
  EXPECT_EQ(Seen(), "");
  EXPECT_TRUE(absl::IsNotFound(store_->ReadBody({kBufferedGroup, 1, 1, 0}).status()));
  EXPECT_TRUE(HasBody(1));

  Crash();
  EXPECT_EQ(Seen(), "one");
  EXPECT_EQ(**store_->ReadBody({kBufferedGroup, 1, 1, 0}), "1");
  EXPECT_EQ(store_->LoadGroup(kBufferedGroup)->applied, 1u);
  EXPECT_EQ(store_->LoadGroup(kBufferedGroup)->last, 3u);
}

TEST_F(WriteBackStoreTest, AStopWritesWhatIsYoung) {
  Log(kBufferedGroup, 1);
  std::unique_ptr<StateBatch> batch = Batch();
  batch->Put(kRow, "one");
  batch->DeleteBody({kBufferedGroup, 1, 1, 0});
  Commit(std::move(batch), 1);
  ASSERT_TRUE(store_->Close().ok());
  Crash();
  EXPECT_EQ(Seen(), "one");
  EXPECT_FALSE(HasBody(1));
}

TEST_F(WriteBackStoreTest, ASnapshotIsOfWrittenRowsAndTakesThePlaceOfYoungOnes) {
  Log(kBufferedGroup, 2);
  Put(kBufferedGroup, 1, "one");
  const absl::StatusOr<std::unique_ptr<StateView>> view = store_->OpenStateView(kBufferedGroup);
  ASSERT_TRUE(view.ok());
  EXPECT_EQ((*view)->mark().index, 1u);
  EXPECT_EQ(*(*view)->Next(1000), (std::vector<StateView::Row>{{kRow, "one"}}));

  std::unique_ptr<StateBatch> batch = Batch();
  batch->Put("young", "gone with the snapshot");
  Commit(std::move(batch), 2);
  const std::unique_ptr<StateInstall> install = *store_->BeginInstall(kBufferedGroup);
  ASSERT_TRUE(install->PutRows({{kRow, "nine"}}).ok());
  LogWrite write;
  write.group = kBufferedGroup;
  write.install = {install->generation(), 9, 1, store_->LoadGroup(kBufferedGroup)->conf_state, 0};
  ASSERT_TRUE(store_->Write({write}).ok());
  EXPECT_EQ(Seen(), "nine");
  EXPECT_EQ(*store_->Reader(kBufferedGroup)->Get("young"), std::nullopt);
  EXPECT_EQ(store_->LoadGroup(kBufferedGroup)->applied, 9u);
}

TEST_F(WriteBackStoreTest, ACachedRowEndsWithAWriteAndWithASnapshot) {
  Log(kBufferedGroup, 2);
  for (const LogIndex index : {1, 2}) {
    Put(kBufferedGroup, index, std::to_string(index));
    ASSERT_TRUE(store_->WriteRows(kBufferedGroup).ok());
    EXPECT_EQ(Seen(), std::to_string(index));
  }
  const std::unique_ptr<StateInstall> install = *store_->BeginInstall(kBufferedGroup);
  LogWrite write;
  write.group = kBufferedGroup;
  write.install = {install->generation(), 9, 1, store_->LoadGroup(kBufferedGroup)->conf_state, 0};
  ASSERT_TRUE(store_->Write({write}).ok());
  EXPECT_EQ(Seen(), "");
}

TEST_F(WriteBackStoreTest, AFailedStoreTakesNoMoreRows) {
  Log(kBufferedGroup, 2);
  disk_.FailAt(0, /*takes_effect=*/false);
  Put(kBufferedGroup, 1, "one");
  EXPECT_FALSE(store_->WriteRows(kBufferedGroup).ok());
  EXPECT_FALSE(store_->CommitState(Batch(), {2, 1, std::nullopt}).ok());
}

using Model = std::map<std::string, std::string>;

// What a scan must visit, and its end.
std::string Expected(const Model& rows, const std::string& from, const std::string& to,
                     size_t rows_max) {
  std::string text;
  size_t count = 0;
  for (auto row = rows.lower_bound(from); row != rows.end(); ++row) {
    if (!to.empty() && row->first >= to) break;
    if (count++ == rows_max) return text + "more";
    text += row->first + "=" + row->second + " ";
  }
  return text + "all";
}

std::string Scanned(const StateReader& reader, const std::string& from, const std::string& to,
                    size_t rows_max) {
  std::string text;
  size_t count = 0;
  const auto end =
      reader.Scan(from, to, rows_max, [&](std::string_view key, std::string_view value) {
        text += holdfast::format("{}={} ", key, value);
        ++count;
        return true;
      });
  EXPECT_TRUE(end.ok()) << end.status();
  EXPECT_EQ(end->rows, count);
  return text + (end->complete ? "all" : "more");
}

// Rows of three ages, the newest in a batch that is not committed, look like one table.
TEST_F(WriteBackStoreTest, RowsOfAllAgesAreOneTable) {
  Random rng(7);
  Model committed;
  LogIndex applied = 0;
  // Keys with the same first byte are grouped in memory; some of these bytes share a slot.
  const auto any_key = [&rng] {
    return holdfast::format("{}{:02}", "0123PQRp"[rng.Below(8)], rng.Below(90));
  };
  for (int round = 0; round < 60; ++round) {
    std::unique_ptr<StateBatch> batch = Batch();
    Model changed = committed;
    for (uint64_t change = rng.Below(80); change > 0; --change) {
      const std::string key = any_key();
      if (rng.OneIn(3)) {
        batch->Delete(key);
        changed.erase(key);
      } else {
        const bool is_new = !changed.contains(key);
        changed[key] = std::to_string(rng.Below(1000));
        is_new ? batch->PutNew(key, changed[key]) : batch->Put(key, changed[key]);
      }
    }
    for (int look = 0; look < 40; ++look) {
      const std::string key = any_key();
      EXPECT_EQ(batch->Get(key)->value_or(""), changed.contains(key) ? changed.at(key) : "");
      EXPECT_EQ(store_->Reader(kBufferedGroup)->Get(key)->value_or(""),
                committed.contains(key) ? committed.at(key) : "");
    }
    for (int scan = 0; scan < 8; ++scan) {
      const std::string from = rng.OneIn(3) ? "" : any_key();
      std::string to = rng.OneIn(3) ? "" : any_key();
      if (!from.empty() && rng.OneIn(4)) to = static_cast<char>(from[0] + 1);
      const size_t rows_max = rng.OneIn(2) ? 1000 : rng.Below(400);
      EXPECT_EQ(Scanned(*batch, from, to, 1), Expected(changed, from, to, 1));
      EXPECT_EQ(Scanned(*batch, from, to, rows_max), Expected(changed, from, to, rows_max));
      EXPECT_EQ(Scanned(*store_->Reader(kBufferedGroup), from, to, rows_max),
                Expected(committed, from, to, rows_max));
    }
    Log(kBufferedGroup, ++applied);
    Commit(std::move(batch), applied);
    committed = changed;
    if (rng.OneIn(6)) {
      ASSERT_TRUE(store_->WriteRows(kBufferedGroup).ok());
    }
  }
}

}  // namespace
}  // namespace holdfast::raft
