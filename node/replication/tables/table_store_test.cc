#include "node/replication/tables/table_store.h"

#include <gtest/gtest.h>

#include <future>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/text.h"
#include "node/replication/control/control_state.h"
#include "node/replication/tables/fake_tables.h"
#include "node/replication/tables/table_load.h"
#include "node/replication/tables/table_rows.h"
#include "node/replication/tables/table_state.h"

namespace holdfast::node {
namespace {

using command::ChangeTables;

class TablesTest : public testing::Test {
 protected:
  absl::Status Write(TableBatch batch) {
    return store_.WriteAndWait(std::move(batch), absl::InfiniteFuture());
  }
  absl::Status Put(std::string_view list, std::string_view key, std::string_view value) {
    TableBatch batch;
    batch.Put("t", list, key, value);
    return Write(std::move(batch));
  }
  // "a=1 b=2", or "none" if there is no such list.
  std::string Show(std::string_view list, const TableScan& scan = {}) {
    const TablePage page = store_.reader().Scan("t", list, scan).value();
    if (!page.list) return "none";
    std::string text;
    for (const TableRow& row : page.rows) {
      text += format("{}{}={}", text.empty() ? "" : " ", row.key, row.value);
    }
    return text;
  }
  uint64_t Count(std::string_view list) {
    return store_.reader().FindList("t", list).value().value_or(TableList()).rows;
  }
  size_t Stored(std::string_view prefix = table_rows::kRowPrefix) {
    size_t rows = 0;
    fake_.rows.Scan(prefix, "", [&rows](std::string_view, std::string_view) { return ++rows > 0; });
    return rows;
  }
  // Ticks until the leader proposes nothing more. Returns the number of its commands.
  int Sweep() {
    for (int commands = 0;; ++commands) {
      const raft::LogIndex before = fake_.Applied(kControlGroup);
      store_.Tick();
      if (fake_.Applied(kControlGroup) == before) return commands;
    }
  }
  static void Fill(TableLoad& load, std::string_view list, size_t rows, std::string_view value) {
    for (size_t i = 0; i < rows; ++i) {
      ASSERT_EQ(load.Put("t", list, format("{:05}", i), value), absl::OkStatus());
    }
  }
  void Load(std::string_view list, size_t rows, std::string_view value) {
    TableLoad load(store_);
    Fill(load, list, rows, value);
    ASSERT_EQ(load.Commit(std::nullopt), absl::OkStatus());
  }
  absl::Status Step(ChangeTables::Step step, uint64_t generation, uint64_t batches = 0,
                    TableBatch batch = {}) {
    ChangeTables change;
    change.set_step(step);
    change.set_generation(generation);
    change.set_batches(batches);
    batch.MoveTo(change);
    return fake_.Apply(change).status;
  }
  uint64_t Begin() {
    EXPECT_EQ(Step(ChangeTables::BEGIN, 0), absl::OkStatus());
    return fake_.Applied(kControlGroup);
  }
  static TableBatch One(std::string_view list, std::string_view key, std::string_view value) {
    TableBatch batch;
    batch.Put("t", list, key, value);
    return batch;
  }

