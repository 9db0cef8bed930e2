#include "node/runtime/history/history.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <chrono>
#include <csignal>
#include <cstdio>
#include <deque>
#include <filesystem>
#include <future>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "node/replication/peers/fake_peers.h"
#include "node/runtime/history/event_feed.h"
#include "node/runtime/history/event_reader.h"
#include "queue/testing/test_queue.h"

namespace holdfast::node {
namespace {

using queue::testing::TestId;
using queue::testing::TestQueue;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr GroupId kMailGroup{3};
constexpr absl::Duration kSoon = absl::Seconds(20);

// A group's log, as every node applies it.
class Log {
 public:
  void Enqueue(uint32_t id, std::vector<std::string> to = {"b@one.test"}) {
    queue::testing::MessageSpec spec;
    spec.id = id;
    spec.to = std::move(to);
    spec.at = id;
    Add(queue::testing::MakeEnqueue(spec), 1);
  }
  void End(uint32_t id, command::Result result) {
    queue::testing::AttemptSpec spec;
    spec.id = id;
    spec.at = id + 1;
    spec.results = {result};
    Add(queue::testing::MakeIntent(spec), 0);
    Add(queue::testing::MakeOutcome(spec), 0);
  }
  void Deliver(uint32_t id) {
    Enqueue(id);
    End(id, command::RESULT_DELIVERED);
  }

  void Complain(uint32_t id, const std::string& user) {
    command::Command command;
    command.mutable_raise_state_version()->set_version(3);
    Add(command, 0);
    command::Feedback& feedback = *command.mutable_feedback();
    feedback.set_kind(command::Feedback::COMPLAINT);
    feedback.set_queue_id(TestId(id).ToString());
    feedback.set_stamped_us(int64_t{id + 5} * 1'000'000);
    feedback.set_user(user);
    Add(command, 0);
  }

  uint64_t last() const { return entries_.size(); }
  // Entries first..last, one batch each.
  void GiveTo(History& history, uint64_t first, uint64_t last, GroupId group = kMailGroup) const {
    for (uint64_t index = first; index <= last; ++index) {
      const auto& [command, events] = entries_[index - 1];
      AppliedBatch batch;
      batch.events = events;
      batch.entries.push_back({index, std::make_unique<command::Command>(command), events.size()});
      batch.last = index;
      history.OnApplied(group, std::move(batch));
    }
    history.CatchUp(kSoon);
  }

 private:
  void Add(const command::Command& command, uint32_t bodies) {
    entries_.emplace_back(command, queue_.Apply(command, bodies).events);
  }

  TestQueue queue_;
  std::vector<std::pair<command::Command, std::vector<queue::Event>>> entries_;
};

// Holds the requests of the history thread, for the test to answer.
class AskedPeers final : public FakePeers {
 public:
  using FakePeers::FakePeers;
  void Call(NodeId to, peer_call::Request request, absl::Duration, PeerAnswer done) override {
    MutexLock lock(mutex_);
    asked_.push_back({to, std::move(request), std::move(done)});
  }
  // The next request; nullopt on timeout.
  std::optional<Asked> Await() {
    const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(20);
    while (std::chrono::steady_clock::now() < until) {
      {
        MutexLock lock(mutex_);
        if (!asked_.empty()) {
          Asked next = std::move(asked_.front());
          asked_.pop_front();
          return next;
        }
      }
      std::this_thread::yield();
    }
    return std::nullopt;
  }

 private:
  Mutex mutex_;
  std::deque<Asked> asked_ ABSL_GUARDED_BY(mutex_);
};

class HistoryTest : public testing::Test {
 protected:
  std::unique_ptr<History> Start(const std::string& name, Peers& peers, uint64_t applied = 0) {
    History::Options options;
    options.store.directory = testing::TempDir() + "/" + name;
    if (started_.insert(name).second) std::filesystem::remove_all(options.store.directory);
    options.applied[kMailGroup] = applied;
    return History::Start({peers, clock_}, options);
  }
  static std::vector<std::string> TypesOf(const History& history, uint32_t id) {
    std::vector<std::string> types;
    const auto message = history.store()->ReadMessage(TestId(id).ToString(), 100);
    EXPECT_TRUE(message.ok()) << message.status();
    if (!message.ok()) return types;
    for (const admin::MailEvent& event : message->events) types.push_back(event.type());
    return types;
  }
  static std::vector<std::string> FindTo(const History& history, const std::string& address) {
    std::vector<std::string> found;
    const absl::Status status = history.store()->Find(
        *ReadTerm(TermKind::kTo, address), "", absl::InfinitePast(), [&](const std::string& id) {
          found.push_back(id);
          return true;
        });
    EXPECT_TRUE(status.ok()) << status;
    return found;
  }
  static std::vector<std::string> Drain(EventFeed& feed) {
    std::vector<std::string> ids;
    while (true) {
      const auto events = feed.Next();
      EXPECT_TRUE(events.ok()) << events.status();
      if (!events.ok() || events->empty()) return ids;
      for (const admin::MailEvent& event : *events) ids.push_back(event.id());
    }
  }

