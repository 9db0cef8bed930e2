#include "node/runtime/dispatch/refusal_reports.h"

#include <gtest/gtest.h>

#include "node/config/config_reader.h"
#include "node/replication/env/test_env.h"
#include "queue/state/queue_state.h"
#include "queue/state/rows.h"
#include "queue/testing/test_queue.h"

namespace holdfast::node {
namespace {

constexpr char kDmarcText[] = "5.7.1 Email rejected per DMARC policy";
constexpr char kSpamText[] = "5.7.1 Message rejected as spam";

class RefusalReportsTest : public testing::Test {
 protected:
  class Reader final : public raft::StateReader {
   public:
    explicit Reader(const queue::TablesReader& rows) : rows_(rows) {}
    absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
      return rows_.Get(key);
    }
    absl::StatusOr<raft::ScanEnd> Scan(std::string_view from, std::string_view to, size_t rows_max,
                                       const Visitor& visitor) const override {
      const queue::ScanEnd end = rows_.Scan(from, to, rows_max, visitor);
      return raft::ScanEnd{end.rows, end.complete};
    }

   private:
    const queue::TablesReader& rows_;
  };
  class OneGroup final : public FakeGroups {
   public:
    std::unique_ptr<raft::StateReader> Rows(GroupId) const override {
      return std::make_unique<Reader>(queue.tables());
    }
    mutable queue::testing::TestQueue queue;
  };
  using Edit = std::function<void(command::Envelope&)>;
  using Mail = std::vector<std::string>;

  RefusalReportsTest() {
    command::Command raise;
    raise.mutable_raise_state_version()->set_version(6);
    EXPECT_TRUE(groups_.queue.Apply(raise).verdict.ok());
    groups_.leader.here = true;
    policy_.Publish(std::make_shared<PolicySnapshot>(
        1, ReadPolicy(R"(postmaster_address: "ops@relay.test")").settings));
    policy_.SetKnown(true);
    Restart();
  }

  void Restart() {
    env_.emplace(TestEnv(clock_, groups_, policy_));
    const auto next_id = [this] { return queue::testing::TestId(++last_id_).ToString(); };
    const auto notices = [next_id](GroupId) {
      const auto read = [](const auto&) { return std::make_shared<const std::string>("A: b\r\n"); };
      return NoticeWriter(read, "relay.test", next_id);
    };
    reports_.emplace(RefusalReports::Parts{*env_, next_hops_, notices, next_id});
    Run(absl::Seconds(1));
  }
  void Reply(uint32_t id, command::Result result, uint32_t code, const std::string& text) {
    queue::testing::AttemptSpec attempt{.id = id, .attempt = ++last_id_, .results = {result}};
    attempt.at = Seconds();
    attempt.next = attempt.at + 300;
    EXPECT_TRUE(groups_.queue.Intent(attempt).verdict.ok());
    command::Command outcome = queue::testing::MakeOutcome(attempt);
    auto& recipient = *outcome.mutable_outcomes()->mutable_attempts(0)->mutable_recipients(0);
    recipient.set_code(code);
    recipient.set_text(text);
    reports_->OnEvents(GroupId{1}, groups_.queue.Apply(outcome).events);
  }
  uint32_t Refuse(const std::string& sender, const std::string& text, const Edit& edit = nullptr) {
    const uint32_t id = ++last_id_;
    command::Command enqueue =
        queue::testing::MakeEnqueue({.id = id, .sender = sender, .at = Seconds()});
    enqueue.mutable_enqueue()->mutable_envelope()->set_standing(command::STANDING_TRUSTED);
    if (edit) edit(*enqueue.mutable_enqueue()->mutable_envelope());
    EXPECT_TRUE(groups_.queue.Apply(enqueue, 1).verdict.ok());
    Reply(id, command::RESULT_DEFERRED, 550, text);
    return id;
  }
  // Returns the recipients of the mail that is queued meanwhile.
  Mail Run(absl::Duration time = absl::Seconds(75)) {
    Mail queued;
    for (const absl::Time end = clock_.Now() + time; clock_.Now() < end;) {
      env_->duties.Tick();
      while (!groups_.proposals.empty()) {
        const raft::Proposal& proposal = groups_.proposals.front().proposal;
        const command::Command command = *queue::DecodeCommand(proposal.command);
        content_ = *proposal.bodies.at(0);
        const absl::Status verdict =
            is_lost_ ? absl::UnavailableError("") : groups_.queue.Apply(command, 1).verdict;
        if (verdict.ok()) queued.push_back(command.enqueue().envelope().recipients(0).address());
        groups_.Answer(verdict, is_lost_ ? 0 : 1);
      }
      clock_.Advance(absl::Seconds(1));
    }
    return queued;
  }
  double Seconds() const {
    return absl::ToDoubleSeconds(clock_.Now() - queue::testing::AtSecond(0));
  }

