#include "node/admin/core/peer_findings.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "node/admin/core/record_problems.h"
#include "node/config/config_reader.h"
#include "node/replication/peers/peer_calls.h"
#include "node/security/outbound_auth/login_name.h"

namespace holdfast::node {
namespace {

TEST(PeerFindingsTest, AHeartbeatStaysSmallAndParsableWhateverAProviderReplies) {
  peer_call::Beat beat;
  AddFindings(std::vector<Problem>(20, {Problem::kOther, "", "a warning"}),
              {{"user at relay.test:587", std::string(2000, '\xe4')}}, &beat);
  peer_call::Beat received;
  ASSERT_TRUE(received.ParseFromString(beat.SerializeAsString()));
  EXPECT_EQ(static_cast<size_t>(received.warnings_size()), kFindingsMax);
  EXPECT_EQ(received.refused_logins(0).reason().size(), kBeatTextBytesMax);
}

// The first hop of "*" has a pause by `actor`, a fault, a refused login and a fallback in use.
std::vector<Problem::Kind> KindsBesideFallback(const std::string& routes,
                                               std::string_view actor = kPausedByNode) {
  const PolicySettings settings = ReadPolicy(routes).settings;
  const RouteSettings& route = settings.routes.at("*");
  Pause pause{};
  pause.mail = FallbackScope(route, "far.test");
  pause.until = pause.from + kFallbackDuration;
  pause.actor = kPausedByNode;
  pause.test.emplace();
  std::vector<Pause> pauses(3, pause);
  pauses[1].mail.diverted_for = pauses[2].mail.diverted_for = "";
  pauses[1].actor = actor;
  pauses[2].mail.is_fault = true;
  const PolicySnapshot policy(1, settings, std::make_shared<Pauses>(pauses));
  RefusedLoginMap logins;
  if (route.login) logins[LoginName(route)] = "535 no";
  std::vector<Problem::Kind> kinds;
  for (const auto& some : {PauseProblems(policy, pause.from), LoginProblems(logins, policy)}) {
    for (const Problem& one : some) kinds.push_back(one.kind);
  }
  std::ranges::sort(kinds);
  return kinds;
}

TEST(PeerFindingsTest, AFallbackIsTheOnlyProblemUnlessMailWaits) {
  using enum Problem::Kind;
  const std::string route = R"(routes { destination: "*" next_hop: "[a.test]:587"
      login { user: "u" password_secret: "p" } fallback { next_hop: "[b.test]" } })";
  EXPECT_EQ(KindsBesideFallback(route), std::vector{kFallbackInUse});
  EXPECT_EQ(KindsBesideFallback(
                R"(routes { destination: "*" next_hop: "mx" fallback { next_hop: "[b.test]" } })"),
            std::vector{kFallbackInUse});
  EXPECT_EQ(KindsBesideFallback(route, "ann"), (std::vector{kOperatorPause, kFallbackInUse}));
  EXPECT_EQ(KindsBesideFallback(route + R"(routes { destination: "c.test" next_hop: "[a.test]:587"
      login { user: "u" password_secret: "p" } })"),
            (std::vector{kAutomaticPause, kFallbackInUse, kLoginRefused}));
}

}  // namespace
}  // namespace holdfast::node
