#include "node/replication/peers/peer_evidence.h"

#include <gtest/gtest.h>

#include <string>

#include "node/replication/peers/peer_gate.h"
#include "raft/transport/error_detail.h"

namespace holdfast::node {
namespace {

// Node 1 is an old node, and node 3 was recovered.
class PeerEvidenceTest : public testing::Test {
 protected:
  static constexpr NodeId kOld{1};
  static constexpr NodeId kRecovered{3};

  PeerEvidenceTest() {
    old_.SetLife(/*begun=*/true, std::string(32, 'a'));
    recovered_.SetLife(/*begun=*/true, std::string(32, 'b'));
  }
  void RecordRecovery() {
    peer_call::StoreOrigin store;
    store.add_recovered_from(std::string(32, 'a'));
    recovered_.SetStore(store);
  }
  static absl::Status Call(PeerGate& from, NodeId caller, PeerGate& to, NodeId callee) {
    absl::Status refusal = to.OnHello(caller, from.Hello(callee));
    // Without its text, which must not matter.
    from.OnHeartbeatFailed(callee, raft::WithCallErrorDetail(absl::UnavailableError(""),
                                                             raft::CallErrorDetailOf(refusal)));
    return refusal;
  }

  ManualClock clock_{absl::FromUnixSeconds(1'000'000)};
  FeatureLevel level_{kBuildLevels, [](const absl::Status&) {}};
  PeerGate old_{TimingSettings{}, level_, clock_};
  PeerGate recovered_{TimingSettings{}, level_, clock_};
};

TEST_F(PeerEvidenceTest, OldNodeIsSupersededAndBothSidesSeeTheSplit) {
  RecordRecovery();
  const absl::Status refusal = Call(old_, kOld, recovered_, kRecovered);
  EXPECT_TRUE(Message(refusal).starts_with("node 1 was removed from this cluster"));
  EXPECT_EQ(old_.Evidence().exclusion, Exclusion{.recovered = {kRecovered}});
  EXPECT_EQ(recovered_.Evidence().exclusion, Exclusion());
  EXPECT_EQ(recovered_.Evidence().split, std::set{kOld});
  clock_.Advance(PeerEvidence::kLifetime);
  EXPECT_TRUE(recovered_.Evidence().split.empty());
  EXPECT_EQ(old_.Evidence().exclusion, Exclusion{.recovered = {kRecovered}});
}

TEST_F(PeerEvidenceTest, RecoveredNodeContinuesEvenIfTheOldSideHasRemovedIt) {
  RecordRecovery();
  old_.SetRemoved({kRecovered});
  EXPECT_FALSE(Call(recovered_, kRecovered, old_, kOld).ok());
  EXPECT_EQ(recovered_.Evidence().exclusion, Exclusion());
}

TEST_F(PeerEvidenceTest, RecoveredCopyThatCallsFromElsewhereFencesNobody) {
  RecordRecovery();
  EXPECT_FALSE(Call(recovered_, kRecovered, old_, kOld).ok());
  EXPECT_EQ(old_.Evidence().exclusion, Exclusion());
  EXPECT_EQ(old_.Evidence().split, std::set{kRecovered});
}

TEST_F(PeerEvidenceTest, RecoveryWithoutARecordRemovesTheOldNode) {
  recovered_.SetRemoved({kOld});
  EXPECT_FALSE(Call(old_, kOld, recovered_, kRecovered).ok());
  EXPECT_EQ(old_.Evidence().exclusion, Exclusion{.removed = true});
  EXPECT_EQ(old_.Evidence().split, std::set{kRecovered});
  EXPECT_EQ(recovered_.Evidence().split, std::set{kOld});
}

TEST_F(PeerEvidenceTest, SeparateFormationExcludesNeitherNode) {
  EXPECT_FALSE(Call(old_, kOld, recovered_, kRecovered).ok());
  EXPECT_EQ(old_.Evidence().exclusion, Exclusion());
  EXPECT_TRUE(old_.Evidence().split.empty());
  EXPECT_EQ(old_.Evidence().unrelated, std::set{kRecovered});
}

TEST_F(PeerEvidenceTest, RemovalIsReportedOnAnOpenConnection) {
  recovered_.SetLife(/*begun=*/true, std::string(32, 'a'));
  recovered_.SetRemoved({kOld});
  recovered_.OnCall(kOld, "", [this](const absl::StatusOr<std::string>& answer) {
    EXPECT_NE(raft::CallErrorDetailOf(answer.status()), "");
    old_.OnHeartbeatFailed(kRecovered, answer.status());
  });
  EXPECT_EQ(old_.Evidence().exclusion, Exclusion{.removed = true});
}

}  // namespace
}  // namespace holdfast::node
