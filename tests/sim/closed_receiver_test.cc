// Whole nodes against an MX receiver that defers everything, or has a rate limit. Prints figures.
#include <gtest/gtest.h>

#include <algorithm>
#include <iostream>
#include <set>

#include "base/log.h"
#include "base/text.h"
#include "tests/sim/default_cluster.h"
#include "tests/sim/mail_clients.h"

namespace holdfast::raft_test {
namespace {

constexpr char kClosedRateReply[] = "421 4.7.0 [TSS04] Messages temporarily deferred";
constexpr char kClosedBlockReply[] = "450 4.7.1 Client host blocked using zen.spamhaus.org";

// Server 0 is the receiver, with two hosts and four domains. Server 1 gets the DSNs.
class ClosedReceiverTest : public testing::Test, protected DefaultCluster, protected RemoteScript {
 protected:
  using Stage = RemoteStep::Stage;
  using Times = std::vector<absl::Duration>;

  ClosedReceiverTest() : DefaultCluster(/*seed=*/3, /*trace=*/false) {
    SetLogLevel(LogLevel::kError);
    remotes_.Add({});
    remotes_.Add({});
    remotes_.Follow(*this);
  }
  ~ClosedReceiverTest() override { StopAll(); }
  void TearDown() override { EXPECT_EQ(checker_.error(), ""); }

  // Afterwards each node has delivered to each domain, and has no connection.
  void Start(const std::string& more_policy = "") {
    const std::string policy = "mail_name: \"relay.test\"\noutbound { tls: TLS_NONE }\n";
    MakeNodes(policy);
    Form(
        policy + "postmaster_address: \"postmaster@relay.test\"\n" + more_policy,
        [this](MailNode&) { return All([](MailNode& one) { return one.policy_version() >= 2; }); });
    Send(12);
    RunFor(absl::Minutes(1));
    EXPECT_EQ(mail_.Unsettled(), "");
  }
  // Nodes and domains take turns.
  void Send(int messages) {
    for (int i = 0; i < messages && !failed(); ++i) {
      const uint64_t token = ++sent_;
      HostNode& node = *nodes_[token % nodes_.size()];
      const auto envelope = MakeEnvelope(token, {format("box{}@d{}.test", token, token % 4)},
                                         Inside(node).clock().Now());
      envelope->trusted = true;
      if (is_bulk_) envelope->stream = "bulk";
      SubmitTo(node, envelope, {}, /*must_accept=*/true);
      RunFor(absl::Milliseconds(20));
    }
  }
  void Close(Stage stage, const std::string& reply) {
    stage_ = stage;
    reply_ = reply;
  }
  void ExpectAllToArrive() {
    const absl::Duration from = loop_.now();
    Await(absl::Minutes(80), [this] { return mail_.Open() == 0; });
    Print("seconds until all mail has arrived", absl::ToInt64Seconds(loop_.now() - from));
    EXPECT_EQ(mail_.Unsettled(), "");
    EXPECT_EQ(taken_.size(), sent_);
    EXPECT_EQ(mail_.failed(), 0U);
  }
  void CloseForAnHour(Stage stage, const std::string& reply) {
    Start();
    Close(stage, reply);
    const absl::Duration from = loop_.now() + absl::Minutes(1);
    Send(36);
    for (int minute = 0; minute < 60; ++minute) {
      Send(1);
      RunFor(absl::Minutes(1));
    }
    EXPECT_GT(refusals_, 0);
    for (const NodeId id : voters_) {
      if (!refuses_({Stage::kGreeting, 0, id, "", {}, ""})) continue;
      const int64_t count = Count(connections_[id], from, absl::Hours(1));
      Print(format("connections of node {} after the first minute", id.value()), count);
      EXPECT_LE(count, 20);
    }
    reply_.clear();
    ExpectAllToArrive();
  }
  static int64_t Count(const Times& times, absl::Duration from, absl::Duration length) {
    return std::ranges::count_if(
        times, [&](absl::Duration at) { return at >= from && at < from + length; });
  }
  static void Print(const std::string& what, int64_t figure) {
    std::cout << format("{:6} {}\n", figure, what);
  }

  void Observe() override {}
  size_t ServerOf(size_t) const override { return 0; }
  std::optional<uint16_t> SecondHostOf(size_t) const override { return uint16_t{20}; }
  bool HangsUp() const override { return reply_.starts_with("421"); }
  std::string Refusal(const RemoteStep& step) override {
    if (step.server != 0) {
      if (step.content.find("\r\nAction: delayed") != std::string_view::npos)
        warned_.insert(TokenOf(step.recipients.front()));
      return "";
    }
    if (step.stage == Stage::kGreeting) connections_[step.source].push_back(loop_.now());
    if (step.stage == Stage::kMail) offers_[step.source].push_back(loop_.now());
    if (!reply_.empty() && step.stage == stage_ && refuses_(step)) {
      ++refusals_;
      return reply_;
    }
    if (step.stage == Stage::kDot) taken_.insert(TokenOf(step.sender));
    return "";
  }

