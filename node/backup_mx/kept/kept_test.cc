// Selection, redelivery and the sweeper, on the rows of real queue groups.
#include <gtest/gtest.h>

#include <array>

#include "base/text.h"
#include "node/backup_mx/kept/copy_listing.h"
#include "node/backup_mx/kept/copy_sweeper.h"
#include "node/backup_mx/kept/redelivery.h"
#include "node/replication/env/test_env.h"
#include "node/replication/groups/fake_groups.h"
#include "queue/state/command_codec.h"
#include "queue/state/rows.h"
#include "queue/testing/test_queue.h"

namespace holdfast::node {
namespace {

using queue::testing::TestId;
using queue::testing::TestQueue;

constexpr uint64_t kMiB = uint64_t{1} << 20;

class KeptQueue : public TestQueue {
 public:
  KeptQueue() : TestQueue(/*check_invariants=*/false) {
    command::Command raise;
    raise.mutable_raise_state_version()->set_version(queue::kKeptStateVersion);
    Apply(raise);
  }

  // `to` are of one domain. The message was accepted at second 0, and ends at second `id`.
  void Keep(uint32_t id, const std::vector<std::string>& to, uint32_t keep_seconds = 3600,
            command::Result result = command::RESULT_DELIVERED, uint64_t bytes = 1000) {
    command::Command enqueue = queue::testing::MakeEnqueue({.id = id, .to = to});
    enqueue.mutable_enqueue()->mutable_envelope()->set_content_bytes(bytes);
    Apply(enqueue, 1);
    End(id, id, std::vector(to.size(), result), keep_seconds);
  }
  void End(uint32_t id, double at, std::vector<command::Result> results, uint32_t keep_seconds) {
    command::Command outcome = queue::testing::MakeOutcome(
        {.id = id, .at = at, .next = at, .results = std::move(results)});
    for (auto& one : *outcome.mutable_outcomes()->mutable_attempts(0)->mutable_recipients()) {
      one.set_keep_seconds(keep_seconds);
    }
    ASSERT_TRUE(Apply(outcome).verdict.ok());
  }

  // An unreported dead letter.
  void Fail(uint32_t id, bool spam, uint64_t bytes = 5 * kMiB,
            const std::vector<std::string>& to = {"b@one.test"}, uint32_t keep_seconds = 3600) {
    command::Command command;
    command.mutable_raise_state_version()->set_version(queue::kDeadLetterStateVersion);
    Apply(command);
    command = queue::testing::MakeEnqueue({.id = id, .to = to});
    command.mutable_enqueue()->mutable_envelope()->set_content_bytes(bytes);
    Apply(command, 1);
    command = queue::testing::MakeOutcome(
        {.id = id, .at = 1.0 * id, .results = std::vector(to.size(), command::RESULT_BOUNCED)});
    for (auto& said : *command.mutable_outcomes()->mutable_attempts(0)->mutable_recipients()) {
      said.set_keep_seconds(keep_seconds);
      said.mutable_failure()->set_spam(spam);
    }
    ASSERT_TRUE(Apply(command).verdict.ok());
  }

