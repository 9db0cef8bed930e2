// Tests the disk space of the RocksDB store: how much a backlog needs, and that it is reclaimed
// after delivery. Sizes are those of production divided by 64. As in a node, space maintenance runs
// once per second of the store's clock.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <filesystem>

#include "base/random.h"
#include "tests/raft/storage/rocksdb_world.h"
#include "tests/raft/storage/store_contract.h"

namespace holdfast::raft {
namespace {

constexpr GroupId kSpaceGroup{1};
constexpr uint64_t kMiB = uint64_t{1} << 20;

uint64_t BytesOf(const std::string& folder) {
  uint64_t bytes = 0;
  std::error_code gone;  // Files are created and removed meanwhile.
  for (const auto& file : std::filesystem::directory_iterator(folder, gone)) {
    const std::string name = file.path().filename();
    if (name.starts_with("LOG")) continue;  // RocksDB's info log.
    const uintmax_t size = file.file_size(gone);
    if (!gone) bytes += size;
  }
  return bytes;
}

class SpaceTest : public testing::Test {
 protected:
  SpaceTest() {
    GroupSeed seed;
    seed.group = kSpaceGroup;
    seed.conf_state.voters = {NodeId(1)};
    // Usage peaks at a sync, when a new file is complete and the files it replaces still exist.
    world_.files().SetOnSync([this] {
      const uint64_t bytes = BytesOf(world_.folder());
      uint64_t peak = peak_;
      while (bytes > peak && !peak_.compare_exchange_weak(peak, bytes)) {
      }
    });
    store_ = *world_.Create({"00112233445566778899aabbccddeeff", NodeId(1)}, {seed});
  }
  ~SpaceTest() override { EXPECT_TRUE(world_.fatal_errors().empty()); }

  // Stores a new message with its row.
  LogIndex Accept(uint64_t bytes) {
    LogWrite write;
    write.group = kSpaceGroup;
    write.hard_state = HardState{1, NodeId(1), last_};
    Entry entry;
    entry.index = ++last_;
    entry.term = 1;
    entry.command = std::string(300, 'c');
    entry.bodies = {MakePayload(std::string(bytes, static_cast<char>('a' + last_ % 26)))};
    write.entries.push_back(std::move(entry));
    EXPECT_TRUE(store_->Write({write}).ok());
    ApplyRow(last_, /*arrives=*/true);
    return last_;
  }
  // Removes a delivered message.
  void Deliver(LogIndex index) { ApplyRow(index, /*arrives=*/false); }

  void ApplyRow(LogIndex index, bool arrives) {
    std::unique_ptr<StateBatch> batch = store_->NewStateBatch(kSpaceGroup);
    const std::string key = holdfast::format("{:020}", index);
    if (arrives) {
      batch->Put(key, std::string(300, 'r'));
    } else {
      batch->Delete(key);
      batch->DeleteBody(BodyKey{kSpaceGroup, index, 1, 0});
    }
    EXPECT_TRUE(store_->CommitState(std::move(batch), AppliedMark{last_, 1, std::nullopt}).ok());
  }

  void Tend(int seconds, bool is_short = false) {
    for (int i = 0; i < seconds; ++i) {
      world_.clock().Advance(absl::Seconds(1));
      EXPECT_TRUE(store_->TendSpace(is_short).ok());
    }
  }

  uint64_t Used() const { return BytesOf(world_.folder()); }
  // Obsolete files are removed in the background; closing waits for that.
  uint64_t UsedOnceClosed() {
    store_.reset();
    return Used();
  }
  uint64_t TakePeak() { return peak_.exchange(0); }
  bool Whole(LogIndex index) const { return store_->ReadBody({kSpaceGroup, index, 1, 0}).ok(); }

  std::atomic<uint64_t> peak_{0};
  RocksDbWorld world_;
  std::unique_ptr<Store> store_;
  Random random_{1};
  LogIndex last_ = 0;
};

TEST_F(SpaceTest, ItComesBackWithinAMinuteAfterMailHasLeft) {
  std::deque<LogIndex> queue;
  for (int i = 0; i < 1200; ++i) queue.push_back(Accept(50'000));
  EXPECT_GT(Used(), 55 * kMiB);
  for (const LogIndex index : queue) Deliver(index);
  Tend(60);
  EXPECT_LT(UsedOnceClosed(), 3 * kMiB);
}

TEST_F(SpaceTest, ItComesBackAtOnceWhenItIsShort) {
  std::deque<LogIndex> queue;
  for (int i = 0; i < 1200; ++i) queue.push_back(Accept(50'000));
  for (const LogIndex index : queue) Deliver(index);
  Tend(1, /*is_short=*/true);
  EXPECT_LT(UsedOnceClosed(), 3 * kMiB);
}

TEST_F(SpaceTest, ItComesBackAfterARestartToo) {
  std::deque<LogIndex> queue;
  for (int i = 0; i < 1200; ++i) queue.push_back(Accept(50'000));
  for (const LogIndex index : queue) Deliver(index);
  store_.reset();
  store_ = *world_.Open();
  Tend(60);
  EXPECT_LT(UsedOnceClosed(), 3 * kMiB);
}

TEST_F(SpaceTest, ABacklogNeedsLittleMoreThanItsBytes) {
  std::deque<LogIndex> queue;
  uint64_t live = 0;
  double worst = 0;
  for (int i = 0; i < 4000; ++i) {
    queue.push_back(Accept(40'000));
    live += 40'000;
    if (i % 20 == 0) Tend(1);
    const uint64_t peak = TakePeak();
    if (live > 40 * kMiB) worst = std::max(worst, static_cast<double>(peak) / live);
  }
  std::printf("growing: %.2f\n", worst);
  EXPECT_LE(worst, 1.3);

  // A scattered half of the backlog is delivered while new mail arrives.
  worst = 0;
  const uint64_t most = live;
  for (int i = 0; i < 2000; ++i) {
    const size_t at = random_.Between(0, queue.size() - 1);
    Deliver(queue[at]);
    queue.erase(queue.begin() + static_cast<std::ptrdiff_t>(at));
    live -= 40'000;
    if (i % 10 == 0) Tend(1);
    worst = std::max(worst, static_cast<double>(TakePeak()) / most);
  }
  std::printf("shrinking: %.2f of the most\n", worst);
  EXPECT_LE(worst, 1.3);
  Tend(60);
  const double rest = static_cast<double>(UsedOnceClosed()) / live;
  std::printf("then: %.2f\n", rest);
  EXPECT_LE(rest, 1.3);
  store_ = *world_.Open();
  for (const LogIndex index : queue) ASSERT_TRUE(Whole(index)) << index;
}

}  // namespace
}  // namespace holdfast::raft
