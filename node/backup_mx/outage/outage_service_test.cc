#include "node/backup_mx/outage/outage_service.h"

#include <gtest/gtest.h>

#include "node/config/config_reader.h"
#include "node/replication/env/test_env.h"
#include "node/replication/tables/fake_tables.h"

namespace holdfast::node {
namespace {

class OutageServiceTest : public testing::Test {
 protected:
  static constexpr uint32_t kConfiguredConnections = 20;

  OutageServiceTest() {
    const PolicySettings settings = ReadPolicy("").settings;
    policy_.Publish(std::make_shared<const PolicySnapshot>(
        1, settings, nullptr,
        HostedDomains().With({{"customer.test", HostedSettings{"[192.0.2.1]", "default", ""}}},
                             settings)));
    service_.Tick();
  }

  const HostedDomain& Domain() const { return *policy_.Current()->Hosted("customer.test"); }
  void WriteRow(std::string_view list, std::string value) {
    TableBatch batch;
    batch.Put(kOutageTable, list, Domain().primary, std::move(value));
    tables_.store.Write(std::move(batch), [](const auto& version) { EXPECT_TRUE(version.ok()); });
  }
  uint32_t ConnectionsMax() const {
    queue::DestinationLimits limits;
    limits.concurrency_max = kConfiguredConnections;
    return next_hops_.Ramped(HostPortName("192.0.2.1", 25), limits).concurrency_max;
  }

  FakeTables tables_;
  FakeGroups groups_;
  ManualContext apply_;
  PolicyHolder policy_;
  MetricRegistry registry_;
  OutageStatus status_{policy_, registry_};
  NextHops next_hops_;
  queue::AttemptPermits permits_{{}, nullptr};
  OutageService service_{
      {TestEnv(groups_, apply_, policy_, tables_.clock, "relay.test", 0, tables_.level),
       tables_.store,
       status_,
       {}},
      permits_,
      next_hops_};
};

TEST_F(OutageServiceTest, RampAppliesBeforeTheNextTickAndGrowsWithTime) {
  ASSERT_EQ(ConnectionsMax(), kConfiguredConnections);
  WriteRow(kRampsList, std::to_string(absl::ToUnixMicros(tables_.clock.Now())));
  EXPECT_EQ(ConnectionsMax(), kRampFirstConnections);
  tables_.clock.Advance(OutageTimes().ramp_interval);
  service_.Tick();
  EXPECT_EQ(ConnectionsMax(), 2 * kRampFirstConnections);
}

TEST_F(OutageServiceTest, FailingPrimaryIsLimitedBeforeTheNextTick) {
  PrimaryState state;
  state.phase = PrimaryPhase::kFailing;
  WriteRow(kPrimariesList, EncodePrimaryState(state));
  EXPECT_EQ(ConnectionsMax(), kRampFirstConnections);
}

}  // namespace
}  // namespace holdfast::node