  uint32_t last_id_ = 0;
  bool is_lost_ = false;
  std::string content_;
  ManualClock clock_{queue::testing::AtSecond(0)};
  OneGroup groups_;
  PolicyHolder policy_;
  const NextHops next_hops_;
  std::optional<NodeEnv> env_;
  std::optional<RefusalReports> reports_;
};

TEST_F(RefusalReportsTest, ASenderGetsOneDelayDsnForEachCauseInAnHour) {
  const uint32_t first = Refuse("a@sender.test", kDmarcText);
  Refuse("A@sender.test", kDmarcText);
  EXPECT_EQ(Run(absl::Seconds(65)), Mail{});
  EXPECT_EQ(Run(absl::Seconds(10)), Mail{"a@sender.test"});
  EXPECT_NE(content_.find("Action: delayed"), std::string::npos);
  EXPECT_NE(content_.find("550 5.7.1 Email rejected"), std::string::npos);
  EXPECT_EQ(queue::ReadMessage(groups_.queue.tables(), queue::testing::TestId(first))->warned_us(),
            0)
      << "the ordinary delay warning stays";
  Refuse("a@sender.test", kDmarcText);
  Refuse("b@sender.test", kDmarcText);
  EXPECT_EQ(Run(), Mail{"b@sender.test"});
  Refuse("a@sender.test", kSpamText);
  EXPECT_EQ(Run(absl::Hours(1)), Mail{"a@sender.test"});
  Reply(first, command::RESULT_DEFERRED, 451, "later");
  Reply(first, command::RESULT_DEFERRED, 550, kDmarcText);
  EXPECT_EQ(Run(), Mail{});
  Refuse("a@sender.test", kDmarcText);
  EXPECT_EQ(Run(), Mail{"a@sender.test"});
}

TEST_F(RefusalReportsTest, TheDsnIsQueuedOnceWhoeverLeads) {
  groups_.leader.here = false;
  Refuse("a@sender.test", kDmarcText);
  EXPECT_EQ(Run(), Mail{});
  groups_.leader.here = is_lost_ = true;
  Restart();
  is_lost_ = false;
  EXPECT_EQ(Run(), Mail{"a@sender.test"});
  Restart();
  EXPECT_EQ(Run(absl::Minutes(61)), Mail{});
  content_.clear();
  Restart();
  EXPECT_EQ(Run(), Mail{});
  EXPECT_EQ(content_, "");
  EXPECT_EQ(reports_->ByCause().size(), 1U);
}

TEST_F(RefusalReportsTest, ThePostmasterGetsOneReportIfNoSenderCanBeTold) {
  const Edit untold[] = {
      [](auto& envelope) { envelope.set_standing(command::STANDING_STRANGER); },
      [](auto& envelope) { envelope.set_bulk(true); },
      [](auto& envelope) { envelope.clear_sender(); },
      [](auto& envelope) { envelope.mutable_recipients(0)->set_notify(queue::kNotifyFailure); }};
  for (const Edit& edit : untold) {
    Refuse("a@sender.test", kSpamText, edit);
    EXPECT_EQ(Run(), Mail{}) << "spam is only counted";
    Refuse("a@sender.test", kDmarcText, edit);
    EXPECT_EQ(Run(), Mail{"ops@relay.test"});
    EXPECT_NE(content_.find("550 5.7.1 Email rejected"), std::string::npos);
    Refuse("b@sender.test", kDmarcText, edit);
    EXPECT_EQ(Run(), Mail{});
    clock_.Advance(RefusalReports::kPostmasterInterval);
  }
}

TEST_F(RefusalReportsTest, OnlyMailThatStillWaitsAfterA5xxIsListedOrReported) {
  const uint32_t bounced = Refuse("a@sender.test", kDmarcText);
  const uint32_t deferred = Refuse("b@sender.test", kDmarcText);
  const uint32_t delivered = Refuse("c@sender.test", kSpamText);
  Run(absl::Seconds(2));
  const std::vector<RefusalCause> causes = reports_->ByCause();
  ASSERT_EQ(causes.size(), 2U);
  EXPECT_EQ(causes[1].oldest.meaning.cause, smtp::ReplyCause::kSenderDomain);
  EXPECT_EQ(causes[1].recipients, 2U);
  Reply(bounced, command::RESULT_BOUNCED, 550, kDmarcText);
  Reply(deferred, command::RESULT_DEFERRED, 451, "later");
  Reply(delivered, command::RESULT_DELIVERED, 250, "taken");
  EXPECT_EQ(Run(), Mail{});
  EXPECT_TRUE(reports_->ByCause().empty());
}

}  // namespace
}  // namespace holdfast::node