  // "second:address,address" for each selected message.
  std::vector<std::string> Select(const MailSelection& selection, int* pages = nullptr) {
    std::vector<std::string> found;
    for (MailPage page; !page.done;) {
      page = *SelectMail(tables(), selection, std::string(page.cursor));
      if (pages != nullptr) ++*pages;
      for (const SelectedMail& mail : page.mail) {
        std::string& text = found.emplace_back(format("{}", mail.source.ended_us / 1'000'000));
        for (const auto& one : mail.content.envelope().recipients()) {
          text += format(" {}", one.address());
        }
      }
    }
    return found;
  }
};

using Found = std::vector<std::string>;

MailSelection OfDomains(std::vector<std::string> domains) {
  MailSelection selection;
  selection.domains = std::move(domains);
  return selection;
}

TEST(MailSelectionTest, SelectsByDomainDeliveryTimeAndKind) {
  KeptQueue rows;
  rows.Keep(1, {"a@one.test"});
  rows.Keep(2, {"a@one.test", "b@one.test"});
  rows.Keep(3, {"a@one.test"}, 60, command::RESULT_BOUNCED);
  rows.Keep(4, {"a@one.testing"});
  rows.Keep(5, {"a@two.test"});
  rows.Keep(6, {"a@one.test"});
  MailSelection selection = OfDomains({"one.test", "two.test"});
  selection.since_us = 2'000'000;
  selection.until_us = 6'000'000;
  EXPECT_EQ(rows.Select(selection), (Found{"2 a@one.test b@one.test", "5 a@two.test"}));
  selection.kind = MailSelection::Kind::kFailed;
  EXPECT_EQ(rows.Select(selection), Found{"3 a@one.test"});
  selection.kind = MailSelection::Kind::kKept;
  selection.domains.clear();
  EXPECT_EQ(rows.Select(selection).size(), 4u);
}

TEST(MailSelectionTest, ARecipientIncludesItsExtensionsAndNobodyElse) {
  KeptQueue rows;
  rows.Keep(1, {"Ann+x@one.test", "anna@one.test", "bob@one.test"});
  MailSelection selection = OfDomains({"one.test"});
  selection.recipient = "ann@one.test";
  selection.delimiters = "+";
  EXPECT_EQ(rows.Select(selection), Found{"1 Ann+x@one.test"});
}

TEST(MailSelectionTest, PagesCoverEverythingOnceAndSplitNoMessage) {
  KeptQueue rows;
  Found expected;
  for (uint32_t id = 1; id <= 150; ++id) {
    rows.Keep(id, {"a@one.test", "b@one.test", "c@one.test"});
    expected.push_back(format("{} a@one.test b@one.test c@one.test", id));
  }
  MailSelection selection;
  for (int i = 10'000; i < 16'000; ++i) selection.domains.push_back(format("d{}.test", i));
  selection.domains.emplace_back("one.test");
  int pages = 0;
  EXPECT_EQ(rows.Select(selection, &pages), expected);
  EXPECT_EQ(pages, 4);
}

TEST(MailSelectionTest, WaitingMailHasOnlyOpenRecipientsAndIsNotHeld) {
  KeptQueue rows;
  rows.Enqueue({.id = 1, .to = {"a@one.test", "b@one.test", "c@two.test"}});
  rows.End(1, 1, {command::RESULT_DELIVERED, command::RESULT_DEFERRED}, 0);
  rows.Enqueue({.id = 2, .held = true});
  for (uint32_t id = 3; id <= 300; ++id) rows.Enqueue({.id = id});
  MailSelection selection = OfDomains({"one.test"});
  selection.kind = MailSelection::Kind::kWaiting;
  EXPECT_EQ(rows.Select(selection), Found(299, "0 b@one.test"));
}

TEST(MailSelectionTest, AGapInOneDomainMakesTheSelectionIncomplete) {
  KeptQueue rows;
  rows.Keep(1, {"a@one.test"}, 60, command::RESULT_BOUNCED);
  rows.Keep(5, {"a@two.test"}, 60, command::RESULT_BOUNCED);
  MailSelection selection = OfDomains({"one.test", "quiet.test", "two.test"});
  selection.kind = MailSelection::Kind::kFailed;
  const auto why = [&](int64_t since) {
    selection.since_us = since * 1'000'000;
    KeptReach reach;
    EXPECT_TRUE(AddReach(rows.tables(), selection, &reach).ok());
    return WhyIncomplete(selection, reach, *PolicyHolder().Current());
  };
  EXPECT_EQ(why(0), "") << "no mail has failed before the first dead letter";
  selection.kind = MailSelection::Kind::kKept;
  EXPECT_EQ(why(0), "the oldest copy is from 1970-01-01T00:00:01Z");
  EXPECT_EQ(why(1), "");
  selection.kind = MailSelection::Kind::kFailed;
  rows.Apply(queue::DropCommand(command::DropCopies::EVICTED,
                                {{"two.test", 5'000'000, TestId(5), "a@two.test"}}));
  EXPECT_EQ(why(5), "copies of two.test up to 1970-01-01T00:00:05Z have expired or were evicted");
  EXPECT_EQ(why(6), "");
}

TEST(CopyListingTest, PagesOfAnySizeListAllGroupsAndDomainsByTime) {
  std::array<KeptQueue, 2> queues;
  const queue::TablesReader* const groups[] = {&queues[0].tables(), &queues[1].tables()};
  Found expected;
  for (uint32_t id = 1; id <= 200; ++id) {
    // Two domains and two addresses have each time.
    const std::string domain = id % 2 == 0 ? "one.test" : "two.test";
    const uint32_t second = id / 2;
    const std::vector<std::string> to = {"a@" + domain, "b@" + domain};
    KeptQueue& rows = queues[id % 3 % 2];
    rows.Enqueue({.id = id, .to = to});
    rows.End(id, second, std::vector(2, command::RESULT_DELIVERED), id % 5 == 0 ? 60 : 3600);
    if (second < 5 || second >= 95) continue;
    for (const std::string& address : to) expected.push_back(format("{} {}", second, address));
  }
  for (MailSelection selection : {MailSelection(), OfDomains({"one.test", "two.test"})}) {
    selection.since_us = 5'000'000;
    selection.until_us = 95'000'000;
    for (const size_t page_size : {7, 1000}) {
      Found listed;
      admin::KeptListResponse page;
      do {
        page = *ListCopies(groups, selection, page_size, page.next_page_token());
        for (const admin::KeptCopy& one : page.copies()) {
          listed.push_back(format("{} {}", one.ended().seconds(), one.recipient()));
        }
      } while (!page.next_page_token().empty());
      EXPECT_EQ(listed, expected);
    }
  }
  EXPECT_FALSE(ListCopies(groups, {}, 1, "x").ok());
}

TEST(RedeliveryTest, QueuesEachCopyOnceAndWithoutDsns) {
  KeptQueue rows;
  for (uint32_t id = 1; id <= 201; ++id) rows.Keep(id, {"a@one.test"});
  RedeliveryPlan plan{TestId(999), OfDomains({"one.test"}), std::nullopt};
  plan.selection.job = plan.job.ToString();
  command::Command begin;
  begin.mutable_kept_copies()->mutable_begin()->set_job(plan.job.ToString());
  rows.Apply(begin);
  uint32_t id = 1000;
  const auto next = [&] {
    return *NextRedelivery(rows.tables(), plan, *PolicyHolder().Current(), absl::UnixEpoch(),
                           [&id] { return TestId(id++).ToString(); });
  };
  const std::optional<command::Command> first = next();
  const std::optional<command::Command> concurrent = next();
  EXPECT_TRUE(rows.Apply(*first).verdict.ok());
  EXPECT_FALSE(rows.Apply(*concurrent).verdict.ok());
  const command::Envelope envelope = queue::ReadMessage(rows.tables(), TestId(1000))->envelope();
  EXPECT_EQ(envelope.sender(), "a@sender.test");
  EXPECT_EQ(envelope.recipients(0).notify(), uint32_t{command::NOTIFY_NEVER});
  // Its new copy lies ahead of the cursor, as it may if a leader's clock is behind.
  rows.End(1000, 500, {command::RESULT_DELIVERED}, 60);
  EXPECT_TRUE(rows.Apply(*next()).verdict.ok());
  EXPECT_FALSE(next().has_value());
  EXPECT_EQ(queue::ReadRedeliveryJob(rows.tables(), plan.job)->messages(), 201u);
}

class CopySweeperTest : public ::testing::Test {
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
  class TwoGroups final : public FakeGroups {
   public:
    std::unique_ptr<raft::StateReader> Rows(GroupId group) const override {
      return std::make_unique<Reader>(queues.at(group.value() - 1).tables());
    }
    mutable std::array<KeptQueue, 2> queues;
  };

