#include "node/admin/core/next_hop_names.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

RouteSettings RouteVia(NextHopKind kind, const char* host, uint16_t port) {
  RouteSettings route;
  route.kind = kind;
  route.host = host;
  route.port = port;
  return route;
}

TEST(NextHopNamesTest, TheNameIsThatOfTheRouteOrOfTheLastAttempt) {
  EXPECT_EQ(NextHopName({}, ""), "");
  EXPECT_EQ(NextHopName({}, "MX.a.test [192.0.2.1]:25"), "mx.a.test");
  EXPECT_EQ(NextHopName({}, "[IPv6:2001:db8::1]:26"), "[2001:db8::1]:26");
  const RouteSettings address = RouteVia(NextHopKind::kHost, "192.0.2.1", 587);
  EXPECT_EQ(NextHopName(address, ""), "192.0.2.1:587");
  EXPECT_EQ(NextHopName(address, "[192.0.2.1]:587"), "192.0.2.1:587");
  EXPECT_EQ(NextHopName(RouteVia(NextHopKind::kMxOf, "hoster.test", 25), "mx2.test [::1]:25"),
            "hoster.test");
}

TEST(NextHopNamesTest, AFilterMatchesNameAddressPortAndDomain) {
  const char* const remote = "mx.a.test [2001:db8::1]:25";
  for (const char* wanted : {"mx.a.test", "MX.a.test.", "[mx.a.test]", "mx.a.test:25", ".a.test",
                             "2001:db8::1", "[2001:db8::1]:25"}) {
    EXPECT_TRUE(MatchesNextHop(wanted, {}, remote)) << wanted;
  }
  for (const char* wanted : {"a.test", "mx.a.test:587", "mx.a.test:x", ".", ":25", "[]"}) {
    EXPECT_FALSE(MatchesNextHop(wanted, {}, remote)) << wanted;
    EXPECT_FALSE(MatchesNextHop(wanted, {}, "")) << wanted;
  }
  EXPECT_TRUE(MatchesNextHop("relay.test", RouteVia(NextHopKind::kHost, "relay.test", 587), ""));
}

}  // namespace
}  // namespace holdfast::node
