// Three nodes without threads. The test decides when their calls are delivered.
#include "node/inbound/quota/quota_gossip.h"

#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <optional>

#include "node/replication/env/test_env.h"
#include "node/replication/groups/fake_groups.h"
#include "node/replication/peers/fake_peers.h"

namespace holdfast::node {
namespace {

std::vector<NodeId> OthersOf(size_t self) {
  std::vector<NodeId> others;
  for (size_t node = 0; node < 3; ++node) {
    if (node != self) others.push_back(NodeId{node + 1});
  }
  return others;
}

class Member {
 public:
  Member(size_t self, uint64_t life, const Clock& clock)
      : peers(OthersOf(self)),
        rates({TestEnv(groups, peers, policy_, records_, clock, 12), life}),
        updates({TestEnv(peers, clock), rates, guard}) {}

  FakeGroups groups;
  FakePeers peers;
  AuthThrottle guard;

 private:
  PolicyHolder policy_;
  RecordHolder records_;

 public:
  SenderRateLimiter rates;
  QuotaGossip updates;
};

class QuotaGossipTest : public testing::Test {
 protected:
  QuotaGossipTest() {
    for (size_t node = 0; node < 3; ++node) Start(node);
    SetLeader(0);
    Pass(absl::Seconds(3));
  }

  void Start(size_t node) {
    started_us_[node] = absl::ToUnixMicros(clock_.Now());
    members_[node] = std::make_unique<Member>(node, ++lives_, clock_);
    SetLeader(leader_);
  }
  void Kill(size_t node) { members_[node].reset(); }
  void SetLeader(size_t leader) {
    leader_ = leader;
    for (size_t node = 0; node < 3; ++node) {
      if (members_[node] == nullptr) continue;
      members_[node]->groups.leader = {NodeId{leader + 1}, node == leader};
    }
  }

  // Delivers the calls and their answers.
  void Deliver() {
    for (bool any = true; any;) {
      any = false;
      for (size_t from = 0; from < 3; ++from) {
        if (members_[from] == nullptr || members_[from]->peers.calls.empty()) continue;
        any = true;
        const FakePeers::Asked asked = std::move(members_[from]->peers.calls.front());
        members_[from]->peers.calls.pop_front();
        Member* const to = members_[asked.to.value() - 1].get();
        if (to == nullptr) {
          asked.done(absl::UnavailableError("it is dead"));
        } else if (asked.request.has_send_asks()) {
          to->rates.Answer(asked.request.send_asks(), asked.done);
        } else {
          to->updates.Hear(NodeId{from + 1}, asked.request.trust_news());
          peer_call::Answer answer;
          answer.mutable_trust_news();
          asked.done(answer);
        }
      }
    }
  }
  // Ticks of 50 ms.
  void Pass(absl::Duration time) {
    for (absl::Duration passed; passed < time; passed += absl::Milliseconds(50)) {
      clock_.Advance(absl::Milliseconds(50));
      for (size_t node = 0; node < 3; ++node) {
        if (members_[node] == nullptr) continue;
        for (size_t other = 0; other < 3; ++other) {
          if (other == node || members_[other] == nullptr) continue;
          peer_call::Beat beat;
          beat.set_started_us(started_us_[other]);
          members_[node]->peers.beat_table.Put(NodeId{other + 1}, beat, clock_.SinceBoot());
        }
        members_[node]->rates.Tick();
        members_[node]->updates.Tick();
      }
      Deliver();
    }
  }

  // The result; nullopt while it is undecided.
  std::shared_ptr<std::optional<absl::Status>> Take(size_t node, uint32_t recipients) {
    auto result = std::make_shared<std::optional<absl::Status>>();
    members_[node]->rates.Take(sender_, recipients, clock_.SinceBoot() + absl::Seconds(3),
                               [result](absl::Status status) { *result = std::move(status); });
    return result;
  }
  // A client sends to all nodes concurrently, in rounds. Returns the recipients accepted.
  uint32_t Flood(uint32_t recipients) {
    uint32_t taken = 0;
    for (int round = 0; round < 100; ++round) {
      std::vector<std::shared_ptr<std::optional<absl::Status>>> results;
      for (size_t node = 0; node < 3; ++node) {
        if (members_[node] != nullptr) results.push_back(Take(node, recipients));
      }
      Deliver();
      for (const auto& result : results) {
        if (*result && (*result)->ok()) taken += recipients;
      }
    }
    return taken;
  }

