#include "node/replication/peers/peer_locator.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

class PeerLocatorTest : public testing::Test {
 protected:
  static constexpr char kOld[] = "192.0.2.1:7026";
  static constexpr char kNew[] = "192.0.2.2:7026";

  // Process 1 is the peer, at kOld.
  PeerLocatorTest() {
    Connect(1, kOld);
    Probe();
  }

  bool Connect(uint64_t process, const std::string& address) {
    hosts_[address] = {process, true};
    return locator_.Admit(process, address, now_ += absl::Seconds(1));
  }
  void StopOriginal() {
    hosts_.erase(kOld);
    view_.connected = false;
  }
  std::vector<PeerLocator::Answer> Begin() {
    now_ += PeerLocator::kRoundInterval;
    std::vector<PeerLocator::Answer> answers;
    for (const std::string& one : locator_.StartRound(view_, now_)) answers.push_back(hosts_[one]);
    return answers;
  }
  PeerLocator::Verdict Probe() {
    const auto answers = Begin();
    return answers.empty() ? PeerLocator::Verdict() : locator_.EndRound(answers, now_);
  }
  std::string MoveAfterTwoRounds() {
    EXPECT_EQ(Probe().moved_to, "");
    return Probe().moved_to;
  }

  PeerLocator locator_;
  PeerLocator::View view_{kOld, {kOld}, true};
  std::map<std::string, PeerLocator::Answer> hosts_;
  absl::Duration now_;
};

TEST_F(PeerLocatorTest, NothingIsProbedWithoutANewProcessOrAddress) {
  EXPECT_TRUE(Begin().empty());
  StopOriginal();
  EXPECT_TRUE(Begin().empty());
}

TEST_F(PeerLocatorTest, ARestartIsNoDuplicateEvenDuringAProbe) {
  EXPECT_TRUE(Connect(2, kOld));
  const auto answers = Begin();
  EXPECT_TRUE(Connect(3, kOld));
  EXPECT_EQ(locator_.EndRound(answers, now_).refused, std::vector<uint64_t>{1});
  EXPECT_EQ(Probe().refused, std::vector<uint64_t>{2});
  EXPECT_FALSE(locator_.duplicate());
}

TEST_F(PeerLocatorTest, AnAnnouncementCountsOnlyAfterTheAmnesiaCheck) {
  StopOriginal();
  Connect(2, kNew);
  hosts_[kNew].verified = false;
  EXPECT_EQ(MoveAfterTwoRounds(), "");
  hosts_[kNew].verified = true;
  EXPECT_EQ(Probe().moved_to, kNew);
  EXPECT_FALSE(locator_.duplicate());
  EXPECT_FALSE(Connect(1, kOld));
  EXPECT_EQ(locator_.duplicate().value().address, kOld);
}

TEST_F(PeerLocatorTest, ARunningProcessMayChangeItsAddress) {
  StopOriginal();
  Connect(1, kNew);
  EXPECT_EQ(MoveAfterTwoRounds(), kNew);
}

TEST_F(PeerLocatorTest, ACloneStaysRefusedUntilItHasTheCurrentAddress) {
  Connect(2, kNew);
  EXPECT_EQ(Probe().refused, std::vector<uint64_t>{2});
  EXPECT_EQ(locator_.duplicate().value().address, kNew);
  StopOriginal();
  view_.configured.push_back(kNew);
  EXPECT_FALSE(Connect(2, kNew));
  EXPECT_EQ(MoveAfterTwoRounds(), "");
  EXPECT_FALSE(Connect(2, kOld));
  Probe();
  EXPECT_TRUE(Connect(2, kOld));
}

TEST_F(PeerLocatorTest, AnUnreachableOriginalThatStillCallsKeepsItsAddress) {
  StopOriginal();
  Connect(2, kNew);
  Probe();
  const auto answers = Begin();
  EXPECT_TRUE(locator_.Admit(1, std::nullopt, now_));
  EXPECT_EQ(locator_.EndRound(answers, now_).moved_to, "");
}

TEST_F(PeerLocatorTest, NeitherOfTwoCopiesIsFollowed) {
  StopOriginal();
  Connect(2, kNew);
  Connect(3, "192.0.2.3:7026");
  EXPECT_EQ(MoveAfterTwoRounds(), "");
}

TEST_F(PeerLocatorTest, ANameIsReplacedOnlyByAConfiguredAddress) {
  view_ = {"mail.test:7026", {"mail.test:7026"}, false};
  Connect(1, kNew);
  EXPECT_EQ(MoveAfterTwoRounds(), "");
  view_.configured.push_back(kNew);
  EXPECT_EQ(MoveAfterTwoRounds(), kNew);
}

}  // namespace
}  // namespace holdfast::node
