#include "node/security/outbound_auth/provider_auth_gate.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/text.h"
#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

class ProviderAuthGateTest : public testing::Test {
 protected:
  ProviderAuthGateTest()
      : policy_(1, ReadPolicy(R"(
routes {
  destination: "*" next_hop: "[smtp.test]" port: 587 login { user: "us" password_secret: "p" }
}
)")
                       .settings),
        route_(policy_.RouteFor("a.test")),
        watch_(
            clock_,
            [this](const std::string& name) -> absl::StatusOr<LoginSecret> {
              const auto found = secrets_.find(name);
              if (found == secrets_.end()) return absl::NotFoundError("there is no such secret");
              return found->second;
            },
            [this] { return nodes_; }) {}

  // "waits", "may", or why not.
  struct Attempt {
    std::optional<LoginPass> pass;
    std::string Text() const {
      if (!pass) return "waits";
      return pass->status.ok() ? "may" : std::string(Message(pass->status));
    }
  };
  Attempt& Enter() {
    attempts_.push_back(std::make_unique<Attempt>());
    watch_.Enter(route_, [one = attempts_.back().get()](LoginPass pass) { one->pass = pass; });
    return *attempts_.back();
  }
  void Leave(const Attempt& attempt, LoginEnd end, const std::string& answer = "") {
    watch_.Leave(route_, *attempt.pass, end, answer);
  }

  // Whether that address of a pool of six could try.
  bool TryFrom(const std::string& address, LoginEnd end) {
    LoginPass pass;
    watch_.Enter(route_, [&pass](LoginPass given) { pass = std::move(given); }, address);
    if (pass.status.ok())
      watch_.Leave(route_, pass, end, "535 no", {address, {"a", "b", "c", "d", "e", "f"}});
    return pass.status.ok();
  }

