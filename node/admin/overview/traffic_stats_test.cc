#include "node/admin/overview/traffic_stats.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <string>

#include "base/clock.h"
#include "node/admin/overview/figure_copier.h"
#include "node/admin/overview/series_query.h"
#include "node/config/small_file.h"
#include "node/replication/peers/fake_peers.h"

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
  admin::SeriesPoint Total(const TrafficStats& stats) const {
    admin::SeriesResponse response;
    stats.Ask([&](const MailFigures& one) {
      EXPECT_TRUE(QuerySeries(one.series(), {}, clock_.Now(), &response).ok());
    });
    return response.total();
  }
  static figures::SavedFigures CopyOf(const TrafficStats& stats) {
    figures::SavedFigures copy;
    EXPECT_TRUE(copy.ParseFromString(stats.CopyForPeer().value()));
    return copy;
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
  EXPECT_EQ(Total(book).counts().accepted(), 7U);
  EXPECT_FALSE(Total(book).incomplete());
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
  TrafficStats(path_, {{kGroup, 9}}, clock_).Save();  // A start that fails.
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

TEST_F(TrafficStatsTest, TheFileOfAnOlderReleaseIsReadAndLeftForARollback) {
  figures::SavedFigures older;
  older.set_saved_us(absl::ToUnixMicros(clock_.Now()));
  older.add_steps()->set_number(Day::NumberOf(clock_.Now() - absl::Hours(2)));
  older.mutable_steps(0)->set_accepted(9);
  ASSERT_TRUE(WriteDurably(path_ + ".older", older.SerializeAsString()).ok());
  for (raft::LogIndex start = 1; start <= 2; ++start) {
    TrafficStats stats(path_, {{kGroup, start - 1}}, clock_, path_ + ".older");
    stats.Look(kGroup, Batch(start, start));
    EXPECT_EQ(Total(stats).counts().accepted(), 9 + start);
    stats.Save();
  }
  EXPECT_EQ(ReadSmallFile(path_ + ".older").value(), older.SerializeAsString());
}

TEST_F(TrafficStatsTest, ACopyIsMergedExactlyWhileMailFlows) {
  using Merge = TrafficStats::Merge;
  TrafficStats peer(path_, {{kGroup, 0}}, clock_);
  EXPECT_FALSE(peer.CopyForPeer().ok());
  peer.Recall(nullptr);
  peer.Look(kGroup, Batch(1, 5));
  clock_.Advance(absl::Hours(2));
  TrafficStats fresh(path_, {{kGroup, 0}}, clock_);
  fresh.Miss(kGroup, 8);
  fresh.BeginMerge();
  EXPECT_EQ(fresh.TryMerge(CopyOf(peer)), Merge::kFailed);
  peer.Look(kGroup, Batch(6, 10));
  EXPECT_EQ(fresh.TryMerge(CopyOf(peer)), Merge::kNotYet);
  fresh.Look(kGroup, Batch(9, 13));
  EXPECT_TRUE(Total(fresh).incomplete());
  // An incomplete copy spoils nothing.
  fresh.Recall(nullptr);
  const figures::SavedFigures incomplete = CopyOf(fresh);
  EXPECT_EQ(fresh.TryMerge(CopyOf(peer)), Merge::kDone);
  EXPECT_EQ(fresh.TryMerge(incomplete), Merge::kDone);
  EXPECT_EQ(Total(fresh).counts().accepted(), 13U);
  EXPECT_FALSE(Total(fresh).incomplete());
  EXPECT_EQ(Step(fresh, clock_.Now()).counts.accepted, 8U);
  fresh.Miss(kGroup, 20);
  EXPECT_EQ(fresh.TryMerge(CopyOf(peer)), Merge::kFailed);
}

TEST_F(TrafficStatsTest, APeerIsAskedUntilItAnswersAndAgainAfterAMiss) {
  TrafficStats stats(path_, {{kGroup, 0}}, clock_);
  stats.Recall(nullptr);
  FakePeers peers({NodeId(2)});
  FigureCopier copier({stats, peers, clock_});
  const auto asks = [&] {
    for (int i = 0; i < 10; ++i) {
      clock_.Advance(absl::Seconds(1));
      copier.Tick();
    }
    return peers.calls.size() == 1;
  };
  ASSERT_TRUE(asks());
  peers.Answer(absl::UnavailableError("starting"));
  ASSERT_TRUE(asks());
  peer_call::Answer answer;
  answer.mutable_figures()->set_saved(stats.CopyForPeer().value());
  peers.Answer(answer);
  EXPECT_FALSE(asks());
  stats.Miss(kGroup, 5);
  EXPECT_TRUE(asks());
}

}  // namespace
}  // namespace holdfast::node
