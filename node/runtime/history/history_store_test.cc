#include "node/runtime/history/history_store.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "queue/state/queue_types.h"

namespace holdfast::node {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

constexpr GroupId kGroup{3};

std::string IdOf(uint64_t number) {
  return queue::QueueId::FromParts(1'734'000'000'000 + number, 1, 1).ToString();
}

history::LoggedEvent EventOf(uint64_t index, uint64_t number, const std::string& type) {
  history::LoggedEvent logged;
  logged.set_index(index);
  logged.set_previous(index - 1);
  logged.mutable_event()->set_type(type);
  logged.mutable_event()->set_queue_id(IdOf(number));
  logged.mutable_event()->add_recipients("b@one.test");
  return logged;
}

class HistoryStoreTest : public testing::Test {
 protected:
  HistoryStoreTest() {
    options_.directory = testing::TempDir() + "/store";
    std::filesystem::remove_all(options_.directory);
    Open();
  }

  void Open() {
    store_ = nullptr;
    absl::StatusOr<std::unique_ptr<HistoryStore>> opened = HistoryStore::Open(options_);
    ASSERT_TRUE(opened.ok()) << opened.status();
    store_ = *std::move(opened);
  }
  // Events first..last of the log: message n is accepted by entry 2n, and delivered by the next.
  void Write(uint64_t first, uint64_t last) {
    GroupEvents part{kGroup, {}};
    for (uint64_t index = first; index <= last; ++index) {
      part.events.push_back(EventOf(index, index / 2, index % 2 == 0 ? "accepted" : "delivered"));
    }
    HistoryStore::Covers covers = store_->covers();
    covers[kGroup].set_reached(std::max(last, covers[kGroup].reached()));
    ASSERT_TRUE(store_->Write({part}, covers).ok());
  }
  void WriteSegment(uint64_t first, uint64_t last) {
    Write(first, last);
    ASSERT_TRUE(store_->Flush().ok());
  }

  // Returns the messages' numbers.
  std::vector<uint64_t> Find(uint64_t below = 0, size_t max = 100) {
    std::vector<uint64_t> found;
    const auto visit = [&](const std::string& id) {
      found.push_back(absl::ToUnixMillis(queue::QueueId::Parse(id)->time()) - 1'734'000'000'000);
      return found.size() < max;
    };
    const Term term = *ReadTerm(TermKind::kTo, "b@one.test");
    const absl::Status status =
        store_->Find(term, below == 0 ? "" : IdOf(below), absl::InfinitePast(), visit);
    EXPECT_TRUE(status.ok()) << status;
    return found;
  }
  std::vector<std::string> Read(uint64_t number) {
    std::vector<std::string> ids;
    const auto message = store_->ReadMessage(IdOf(number), 100);
    EXPECT_TRUE(message.ok()) << message.status();
    for (const admin::MailEvent& event : message->events) ids.push_back(event.id());
    return ids;
  }
  std::vector<uint64_t> ReadLog(uint64_t first) {
    std::vector<uint64_t> indexes;
    const absl::Status status =
        store_->ReadLog(kGroup, first, absl::InfinitePast(), [&](history::LoggedEvent logged) {
          indexes.push_back(logged.index());
          return true;
        });
    EXPECT_TRUE(status.ok()) << status;
    return indexes;
  }
  std::string Journal(uint64_t number) const {
    return options_.directory + "/00000" + std::to_string(number) + ".journal";
  }