  const SystemClock clock_;
  FakePeers alone_;
  Log log_;
  std::set<std::string> started_;
};

TEST_F(HistoryTest, KnowsAMessageThatHasLeft) {
  const auto history = Start("left", alone_);
  log_.Deliver(1);
  log_.Enqueue(2, {"b@one.test", "C@two.test"});
  log_.GiveTo(*history, 1, log_.last());
  EXPECT_THAT(TypesOf(*history, 1), ElementsAre("accepted", "delivered"));
  EXPECT_THAT(FindTo(*history, "b@one.test"),
              ElementsAre(TestId(2).ToString(), TestId(1).ToString()));
  EXPECT_THAT(FindTo(*history, "c@TWO.test"), ElementsAre(TestId(2).ToString()));
  EXPECT_THAT(FindTo(*history, "d@two.test"), IsEmpty());
}

TEST_F(HistoryTest, SortedPagesAreOldestFirstAndLoseNoLateEvent) {
  constexpr GroupId kQuietGroup{4};
  History::Options options;
  options.store.directory = testing::TempDir() + "/sorted";
  std::filesystem::remove_all(options.store.directory);
  options.applied = {{kMailGroup, 0}, {kQuietGroup, 0}};
  const auto history = History::Start({alone_, clock_}, options);
  // The id is the time in seconds. Each four are logged in reverse.
  Log quiet;
  for (uint32_t id = 4; id < 304; ++id) (id % 10 == 0 ? quiet : log_).Enqueue(id ^ 3);
  log_.GiveTo(*history, 1, log_.last());
  quiet.GiveTo(*history, 1, quiet.last(), kQuietGroup);
  EventQuery query{.since = absl::FromUnixSeconds(1), .by_time = true};
  std::vector<std::string> ids, expected;
  for (const size_t count : {1, 7, 250, 3, 100}) {
    if (count == 100) {
      log_.Enqueue(2);
      log_.GiveTo(*history, log_.last(), log_.last());
    }
    query.events_max = count;
    const absl::StatusOr<EventPage> page = ReadEvents(history.get(), clock_, query);
    ASSERT_TRUE(page.ok()) << page.status();
    for (const admin::MailEvent& event : page->events) ids.push_back(event.queue_id());
    query.after = page->cursor;
  }
  for (uint32_t id = 4; id < 304; ++id) expected.push_back(TestId(id).ToString());
  expected.insert(expected.begin() + 261, TestId(2).ToString());
  EXPECT_EQ(ids, expected);
}

TEST_F(HistoryTest, PagesHaveEachEventOfOneUserOnce) {
  const auto history = Start("pages", alone_);
  for (uint32_t id = 1; id <= 10; ++id) {
    log_.Deliver(id);
    log_.Complain(id, id % 2 == 0 ? "shop" : "other");
  }
  log_.GiveTo(*history, 1, log_.last());
  EXPECT_THAT(TypesOf(*history, 2), ElementsAre("accepted", "delivered", "complained"));
  EventQuery query;
  query.filter.user = "shop";
  query.since = absl::FromUnixSeconds(9);
  query.events_max = 3;
  std::vector<std::string> ids;
  for (const size_t expected : {3, 1, 0}) {
    const absl::StatusOr<EventPage> page = ReadEvents(history.get(), clock_, query);
    ASSERT_TRUE(page.ok()) << page.status();
    EXPECT_EQ(page->events.size(), expected);
    EXPECT_EQ(page->more, expected == 3);
    for (const admin::MailEvent& event : page->events) ids.push_back(event.queue_id());
    query.after = page->cursor;
  }
  EXPECT_THAT(ids, ElementsAre(TestId(4).ToString(), TestId(6).ToString(), TestId(8).ToString(),
                               TestId(10).ToString()));
  query.after = "nonsense";
  EXPECT_TRUE(absl::IsInvalidArgument(ReadEvents(history.get(), clock_, query).status()));
}

TEST_F(HistoryTest, WhatIsAppliedAgainAfterACrashIsThereOnce) {
  log_.Deliver(1);
  log_.GiveTo(*Start("again", alone_), 1, log_.last());
  const auto history = Start("again", alone_, 1);
  log_.GiveTo(*history, 2, log_.last());
  log_.GiveTo(*history, 1, log_.last());
  EXPECT_THAT(TypesOf(*history, 1), ElementsAre("accepted", "delivered"));
  EXPECT_THAT(FindTo(*history, "b@one.test"), ElementsAre(TestId(1).ToString()));
  EXPECT_EQ(history->covers().at(kMailGroup).gaps_size(), 0);
}

// As if the node had received a snapshot, or its store had been deleted.
TEST_F(HistoryTest, ANodeThatWasReplacedGetsItFromAPeer) {
  for (uint32_t id = 1; id <= 20; ++id) log_.Deliver(id);
  const auto whole = Start("whole", alone_);
  log_.GiveTo(*whole, 1, log_.last());
  AskedPeers peers({NodeId{2}});
  const auto replaced = Start("replaced", peers, log_.last());
  ASSERT_EQ(replaced->covers().at(kMailGroup).gaps_size(), 1);
  std::optional<FakePeers::Asked> asked = peers.Await();
  ASSERT_TRUE(asked);
  std::promise<absl::StatusOr<peer_call::Answer>> answer;
  whole->Ask(asked->request.history_part(), [&](auto told) { answer.set_value(std::move(told)); });
  asked->done(answer.get_future().get());
  uint64_t seen = 0;
  for (int i = 0; i < 200 && replaced->covers().at(kMailGroup).gaps_size() > 0; ++i) {
    seen = replaced->WaitForMore(seen, absl::Milliseconds(100));
  }
  EXPECT_EQ(replaced->covers().at(kMailGroup).gaps_size(), 0);
  for (uint32_t id = 1; id <= 20; ++id) {
    EXPECT_THAT(TypesOf(*replaced, id), ElementsAre("accepted", "delivered"));
  }
  EXPECT_EQ(FindTo(*replaced, "b@one.test"), FindTo(*whole, "b@one.test"));
}

// A gap is not given up while an unreachable peer may be able to fill it.
TEST_F(HistoryTest, AsksAgainWhereNobodyAnswered) {
  AskedPeers peers({NodeId{2}});
  const auto history = Start("silent", peers, 7);
  std::optional<FakePeers::Asked> asked = peers.Await();
  ASSERT_TRUE(asked);
  asked->done(absl::UnavailableError("away"));
  EXPECT_TRUE(peers.Await());
  EXPECT_FALSE(history->IsLasting(kMailGroup, history->covers().at(kMailGroup).gaps(0)));
}

// A leader that restarts at once asks followers that have not yet learned of its last commits.
TEST_F(HistoryTest, APeerThatIsBehindDoesNotSayThatItHasNothing) {
  log_.Deliver(1);
  const auto follower = Start("behind", alone_);
  log_.GiveTo(*follower, 1, 1);
  const auto ask = [&] {
    peer_call::HistoryPart part;
    part.set_group(kMailGroup.value());
    part.set_first(2);
    part.set_last(log_.last());
    std::promise<absl::StatusOr<peer_call::Answer>> answer;
    auto future = answer.get_future();
    follower->Ask(part, [&](auto told) { answer.set_value(std::move(told)); });
    return future.get().status();
  };
  EXPECT_TRUE(absl::IsUnavailable(ask()));
  log_.GiveTo(*follower, 2, log_.last());
  EXPECT_TRUE(ask().ok());
}

TEST_F(HistoryTest, AConsumerGoesOnAtAnotherNode) {
  const auto one = Start("one", alone_);
  const auto other = Start("other", alone_);
  EventFeed all(*one, EventFeed::Positions{{kMailGroup, {1, 0}}});
  for (uint32_t id = 1; id <= 5; ++id) log_.Deliver(id);
  log_.GiveTo(*one, 1, log_.last());
  log_.GiveTo(*other, 1, log_.last());
  const auto events = all.Next();
  ASSERT_TRUE(events.ok());
  ASSERT_EQ(events->size(), 10u);
  std::vector<std::string> seen;
  for (int i = 0; i < 4; ++i) seen.push_back((*events)[i].id());
  const auto places = EventFeed::ReadCursor((*events)[3].cursor());
  ASSERT_TRUE(places.ok()) << places.status();
  EventFeed rest(*other, *places);
  const std::vector<std::string> others = Drain(rest);
  seen.insert(seen.end(), others.begin(), others.end());
  std::vector<std::string> expected;
  for (const admin::MailEvent& event : *events) expected.push_back(event.id());
  EXPECT_EQ(seen, expected);
  // Later events are delivered too.
  log_.Deliver(6);
  log_.GiveTo(*other, log_.last() - 2, log_.last());
  EXPECT_EQ(Drain(rest).size(), 2u);
}

TEST_F(HistoryTest, AConsumerHearsWhatIsMissing) {
  log_.Deliver(1);
  log_.Deliver(2);
  const auto history = Start("gap", alone_, 4);
  log_.GiveTo(*history, 5, log_.last());
  EventFeed feed(*history, EventFeed::Positions{{kMailGroup, {2, 0}}});
  const auto missing = feed.Next();
  ASSERT_TRUE(missing.ok());
  ASSERT_EQ(missing->size(), 2u);
  EXPECT_EQ(missing->front().type(), "missing");
  EXPECT_THAT(missing->front().text(), HasSubstr("available"));
  EXPECT_EQ(missing->back().id(), "3-6-0");
  EXPECT_THAT(Drain(feed), IsEmpty());
}

TEST_F(HistoryTest, ResumesAfterAFailedWriteAndRecordsTheGap) {
  ManualClock clock(absl::Now());
  History::Options options;
  options.store.directory = testing::TempDir() + "/resumes";
  std::filesystem::remove_all(options.store.directory);
  const auto history = History::Start({alone_, clock}, options);
  for (uint32_t id = 1; id <= 4; ++id) log_.Deliver(id);
  log_.GiveTo(*history, 1, 3);
  EXPECT_EQ(history->Warning(), "");

  // Like a full disk, this limit lets a part of the next frame through.
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &before), 0);
  const rlimit full{history->store()->bytes() + 10, before.rlim_max};
  const auto handler = std::signal(SIGXFSZ, SIG_IGN);
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &full), 0);
  log_.GiveTo(*history, 4, 9);
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &before), 0);
  (void)std::signal(SIGXFSZ, handler);
  std::clearerr(stderr);
  EXPECT_THAT(history->Warning(), HasSubstr("history is suspended on this node"));

  clock.Advance(absl::Minutes(1));
  const absl::Time until = absl::Now() + kSoon;
  while (!history->status().ok() && absl::Now() < until) std::this_thread::yield();
  ASSERT_EQ(history->Warning(), "");
  history->CatchUp(kSoon);
  log_.GiveTo(*history, 10, 12);
  EXPECT_THAT(FindTo(*history, "b@one.test"),
              ElementsAre(TestId(4).ToString(), TestId(1).ToString()));
  const history::GroupCover cover = history->covers().at(kMailGroup);
  ASSERT_EQ(cover.gaps_size(), 1);
  EXPECT_EQ(cover.gaps(0).first(), 4U);
  EXPECT_EQ(cover.gaps(0).last(), 9U);
}

