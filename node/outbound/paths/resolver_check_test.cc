#include "node/outbound/paths/resolver_check.h"

#include <gtest/gtest.h>

#include <set>

#include "node/outbound/paths/failure_confirmation.h"
#include "node/replication/env/test_env.h"

namespace holdfast::node {
namespace {

// A single node, whose resolver knows only the names in `found_`.
class ResolverCheckTest : public testing::Test {
 protected:
  void Deliver(std::initializer_list<const char*> domains) {
    for (const char* one : domains) confirmation_.resolver().OnDelivered(one);
  }
  bool DenialIsFinal(const std::string& domain = "typo.test") {
    AttemptTask task;
    task.destination = domain;
    task.policy = env_.policy.Current();
    AttemptReport report;
    report.outcomes.push_back({smtp::OutcomeClass::kPermanent, smtp::Phase::kRoute, {}});
    int ended = 0;
    confirmation_.Await(task, report, [&] { ++ended; });
    EXPECT_EQ(ended, 1);
    return !confirmation_.Of(task, {smtp::Phase::kRoute, /*permanent=*/true}, false);
  }
  void Wait(absl::Duration time = ResolverCheck::kResultLifetime) {
    clock_.Advance(time);
    confirmation_.resolver().Tick();
  }
  bool HasProblem() const { return env_.health.Find(Problem::kResolverDenies).has_value(); }
  void LookUp(const RouteProbeTask& task, const std::function<void(PathResult)>& done) {
    EXPECT_TRUE(task.uncached && !task.connect);
    asked_ += task.destination + " ";
    if (!found_.contains(task.destination)) return done({smtp::Phase::kRoute, !times_out_});
    cleared_ += task.clears_cache;
    done({smtp::Phase::kConnect});
  }

  std::set<std::string> found_;
  bool times_out_ = false;
  std::string asked_;
  int cleared_ = 0;
  ManualClock clock_{absl::UnixEpoch()};
  const NodeEnv env_ = TestEnv(clock_);
  ConnectFaultMonitor probes_{NodeId{1},
                              {env_, [this](auto task, auto done) { LookUp(task, done); }}};
  FailureConfirmation confirmation_{env_, probes_};
};

TEST_F(ResolverCheckTest, NoDenialIsFinalWhileTheLastThreeDomainsAreDenied) {
  Deliver({"a.test", "b.test", "c.test", "d.test", "e.test", "[192.0.2.1]", "c.test"});
  EXPECT_FALSE(DenialIsFinal());
  EXPECT_FALSE(DenialIsFinal("other.test"));
  EXPECT_EQ(asked_, "c.test e.test d.test ");
  EXPECT_TRUE(HasProblem());
  Wait(3 * ResolverCheck::kDomainLifetime);
  EXPECT_FALSE(DenialIsFinal());
  times_out_ = true;
  Wait();
  EXPECT_FALSE(DenialIsFinal());
}

TEST_F(ResolverCheckTest, OneDomainThatIsFoundMakesDenialsFinalForTenSeconds) {
  Deliver({"a.test", "b.test", "c.test"});
  found_ = {"b.test"};
  EXPECT_TRUE(DenialIsFinal());
  found_.clear();
  Wait(absl::Seconds(9));
  EXPECT_TRUE(DenialIsFinal());
  EXPECT_EQ(asked_, "c.test b.test ");
  EXPECT_FALSE(HasProblem());
  EXPECT_EQ(cleared_, 0);
  Wait(absl::Seconds(1));
  EXPECT_FALSE(DenialIsFinal());
}

TEST_F(ResolverCheckTest, ARepairEndsTheProblemAndDropsCachedDenials) {
  Deliver({"a.test"});
  EXPECT_FALSE(DenialIsFinal());
  found_ = {"a.test"};
  Wait();
  EXPECT_FALSE(HasProblem());
  EXPECT_EQ(cleared_, 1);
  EXPECT_FALSE(DenialIsFinal()) << "this denial may be from before the repair";
  Wait();
  EXPECT_TRUE(DenialIsFinal());
}

TEST_F(ResolverCheckTest, ADenialIsFinalUnlessAnotherRecentDomainIsDenied) {
  EXPECT_TRUE(DenialIsFinal());
  Deliver({"a.test"});
  EXPECT_TRUE(DenialIsFinal("a.test"));
  Wait(ResolverCheck::kDomainLifetime);
  EXPECT_TRUE(DenialIsFinal());
  EXPECT_EQ(asked_, "");
  Deliver({"a.test"});
  times_out_ = true;
  EXPECT_TRUE(DenialIsFinal());
}

}  // namespace
}  // namespace holdfast::node
