#include "node/backup_mx/outage/outage_coordinator.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "base/random.h"
#include "base/text.h"
#include "node/config/config_reader.h"
#include "node/replication/env/test_env.h"
#include "node/replication/tables/fake_tables.h"

namespace holdfast::node {
namespace {

// Accepts each queue id once, as a queue group does.
class NoticeQueue final : public FakeGroups {
 public:
  void ProposeEncoded(GroupId group, raft::Proposal proposal, absl::Duration /*until*/,
                      raft::ProposeCallback done) override {
    command::Command command;
    ASSERT_TRUE(command.ParseFromString(proposal.command));
    const command::Enqueue& enqueue = command.enqueue();
    if (!ids.emplace(group, enqueue.queue_id()).second) {
      return done({absl::AlreadyExistsError("queued before"), 1, 1});
    }
    ++received[enqueue.envelope().recipients(0).address()];
    done({loses_answer() ? absl::DeadlineExceededError("no answer") : absl::OkStatus()});
  }

  std::function<bool()> loses_answer = [] { return false; };
  std::set<std::pair<GroupId, std::string>> ids;
  std::map<std::string, int> received;
};

// 120 domains with 40 contacts on the first of three primaries, and one on each of the others.
struct CoordinatedCluster {
  CoordinatedCluster() {
    const PolicySettings settings = ReadPolicy("").settings;
    std::vector<HostedDomains::Change> changes;
    for (int i = 0; i < 122; ++i) {
      changes.emplace_back(format("d{}.test", i),
                           HostedSettings{format("[192.0.2.{}]", i < 120 ? 1 : i), "default",
                                          format("c{}@else.test", i % 40)});
    }
    policy.Publish(std::make_shared<const PolicySnapshot>(1, settings, nullptr,
                                                          HostedDomains().With(changes, settings)));
    watch = tables.store.Watch(kOutageTable, [this](const TableUpdate& update) {
      for (const TableUpdate::Row& row : update.rows) {
        auto state = std::make_shared<const PrimaryState>(*DecodePrimaryState(*row.value));
        rows.primaries[row.key] = {state, row.version};
        status.SetState(row.key, state);
      }
    });
  }
  void FailToReach(OutageCoordinator& coordinator, const std::string& name,
                   const std::string& error = "no answer") {
    const absl::Time now = tables.clock.Now();
    status.SetWaiting(name, {1, 1000, 1, now});
    coordinator.OnOutcome(*policy.Current()->Hosted(name),
                          {DeferralKind::kUnreachable, name, "u", now, now, error});
  }
  // The first probes get the primaries' offers.
  void ReachAll(OutageCoordinator& coordinator) {
    answers = true;
    Run(coordinator, absl::Seconds(1));
    Run(coordinator, absl::Seconds(1));
    answers = false;
  }
  void Run(OutageCoordinator& coordinator, absl::Duration time) {
    tables.clock.Advance(time);
    coordinator.Step();
    coordinator.SendNotices();
    apply.RunAll();
  }

  bool answers = false;
  FakeTables tables;
  NoticeQueue queues;
  ManualContext apply;
  PolicyHolder policy;
  MetricRegistry registry;
  OutageStatus status{policy, registry};
  const OutageParts parts{
      TestEnv(queues, apply, policy, tables.clock, "relay.test", 12, tables.level), tables.store,
      status, [this](const PrimaryProbeTask&, const std::function<void(PrimaryProbeReport)>& done) {
        PrimaryProbeReport report;
        if (answers) report.offers.emplace();
        done(report);
      }};
  OutageRows rows;
  TableWatch watch;
};

TEST(OutageCoordinatorTest, EachContactGetsOneMessageDespiteLeaderChangesAndLostAnswers) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    CoordinatedCluster cluster;
    Random random(seed);
    cluster.tables.loses_answer = [&random] { return random.Next() % 3 == 0; };
    cluster.queues.loses_answer = cluster.tables.loses_answer;
    OutageCoordinator one(cluster.parts, cluster.rows);
    OutageCoordinator other(cluster.parts, cluster.rows);
    one.SetLeading(true);
    cluster.FailToReach(one, "d0.test");
    cluster.Run(one, absl::Seconds(1));
    cluster.tables.clock.Advance(absl::Minutes(15));
    // Both believe at times that they lead.
    for (int step = 0; step < 30; ++step) {
      for (OutageCoordinator* node : {&one, &other}) {
        node->SetLeading(random.Next() % 3 != 0);
        cluster.Run(*node, absl::Seconds(1));
      }
    }
    one.SetLeading(true);
    for (int step = 0; step < 40; ++step) cluster.Run(one, absl::Seconds(1));
    EXPECT_EQ(cluster.queues.received.size(), 40U) << "seed " << seed;
    EXPECT_EQ(cluster.queues.ids.size(), 40U) << "seed " << seed;
    EXPECT_TRUE(cluster.status.StateOf("[192.0.2.1]")->notices.empty()) << "seed " << seed;
  }
}