TEST_F(HistoryTest, KeepsEverythingWhileNothingWasDropped) {
  const auto history = Start("kept", alone_);
  EXPECT_EQ(history->kept_since(), absl::InfinitePast());
  log_.Deliver(1);
  log_.GiveTo(*history, 1, log_.last());
  EXPECT_EQ(history->kept_since(), absl::InfinitePast());
}

TEST_F(HistoryTest, RefusesWhatIsNoCursor) {
  for (const char* text :
       {"x", "1:3", "1:3-4", "1:3-4-5,3-4-5", "1:0-1-1", "1:3-4-5x", "1:,3-4-5"}) {
    EXPECT_FALSE(EventFeed::ReadCursor(text).ok()) << text;
  }
  const EventFeed::Positions places = {{GroupId(1), {7, 2}}, {GroupId(12), {1, 0}}};
  EXPECT_EQ(*EventFeed::ReadCursor(EventFeed::CursorOf(places)), places);
}

TEST_F(HistoryTest, ADamagedStoreIsBegunAnew) {
  log_.Deliver(1);
  log_.GiveTo(*Start("damaged", alone_), 1, log_.last());
  std::filesystem::remove(testing::TempDir() + "/damaged/CURRENT");
  std::filesystem::create_directory(testing::TempDir() + "/damaged/CURRENT");
  const auto history = Start("damaged", alone_, log_.last());
  ASSERT_TRUE(history->status().ok()) << history->status();
  ASSERT_EQ(history->covers().at(kMailGroup).gaps_size(), 1);
  EXPECT_TRUE(history->IsLasting(kMailGroup, history->covers().at(kMailGroup).gaps(0)));
}

}  // namespace
}  // namespace holdfast::node