  void Run(int seconds) {
    for (int tick = 0; tick < 10 * seconds; ++tick) {
      env_.duties.Tick();
      apply_.RunAll();
      while (!groups_.proposals.empty()) {
        const FakeGroups::Offered& offered = groups_.proposals.front();
        KeptQueue& rows = groups_.queues.at(offered.group.value() - 1);
        groups_.Answer(rows.Apply(*queue::DecodeCommand(offered.proposal.command)).verdict, 1);
      }
      clock_.Advance(absl::Milliseconds(100));
    }
  }
  void SetRoom(uint64_t bytes) {
    health_.disk().BeginLook();
    health_.disk().EndLook(kDiskBytesPerByte * bytes, 0);
  }
  Found Left(size_t position) { return groups_.queues.at(position).Select(MailSelection()); }

  TwoGroups groups_;
  ManualContext apply_;
  LeaderTable leaders_{2};
  NodeHealth health_{leaders_, 0};
  ManualClock clock_{absl::UnixEpoch()};
  PolicyHolder policy_;
  const NodeEnv env_ = TestEnv(groups_, apply_, health_, clock_, policy_, 2);
  CopySweeper sweeper_{env_};
};

TEST_F(CopySweeperTest, ALeaderWithACorrectClockDropsWhatHasExpired) {
  for (KeptQueue& rows : groups_.queues) {
    rows.Keep(1, {"a@one.test"}, 100);
    rows.Keep(2, {"a@one.test"}, 10);
    rows.Keep(9, {"a@one.test"}, 10);
  }
  groups_.leaders[GroupId(1)].here = true;
  health_.SetClockOff("wrong");
  Run(13);
  EXPECT_EQ(Left(0).size(), 3u);
  health_.SetClockOff("");
  health_.SetComparedClock(false);
  Run(2);
  EXPECT_EQ(Left(0).size(), 3u);
  health_.SetComparedClock(true);
  Run(2);
  EXPECT_EQ(Left(0), (Found{"1 a@one.test", "9 a@one.test"}));
  EXPECT_EQ(Left(1).size(), 3u);
}

TEST_F(CopySweeperTest, UnreportedMailOutlastsADowntimeUntilItsDigestCanBeActedOn) {
  PolicySettings settings = policy_.Current()->settings();
  settings.postmaster_address = "pm@ops.test";
  policy_.Publish(std::make_shared<const PolicySnapshot>(1, settings));
  policy_.SetKnown(true);
  KeptQueue& rows = groups_.queues[0];
  rows.Fail(1, /*spam=*/false, 1000, {"b@one.test"}, 7 * 86400);
  rows.Fail(2, /*spam=*/false);
  groups_.leader.here = true;
  const auto left_after = [&](int hours) {
    clock_.Advance(absl::Hours(hours));
    Run(2);
    MailSelection failed;
    failed.kind = MailSelection::Kind::kFailed;
    return rows.Select(failed);
  };
  EXPECT_EQ(left_after(35 * 24), Found{"1 b@one.test"});
  command::Command command;
  command::Digest& digest = *command.mutable_kept_copies()->mutable_digest();
  digest.mutable_state()->set_version(1);
  digest.mutable_state()->set_created_us(absl::ToUnixMicros(clock_.Now()));
  digest.mutable_state()->add_sequences(2);
  ASSERT_TRUE(rows.Apply(command).verdict.ok());
  EXPECT_EQ(left_after(11), Found{"1 b@one.test"});
  EXPECT_EQ(left_after(1), Found());
}

TEST_F(CopySweeperTest, ExpiryCatchesUpInBatches) {
  for (uint32_t id = 1; id <= 1100; ++id) groups_.queues[0].Keep(id, {"a@one.test"}, 1);
  groups_.leader.here = true;
  clock_.Advance(absl::Hours(1));
  Run(1);
  EXPECT_EQ(Left(0), Found());
}

TEST_F(CopySweeperTest, AFollowerEvictsTheOldestOfAllGroupsWhileItStillHasRoomForMail) {
  for (uint32_t id = 1; id <= 6; ++id) {
    groups_.queues[id % 2].Keep(id, {"a@one.test", "b@one.test"}, 1000 - id % 3,
                                command::RESULT_DELIVERED, 3 * kMiB);
  }
  SetRoom(kEvictionRoomBytes);
  Run(20);
  EXPECT_EQ(Left(0).size() + Left(1).size(), 6u);
  SetRoom(kEvictionRoomBytes - kMiB);
  Run(9);
  EXPECT_EQ(Left(0), (Found{"4 a@one.test b@one.test", "6 a@one.test b@one.test"}));
  EXPECT_EQ(Left(1), (Found{"3 a@one.test b@one.test", "5 a@one.test b@one.test"}));
  Run(4);
  EXPECT_EQ(Left(0).size() + Left(1).size(), 2u);
  SetRoom(kEvictionRoomBytes);
  Run(20);
  EXPECT_EQ(Left(0).size() + Left(1).size(), 2u);
}

TEST_F(CopySweeperTest, SpamIsEvictedFirstAndUnreportedMailNever) {
  KeptQueue& rows = groups_.queues[0];
  rows.Fail(1, /*spam=*/false);
  rows.Keep(2, {"b@one.test"}, 3600, command::RESULT_DELIVERED, 5 * kMiB);
  rows.Fail(3, /*spam=*/true);
  MailSelection all;
  all.kind = MailSelection::Kind::kKept;
  SetRoom(kEvictionRoomBytes - kMiB);
  Run(5);
  EXPECT_EQ(rows.Select(all), (Found{"1 b@one.test", "2 b@one.test"}));
  Run(11);
  EXPECT_EQ(rows.Select(all), Found{"1 b@one.test"});
  SetRoom(0);
  Run(60);
  EXPECT_EQ(rows.Select(all), Found{"1 b@one.test"});
}

TEST_F(CopySweeperTest, SpamIsLimitedAlthoughTheDiskHasRoom) {
  KeptQueue& rows = groups_.queues[1];
  for (uint32_t id = 1; id <= 8; ++id) rows.Fail(id, /*spam=*/id > 1, /*bytes=*/1000);
  PolicySettings settings = policy_.Current()->settings();
  settings.dead_letters.spam_bytes_max = 3000;
  policy_.Publish(std::make_shared<PolicySnapshot>(1, settings));
  groups_.leader.here = true;
  Run(30);
  MailSelection failed;
  failed.kind = MailSelection::Kind::kFailed;
  EXPECT_EQ(rows.Select(failed), (Found{"1 b@one.test", "7 b@one.test", "8 b@one.test"}));
}

TEST_F(CopySweeperTest, SpamToSeveralRecipientsCountsOnce) {
  KeptQueue& rows = groups_.queues[1];
  for (uint32_t id = 1; id <= 3; ++id) {
    rows.Fail(id, /*spam=*/true, 400 * kMiB, {"a@one.test", "b@one.test", "c@one.test"});
  }
  groups_.leader.here = true;
  Run(30);
  MailSelection failed;
  failed.kind = MailSelection::Kind::kFailed;
  EXPECT_EQ(rows.Select(failed).size(), 2u);
  EXPECT_EQ(queue::ReadKeptTotals(rows.tables())->junk_bytes(), 800 * kMiB);
}

TEST(BytesToEvictTest, IsBoundedAndLargeEnoughForTheStoreToReclaim) {
  EXPECT_EQ(BytesToEvict(0, 0), 0u);
  EXPECT_EQ(BytesToEvict(200 * kMiB, 1000 * kMiB), 112 * kMiB);
  EXPECT_EQ(BytesToEvict(0, 1000 * kMiB), 250 * kMiB);
  EXPECT_EQ(BytesToEvict(255 * kMiB, 400'000 * kMiB), 10'000 * kMiB);
}

}  // namespace
}  // namespace holdfast::node
