#include "node/admin/overview/traffic_stats.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <string>

#include "base/clock.h"

namespace holdfast::node {
namespace {

using Day = MailFigures::Day;
constexpr GroupId kGroup{3};

class TrafficStatsTest : public ::testing::Test {
 protected:
  TrafficStatsTest() { std::filesystem::remove(path_); }

  // One message in each entry.
  AppliedBatch Batch(raft::LogIndex first, raft::LogIndex last) const {
    AppliedBatch batch;
    for (raft::LogIndex index = first; index <= last; ++index) {
      queue::MessageAccepted accepted;
      accepted.message.accepted = clock_.Now();
      batch.events.emplace_back(accepted);
      batch.entries.push_back({index, nullptr, batch.events.size()});
    }
    batch.last = last;
    return batch;
  }
  static Day::Slot Step(const TrafficStats& book, absl::Time at) {
    return book.Ask([at](const MailFigures& one) { return one.day().At(Day::NumberOf(at)); });
  }

  const std::string path_ = ::testing::TempDir() + "/figures";
  ManualClock clock_{absl::FromUnixSeconds(1'800'000'000)};
};

TEST_F(TrafficStatsTest, TheDayGoesOnAfterARestart) {
  const absl::Time then = clock_.Now();
  {
    TrafficStats book(path_, {{kGroup, 0}}, clock_);
    book.Look(kGroup, Batch(1, 5));
    book.Save();
  }
  clock_.Advance(absl::Hours(1));
  // After a crash, entries 4 and 5 are applied again, followed by those committed meanwhile.
  TrafficStats book(path_, {{kGroup, 3}}, clock_);
  book.Look(kGroup, Batch(4, 7));
  EXPECT_EQ(Step(book, then).counts.accepted, 5U);
  EXPECT_EQ(Step(book, clock_.Now()).counts.accepted, 2U);
  EXPECT_FALSE(Step(book, then + absl::Minutes(30)).missing);
}

TEST_F(TrafficStatsTest, WhatNobodySawIsMissing) {
  absl::Time then;
  {
    TrafficStats book(path_, {{kGroup, 0}}, clock_);
    clock_.Advance(absl::Hours(1));
    then = clock_.Now();
    book.Look(kGroup, Batch(1, 5));
    book.Save();
    EXPECT_FALSE(Step(book, then).missing);
    book.Look(kGroup, Batch(6, 9));  // The node crashes after this.
  }
  clock_.Advance(absl::Minutes(20));
  TrafficStats book(path_, {{kGroup, 9}}, clock_);
  book.Recall(nullptr);
  EXPECT_EQ(Step(book, then).counts.accepted, 5U);
  EXPECT_TRUE(Step(book, then).missing);
  clock_.Advance(absl::Minutes(30));
  EXPECT_FALSE(Step(book, clock_.Now()).missing);
  book.Miss(kGroup, 20);
  EXPECT_TRUE(Step(book, clock_.Now()).missing);
}

TEST_F(TrafficStatsTest, ADamagedFileCostsTheDay) {
  {
    TrafficStats book(path_, {{kGroup, 0}}, clock_);
    book.Save();
  }
  std::filesystem::resize_file(path_, 7);
  const TrafficStats book(path_, {{kGroup, 0}}, clock_);
  EXPECT_TRUE(Step(book, clock_.Now() - absl::Hours(1)).missing);
}

}  // namespace
}  // namespace holdfast::node