  ManualClock clock_{absl::FromUnixSeconds(1'700'000'000)};
  SenderIdentity sender_{
      "billing", "user/billing", {RateLimit{2000, absl::Hours(1)}, 0, 2}, {}, std::nullopt};
  uint64_t lives_ = 0;
  size_t leader_ = 0;
  std::array<int64_t, 3> started_us_{};
  std::array<std::unique_ptr<Member>, 3> members_;
};

TEST_F(QuotaGossipTest, ThreeNodesAtOnceGiveTheLimitAndNoMore) {
  EXPECT_EQ(Flood(10), 2000U);
  const absl::Status full = members_[0]->rates.Look(sender_, 1);
  EXPECT_EQ(full.code(), absl::StatusCode::kOutOfRange);
  EXPECT_EQ(
      Message(full),
      "rate limit exceeded: billing may send to 2000 recipients in 1h; try again in 62 minutes");
  const smtp::Reply reply = smtp::ReplyForSubmission(full, "");
  EXPECT_EQ(reply.reason(), smtp::RefusalReason::kLimits);
  EXPECT_GT(reply.retry_after(), absl::Minutes(61));
  EXPECT_LT(reply.retry_after(), absl::Minutes(62));
  Pass(absl::Milliseconds(100));
  for (const auto& member : members_) {
    EXPECT_FALSE(member->rates.Look(sender_, 1).ok()) << "known before anybody is asked";
    EXPECT_EQ(member->rates.UseOf(sender_).recipients, 2000U);
  }
}

TEST_F(QuotaGossipTest, AnotherNodeGoesOnWhereTheCountingOneDied) {
  ASSERT_TRUE((*Take(0, 1500))->ok());
  Pass(absl::Milliseconds(50));
  Kill(0);
  const auto waits = Take(1, 400);
  Deliver();
  EXPECT_FALSE(*waits) << "nobody counts";
  SetLeader(1);
  Pass(absl::Milliseconds(50));
  ASSERT_TRUE(*waits && (*waits)->ok());
  EXPECT_EQ(Flood(10), 100U);
}

TEST_F(QuotaGossipTest, ARestartedNodeIsToldBeforeItCounts) {
  EXPECT_EQ(Flood(10), 2000U);
  Pass(absl::Milliseconds(50));
  Kill(0);
  Start(0);
  EXPECT_EQ(Flood(10), 0U) << "it knows nothing yet";
  Pass(absl::Seconds(3));
  EXPECT_EQ(Flood(10), 0U);
  clock_.Advance(absl::Minutes(62));
  Pass(absl::Seconds(1));
  EXPECT_EQ(Flood(10), 2000U);
}

TEST_F(QuotaGossipTest, WithoutACountingNodeTheRequestFails) {
  Kill(0);
  const auto waits = Take(1, 1);
  Pass(absl::Seconds(2));
  EXPECT_FALSE(*waits);
  Pass(absl::Seconds(2));
  ASSERT_TRUE(*waits);
  EXPECT_EQ((*waits)->code(), absl::StatusCode::kUnavailable);
  const auto at_the_end = Take(1, 1);
  members_[1]->rates.Stop();
  Deliver();
  EXPECT_TRUE(*at_the_end && !(*at_the_end)->ok());
}

TEST_F(QuotaGossipTest, ConnectionsCountThroughAllNodes) {
  smtp::ClientFacts client;
  for (uint16_t port : {1, 2}) {
    client.port = port;
    EXPECT_FALSE(members_[port]->rates.OnMail(sender_, client, "mx.test"));
  }
  Pass(absl::Seconds(10));
  client.port = 3;
  const std::optional<smtp::Reply> refusal = members_[0]->rates.OnMail(sender_, client, "mx.test");
  ASSERT_TRUE(refusal);
  EXPECT_EQ(refusal->code(), 421);
  client.port = 1;
  members_[1]->rates.OnDisconnect(client);
  Pass(absl::Milliseconds(50));
  client.port = 3;
  EXPECT_FALSE(members_[0]->rates.OnMail(sender_, client, "mx.test"));
}

TEST_F(QuotaGossipTest, AuthThrottlingAppliesOnAllNodesAndSurvivesARestart) {
  const AuthThrottle::Try guesser{smtp::IpAddress::Parse("192.0.2.1").value(), false, "billing", 1};
  for (int i = 0; i < 5; ++i) members_[0]->guard.OnFailure(guesser, clock_.Now());
  Pass(absl::Milliseconds(50));
  Kill(0);
  Start(0);
  Pass(absl::Seconds(2));
  for (const auto& member : members_) {
    EXPECT_GT(member->guard.WaitOf(guesser, clock_.Now()), absl::Seconds(50));
  }
  members_[2]->guard.Clear(std::nullopt, clock_.Now());
  Pass(absl::Milliseconds(100));
  for (const auto& member : members_) {
    EXPECT_EQ(member->guard.WaitOf(guesser, clock_.Now()), absl::ZeroDuration());
  }
}

TEST_F(QuotaGossipTest, ANodeWithoutChangesSendsNothing) {
  clock_.Advance(absl::Milliseconds(50));
  for (const auto& member : members_) {
    member->updates.Tick();
    EXPECT_TRUE(member->peers.calls.empty());
  }
}

}  // namespace
}  // namespace holdfast::node
