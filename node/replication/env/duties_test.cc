#include "node/replication/env/duties.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/awaited.h"
#include "node/replication/env/test_env.h"

namespace holdfast::node {
namespace {

using ::testing::HasSubstr;

class DutiesTest : public ::testing::Test {
 protected:
  auto Note(char letter) {
    return [this, letter](const DutyPass&) { ran_ += letter; };
  }
  // What ran in `ticks` ticks, a second apart; a dot ends each tick.
  std::string Tick(int ticks = 1) {
    for (int i = 0; i < ticks; ++i) {
      duties_.Tick();
      context_.RunAll();
      ran_ += '.';
      clock_.Advance(absl::Seconds(1));
    }
    return std::exchange(ran_, "");
  }

  ManualClock clock_{absl::FromUnixSeconds(1'000)};
  FeatureLevel level_{kBuildLevels, nullptr};
  FakeGroups groups_;
  MetricRegistry registry_;
  Duties duties_{clock_, level_, groups_, registry_};
  ManualContext context_;
  std::string ran_;
};

TEST_F(DutiesTest, DutiesRunAtTheirIntervalsInTheOrderOfRegistration) {
  duties_.Add({.name = "b", .context = context_, .interval = absl::Seconds(2), .pass = Note('b')});
  duties_.Add({.name = "a", .context = context_, .pass = Note('a')});
  duties_.Add({.name = "c",
               .context = context_,
               .interval = absl::Hours(1),
               .first_after = absl::Seconds(3),
               .pass = Note('c')});
  EXPECT_EQ(Tick(5), "ba.a.ba.ac.ba.");
}

TEST_F(DutiesTest, ADutyWaitsForItsFeatureAndItsLeadership) {
  duties_.Add({.name = "a",
               .context = context_,
               .interval = absl::Hours(1),
               .feature = Feature::kKeptSenders,
               .leader_of = kControlGroup,
               .pass = Note('a')});
  groups_.statuses[kControlGroup].leading = true;
  EXPECT_EQ(Tick(), ".");
  level_.Agree(LevelOf(Feature::kKeptSenders));
  groups_.statuses[kControlGroup].leading = false;
  EXPECT_EQ(Tick(), ".");
  groups_.statuses[kControlGroup].leading = true;
  EXPECT_EQ(Tick(2), "a..");
}

TEST_F(DutiesTest, ASlowContextGetsOnePassAndDelaysNoOther) {
  ManualContext slow;
  duties_.Add({.name = "s", .context = slow, .pass = Note('s')});
  duties_.Add({.name = "a", .context = context_, .pass = Note('a')});
  EXPECT_EQ(Tick(3), "a.a.a.");
  slow.RunAll();
  EXPECT_EQ(ran_, "s");
}

TEST_F(DutiesTest, APassLastsUntilAllItsCallbacksHaveRun) {
  std::vector<std::function<void(int)>> open;
  const auto pass = [&](const DutyPass& running) {
    ran_ += 'a';
    open = {running.UntilAnswered(), running.Until([this](int) { ran_ += '!'; })};
  };
  duties_.Add({.name = "a", .context = context_, .pass = pass});
  EXPECT_EQ(Tick(2), "a..");
  open[1](0);
  EXPECT_EQ(Tick(), "!.");
  EXPECT_THAT(registry_.Render(), HasSubstr("run_timestamp_seconds{duty=\"a\"} 0\n"));
  open[0](0);
  EXPECT_THAT(registry_.Render(), HasSubstr("last_duration_seconds{duty=\"a\"} 3\n"));
  EXPECT_EQ(Tick(), "a.");
}

TEST_F(DutiesTest, APassMayChooseWhenTheNextIsDue) {
  int left = 2;
  const auto pass = [&](const DutyPass& running) {
    ran_ += 'a';
    if (left-- > 0) running.RunAgainIn(absl::Seconds(2 * left));
  };
  duties_.Add({.name = "a", .context = context_, .interval = absl::Hours(1), .pass = pass});
  EXPECT_EQ(Tick(6), "a..a.a...");
}

TEST_F(DutiesTest, ARefusedPassIsOfferedAgain) {
  struct Refusing final : Context {
    void Post(Task) override {}
    bool TryPost(Task task) override {
      if (++offers > 2) task();
      return offers > 2;
    }
    bool InContext() const override { return true; }
    int offers = 0;
  } refusing;
  duties_.Add({.name = "a", .context = refusing, .interval = absl::Hours(1), .pass = Note('a')});
  EXPECT_EQ(Tick(4), "..a..");
}

// Under TSan, `passes` shows whether one pass happens before the next.
TEST_F(DutiesTest, PassesThatEndOnOtherThreadsDoNotOverlap) {
  constexpr int kPasses = 200;
  ThreadContext own("own", 1);
  ThreadContext answers("answers", 1);
  int passes = 0;
  int answered = 0;
  const Awaited<int> ended;
  const auto pass = [&](const DutyPass& running) {
    EXPECT_EQ(passes++, answered);
    answers.Post(running.Until([&] {
      if (++answered == kPasses) ended.Set(passes);
    }));
  };
  duties_.Add({.name = "a", .context = own, .pass = pass});
  std::optional<int> result;
  while (!(result = ended.Wait(absl::Microseconds(10)))) {
    duties_.Tick();
    (void)registry_.Render();
  }
  own.Stop();
  answers.Stop();
  EXPECT_EQ(result, kPasses);
}

}  // namespace
}  // namespace holdfast::node
