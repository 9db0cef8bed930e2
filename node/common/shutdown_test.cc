#include "node/common/shutdown.h"

#include <gtest/gtest.h>

#include <string>

namespace holdfast::node {
namespace {

class NotedService {
 public:
  NotedService(std::string& stopped, char letter) : stopped_(stopped), letter_(letter) {}
  void Stop() { stopped_ += letter_; }

 private:
  std::string& stopped_;
  const char letter_;
};

TEST(ShutdownTest, PhasesRunInOrderAndTheNewestOfEachStopsFirstAndOnce) {
  std::string stopped;
  Shutdown shutdown;
  const auto store = shutdown.Make<NotedService>(StopPhase::kStorage, stopped, 's');
  const auto older = shutdown.Make<NotedService>(StopPhase::kJobs, stopped, 'o');
  shutdown.Add(StopPhase::kAnnounce, [&stopped] { stopped += 'a'; });
  const auto newer = shutdown.Make<NotedService>(StopPhase::kJobs, stopped, 'n');
  EXPECT_EQ(stopped, "");
  shutdown.Run();
  shutdown.Run();
  EXPECT_EQ(stopped, "anos");
}

}  // namespace
}  // namespace holdfast::node
