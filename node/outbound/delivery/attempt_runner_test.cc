// Runs complete attempts against scripted servers on loopback, with fake DNS and limits.
#include "node/outbound/delivery/attempt_runner.h"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/config/config_reader.h"
#include "node/outbound/suppression/recipient_tokens.h"
#include "smtp/client/scripted_remote.h"
#include "smtp/stream/tcp_stream.h"

namespace holdfast::node {
namespace {

using smtp::OutcomeClass;
using Script = smtp::ScriptedRemote::Script;

// For messages without content.
class NoStore final : public raft::Store {
 public:
  const raft::StoreIdentity& identity() const override { return identity_; }
  std::vector<GroupId> groups() const override { return {}; }
  absl::StatusOr<raft::GroupRecord> LoadGroup(GroupId) const override { return nothing_; }
  absl::Status AddGroup(const raft::GroupSeed&) override { return nothing_; }
  absl::Status Write(const std::vector<raft::LogWrite>&) override { return nothing_; }
  absl::StatusOr<std::vector<raft::Entry>> ReadEntries(GroupId, raft::LogIndex, raft::LogIndex,
                                                       uint64_t) const override {
    return nothing_;
  }
  absl::StatusOr<raft::Body> ReadBody(const raft::BodyKey&) const override { return nothing_; }
  absl::Status MendBody(const raft::BodyKey&, const raft::Body&) override { return nothing_; }
  std::unique_ptr<raft::StateReader> Reader(GroupId) const override { return nullptr; }
  std::unique_ptr<raft::StateBatch> NewStateBatch(GroupId) override { return nullptr; }
  absl::Status CommitState(std::unique_ptr<raft::StateBatch>, const raft::AppliedMark&) override {
    return nothing_;
  }
  absl::StatusOr<std::unique_ptr<raft::StateView>> OpenStateView(GroupId) const override {
    return nothing_;
  }
  absl::StatusOr<std::unique_ptr<raft::StateInstall>> BeginInstall(GroupId) override {
    return nothing_;
  }
  bool GarbagePending(GroupId) const override { return false; }
  bool DeadBodiesPending(GroupId) const override { return false; }
  absl::StatusOr<bool> CollectGarbage(GroupId, const std::optional<std::vector<raft::BodyKey>>&,
                                      size_t, const raft::BodyRange&) override {
    return nothing_;
  }
  absl::Status Witness() override { return nothing_; }
  absl::StatusOr<uint64_t> FreeBytes() const override { return nothing_; }
  raft::StoreCounters Counters() const override { return {}; }
  absl::Status Close() override { return nothing_; }

 private:
  const absl::Status nothing_ = absl::NotFoundError("nothing is stored here");
  const raft::StoreIdentity identity_{};
};

class Willing final : public IntentRecorder {
 public:
  void RecordIntent(const AttemptTask&, std::function<void(absl::Status)> done) override {
    done(absl::OkStatus());
  }
  void ConfirmLeadership(const AttemptTask&, std::function<void(absl::Status)> done) override {
    done(absl::OkStatus());
  }
};

// Each domain has one MX host, "mx.DOMAIN", and that one address.
class OneHost final : public smtp::Resolver {
 public:
  static constexpr char kAddress[] = "192.0.2.1";

  boost::asio::awaitable<smtp::MxAnswer> LookupMx(std::string name) override {
    smtp::MxAnswer answer;
    answer.status = smtp::DnsStatus::kOk;
    answer.records.push_back({10, "mx." + name});
    co_return answer;
  }
  boost::asio::awaitable<smtp::AddressAnswer> LookupA(std::string) override {
    smtp::AddressAnswer answer;
    answer.status = smtp::DnsStatus::kOk;
    answer.records.push_back(*smtp::IpAddress::Parse(kAddress));
    co_return answer;
  }
  boost::asio::awaitable<smtp::AddressAnswer> LookupAaaa(std::string) override {
    co_return Nothing<smtp::AddressAnswer>();
  }
  boost::asio::awaitable<smtp::TextAnswer> LookupTxt(std::string) override {
    co_return Nothing<smtp::TextAnswer>();
  }
  boost::asio::awaitable<smtp::TlsaAnswer> LookupTlsa(std::string) override {
    co_return Nothing<smtp::TlsaAnswer>();
  }
  boost::asio::awaitable<smtp::NameAnswer> LookupPtr(smtp::IpAddress) override {
    co_return Nothing<smtp::NameAnswer>();
  }