  HistoryStoreOptions options_;
  std::unique_ptr<HistoryStore> store_;
};

TEST_F(HistoryStoreTest, FindsTheNewestFirstInWhateverSegment) {
  WriteSegment(2, 5);
  WriteSegment(8, 9);
  WriteSegment(6, 7);  // It filled a gap.
  Write(10, 13);
  EXPECT_THAT(Find(), ElementsAre(6, 5, 4, 3, 2, 1));
  EXPECT_THAT(Find(0, 2), ElementsAre(6, 5));
  EXPECT_THAT(Find(5), ElementsAre(4, 3, 2, 1));
  EXPECT_THAT(Find(4, 2), ElementsAre(3, 2));
  Open();
  EXPECT_THAT(Find(), ElementsAre(6, 5, 4, 3, 2, 1));
}

TEST_F(HistoryStoreTest, ReadsInTheOrderOfTheLog) {
  WriteSegment(2, 2);
  WriteSegment(5, 6);
  Write(3, 4);
  EXPECT_THAT(Read(1), ElementsAre("3-2-0", "3-3-0"));
  EXPECT_THAT(Read(2), ElementsAre("3-4-0", "3-5-0"));
  EXPECT_THAT(ReadLog(1), ElementsAre(2, 3, 4, 5, 6));
  EXPECT_THAT(ReadLog(4), ElementsAre(4, 5, 6));
  ASSERT_TRUE(store_->Flush().ok());
  EXPECT_THAT(ReadLog(4), ElementsAre(4, 5, 6));
  EXPECT_THAT(Read(2), ElementsAre("3-4-0", "3-5-0"));
}

TEST_F(HistoryStoreTest, ATornEndIsCutOff) {
  Write(2, 3);
  Write(4, 5);
  const uint64_t whole = std::filesystem::file_size(Journal(1));
  Write(6, 7);
  store_ = nullptr;
  std::filesystem::resize_file(Journal(1), whole + 20);
  Open();
  EXPECT_EQ(store_->covers().at(kGroup).reached(), 5u);
  EXPECT_THAT(Find(), ElementsAre(2, 1));
  Write(6, 7);
  Open();
  EXPECT_THAT(Find(), ElementsAre(3, 2, 1));
}

// The file system had written a later frame, but not this one.
TEST_F(HistoryStoreTest, NothingIsReadBehindADamagedFrame) {
  Write(2, 3);
  const uint64_t begin = std::filesystem::file_size(Journal(1));
  Write(4, 5);
  Write(6, 7);
  store_ = nullptr;
  std::fstream(Journal(1), std::ios::in | std::ios::out | std::ios::binary)
      .seekp(static_cast<std::streamoff>(begin) + 40)
      .put('\x7f');
  Open();
  EXPECT_EQ(store_->covers().at(kGroup).reached(), 3u);
  EXPECT_THAT(Find(), ElementsAre(1));
}

TEST_F(HistoryStoreTest, AJournalThatWasSealedIsNotReadAgain) {
  Write(2, 3);
  const std::string copy = options_.directory + "/copy";
  std::filesystem::copy_file(Journal(1), copy);
  ASSERT_TRUE(store_->Flush().ok());
  EXPECT_FALSE(std::filesystem::exists(Journal(1)));
  store_ = nullptr;
  std::filesystem::rename(copy, Journal(1));
  Open();
  EXPECT_FALSE(std::filesystem::exists(Journal(1)));
  EXPECT_THAT(Find(), ElementsAre(1));
}

TEST_F(HistoryStoreTest, AWrongClockPrunesNothing) {
  WriteSegment(2, 3);
  const absl::Duration too_long = absl::Hours(24 * 400);
  ManualClock system(absl::Now() + too_long);
  GuardedClock clock(system);
  options_.clock = &clock;
  Open();
  ASSERT_TRUE(store_->Tidy().ok());
  EXPECT_THAT(Find(), ElementsAre(1)) << "it was started with the wrong time";
  system.JumpWall(-too_long);
  clock.Confirm();
  system.JumpWall(too_long);
  ASSERT_TRUE(store_->Tidy().ok());
  EXPECT_THAT(Find(), ElementsAre(1)) << "it has jumped";
  system.JumpWall(-too_long);
  system.Advance(too_long);
  ASSERT_TRUE(store_->Tidy().ok());
  EXPECT_THAT(Find(), IsEmpty()) << "that time has passed";
  store_ = nullptr;
}

TEST_F(HistoryStoreTest, TheOldestSegmentsMakeRoom) {
  WriteSegment(2, 3);
  WriteSegment(4, 5);
  Write(6, 7);
  const uint64_t all = store_->bytes();
  ASSERT_TRUE(store_->Tidy().ok());
  EXPECT_EQ(store_->KeptSince(), absl::InfinitePast());
  store_->Limit(all - 1);
  ASSERT_TRUE(store_->Tidy().ok());
  EXPECT_LT(store_->bytes(), all);
  EXPECT_THAT(Find(), ElementsAre(3, 2));
  const absl::Time kept = store_->KeptSince();
  EXPECT_GT(kept, absl::InfinitePast());
  EXPECT_THAT(Read(1), IsEmpty());
  Open();
  EXPECT_THAT(Find(), ElementsAre(3, 2));
  EXPECT_LE(absl::AbsDuration(store_->KeptSince() - kept), absl::Microseconds(1));
  options_.keep_for = absl::ZeroDuration();
  Open();
  ASSERT_TRUE(store_->Tidy().ok());
  EXPECT_THAT(Find(), ElementsAre(3));
}

TEST_F(HistoryStoreTest, RefusesAnotherFormat) {
  std::ofstream(options_.directory + "/CURRENT") << "MANIFEST-000005\n";
  store_ = nullptr;
  EXPECT_EQ(HistoryStore::Open(options_).status().code(), absl::StatusCode::kDataLoss);
}

}  // namespace
}  // namespace holdfast::node