  ManualClock clock_{absl::FromUnixSeconds(1'800'000'000)};
  size_t nodes_ = 1;
  std::map<std::string, LoginSecret> secrets_{{"p", {"wrong", 1}}};
  const PolicySnapshot policy_;
  const RouteSettings& route_;
  ProviderAuthGate watch_;
  std::vector<std::unique_ptr<Attempt>> attempts_;
};

constexpr char kRefused[] =
    "smtp.test:587 rejected SMTP AUTH with the secret p (535 no); update the password with "
    "`holdfast secret "
    "set p`";

TEST_F(ProviderAuthGateTest, OneFindsOutAndTheOthersGoOnWithWhatItHeard) {
  const Attempt& first = Enter();
  const Attempt& second = Enter();
  const Attempt& third = Enter();
  EXPECT_EQ(first.Text(), "may");
  EXPECT_EQ(first.pass->secret.value, "wrong");
  EXPECT_EQ(second.Text(), "waits");
  Leave(first, LoginEnd::kAccepted);
  EXPECT_EQ(second.Text(), "may");
  EXPECT_EQ(third.Text(), "may");
  EXPECT_EQ(Enter().Text(), "may") << "nobody waits any more";
  EXPECT_TRUE(watch_.TakeUpdates().empty());
}

TEST_F(ProviderAuthGateTest, ARefusedAddressIsNotBlamedOnThePassword) {
  Leave(Enter(), LoginEnd::kRefused, "525 5.7.1 Unauthorized IP address");
  EXPECT_TRUE(Enter().Text().ends_with("allow this node's IP address there"));
}

TEST_F(ProviderAuthGateTest, ARefusedPoolAddressPausesOnlyItself) {
  EXPECT_TRUE(TryFrom("a", LoginEnd::kRefused));
  EXPECT_TRUE(TryFrom("b", LoginEnd::kAccepted));
  for (const char* address : {"c", "d", "e", "f"})
    EXPECT_TRUE(TryFrom(address, LoginEnd::kRefused));
  EXPECT_FALSE(TryFrom("a", LoginEnd::kAccepted));
  EXPECT_TRUE(watch_.TakeUpdates().empty());
  EXPECT_EQ(watch_.PausedAddresses(route_).size(), 5u);
  clock_.Advance(absl::Seconds(65));
  EXPECT_TRUE(TryFrom("a", LoginEnd::kAccepted));
}

TEST_F(ProviderAuthGateTest, AWrongPasswordIsNotTriedFromAWholePool) {
  for (const char* address : {"a", "b", "c", "d"})
    EXPECT_TRUE(TryFrom(address, LoginEnd::kRefused));
  EXPECT_FALSE(TryFrom("e", LoginEnd::kRefused));
  clock_.Advance(absl::Minutes(1));
  EXPECT_TRUE(TryFrom("e", LoginEnd::kRefused));
  EXPECT_FALSE(TryFrom("f", LoginEnd::kRefused));
  secrets_["p"] = {"right", 2};
  watch_.Tick();
  EXPECT_TRUE(watch_.PausedAddresses(route_).empty());
}

TEST_F(ProviderAuthGateTest, ARefusalHoldsForAMinuteOfTheWholeCluster) {
  nodes_ = 3;
  const Attempt& first = Enter();
  const Attempt& second = Enter();
  Leave(first, LoginEnd::kRefused, "535 no");
  EXPECT_EQ(second.Text(), kRefused);
  EXPECT_EQ(Enter().Text(), kRefused);
  const std::vector<LoginPause> updates = watch_.TakeUpdates();
  ASSERT_EQ(updates.size(), 1u);
  EXPECT_EQ(updates[0].until, clock_.SinceBoot() + absl::Minutes(3));
  ASSERT_EQ(watch_.Refused(policy_).size(), 1u);
  EXPECT_EQ(watch_.Refused(policy_).begin()->second, kRefused);
  EXPECT_EQ(watch_.RefusingServers(policy_), std::set<std::string>{"smtp.test:587"});
  clock_.Advance(absl::Minutes(3));
  const Attempt& again = Enter();
  EXPECT_EQ(again.Text(), "may");
  EXPECT_EQ(Enter().Text(), "waits");
  Leave(again, LoginEnd::kAccepted);
  EXPECT_TRUE(watch_.Refused(policy_).empty());
  EXPECT_TRUE(watch_.RefusingServers(policy_).empty());
}

TEST_F(ProviderAuthGateTest, AdvisesOAuthIfTheProviderTakesNoPasswords) {
  Leave(Enter(), LoginEnd::kRefused, "550 5.7.30 Basic authentication is not supported");
  EXPECT_NE(Enter().Text().find("`oauth`"), std::string::npos);
}

TEST_F(ProviderAuthGateTest, ANewPasswordIsTriedAtOnce) {
  const Attempt& wrong = Enter();
  Leave(wrong, LoginEnd::kRefused, "535 no");
  (void)watch_.TakeUpdates();
  secrets_["p"] = {"right", 2};
  clock_.Advance(absl::Seconds(1));
  watch_.Tick();
  const std::vector<LoginPause> updates = watch_.TakeUpdates();
  ASSERT_EQ(updates.size(), 1u);
  EXPECT_LT(updates[0].until, clock_.SinceBoot());
  const Attempt& right = Enter();
  EXPECT_EQ(right.Text(), "may");
  EXPECT_EQ(right.pass->secret.value, "right");
}

TEST_F(ProviderAuthGateTest, WhatTheOldPasswordCameToSaysNothingOfTheNew) {
  const Attempt& wrong = Enter();
  secrets_["p"] = {"right", 2};
  const Attempt& right = Enter();
  EXPECT_EQ(right.Text(), "waits");
  Leave(wrong, LoginEnd::kRefused, "535 no");
  EXPECT_EQ(right.Text(), "may");
}

TEST_F(ProviderAuthGateTest, WithoutASecretNobodyTries) {
  secrets_.clear();
  EXPECT_EQ(Enter().Text(),
            "cannot authenticate at smtp.test:587 with the secret p: there is no such secret");
  secrets_["p"] = {"right", 7};
  clock_.Advance(absl::Seconds(1));
  watch_.Tick();
  EXPECT_EQ(Enter().Text(), "may");
}

TEST_F(ProviderAuthGateTest, ANewUserNameInItsSecretEndsThePause) {
  RouteSettings route = route_;
  route.login = {.user = "", .password_secret = "p", .user_secret = "name"};
  LoginPass pass;
  const auto enter = [&] { watch_.Enter(route, [&pass](const LoginPass& one) { pass = one; }); };
  secrets_["name"] = {"mistyped", 2};
  enter();
  watch_.Leave(route, pass, LoginEnd::kRefused, "535 no");
  enter();
  EXPECT_EQ(Message(pass.status), kRefused);
  secrets_["name"] = {"right", 3};
  enter();
  EXPECT_EQ(pass.secret.user, "right");
}

TEST_F(ProviderAuthGateTest, AHostThatIsAwayHoldsUpNobodyBecauseOfItsLogin) {
  const Attempt& first = Enter();
  const Attempt& second = Enter();
  Leave(first, LoginEnd::kUnknown);
  EXPECT_EQ(second.Text(), "may");
  EXPECT_EQ(Enter().Text(), "may");
}

TEST_F(ProviderAuthGateTest, WhoWaitsIsAnsweredAtTheEnd) {
  const Attempt& first = Enter();
  const Attempt& second = Enter();
  watch_.Close();
  EXPECT_EQ(first.Text(), "may");
  EXPECT_EQ(second.Text(), "the node is stopping");
}

// Returns the tokens that the test supplies.
class PlayedTokens final : public TokenSource {
 public:
  void Ask(const LoginSettings&, const Want& want, Done done) override {
    asked.push_back(want);
    done(token);
  }
  bool IsOld(const LoginSettings&, uint64_t) override { return old; }
  bool HasUpdates(const LoginSettings&, uint64_t) override { return updates; }

  std::vector<Want> asked;
  absl::StatusOr<LoginSecret> token = LoginSecret{"one", 1};
  bool old = true;
  bool updates = false;
};

class TokenLoginTest : public ProviderAuthGateTest {
 protected:
  TokenLoginTest() { by_token_.login->oauth = OAuthSettings{.client_secret = "c"}; }

  std::string Enter() {
    pass_.reset();
    watch_.Enter(by_token_, [this](LoginPass pass) { pass_ = std::move(pass); });
    if (!pass_) return "waits";
    return pass_->status.ok() ? pass_->secret.value : std::string(Message(pass_->status));
  }
  void Leave(LoginEnd end) { watch_.Leave(by_token_, *pass_, end, "535 no"); }

  PlayedTokens tokens_;
  ProviderAuthGate watch_{clock_, nullptr, [] { return size_t{1}; }, &tokens_};
  RouteSettings by_token_ = route_;
  std::optional<LoginPass> pass_;
};

TEST_F(TokenLoginTest, ARefusedTokenIsReplacedOnce) {
  EXPECT_EQ(Enter(), "one");
  Leave(LoginEnd::kRefused);
  EXPECT_TRUE(watch_.TakeUpdates().empty()) << "mail need not wait";
  tokens_.token = LoginSecret{"two", 2};
  tokens_.old = false;
  EXPECT_EQ(Enter(), "two");
  EXPECT_EQ(tokens_.asked.back().refused, 1u);
  Leave(LoginEnd::kRefused);
  EXPECT_EQ(watch_.TakeUpdates().size(), 1u);
  const size_t asked = tokens_.asked.size();
  EXPECT_EQ(Enter(),
            "smtp.test:587 rejected the OAuth token obtained with the secret c (535 no); check "
            "that the application may "
            "send as the login's user");
  EXPECT_EQ(tokens_.asked.size(), asked) << "a token that nobody would use";
}

TEST_F(TokenLoginTest, WithoutATokenMailWaitsForTheReasonOfItsServer) {
  tokens_.token = absl::UnavailableError("login.test gives no token: over");
  EXPECT_EQ(
      Enter(),
      "cannot authenticate at smtp.test:587 with the secret c: login.test gives no token: over");
  EXPECT_EQ(watch_.TakeUpdates().size(), 1u);
  tokens_.token = LoginSecret{"one", 1};
  tokens_.updates = true;
  clock_.Advance(absl::Seconds(1));
  watch_.Tick();
  EXPECT_EQ(watch_.TakeUpdates().size(), 1u);
  EXPECT_EQ(Enter(), "one");
}

}  // namespace
}  // namespace holdfast::node
