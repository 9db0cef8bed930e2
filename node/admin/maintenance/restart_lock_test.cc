#include "node/admin/maintenance/restart_lock.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

class RestartLockTest : public testing::Test {
 protected:
  bool Ask(const std::string& token, uint32_t seconds, const char* job = nullptr) {
    admin::RestartLockRequest request;
    request.set_token(token);
    request.set_seconds(seconds);
    if (job != nullptr) request.mutable_plan()->set_job(job);
    const admin::RestartLockResponse response =
        DecideRestartLock(stored_, request, token, now_).value();
    stored_ = response.lock();
    return response.granted();
  }

  admin::RestartLockState stored_;
  absl::Time now_ = absl::FromUnixSeconds(1'800'000'000);
};

TEST_F(RestartLockTest, ExcludesOthersUntilItExpires) {
  EXPECT_TRUE(Ask("a", 20));
  now_ += absl::Seconds(15);
  EXPECT_TRUE(Ask("a", 20));
  now_ += absl::Seconds(19);
  EXPECT_FALSE(Ask("b", 20));
  EXPECT_FALSE(Ask("b", 0));
  EXPECT_EQ(stored_.actor(), "a");
  now_ += absl::Seconds(1);
  EXPECT_TRUE(Ask("b", 20));
  EXPECT_FALSE(Ask("a", 20));
}

TEST_F(RestartLockTest, AReleaseHoldsForASlowerClock) {
  EXPECT_TRUE(Ask("a", 20));
  EXPECT_TRUE(Ask("a", 0));
  now_ -= absl::Seconds(2);
  EXPECT_TRUE(Ask("b", 20));
}

TEST_F(RestartLockTest, AnExpiryInTheFarFutureBlocksNobody) {
  EXPECT_TRUE(Ask("a", 20));
  now_ -= absl::Hours(24);
  EXPECT_TRUE(Ask("b", 20));
}

TEST_F(RestartLockTest, ThePlanOutlivesTheLockForAnHour) {
  EXPECT_TRUE(Ask("a", 20, "restart"));
  now_ += absl::Minutes(59);
  EXPECT_TRUE(Ask("b", 20));
  EXPECT_EQ(stored_.plan().job(), "restart");
  now_ += absl::Minutes(61);
  EXPECT_TRUE(Ask("c", 20));
  EXPECT_EQ(stored_.plan().job(), "");
}

TEST_F(RestartLockTest, RefusesRequestsBeyondTheLimits) {
  admin::RestartLockRequest request;
  EXPECT_FALSE(DecideRestartLock(stored_, request, "a", now_).ok());
  request.set_token("a");
  request.set_seconds(kRestartLockSecondsMax + 1);
  EXPECT_FALSE(DecideRestartLock(stored_, request, "a", now_).ok());
}

}  // namespace
}  // namespace holdfast::node
