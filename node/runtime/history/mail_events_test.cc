#include "node/runtime/history/mail_events.h"

#include <gtest/gtest.h>

#include <memory>
#include <utility>

#include "queue/testing/test_queue.h"

namespace holdfast::node {
namespace {

using queue::testing::AttemptSpec;
using queue::testing::MessageSpec;
using queue::testing::TestId;

// Commands as a group applies them, one entry each.
class Entries {
 public:
  void Add(const command::Command& command, uint32_t bodies = 0) {
    std::vector<queue::Event> events = queue_.Apply(command, bodies).events;
    std::move(events.begin(), events.end(), std::back_inserter(batch_.events));
    batch_.last = queue_.index();
    batch_.entries.push_back(
        {batch_.last, std::make_unique<command::Command>(command), batch_.events.size()});
  }
  std::vector<history::LoggedEvent> Take(uint64_t after, uint64_t* previous) {
    std::vector<history::LoggedEvent> events;
    MailEventMaker().Make(std::exchange(batch_, {}), after, previous,
                          [&events](const auto& logged) { events.push_back(logged); });
    return events;
  }

 private:
  queue::testing::TestQueue queue_;
  AppliedBatch batch_;
};

// A message that is accepted and then bounces.
Entries Bounced() {
  Entries entries;
  command::Command enqueue = queue::testing::MakeEnqueue({.id = 1, .to = {"b@one.test"}});
  enqueue.mutable_enqueue()->mutable_envelope()->set_from_address("from@sender.test");
  enqueue.mutable_enqueue()->mutable_envelope()->set_node_id(2);
  entries.Add(enqueue, 1);
  MessageSpec notice;
  notice.id = 2;
  notice.sender = "";
  notice.to = {"a@sender.test"};
  notice.is_notice = true;
  AttemptSpec attempt;
  attempt.results = {command::RESULT_BOUNCED};
  attempt.notices = {notice};
  entries.Add(queue::testing::MakeIntent(attempt));
  entries.Add(queue::testing::MakeOutcome(attempt), 1);
  return entries;
}

TEST(MailEventsTest, SayWhoSentItWhyItCameBackAndWhichNoticeTellsOfThat) {
  uint64_t previous = 0;
  const std::vector<history::LoggedEvent> events = Bounced().Take(0, &previous);
  ASSERT_EQ(events.size(), 3u);
  EXPECT_EQ(events[0].event().type(), "accepted");
  EXPECT_EQ(events[0].event().recipients(0), "b@one.test");
  EXPECT_EQ(events[0].event().from_address(), "from@sender.test");
  EXPECT_EQ(events[0].event().node_id(), 2u);
  EXPECT_EQ(events[1].event().type(), "bounced");
  EXPECT_EQ(events[1].event().code(), 550u);
  EXPECT_EQ(events[1].event().bounce_class(), "unknown_user");
  EXPECT_EQ(events[2].event().type(), "accepted");
  EXPECT_EQ(events[2].event().about(), TestId(1).ToString());
  EXPECT_EQ(events[2].event().recipients(0), "a@sender.test");
}

TEST(MailEventsTest, AreNumberedWithinTheirEntryAndNameTheOneBefore) {
  uint64_t previous = 0;
  const std::vector<history::LoggedEvent> events = Bounced().Take(0, &previous);
  ASSERT_EQ(events.size(), 3u);
  EXPECT_EQ(events[0].index(), 1u);
  EXPECT_EQ(events[1].index(), 3u);
  EXPECT_EQ(events[1].ordinal(), 0u);
  EXPECT_EQ(events[1].previous(), 1u);
  EXPECT_EQ(events[2].ordinal(), 1u);
  EXPECT_EQ(previous, 3u);
}

TEST(MailEventsTest, AnyStampBecomesADate) {
  google::protobuf::Timestamp time;
  for (const absl::Time odd : {absl::InfinitePast(), absl::InfiniteFuture()}) {
    SetTime(odd, &time);
    EXPECT_GE(time.seconds(), 0);
    EXPECT_LE(time.seconds(), 253'402'300'799);
  }
  SetTime(absl::FromUnixMicros(1'500'000), &time);
  EXPECT_EQ(time.seconds(), 1);
  EXPECT_EQ(time.nanos(), 500'000'000);
}

TEST(MailEventsTest, WhatWasWrittenBeforeIsLeftOut) {
  uint64_t previous = 1;
  const std::vector<history::LoggedEvent> events = Bounced().Take(1, &previous);
  ASSERT_EQ(events.size(), 2u);
  EXPECT_EQ(events[0].event().type(), "bounced");
}

}  // namespace
}  // namespace holdfast::node