 private:
  template <typename Answer>
  static Answer Nothing() {
    Answer answer;
    answer.status = smtp::DnsStatus::kNoData;
    return answer;
  }
};

// All addresses lead to the scripted server.
class ToRemote final : public smtp::Connector {
 public:
  boost::asio::awaitable<absl::StatusOr<std::unique_ptr<smtp::Stream>>> Connect(
      boost::asio::any_io_executor executor, smtp::Endpoint, smtp::ConnectOptions with) override {
    absl::StatusOr<std::unique_ptr<smtp::Stream>> stream =
        co_await smtp::ConnectTcp(std::move(executor), remote, with);
    co_return stream;
  }
  smtp::Endpoint remote;
};

const Script kHello = {"S: 220 mx", "C: EHLO client.example", "S: 250 mx"};

Script operator+(Script script, const Script& more) {
  script.insert(script.end(), more.begin(), more.end());
  return script;
}

Script Takes(const std::string& recipient) {
  return {"C: MAIL FROM:<a@a.example>",
          "S: 250 ok",
          "C: RCPT TO:<" + recipient + ">",
          "S: 250 ok",
          "C: DATA",
          "S: 354 go on",
          "content",
          "S: 250 taken"};
}

class AttemptRunnerTest : public testing::Test {
 protected:
  AttemptRunnerTest()
      : own_hosts_(
            NodeSettings{}, clock_, [] { return std::vector<std::string>(); },
            [] { return std::vector<smtp::IpAddress>(); }) {
    AttemptEdges edges;
    edges.lanes.push_back({io_.get_executor(), std::make_unique<OneHost>()});
    edges.connector = &connector_;
    edges.tls_opportunistic = smtp::TlsContext::LoadClient({}).value();
    runner_ = std::make_unique<AttemptRunner>(
        AttemptRunnerOptions{"client.example", AttemptSettings{}, &own_hosts_}, std::move(edges),
        store_, intents_, clock_);
  }

  void Serve(std::vector<Script> scripts) {
    remote_ = std::make_unique<smtp::ScriptedRemote>(io_, std::move(scripts));
    connector_.remote = remote_->endpoint();
  }

  // All attempts use one slot. `entered_` is the answer of the next hop's limits.
  void Start(const std::vector<std::string>& recipients) {
    report_.reset();
    auto policy = ReadPolicy(policy_);
    ASSERT_TRUE(policy.ok()) << policy.ProblemText("policy");
    auto task = std::make_shared<AttemptTask>();
    task->group = GroupId{1};
    task->destination = "one.test";
    task->policy = std::make_shared<PolicySnapshot>(1, std::move(policy.settings));
    task->transaction.reverse_path = "a@a.example";
    for (const std::string& mailbox : recipients) {
      AttemptRecipient& one = task->recipients.emplace_back();
      one.recipient.mailbox = mailbox;
      one.tokens = tokens_;
    }
    task->slot.place = "one.test";
    task->slot.behind = behind_;
    if (lease_) task->receiver = std::make_shared<ReceiverUse>(ReceiverUse{{}, lease_, false, {}});
    task->slot.enter = [this](const NextHopSite&, std::function<void(NextHopAnswer)> done) {
      done({entered_, true});
    };
    runner_->Start(std::move(task), [this](const std::shared_ptr<AttemptTask>&,
                                           AttemptReport report) { report_ = std::move(report); });
  }

  template <typename Condition>
  bool RunUntil(const Condition& condition) {
    const auto give_up = std::chrono::steady_clock::now() + std::chrono::seconds(20);
    while (!condition() && std::chrono::steady_clock::now() < give_up) {
      io_.run_one_for(std::chrono::milliseconds(100));
    }
    return condition();
  }

  AttemptReport Attempt(const std::vector<std::string>& recipients) {
    Start(recipients);
    EXPECT_TRUE(RunUntil([this] { return report_.has_value(); }));
    return report_.value_or(AttemptReport{});
  }

