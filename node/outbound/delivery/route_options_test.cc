#include "node/outbound/delivery/route_options.h"

#include <gtest/gtest.h>

#include <string>

#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

PolicySnapshot Policy(uint64_t version, const std::string& text) {
  ConfigResult<PolicySettings> result = ReadPolicy(text);
  EXPECT_TRUE(result.ok()) << result.ProblemText("policy");
  return PolicySnapshot(version, result.settings);
}

TEST(RouteOptionsTest, APolicyReroutesWhoseRouteLeadsElsewhereAndNobodyElse) {
  const PolicySnapshot direct = Policy(1, "");
  const PolicySnapshot by_host = Policy(2, R"(
routes { destination: "one.test" next_hop: "[smart.test]" }
mail_name: "relay.test"
)");
  const PolicySnapshot by_port = Policy(3, R"(
routes { destination: "one.test" next_hop: "[smart.test]" port: 587 }
)");
  EXPECT_TRUE(IsRerouted(direct, by_host, "one.test", "a@a.test"));
  EXPECT_TRUE(IsRerouted(by_host, by_port, "one.test", "a@a.test"));
  EXPECT_FALSE(IsRerouted(by_host, by_host, "one.test", "a@a.test"));
  EXPECT_FALSE(IsRerouted(direct, by_host, "two.test", "a@a.test"));
}

TEST(RouteOptionsTest, ASendersRouteCountsForItsMailOnly) {
  const PolicySnapshot before = Policy(1, "");
  const PolicySnapshot after = Policy(2, R"(
routes { destination: "*" sender: "@a.test" next_hop: "[smart.test]" }
)");
  EXPECT_TRUE(IsRerouted(before, after, "one.test", "x@a.test"));
  EXPECT_FALSE(IsRerouted(before, after, "one.test", "x@b.test"));
  EXPECT_FALSE(IsRerouted(before, after, "one.test", ""));
}

TEST(RouteOptionsTest, ConnectionsServeWhoeverIsTheSameToTheHost) {
  const auto identity = [](const std::string& more) {
    const PolicySnapshot policy =
        Policy(1, "routes { destination: '*' next_hop: '[smart.test]' " + more + " }");
    return IdentityOf(policy.RouteFor("one.test"));
  };
  const std::string login = "login { user: 'a' password_secret: 'p' }";
  EXPECT_EQ(identity(""), "");
  EXPECT_EQ(identity(login), identity(login));
  EXPECT_NE(identity(login), identity("login { user: 'b' password_secret: 'p' }"));
  EXPECT_NE(identity(login), identity(login + " client_certificate: 'c'"));
  const std::string by_token = "login { user: 'a' oauth { provider: GOOGLE service_account: '";
  EXPECT_NE(identity(by_token + "one' } }"), identity(by_token + "two' } }"));
  EXPECT_NE(identity(login), identity(login + " ehlo_name: 'out.test'"));
  EXPECT_NE(identity(""), identity("implicit_tls: true"));
}

TEST(RouteOptionsTest, HostsAreHeldToTheirOwnWishesUnlessAPersonSaysOtherwise) {
  const auto count = [](const std::string& policy) {
    return DaneApplies(Policy(1, policy).RouteFor("one.test"));
  };
  EXPECT_TRUE(count(""));
  EXPECT_TRUE(count("outbound { tls: TLS_ENCRYPT }"));
  EXPECT_TRUE(count("routes { destination: '*' tls: TLS_MAY }"));
  EXPECT_TRUE(count("routes { destination: 'one.test' port: 26 }"));
  EXPECT_FALSE(count("routes { destination: 'one.test' tls: TLS_MAY }"));
  EXPECT_FALSE(count("routes { destination: '.test' tls: TLS_VERIFY }"));
  EXPECT_FALSE(count("routes { destination: '*' next_hop: '[smart.test]' }"));
  EXPECT_FALSE(count("outbound { tls: TLS_NONE }"));
}

TEST(RouteOptionsTest, AServerThatClosesSaysNothingOfTheLogin) {
  smtp::SessionFailure failure;
  failure.phase = smtp::Phase::kAuth;
  failure.answer.code = 421;
  failure.answer.from_remote = true;
  for (const smtp::About about : {smtp::About::kHost, smtp::About::kPace}) {
    failure.about = about;
    EXPECT_EQ(LoginAnswerOf(&failure).end, LoginEnd::kUnknown);
  }
  failure.about = smtp::About::kSession;
  EXPECT_EQ(LoginAnswerOf(&failure).end, LoginEnd::kImpossible);
  failure.answer.code = 535;
  EXPECT_EQ(LoginAnswerOf(&failure).end, LoginEnd::kRefused);
}

}  // namespace
}  // namespace holdfast::node
