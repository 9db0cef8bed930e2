#include "base/awaited.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <thread>

namespace holdfast {
namespace {

TEST(AwaitedTest, AResultFromAnotherThreadEndsTheWait) {
  const Awaited<std::unique_ptr<int>> awaited;
  std::thread other([done = awaited.Callback()] { done(std::make_unique<int>(7)); });
  EXPECT_EQ(*awaited.Wait(), 7);
  other.join();
}

TEST(AwaitedTest, OnlyTheFirstCallCounts) {
  const Awaited<int> awaited;
  awaited.Set(1);
  awaited.Set(2);
  EXPECT_EQ(awaited.Wait(-absl::Seconds(1)), 1);
  awaited.Set(3);
  EXPECT_EQ(awaited.Wait(absl::ZeroDuration()), std::nullopt);
}

TEST(AwaitedTest, AWaitThatTimedOutCanBeRepeated) {
  const Awaited<int> awaited;
  EXPECT_EQ(awaited.Wait(absl::Milliseconds(1)), std::nullopt);
  EXPECT_EQ(awaited.Wait(-absl::InfiniteDuration()), std::nullopt);
  awaited.Set(1);
  EXPECT_EQ(awaited.Wait(absl::InfiniteDuration()), 1);
}

TEST(AwaitedTest, TheCallbackMayOutliveAWaitThatGaveUp) {
  std::function<void(std::string)> late;
  {
    const Awaited<std::string> awaited;
    late = awaited.Callback();
    EXPECT_EQ(awaited.Wait(absl::InfiniteDuration(), [] { return true; }), std::nullopt);
  }
  late(std::string(100, 'x'));
}

TEST(AwaitedTest, AQuestionRunsInItsContextUntilThatStops) {
  ThreadContext context("asked", 1);
  const auto question = [&context] { return context.InContext(); };
  EXPECT_EQ(Ask(context, absl::InfiniteDuration(), question), true);
  context.Stop();
  EXPECT_EQ(Ask(context, absl::Milliseconds(1), question), std::nullopt);
}

}  // namespace
}  // namespace holdfast
