#include "node/inbound/submit/replication_window.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>

namespace holdfast::node {
namespace {

constexpr uint64_t kWindowChunkBytes = 512 << 10;

class ReplicationWindowTest : public testing::Test {
 protected:
  struct Admitted {
    absl::Duration at;
    absl::Duration until;
  };

  void Offer(int chunks) {
    for (int i = 0; i < chunks; ++i) {
      window_.Enter(kWindowChunkBytes, clock_.SinceBoot(), [this](absl::Duration until) {
        in_flight_.push_back({clock_.SinceBoot(), until});
      });
    }
  }
  void End(bool committed) {
    const Admitted oldest = in_flight_.front();
    in_flight_.pop_front();
    window_.Leave(kWindowChunkBytes, oldest.at, committed);
  }
  // A link that commits one chunk after the other. Returns the longest time that one was in flight.
  absl::Duration Carry(int chunks, absl::Duration each) {
    absl::Duration longest;
    for (int i = 0; i < chunks; ++i) {
      clock_.Advance(each);
      longest = std::max(longest, clock_.SinceBoot() - in_flight_.front().at);
      End(true);
    }
    return longest;
  }

  ManualClock clock_{absl::FromUnixSeconds(1'000'000)};
  ReplicationWindow window_{clock_, {}};
  std::deque<Admitted> in_flight_;
};

TEST_F(ReplicationWindowTest, ANarrowLinkHasTwoChunksInFlightAndNoneTimesOut) {
  Offer(40);
  for (int i = 0; i < 38; ++i) {
    ASSERT_EQ(in_flight_.size(), 2u);
    ASSERT_GT(in_flight_.front().until, clock_.SinceBoot() + absl::Seconds(4));
    Carry(1, absl::Milliseconds(420));
  }
}

TEST_F(ReplicationWindowTest, AWideLinkGetsTheLargestWindowUntilItIsIdle) {
  Offer(200);
  Carry(100, absl::Milliseconds(1));
  EXPECT_EQ(in_flight_.size(), 32u);
  Carry(100, absl::Milliseconds(1));
  clock_.Advance(absl::Seconds(2));
  Offer(10);
  EXPECT_EQ(in_flight_.size(), 2u);
}

TEST_F(ReplicationWindowTest, ItShrinksWhenTheLinkNarrows) {
  Offer(400);
  Carry(100, absl::Milliseconds(1));
  Carry(100, absl::Milliseconds(100));
  EXPECT_LE(Carry(50, absl::Milliseconds(100)), absl::Seconds(1));
}

TEST_F(ReplicationWindowTest, WithoutProgressAllFailWithinOneTimeout) {
  Offer(10);
  Carry(1, absl::Seconds(1));
  const absl::Duration deadline = clock_.SinceBoot() + absl::Seconds(5);
  clock_.Advance(absl::Seconds(5));
  End(false);
  EXPECT_EQ(in_flight_.size(), 8u);
  for (const Admitted& one : in_flight_) EXPECT_LE(one.until, deadline);
}

TEST_F(ReplicationWindowTest, NobodyWaitsForEverBehindSlowProgress) {
  Offer(100);
  Carry(9, absl::Seconds(2));
  EXPECT_EQ(in_flight_.size(), 2u);
  Carry(1, absl::Seconds(2));
  EXPECT_EQ(in_flight_.size(), 90u);
  EXPECT_LE(in_flight_.back().until, clock_.SinceBoot());
}

}  // namespace
}  // namespace holdfast::node