  boost::asio::io_context io_;
  ManualClock clock_{absl::FromUnixSeconds(1'800'000'000)};
  NoStore store_;
  Willing intents_;
  ToRemote connector_;
  OwnHostRegistry own_hosts_;
  absl::Status entered_ = absl::OkStatus();
  std::string policy_ = "destinations { destination: '*' recipients_per_transaction_max: 1 }";
  bool behind_ = false;
  std::optional<queue::ReceiverLease> lease_;
  std::shared_ptr<RecipientTokens> tokens_;
  std::unique_ptr<smtp::ScriptedRemote> remote_;
  std::unique_ptr<AttemptRunner> runner_;
  std::optional<AttemptReport> report_;
};

TEST_F(AttemptRunnerTest, WhatWasSentIsToldThoughTheRestHasToWaitForAConnection) {
  Serve({kHello + Takes("b@one.test") + Takes("c@one.test") + Script{"cut"}});
  EXPECT_EQ(Attempt({"b@one.test"}).outcomes.at(0).outcome, OutcomeClass::kDelivered);
  entered_ = absl::ResourceExhaustedError("waits for a connection to mx.one.test");
  const AttemptReport report = Attempt({"c@one.test", "d@one.test"});
  ASSERT_EQ(report.outcomes.size(), 2u);
  EXPECT_EQ(report.outcomes[0].outcome, OutcomeClass::kDelivered);
  EXPECT_EQ(report.outcomes[1].outcome, OutcomeClass::kNotAttempted);
  EXPECT_TRUE(report.not_sent);  // So the other recipient keeps its due time.
  EXPECT_FALSE(report.waits_for_next_hop);
}

TEST_F(AttemptRunnerTest, UnderARateAnAttemptHasOneTransaction) {
  Script too_many = Takes("b@one.test");
  too_many.insert(too_many.begin() + 4, {"C: RCPT TO:<c@one.test>", "S: 452 4.5.3 too many"});
  Serve({kHello + too_many + Script{"quiet"}});
  policy_ = "next_hops { host: 'mx.one.test' message_rate: '1/5s' }";
  const AttemptReport report = Attempt({"b@one.test", "c@one.test", "d@one.test"});
  EXPECT_EQ(report.outcomes.at(0).outcome, OutcomeClass::kDelivered);
  EXPECT_EQ(report.postponed, (std::vector<size_t>{1, 2}));
  EXPECT_FALSE(report.not_sent);
}

TEST_F(AttemptRunnerTest, AKeptConnectionHasTheRecipientLimitOfItsNextMessage) {
  Serve(
      {kHello + Takes("b@one.test") + Takes("c@one.test") + Takes("d@one.test") + Script{"quiet"}});
  const std::string one_recipient = std::exchange(policy_, "");
  Attempt({"b@one.test"});
  policy_ = one_recipient;
  EXPECT_EQ(Attempt({"c@one.test", "d@one.test"}).outcomes.at(1).outcome, OutcomeClass::kDelivered);
}

TEST_F(AttemptRunnerTest, ALearnedLimitOfMessagesAppliesToAKeptConnection) {
  const Script bye = {"C: QUIT", "S: 221 bye"};
  Serve({kHello + Takes("b@one.test") + bye, kHello + Takes("c@one.test") + bye});
  lease_.emplace();
  EXPECT_TRUE(Attempt({"b@one.test"}).feedback.left_open);
  lease_->messages_max = 1;
  const AttemptReport report = Attempt({"c@one.test"});
  EXPECT_EQ(report.outcomes.at(0).outcome, OutcomeClass::kDelivered);
  EXPECT_EQ(report.feedback.messages, 1u);
  EXPECT_TRUE(RunUntil([this] { return remote_->finished() == 2; }));
}

TEST_F(AttemptRunnerTest, ARefusalIsNotFinalWhileOtherHostsCannotBeAsked) {
  const Script blocked = {"C: MAIL FROM:<a@a.example>", "S: 550 5.7.1 blocked using a list",
                          "C: QUIT", "S: 221 bye"};
  Serve({kHello + Takes("b@one.test") + blocked});
  EXPECT_EQ(Attempt({"b@one.test"}).outcomes.at(0).outcome, OutcomeClass::kDelivered);
  entered_ = absl::ResourceExhaustedError("waits for a connection to mx.one.test");
  const AttemptReport report = Attempt({"c@one.test"});
  EXPECT_TRUE(report.open_elsewhere.at(0)) << "so the rule other_host defers it";
  EXPECT_FALSE(report.not_sent);
}

TEST_F(AttemptRunnerTest, OneThatIsStoppedBeforeTheGreetingLeavesNothingOpen) {
  Serve({{"quiet"}, {"quiet"}});
  Start({"b@one.test"});
  // The server stays silent, so both sides end up waiting.
  while (io_.run_one_for(std::chrono::milliseconds(100)) > 0) {
  }
  runner_->AbortShortOfDot(GroupId{1});
  EXPECT_TRUE(RunUntil([this] { return runner_->running() == 0; }));
  ASSERT_TRUE(report_.has_value());
  EXPECT_TRUE(report_->not_sent);
  EXPECT_TRUE(RunUntil([this] { return remote_->finished() == 1; }));
}

TEST_F(AttemptRunnerTest, OneBehindAnotherFollowsOnItsConnection) {
  Serve({kHello + Takes("b@one.test") + Takes("c@one.test")});
  Start({"b@one.test"});
  behind_ = true;
  Start({"c@one.test"});
  EXPECT_TRUE(RunUntil([this] { return runner_->running() == 0; }));
  ASSERT_TRUE(report_.has_value());
  EXPECT_EQ(report_->outcomes.at(0).outcome, OutcomeClass::kDelivered);
}

TEST_F(AttemptRunnerTest, NobodyFollowsAtOnceWhereAHostHasTooMuchOfUs) {
  Serve({{"S: 421 4.7.28 too many connections"}});
  Start({"b@one.test"});
  behind_ = true;
  Start({"c@one.test"});
  EXPECT_TRUE(RunUntil([this] { return runner_->running() == 0; }));
  ASSERT_TRUE(report_.has_value());
  EXPECT_TRUE(report_->not_sent);
  EXPECT_FALSE(report_->begun);
}

TEST_F(AttemptRunnerTest, AHostFailureDefersAllRecipientsWithTransactionsOfTheirOwn) {
  tokens_ = std::make_shared<RecipientTokens>();
  tokens_->own_transaction = true;
  Serve({kHello + Script{"C: MAIL FROM:<a@a.example>", "S: 421 4.7.28 too many connections"}});
  const AttemptReport report = Attempt({"b@one.test", "c@one.test"});
  ASSERT_EQ(report.outcomes.size(), 2u);
  EXPECT_EQ(report.outcomes[1].outcome, OutcomeClass::kTemporary);
  EXPECT_EQ(report.outcomes[1].answer.code, 421);
}

TEST_F(AttemptRunnerTest, OneBehindAnotherDoesNotWaitForLong) {
  Serve({{"quiet"}});
  Start({"b@one.test"});
  behind_ = true;
  Start({"c@one.test"});
  while (io_.run_one_for(std::chrono::milliseconds(100)) > 0) {
  }
  runner_->Tick();
  clock_.Advance(AttemptRunner::kBehindMax + absl::Milliseconds(1));
  EXPECT_EQ(runner_->running(), 2u);
  runner_->Tick();
  EXPECT_TRUE(RunUntil([this] { return report_.has_value(); }));
  EXPECT_TRUE(report_->not_sent);
  EXPECT_FALSE(report_->begun);
  EXPECT_EQ(runner_->running(), 1u);
  runner_->AbortShortOfDot(GroupId{1});
  EXPECT_TRUE(RunUntil([this] { return runner_->running() == 0; }));
}

TEST_F(AttemptRunnerTest, AHostWithoutTlsInSpiteOfItsWordKeepsItsConnectionsOnceThatIsKnown) {
  const Script offer = {"S: 220 mx", "C: EHLO client.example", "S+ 250-mx", "S: 250 STARTTLS",
                        "C: STARTTLS"};
  const Script refuses = offer + Script{"S: 454 not now"};
  const Script bye = {"C: QUIT", "S: 221 bye"};
  Serve({refuses + Takes("b@one.test") + bye, refuses + Takes("c@one.test") + Takes("d@one.test")});
  EXPECT_EQ(Attempt({"b@one.test"}).outcomes.at(0).outcome, OutcomeClass::kDelivered);
  clock_.Advance(absl::Minutes(6));
  EXPECT_EQ(Attempt({"c@one.test"}).outcomes.at(0).outcome, OutcomeClass::kDelivered);
  EXPECT_EQ(Attempt({"d@one.test"}).outcomes.at(0).outcome, OutcomeClass::kDelivered);
}

}  // namespace
}  // namespace holdfast::node
