#include "node/http/monitor/dashboard_auth.h"

#include <gtest/gtest.h>

#include "base/ascii.h"
#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

class DashboardAuthTest : public ::testing::Test {
 protected:
  DashboardAuthTest() { SetPolicy(R"(page_login { user: "ops" password_secret: "page" })"); }

  void SetPolicy(const std::string& text) {
    auto read = ReadPolicy(text);
    ASSERT_TRUE(read.ok()) << read.ProblemText("policy");
    policy_.Publish(std::make_shared<const PolicySnapshot>(1, std::move(read.settings)));
    policy_.SetKnown(true);
  }

  static PageVisit Visit(const std::string& client) {
    PageVisit visit;
    visit.client = smtp::Endpoint::Parse(client + ":40000").value();
    visit.server = smtp::Endpoint::Parse("192.0.2.7:7080").value();
    visit.host = "mx1.example.com:7080";
    return visit;
  }
  PageAccess Try(const std::string& login, PageVisit visit = Visit("198.51.100.1")) {
    const std::string authorization = "Basic " + Base64(login);
    visit.authorization = authorization;
    return auth_.Ask(visit).access;
  }

  ManualClock clock_{absl::FromUnixSeconds(1'700'000'000)};
  PolicyHolder policy_;
  AuthThrottle guard_;
  absl::StatusOr<LoginSecret> secret_ = LoginSecret{"hush: now", 1};
  DashboardAuth auth_{{policy_, [this](const std::string&) { return secret_; }, guard_, clock_}};
};

TEST_F(DashboardAuthTest, WhoKnowsTheLoginMayLook) {
  const PageAnswer asked = auth_.Ask(Visit("198.51.100.1"));
  EXPECT_EQ(asked.access, PageAccess::kLogIn);
  EXPECT_NE(asked.text.find("page_login"), std::string::npos);
  EXPECT_EQ(Try("ops:hush: now"), PageAccess::kOpen);
  for (const char* wrong :
       {"ops:", "ops:hush", "ops", ":hush: now", "oops:hush: now", "", "ops:hush: now "}) {
    EXPECT_EQ(Try(wrong, Visit("198.51.100.2")), PageAccess::kLogIn) << wrong;
    guard_.Clear(std::nullopt, clock_.Now());
  }
  PageVisit odd = Visit("198.51.100.3");
  odd.authorization = "bASIC b3BzOmh1c2g6IG5vdw==";
  EXPECT_EQ(auth_.Ask(odd).access, PageAccess::kOpen) << "RFC 7235: the scheme is in any case";
  odd.authorization = "Basic %%%";
  EXPECT_EQ(auth_.Ask(odd).access, PageAccess::kLogIn);
  odd.authorization = "Bearer b3BzOmh1c2g6IG5vdw==";
  EXPECT_EQ(auth_.Ask(odd).access, PageAccess::kLogIn);
}

TEST_F(DashboardAuthTest, PeopleAtTheMachineNeedNone) {
  PageVisit visit = Visit("192.0.2.7");
  visit.host = "127.0.0.1:7080";
  EXPECT_EQ(auth_.Ask(visit).access, PageAccess::kOpen);
  EXPECT_FALSE(auth_.Ask(visit).logged_in);
  visit.authorization = "Basic b3BzOmh1c2g6IG5vdw==";
  EXPECT_TRUE(auth_.Ask(visit).logged_in);
  visit.authorization = "Basic b3BzOmd1ZXNz";
  EXPECT_EQ(auth_.Ask(visit).access, PageAccess::kOpen);
  EXPECT_FALSE(auth_.Ask(visit).logged_in);
  visit.proxied = true;
  EXPECT_EQ(auth_.Ask(visit).access, PageAccess::kLogIn);
}

TEST_F(DashboardAuthTest, WithoutALoginItIsClosedToOthers) {
  SetPolicy("");
  const PageAnswer closed = auth_.Ask(Visit("198.51.100.1"));
  EXPECT_EQ(closed.access, PageAccess::kClosed);
  EXPECT_NE(closed.text.find("ssh "), std::string::npos);
  EXPECT_EQ(Try("ops:hush: now"), PageAccess::kClosed);
}

TEST_F(DashboardAuthTest, WhoGuessesHasToWait) {
  for (int i = 0; i < 5; ++i) EXPECT_EQ(Try("ops:guess"), PageAccess::kLogIn);
  EXPECT_EQ(Try("ops:hush: now"), PageAccess::kLater);
  EXPECT_EQ(Try("ops:hush: now", Visit("198.51.100.2")), PageAccess::kOpen) << "others don't";
  clock_.Advance(absl::Seconds(61));
  EXPECT_EQ(Try("ops:hush: now"), PageAccess::kOpen);
  // A successful login resets the count, but does not allow unlimited guesses from its address.
  for (int i = 0; i < 5; ++i) EXPECT_EQ(Try("ops:guess"), PageAccess::kLogIn);
  EXPECT_EQ(Try("ops:guess"), PageAccess::kLater);
  secret_->version = 2;
  EXPECT_EQ(Try("ops:hush: now"), PageAccess::kOpen) << "a new password ends the wait";
}

TEST_F(DashboardAuthTest, BehindAProxyOnThisMachineItsClientsCount) {
  PageVisit guesser = Visit("192.0.2.7");
  guesser.proxied = true;
  guesser.forwarded_for = "203.0.113.5";
  PageVisit other = guesser;
  other.forwarded_for = "203.0.113.6:5123";
  for (int i = 0; i < 5; ++i) EXPECT_EQ(Try("ops:guess", guesser), PageAccess::kLogIn);
  EXPECT_EQ(Try("ops:hush: now", guesser), PageAccess::kLater);
  EXPECT_EQ(Try("ops:hush: now", other), PageAccess::kOpen);
  // Any remote client can forge this field.
  PageVisit liar = Visit("198.51.100.9");
  liar.proxied = true;
  for (const char* name :
       {"203.0.113.1", "203.0.113.2", "203.0.113.3", "203.0.113.4", "203.0.113.8"}) {
    liar.forwarded_for = name;
    EXPECT_EQ(Try("ops:guess", liar), PageAccess::kLogIn);
  }
  EXPECT_EQ(Try("ops:guess", liar), PageAccess::kLater);
}

TEST_F(DashboardAuthTest, TheOtherNodesHearOnlyOfFailures) {
  uint64_t seen = 0;
  for (int i = 0; i < 100; ++i) EXPECT_EQ(Try("ops:hush: now"), PageAccess::kOpen);
  EXPECT_EQ(guard_.Updates(&seen, 10).size(), 0U);
}

TEST_F(DashboardAuthTest, SaysWhenItCannotTell) {
  secret_ = absl::NotFoundError("there is no secret `page`");
  EXPECT_EQ(Try("ops:hush: now"), PageAccess::kBroken);
  policy_.SetKnown(false);
  EXPECT_EQ(Try("ops:hush: now"), PageAccess::kBroken);
}

TEST_F(DashboardAuthTest, TheConsoleAsksLocalClientsToo) {
  PageVisit visit = Visit("127.0.0.1");
  visit.host = "localhost";
  EXPECT_EQ(auth_.Ask(visit).access, PageAccess::kOpen);
  visit.at_console = true;
  EXPECT_EQ(auth_.Ask(visit).access, PageAccess::kLogIn);
  EXPECT_EQ(Try("ops:hush: now", visit), PageAccess::kOpen);
}

}  // namespace
}  // namespace holdfast::node
