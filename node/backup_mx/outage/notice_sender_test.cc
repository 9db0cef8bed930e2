#include "node/backup_mx/outage/notice_sender.h"

#include <gtest/gtest.h>

#include "node/config/config_reader.h"
#include "node/replication/env/test_env.h"
#include "queue/testing/test_queue.h"

namespace holdfast::node {
namespace {

TEST(NoticeSenderTest, ANoticeIsNotRepeatedAfterItsGroupHasForgottenTheQueueId) {
  const PolicySettings settings = ReadPolicy("").settings;
  PolicyHolder policy;
  policy.Publish(std::make_shared<const PolicySnapshot>(
      1, settings, nullptr,
      HostedDomains().With({{"d.test", HostedSettings{"[192.0.2.1]", "default", "c@else.test"}}},
                           settings)));
  MetricRegistry registry;
  OutageStatus status(policy, registry);
  ManualClock clock(queue::testing::AtSecond(10));
  FakeGroups groups;
  const OutageNotice notice{OutageNotice::Kind::kDown, clock.Now(), clock.Now(), {}, ""};
  queue::testing::TestQueue rows;
  command::Command command;
  command.mutable_raise_state_version()->set_version(3);
  rows.Apply(command);
  const auto lead = [&] {
    NoticeSender sender({TestEnv(groups, policy, clock), status});
    sender.Begin({"[192.0.2.1]", notice});
    sender.Tick();
    EXPECT_TRUE(command.ParseFromString(groups.proposals.back().proposal.command));
    return rows.Apply(command, 1).verdict;
  };
  ASSERT_TRUE(lead().ok());
  command::Command delivery = queue::testing::MakeOutcome({.at = 11});
  delivery.mutable_outcomes()->mutable_attempts(0)->set_queue_id(command.enqueue().queue_id());
  ASSERT_TRUE(rows.Apply(delivery).verdict.ok());

  clock.Advance(absl::Hours(24));
  rows.Enqueue({.at = 86400});
  rows.Outcome({.at = 86400});
  EXPECT_TRUE(absl::IsAlreadyExists(lead()));
  command.clear_idempotency();
  EXPECT_TRUE(rows.Apply(command, 1).verdict.ok()) << "the queue id is still remembered";
}

}  // namespace
}  // namespace holdfast::node