TEST(OutageCoordinatorTest, AFailureThatNoLeaderSawIsRecordedAndEndsWithADelivery) {
  CoordinatedCluster cluster;
  OutageCoordinator coordinator(cluster.parts, cluster.rows);
  const HostedDomain& domain = *cluster.policy.Current()->Hosted("d120.test");
  cluster.status.NoteFailure(domain.primary, cluster.tables.clock.Now());
  coordinator.SetLeading(true);
  cluster.Run(coordinator, absl::Seconds(1));
  EXPECT_TRUE(cluster.status.IsUnreachable(domain));
  EXPECT_EQ(cluster.status.StateOf(domain.primary)->phase, PrimaryPhase::kFailing);

  const absl::Time now = cluster.tables.clock.Now();
  coordinator.OnOutcome(domain, {std::nullopt, domain.name, "u@d120.test", now, now});
  cluster.Run(coordinator, absl::Seconds(1));
  cluster.Run(coordinator, absl::Seconds(1));
  EXPECT_FALSE(cluster.status.IsDistrusted(domain));
}

TEST(OutageCoordinatorTest, WhenMostPrimariesFailOnlyTheOperatorIsTold) {
  CoordinatedCluster cluster;
  OutageCoordinator coordinator(cluster.parts, cluster.rows);
  coordinator.SetLeading(true);
  cluster.ReachAll(coordinator);
  cluster.FailToReach(coordinator, "d120.test");
  cluster.Run(coordinator, absl::Seconds(1));
  EXPECT_FALSE(cluster.status.SuspectsNetwork());
  cluster.FailToReach(coordinator, "d121.test");
  for (int step = 0; step < 20; ++step) cluster.Run(coordinator, absl::Minutes(1));
  EXPECT_TRUE(cluster.queues.received.empty());
  const std::string metrics = cluster.registry.Render();
  EXPECT_NE(metrics.find("holdfast_primaries{state=\"down\"} 2\n"), std::string::npos) << metrics;
  EXPECT_NE(metrics.find("holdfast_primaries_network_suspected 1\n"), std::string::npos);
  EXPECT_EQ(cluster.status.FirstProblems().size(), 2U);
  cluster.status.NoteDelivery(cluster.tables.clock.Now());
  for (int step = 0; step < 10; ++step) cluster.Run(coordinator, absl::Minutes(1));
  EXPECT_EQ(cluster.queues.received.size(), 2U) << "a delivery refutes the suspicion";
}

TEST(OutageCoordinatorTest, OnlyPrimariesThatWorkedAndAreSilentSuggestANetworkFault) {
  const auto suspects = [](bool has_worked, const std::string& error) {
    CoordinatedCluster cluster;
    OutageCoordinator coordinator(cluster.parts, cluster.rows);
    coordinator.SetLeading(true);
    if (has_worked) cluster.ReachAll(coordinator);
    for (const char* name : {"d120.test", "d121.test"})
      cluster.FailToReach(coordinator, name, error);
    cluster.Run(coordinator, absl::Seconds(1));
    return cluster.status.SuspectsNetwork();
  };
  EXPECT_TRUE(suspects(true, "connect to 192.0.2.120:25: no answer within 30 s"));
  EXPECT_FALSE(suspects(false, "connect to 192.0.2.120:25: no answer within 30 s"));
  EXPECT_FALSE(suspects(true, "connect to 192.0.2.120:25: Connection refused"));
  EXPECT_FALSE(suspects(true, "421 Shutting down"));
}

TEST(OutageCoordinatorTest, ALearnedLimitHoldsForOnePrimaryAndOneDay) {
  CoordinatedCluster cluster;
  cluster.status.SetClock(cluster.tables.clock);
  auto state = std::make_shared<PrimaryState>();
  state->offers = {1000, false};
  state->offers_at = cluster.tables.clock.Now();
  cluster.status.SetState("[192.0.2.1]", state);
  const auto policy = cluster.policy.Current();
  EXPECT_EQ(cluster.status.LearnedLimits(*policy->Hosted("d0.test")), state->offers);
  EXPECT_EQ(cluster.status.LearnedLimits(*policy->Hosted("d120.test")), PrimaryLimits());
  cluster.tables.clock.Advance(absl::Hours(24));
  EXPECT_EQ(cluster.status.LearnedLimits(*policy->Hosted("d0.test")), PrimaryLimits());
}

}  // namespace
}  // namespace holdfast::node