  FakeTables fake_;
  TableStore& store_ = fake_.store;
};

TEST_F(TablesTest, CountsRowsAndKeepsListsApart) {
  TableBatch batch;
  batch.Put("t", "a", "k", "1");
  batch.Put("t", "a", "k", "2");
  batch.Put("t", "ab", "", "3");
  batch.Put("ta", "", "k", "4");
  batch.Delete("t", "c", "k");
  ASSERT_TRUE(Write(batch).ok());
  EXPECT_EQ(Show("a"), "k=2");
  EXPECT_EQ(Count("a"), 1u);
  EXPECT_EQ(Show("ab"), "=3");
  EXPECT_EQ(Show("c"), "none");
  std::string names;
  const auto add = [&names](const TableList& list) {
    names += format("{}/{} ", list.table, list.name);
    return absl::OkStatus();
  };
  ASSERT_TRUE(store_.reader().ForEachList("t", add).ok());
  ASSERT_TRUE(store_.reader().ForEachList("", add).ok());
  EXPECT_EQ(names, "t/a t/ab t/a t/ab ta/ ");

  batch = {};
  batch.Delete("t", "a", "k");
  batch.Delete("t", "a", "absent");
  batch.Drop("t", "ab");
  ASSERT_TRUE(Write(batch).ok());
  EXPECT_EQ(Show("a"), "");
  EXPECT_EQ(Count("a"), 0u);
  EXPECT_EQ(Show("ab"), "none");
  Sweep();
  EXPECT_EQ(Stored(), 1u);
}

TEST_F(TablesTest, ScansByPrefixAndPage) {
  for (const char* key : {"a", "b1", "b2", "b\xff", "b\xff\xff", "c"}) {
    ASSERT_TRUE(Put("", key, "").ok());
  }
  EXPECT_EQ(Show("", {.prefix = "b\xff"}), "b\xff= b\xff\xff=");
  EXPECT_EQ(Show("", {.prefix = "a", .from = "b"}), "");
  const TablePage page = store_.reader().Scan("t", "", {.prefix = "b", .rows_max = 1}).value();
  EXPECT_EQ(page.next, "b2");
  EXPECT_EQ(Show("", {.prefix = "b", .from = "b2", .rows_max = 2}), "b2= b\xff=");
  EXPECT_EQ(store_.reader().Scan("t", "", {.rows_max = 6})->next, std::nullopt);
}

TEST_F(TablesTest, AFailedConditionChangesNothing) {
  ASSERT_TRUE(Put("a", "k", "1").ok());
  const TableLookup first = store_.reader().Find("t", "a", "k").value();
  TableBatch batch = One("0", "other", "x");
  batch.Put("t", "a", "k", "1");
  batch.Expect("t", "a", "k", first.row->version);
  batch.Expect("t", "a", "absent", 0);
  ASSERT_TRUE(Write(batch).ok());
  // The value is the same as before, but the version is not.
  const auto before = fake_.rows.rows();
  EXPECT_TRUE(absl::IsAborted(Write(batch)));
  for (const uint64_t version : {uint64_t{0}, first.list->version}) {
    batch = One("a", "k", "2");
    batch.ExpectList("t", "a", version);
    EXPECT_TRUE(absl::IsAborted(Write(batch)));
  }
  EXPECT_EQ(fake_.rows.rows(), before);
}

TEST_F(TablesTest, RefusesWhatBreaksALimit) {
  EXPECT_TRUE(absl::IsInvalidArgument(Put(std::string("a\0b", 3), "k", "")));
  EXPECT_TRUE(absl::IsInvalidArgument(Put("", std::string(kTableKeyBytesMax + 1, 'k'), "")));
  EXPECT_TRUE(absl::IsInvalidArgument(Put("", "k", std::string(kTableValueBytesMax + 1, 'v'))));
  TableBatch batch;
  for (size_t i = 0; i <= kTableBatchRowsMax; ++i) batch.Delete("t", "", "k");
  EXPECT_TRUE(absl::IsInvalidArgument(Write(batch)));
  EXPECT_TRUE(fake_.rows.rows().empty());
}

TEST_F(TablesTest, ALoadIsInvisibleUntilItsCommit) {
  Load("a", 1, "old");
  Load("b", 1, "old");
  Load("c", 1, "old");
  TableLoad load(store_);
  Fill(load, "a", 2 * kTableBatchRows + 1, "new");
  ASSERT_TRUE(load.AddList("t", "a").ok());
  ASSERT_TRUE(load.AddList("t", "b").ok());
  Sweep();
  EXPECT_GT(Stored(), kTableBatchRows);
  EXPECT_EQ(Show("a"), "00000=old");
  ASSERT_TRUE(load.Commit(TableAudit{"anna", "recipients load", "", "2 lists"}).ok());
  EXPECT_EQ(Count("a"), 2 * kTableBatchRows + 1);
  EXPECT_EQ(Show("a", {.rows_max = 1}), "00000=new");
  EXPECT_EQ(Show("b"), "");
  EXPECT_EQ(Show("c"), "00000=old");
  ASSERT_EQ(fake_.audit.size(), 1u);
  EXPECT_EQ(fake_.audit[0].verb(), "recipients load");
  Sweep();
  EXPECT_EQ(Stored(), 2 * kTableBatchRows + 2);
}

TEST_F(TablesTest, ConcurrentLoadsDoNotMix) {
  TableLoad first(store_);
  TableLoad second(store_);
  Fill(first, "a", kTableBatchRows, "first");
  Fill(second, "a", kTableBatchRows + 5, "second");
  ASSERT_TRUE(second.Commit(std::nullopt).ok());
  EXPECT_EQ(Count("a"), kTableBatchRows + 5);
  ASSERT_TRUE(first.Commit(std::nullopt).ok());
  EXPECT_EQ(Count("a"), kTableBatchRows);
  EXPECT_EQ(Show("a").find("second"), std::string::npos);
}

TEST_F(TablesTest, RetriesOfUnknownOutcomesAreAppliedOnce) {
  bool lost = false;
  fake_.loses_answer = [&lost] { return lost = !lost; };
  TableBatch batch = One("a", "k", "1");
  batch.Expect("t", "a", "k", 0);
  batch.SetAudit({"anna", "hosted add", "", ""});
  EXPECT_EQ(Write(batch), absl::OkStatus());
  TableLoad load(store_);
  Fill(load, "b", 3, "");
  EXPECT_EQ(load.Commit(TableAudit{"anna", "recipients load", "", ""}), absl::OkStatus());
  EXPECT_EQ(Count("b"), 3u);
  EXPECT_EQ(fake_.audit.size(), 2u);
}

TEST_F(TablesTest, DelayedCommandsOfALoadChangeNothing) {
  const uint64_t load = Begin();
  ASSERT_TRUE(Step(ChangeTables::STAGE, load, 1, One("a", "k", "1")).ok());
  EXPECT_TRUE(absl::IsAborted(Step(ChangeTables::STAGE, load, 3, One("a", "k", "3"))));
  EXPECT_TRUE(absl::IsAborted(Step(ChangeTables::COMMIT, load, 2)));
  EXPECT_TRUE(absl::IsAborted(Step(ChangeTables::SWITCH, load)));
  ASSERT_TRUE(Step(ChangeTables::STAGE, load, 2, One("a", "k", "2")).ok());
  EXPECT_TRUE(Step(ChangeTables::STAGE, load, 1, One("a", "k", "1")).ok());
  ASSERT_TRUE(Step(ChangeTables::COMMIT, load, 2).ok());
  EXPECT_TRUE(absl::IsAborted(Step(ChangeTables::STAGE, load, 1, One("a", "k", "1"))));
  EXPECT_TRUE(Step(ChangeTables::ABANDON, load).ok());
  Sweep();
  EXPECT_EQ(Show("a"), "k=2");
}

TEST_F(TablesTest, TheLeaderCompletesACommittedLoad) {
  constexpr size_t kLists = 2 * kTableSwitchListsMax + 1;
  const uint64_t load = Begin();
  TableBatch batch;
  for (size_t i = 0; i < kLists; ++i) batch.Put("t", format("{}", i), "k", "");
  ASSERT_TRUE(Step(ChangeTables::STAGE, load, 1, batch).ok());
  ASSERT_TRUE(Step(ChangeTables::COMMIT, load, 1).ok());
  EXPECT_EQ(Stored(table_rows::kHeadPrefix), kTableSwitchListsMax);
  EXPECT_TRUE(Step(ChangeTables::ABANDON, load).ok());
  fake_.statuses[kControlGroup].leading = false;
  EXPECT_EQ(Sweep(), 0);
  fake_.statuses[kControlGroup].leading = true;
  EXPECT_EQ(Sweep(), 2);
  size_t lists = 0;
  const auto count = [&lists](const TableList&) { return ++lists, absl::OkStatus(); };
  ASSERT_TRUE(store_.reader().ForEachList("t", count).ok());
  EXPECT_EQ(lists, kLists);
  EXPECT_EQ(Stored(table_rows::kLoadPrefix) + Stored(table_rows::kStagedPrefix), 0u);
}

TEST_F(TablesTest, CommitReturnsWhenAllListsAreSwitched) {
  TableLoad load(store_);
  for (size_t i = 0; i <= 2 * kTableSwitchListsMax; ++i) Fill(load, format("{}", i), 1, "");
  ASSERT_TRUE(load.Commit(std::nullopt).ok());
  EXPECT_EQ(Stored(table_rows::kHeadPrefix), 2 * kTableSwitchListsMax + 1);
}

TEST_F(TablesTest, UnusedRowsAreRemovedInBoundedSteps) {
  Load("a", 2 * kTableSweepRowsMax + 1, "old");
  Load("a", 1, "new");
  const size_t before = Stored();
  store_.Tick();
  EXPECT_EQ(Stored(), before - kTableSweepRowsMax);
  {
    TableLoad destroyed(store_);
    Fill(destroyed, "a", kTableBatchRows, "never");
  }
  Sweep();
  EXPECT_EQ(Stored(), 1u);
  EXPECT_EQ(Show("a"), "00000=new");
}

TEST_F(TablesTest, TheLeaderAbandonsOnlyAnIdleLoad) {
  TableLoad load(store_);
  for (int batch = 0; batch < 2; ++batch) {
    Fill(load, format("{}", batch), kTableBatchRows, "");
    fake_.clock.Advance(absl::Minutes(9));
    EXPECT_EQ(Sweep(), 0);
  }
  fake_.clock.Advance(absl::Minutes(1));
  Sweep();
  EXPECT_EQ(Stored(), 0u);
  EXPECT_TRUE(absl::IsAborted(load.Commit(std::nullopt)));
  EXPECT_EQ(Show("0"), "none");
}

TEST_F(TablesTest, OpenLoadsAreBounded) {
  for (size_t i = 0; i < kTableLoadsMax; ++i) Begin();
  EXPECT_TRUE(absl::IsResourceExhausted(TableLoad(store_).Commit(std::nullopt)));
}

TEST_F(TablesTest, AReadThatRacesWithAReplacementFindsTheRow) {
  // Between the reads of the head and of the row, the list is replaced and its old rows removed.
  int reads = 0;
  fake_.before_read = [&] {
    if (++reads != 2) return;
    Load("a", 1, "new");
    Sweep();
  };
  Load("a", 1, "old");
  EXPECT_EQ(store_.reader().Find("t", "a", "00000")->row.value_or(TableRow()).value, "new");
  reads = 0;
  EXPECT_EQ(Show("a"), "00000=new");
}

TEST_F(TablesTest, ReadingAWholeListFailsIfItIsReplacedMeanwhile) {
  Load("a", kTablePageRowsMax + 1, "");
  const absl::Status read = store_.reader().ForEachRow("t", "a", [this](const TableRow& row) {
    if (row.key == "00000") Load("a", 1, "");
    return absl::OkStatus();
  });
  EXPECT_TRUE(absl::IsAborted(read)) << read;
}

TEST_F(TablesTest, AWatcherHearsOnlyWhatChanged) {
  ASSERT_TRUE(Put("a", "k", "1").ok());
  std::vector<std::string> heard;
  TableWatch watch = store_.Watch("t", [&heard](const TableUpdate& update) {
    std::string& text = heard.emplace_back(update.reset ? "reset " : "");
    for (const std::string& list : update.cleared_lists) text += format("clear {} ", list);
    for (const auto& row : update.rows) {
      text += format("{}/{}={} ", row.list, row.key, row.value.value_or("deleted"));
    }
  });
  ASSERT_TRUE(Put("a", "l", "2").ok());
  TableBatch batch;
  batch.Put("other", "a", "k", "");
  ASSERT_TRUE(Write(batch).ok());
  batch.Delete("t", "a", "k");
  ASSERT_TRUE(Write(batch).ok());
  Load("a", 1, "3");
  store_.OnAllRows(fake_.Applied(kControlGroup), fake_.rows);
  watch.reset();
  ASSERT_TRUE(Put("a", "m", "4").ok());
  EXPECT_EQ(heard, (std::vector<std::string>{"reset a/k=1 ", "a/l=2 ", "a/k=deleted ",
                                             "clear a a/00000=3 ", "reset a/00000=3 "}));
}

TEST_F(TablesTest, ACurrentReadWaitsForARequestThatWasMadeAfterIt) {
  fake_.polls = false;
  ASSERT_TRUE(Put("a", "k", "1").ok());
  fake_.holds_reads = true;
  std::vector<absl::Status> answers;
  for (int i = 0; i < 3; ++i) {
    store_.ReadCurrent([&answers](const absl::Status& status) { answers.push_back(status); });
  }
  ASSERT_EQ(fake_.reads.size(), 1u);
  fake_.AnswerRead(raft::ReadPoint{1, {}});
  EXPECT_EQ(answers.size(), 1u);
  ASSERT_EQ(fake_.reads.size(), 1u) << "the other two share a request";
  fake_.AnswerRead(raft::ReadPoint{2, {}});
  EXPECT_EQ(answers.size(), 1u) << "entry 2 is not applied yet";
  ASSERT_TRUE(Put("a", "k", "2").ok());
  EXPECT_EQ(answers, std::vector<absl::Status>(3));
}

TEST_F(TablesTest, ANodeWithoutALeaderKnowsThatItMayBeBehind) {
  ASSERT_TRUE(Put("a", "k", "1").ok());
  EXPECT_EQ(store_.CheckCurrent(), absl::OkStatus());
  fake_.refusal = absl::UnavailableError("no quorum");
  std::optional<absl::Status> answer;
  store_.ReadCurrent([&answer](const absl::Status& status) { answer = status; });
  fake_.clock.Advance(absl::Seconds(4));
  store_.Tick();
  const absl::Status behind =
      absl::UnavailableError("this node may be behind the control group: no quorum");
  EXPECT_EQ(answer, behind);
  EXPECT_EQ(store_.CheckCurrent(), behind);
  fake_.refusal = absl::OkStatus();
  store_.Tick();
  EXPECT_EQ(store_.CheckCurrent(), absl::OkStatus());
}

TEST_F(TablesTest, AClusterWithoutTablesDoesNotPoll) {
  fake_.holds_reads = true;
  store_.OnAllRows(0, fake_.rows);
  store_.Tick();
  EXPECT_TRUE(fake_.reads.empty());
  EXPECT_EQ(store_.CheckCurrent(), absl::OkStatus());
  fake_.statuses[kControlGroup].leader = NodeId{};
  EXPECT_TRUE(absl::IsUnavailable(store_.CheckCurrent()));
}

TEST_F(TablesTest, ReadsAreBoundedAndAllAnsweredByTheStop) {
  TableStore store({fake_, fake_.peers, fake_.clock, NodeId{1}}, {.reads_max = 1});
  std::promise<void> running;
  std::promise<void> release;
  store.Read([&](const absl::Status&) {
    running.set_value();
    release.get_future().wait();
  });
  running.get_future().wait();
  std::vector<absl::Status> answers(4, absl::UnknownError(""));
  const auto answer = [&answers](size_t job) {
    return [&answers, job](const absl::Status& status) { answers[job] = status; };
  };
  store.Read(answer(0));
  store.Read(answer(1));
  fake_.holds_reads = true;
  store.ReadCurrent(answer(2));
  release.set_value();
  store.Stop();
  store.Read(answer(3));
  EXPECT_EQ(answers[0], absl::OkStatus());
  EXPECT_TRUE(absl::IsResourceExhausted(answers[1]));
  EXPECT_TRUE(absl::IsUnavailable(answers[2]));
  EXPECT_TRUE(absl::IsUnavailable(answers[3]));
}

TEST(TableCommandTest, AnUnknownStepIsNotKnown) {
  command::Command command;
  command.set_format(1);
  command.mutable_change_tables()->set_step(ChangeTables::SWEEP);
  EXPECT_TRUE(ControlState::Knows(command));
  command.mutable_change_tables()->set_step(static_cast<ChangeTables::Step>(7));
  EXPECT_FALSE(ControlState::Knows(command));
}

TEST_F(TablesTest, ALookupInAKnownListReadsOnlyItsRow) {
  ASSERT_TRUE(Put("l", "a", "1").ok());
  const auto look_up = [this] {
    EXPECT_TRUE(store_.reader().Find("t", "l", "a").value().row);
    EXPECT_FALSE(store_.reader().Find("t", "missing", "a").value().list);
  };
  look_up();
  ASSERT_TRUE(Put("other", "a", "1").ok());
  int reads = 0;
  fake_.before_read = [&reads] { ++reads; };
  look_up();
  EXPECT_EQ(reads, 1);
}

TEST_F(TablesTest, ALookupSeesANewListAsSoonAsItIsStored) {
  const auto is_found = [this] {
    return store_.reader().Find("t", "l", "a").value().row.has_value();
  };
  EXPECT_FALSE(is_found());
  TableBatch batch;
  batch.Put("t", "l", "a", "1");
  ChangeTables change;
  batch.MoveTo(change);
  ASSERT_TRUE(store_.Apply(change, 1, fake_.rows).ok());
  EXPECT_TRUE(is_found());
  store_.OnCommitted(raft::LogIndex{1}, fake_.rows);
  EXPECT_TRUE(is_found());
  fake_.rows.Delete(table_rows::HeadKey(table_rows::ListId("t", "l")));
  store_.OnAllRows(raft::LogIndex{2}, fake_.rows);
  EXPECT_FALSE(is_found()) << "a snapshot has dropped the list";
}

}  // namespace
}  // namespace holdfast::node
