#include "node/runtime/history/rejection_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "node/replication/peers/fake_peers.h"

namespace holdfast::node {
namespace {

class RejectionLogTest : public testing::Test {
 protected:
  RejectionLogTest() {
    options_.store.directory = testing::TempDir() + "/rejections";
    std::filesystem::remove_all(options_.store.directory);
  }

  static void Reject(RejectionLog& log, const char* from, const char* to) {
    smtp::ClientFacts client;
    client.address = *smtp::IpAddress::Parse(from);
    log.Add(client, {"RCPT", "a@a.test", to, ""}, smtp::Reply(550, {5, 1, 1}, "Unknown \xff"));
  }
  static admin::TraceResponse Find(RejectionLog& log, const char* to) {
    admin::TraceRequest request;
    request.set_to(to);
    return log.AskAll(request, "+")().at(0);
  }

  FakePeers peers_;
  SystemClock clock_;
  RejectionLog::Options options_;
};

TEST_F(RejectionLogTest, AFloodIsReportedAndLeavesRoomForOtherClients) {
  RejectionLog log({peers_, clock_, NodeId(1)}, options_);
  for (size_t i = 0; i < 3 * RejectionLog::kWaitingMax; ++i)
    Reject(log, "192.0.2.1", "spam@b.test");
  Reject(log, "192.0.2.2", "jnae@b.test");
  const admin::TraceResponse page = Find(log, "jnae@b.test");
  ASSERT_EQ(page.rejections_size(), 1);
  EXPECT_EQ(page.rejections(0).recipients(0).reply(), "550 5.1.1 Unknown ?");
  EXPECT_THAT(page.warnings(), testing::ElementsAre(testing::HasSubstr("node 1 could not record")));
}

TEST_F(RejectionLogTest, ContinuesAfterARestart) {
  for (int run = 1; run <= 2; ++run) {
    RejectionLog log({peers_, clock_, NodeId(1)}, options_);
    Reject(log, "192.0.2.2", "jnae@b.test");
    EXPECT_EQ(Find(log, "jnae").rejections_size(), run);
  }
}

TEST_F(RejectionLogTest, DamageIsReportedBeforeAndAfterARestart) {
  {
    RejectionLog log({peers_, clock_, NodeId(1)}, options_);
    Reject(log, "192.0.2.2", "jnae@b.test");
    EXPECT_THAT(Find(log, "jnae").warnings(), testing::IsEmpty());
    std::fstream(options_.store.directory + "/000001.journal").seekp(40) << "damage";
    EXPECT_THAT(Find(log, "jnae").warnings(),
                testing::ElementsAre(testing::EndsWith("is damaged on node 1")));
  }
  RejectionLog log({peers_, clock_, NodeId(1)}, options_);
  EXPECT_THAT(Find(log, "jnae").warnings(),
              testing::ElementsAre(testing::StartsWith("node 1 has lost rejections")));
}

TEST_F(RejectionLogTest, ANodeThatCannotWriteIsNamed) {
  std::ofstream(options_.store.directory) << "not a directory";
  RejectionLog log({peers_, clock_, NodeId(1)}, options_);
  Reject(log, "192.0.2.2", "jnae@b.test");
  EXPECT_THAT(Find(log, "jnae").silent_nodes(), testing::ElementsAre(1));
}

}  // namespace
}  // namespace holdfast::node