  bool is_bulk_ = false;
  Stage stage_ = Stage::kGreeting;
  std::string reply_;  // Empty: the receiver is open.
  std::function<bool(const RemoteStep&)> refuses_ = [](const RemoteStep&) { return true; };
  uint64_t sent_ = 0;
  int64_t refusals_ = 0;
  std::map<NodeId, Times> connections_;
  std::map<NodeId, Times> offers_;  // MAIL commands.
  std::set<uint64_t> taken_;        // These two have tokens.
  std::set<uint64_t> warned_;
};

TEST_F(ClosedReceiverTest, ARateReplyToBulkMail) {
  is_bulk_ = true;
  CloseForAnHour(Stage::kDot, kClosedRateReply);
}

TEST_F(ClosedReceiverTest, AnUnknownGreeting) { CloseForAnHour(Stage::kGreeting, "421 Zukalo"); }

TEST_F(ClosedReceiverTest, AnUnknownGreetingForOneNode) {
  refuses_ = [](const RemoteStep& step) { return step.source == NodeId(2); };
  CloseForAnHour(Stage::kGreeting, "421 Zukalo");
}

TEST_F(ClosedReceiverTest, AnUnknownReplyToBulkMail) {
  is_bulk_ = true;
  CloseForAnHour(Stage::kMail, "421 Zukalo");
}

TEST_F(ClosedReceiverTest, ATemporaryBlock) { CloseForAnHour(Stage::kRcpt, kClosedBlockReply); }

TEST_F(ClosedReceiverTest, ATemporaryBlockOfBulkMail) {
  is_bulk_ = true;
  CloseForAnHour(Stage::kRcpt, kClosedBlockReply);
}

TEST_F(ClosedReceiverTest, MailWithoutAnAttemptGetsItsDelayWarningAndExpires) {
  Start(R"(retry { expiry: "30m" delay_notice_after: "10m" delay_notice_always: true })");
  Close(Stage::kMail, kClosedRateReply);
  Send(90);
  RunFor(absl::Minutes(29));
  EXPECT_EQ(warned_.size(), 90U);
  EXPECT_EQ(mail_.Open(), 90U);
  Await(absl::Minutes(20), [this] { return mail_.Unsettled().empty(); });
  EXPECT_EQ(mail_.Unsettled(), "");
  Print("refusals for 90 messages", refusals_);
  EXPECT_LT(refusals_, 90);
}

TEST_F(ClosedReceiverTest, OneThrottledMessageReturnsToItsScheduleAndDelaysNoOther) {
  Start();
  refuses_ = [token = sent_ + 1](const RemoteStep& step) { return TokenOf(step.sender) == token; };
  Close(Stage::kDot, kClosedRateReply);
  Send(1);
  for (int round = 0; round < 20; ++round) {
    Send(3);
    RunFor(absl::Seconds(10));
    ASSERT_EQ(mail_.Open(), 1U) << "round " << round;
    RunFor(absl::Seconds(20));
  }
  Print("refusals of one message in ten minutes", refusals_);
  EXPECT_LE(refusals_, 10);
}

TEST_F(ClosedReceiverTest, AFewRefusedMessagesAtAQuietReceiverDelayNoOther) {
  Start();
  refuses_ = [last = sent_ + 15](const RemoteStep& step) { return TokenOf(step.sender) <= last; };
  Close(Stage::kDot, "421 Zukalo");
  Send(15);
  for (int round = 0; round < 3; ++round) {
    RunFor(absl::Minutes(10));
    Send(3);
    RunFor(absl::Seconds(20));
    ASSERT_EQ(mail_.Open(), 15U) << "round " << round;
  }
}

TEST_F(ClosedReceiverTest, ACrashCausesNoBurstFromTheOtherAddresses) {
  constexpr absl::Duration kWindow = absl::Seconds(10);
  constexpr int64_t kAllowed = 5;
  Start();
  refuses_ = [=, this, passed = std::map<NodeId, Times>()](const RemoteStep& step) mutable {
    if (Count(passed[step.source], loop_.now() - kWindow, 2 * kWindow) >= kAllowed) return true;
    passed[step.source].push_back(loop_.now());
    return false;
  };
  Close(Stage::kMail, kClosedRateReply);
  Send(240);
  RunFor(absl::Seconds(90));
  ASSERT_GT(mail_.Open(), 60U);
  NodeOf(NodeId(3)).Crash();
  offers_.clear();
  ExpectAllToArrive();
  for (const auto& [id, times] : offers_) {
    int64_t peak = 0;
    for (const absl::Duration at : times) peak = std::max(peak, Count(times, at, kWindow));
    Print(format("messages of node {} in ten seconds at most", id.value()), peak);
    EXPECT_LE(peak, 2 * kAllowed);
  }
}

}  // namespace
}  // namespace holdfast::raft_test
