#include "smtp/client/handshake_failures.h"

#include <gtest/gtest.h>

namespace holdfast::smtp {
namespace {

const Endpoint kHost{*IpAddress::Parse("192.0.2.1"), 25};
const absl::Time kStart = absl::FromUnixSeconds(1'800'000'000);

TEST(HandshakeFailuresTest, OnlyTroubleThatGoesOnIsLasting) {
  HandshakeFailures troubles;
  EXPECT_FALSE(troubles.IsLasting(kHost, kStart));
  troubles.OnHandshakeFailure(kHost, kStart);
  EXPECT_FALSE(troubles.IsLasting(kHost, kStart + absl::Minutes(4)));
  EXPECT_TRUE(troubles.IsLasting(kHost, kStart + absl::Minutes(5)));
  troubles.OnHealthy(kHost);
  EXPECT_FALSE(troubles.IsLasting(kHost, kStart + absl::Minutes(6)));
}

TEST(HandshakeFailuresTest, ForgetsAfterADay) {
  HandshakeFailures troubles;
  troubles.OnHandshakeFailure(kHost, kStart);
  const absl::Time later = kStart + absl::Hours(25);
  EXPECT_FALSE(troubles.IsLasting(kHost, later));
  troubles.OnHandshakeFailure(kHost, later);  // Begins anew.
  EXPECT_FALSE(troubles.IsLasting(kHost, later));
}

TEST(HandshakeFailuresTest, IsBounded) {
  HandshakeFailures troubles;
  for (uint16_t port = 1; port <= HandshakeFailures::kHostsMax + 10; ++port) {
    troubles.OnHandshakeFailure({kHost.address, port}, kStart + absl::Seconds(port));
  }
  EXPECT_EQ(troubles.size(), HandshakeFailures::kHostsMax);
  const absl::Time later = kStart + absl::Hours(1);
  EXPECT_FALSE(troubles.IsLasting({kHost.address, 1}, later));
  EXPECT_TRUE(troubles.IsLasting({kHost.address, 11}, later));
}

}  // namespace
}  // namespace holdfast::smtp
