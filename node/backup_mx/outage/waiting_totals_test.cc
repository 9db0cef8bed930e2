#include "node/backup_mx/outage/waiting_totals.h"

#include <gtest/gtest.h>

#include <array>

#include "base/text.h"
#include "node/config/config_reader.h"
#include "queue/testing/test_queue.h"

namespace holdfast::node {
namespace {

class WaitingTotalsTest : public testing::Test {
 protected:
  WaitingTotalsTest() {
    std::vector<HostedDomains::Change> changes;
    for (int i = 0; i < 250; ++i) {
      changes.emplace_back(format("d{}.test", i), HostedSettings{"[192.0.2.1]", "default", ""});
    }
    hosted_ = HostedDomains().With(changes, settings_);
    command::Command raise;
    raise.mutable_raise_state_version()->set_version(3);
    for (queue::testing::TestQueue& group : groups_) group.Apply(raise);
  }
  void Queue(size_t group, const std::string& domain, double at = 0) {
    groups_[group].Enqueue({.id = ++last_id_, .to = {format("u@{}", domain)}, .at = at});
  }
  void Settle() {
    for (int step = 0; step < 8; ++step) {
      for (size_t i = 0; i < groups_.size(); ++i) totals_.Step(i, groups_[i].tables(), *hosted_);
    }
  }

  const PolicySettings settings_ = ReadPolicy("").settings;
  std::shared_ptr<const HostedDomains> hosted_;
  std::array<queue::testing::TestQueue, 2> groups_{queue::testing::TestQueue(false),
                                                   queue::testing::TestQueue(true)};
  uint32_t last_id_ = 0;
  std::map<std::string, QueuedMail> seen_;
  WaitingTotals totals_{
      2, [this](const std::string& domain, const QueuedMail& total) { seen_[domain] = total; }};
};

TEST_F(WaitingTotalsTest, AddsUpTheHostedDomainsOfAllGroups) {
  for (int i = 0; i < 250; ++i) Queue(0, format("d{}.test", i), 600);
  Queue(0, "foreign.test");
  Queue(1, "d99.test", 130);
  totals_.Step(0, groups_[0].tables(), *hosted_);
  totals_.Step(1, groups_[1].tables(), *hosted_);
  EXPECT_FALSE(totals_.complete());
  Settle();
  EXPECT_TRUE(totals_.complete());
  EXPECT_EQ(seen_.size(), 250U);
  EXPECT_EQ(seen_["d99.test"].messages, 2U);
  EXPECT_EQ(seen_["d99.test"].bytes, 2000U);
  EXPECT_EQ(seen_["d99.test"].oldest, absl::FromUnixSeconds(120));
}

TEST_F(WaitingTotalsTest, ReadsOneRowForAnyNumberOfMessagesAndNoneWhenIdle) {
  Settle();
  for (int i = 0; i < 300; ++i) {
    Queue(0, "d1.test", 130 + i);
    totals_.Touch(0, "d1.test", absl::FromUnixSeconds(130 + i));
  }
  groups_[0].tables().ResetCounts();
  Settle();
  EXPECT_EQ(groups_[0].tables().counts().gets + groups_[0].tables().counts().rows_scanned, 1U);
  EXPECT_EQ(seen_["d1.test"].messages, 300U);
  totals_.Rescan(0);
  Settle();
  EXPECT_EQ(seen_["d1.test"].oldest, absl::FromUnixSeconds(130));
}

TEST_F(WaitingTotalsTest, ForgetsMailThatHasLeftAndDomainsThatAreNoLongerHosted) {
  for (const char* domain : {"d1.test", "d2.test", "d3.test", "d4.test"}) Queue(1, domain);
  Settle();
  groups_[1].Outcome({.id = 1});
  totals_.Touch(1, "d1.test");
  Settle();
  EXPECT_EQ(seen_["d1.test"].bytes, 0U);
  groups_[1].Outcome({.id = 2});
  hosted_ = hosted_->With({{"d3.test", std::nullopt}}, settings_);
  totals_.Rescan(1);
  Settle();
  EXPECT_EQ(seen_["d2.test"].messages + seen_["d3.test"].messages, 0U);
  EXPECT_EQ(seen_["d4.test"].messages, 1U);
}

TEST_F(WaitingTotalsTest, TheLastMessageOfADomainLeavesWithoutARead) {
  for (int i = 0; i < 2; ++i) Queue(0, "d1.test");
  Settle();
  for (const uint32_t left : {1U, 0U}) {
    totals_.Touch(0, "d1.test");
    const queue::ApplyResult result = groups_[0].Outcome({.id = left + 1});
    for (const queue::Event& event : result.events) {
      if (const auto* ended = std::get_if<queue::RecipientFinal>(&event))
        totals_.OnEnded(0, *ended);
    }
    groups_[0].tables().ResetCounts();
    Settle();
    EXPECT_EQ(seen_["d1.test"].messages, left);
    EXPECT_EQ(groups_[0].tables().counts().gets, left);
  }
}

}  // namespace
}  // namespace holdfast::node
