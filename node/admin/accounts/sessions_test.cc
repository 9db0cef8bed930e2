// What depends on time or on the client's address. tests/e2e/login has the rest.
#include "node/admin/accounts/sessions.h"

#include <gtest/gtest.h>

#include <fstream>

#include "node/admin/accounts/password_login.h"
#include "node/admin/accounts/totp.h"
#include "node/replication/records/applying_groups.h"

namespace holdfast::node {
namespace {

constexpr const char* kAnnasPassword = "a long password";
constexpr std::string_view kAnnasSecret = "abcdefghijabcdefghij";
constexpr const char* kProxySecret = "the proxy's own secret";

class ConsoleSessionsTest : public ::testing::Test {
 protected:
  ConsoleSessionsTest() {
    anna_.name = "anna";
    anna_.open.set_role(admin::HELPDESK);
    anna_.EndSessions();
    invitation_ = anna_.Invite(clock_.Now() + absl::Hours(24));
    Save();
  }

  static std::string FileWith(const std::string& name, const std::string& text) {
    std::ofstream(::testing::TempDir() + name) << text << '\n';
    return ::testing::TempDir() + name;
  }
  static smtp::IpAddress Host(uint8_t number) { return smtp::IpAddress::V4({192, 0, 2, number}); }
  static WebRequest WithCookieOf(WebCall& call) {
    WebRequest request;
    request.headers.emplace("cookie", "other=1; " + call.TakeCookies().at(0));
    return request;
  }
  static WebRequest FromProxy(const std::string& user) {
    WebRequest request;
    request.peer = Host(5);
    request.at_console = true;
    request.headers = {{"x-forwarded-user", user}, {"x-holdfast-proxy-secret", kProxySecret}};
    return request;
  }

  ConsoleSessions::Parts PartsWith(const std::string& default_role) {
    ConsoleSettings console;
    console.sso = {{Network::Parse("192.0.2.5").value()},
                   "x-forwarded-user",
                   FileWith("proxy", kProxySecret),
                   default_role};
    return {store_, keys_, clock_, console, "c1", NodeId(1), [] { return false; }};
  }
  absl::Time Soon() const { return clock_.Now() + absl::Seconds(5); }
  void Save() { ASSERT_EQ(SaveAccount(store_, anna_, {}, Soon()), absl::OkStatus()); }
  std::string Code() const { return TotpCode(kAnnasSecret, clock_.Now()); }
  void Enrol() {
    admin::InvitationAcceptRequest request;
    request.set_token(invitation_);
    request.set_password(kAnnasPassword);
    request.set_totp_secret(TotpSecretText(kAnnasSecret));
    request.set_code(Code());
    ASSERT_EQ(passwords_.Accept(request, true, Soon()).status(), absl::OkStatus());
    clock_.Advance(absl::Seconds(30));
  }
  absl::Status Login(const char* password, const std::string& code, uint8_t host = 1) {
    admin::SessionLoginRequest request;
    request.set_name(" Anna");
    request.set_password(password);
    request.set_code(code);
    return passwords_.Check(request, {Host(host), false, "", 0}).status();
  }

  ManualClock clock_{absl::FromUnixSeconds(1'700'000'000)};
  RecordHolder records_;
  ApplyingGroups groups_{records_};
  SecretKeys keys_{FileWith("key", std::string(64, '7')), clock_};
  RecordStore store_{{records_, keys_, groups_, clock_, [] { return absl::OkStatus(); }}};
  AuthThrottle throttle_;
  PasswordLogin passwords_{{store_, throttle_, clock_, /*iterations=*/1}};
  ConsoleSessions sessions_{PartsWith("")};
  WebCall call_{WebRequest(), std::nullopt};
  Account anna_;
  std::string invitation_;
};

TEST_F(ConsoleSessionsTest, ALinkLastsFiveMinutesAndAnInvitationADay) {
  const std::string first = sessions_.NewLink("root", admin::OPERATOR);
  const std::string second = sessions_.NewLink("root", admin::OPERATOR);
  clock_.Advance(absl::Seconds(299));
  EXPECT_TRUE(sessions_.BeginWithLink(first, call_).ok());
  clock_.Advance(absl::Seconds(1));
  EXPECT_FALSE(sessions_.BeginWithLink(second, call_).ok());
  EXPECT_TRUE(passwords_.Invited(invitation_).ok());
  clock_.Advance(absl::Hours(24));
  EXPECT_FALSE(passwords_.Invited(invitation_).ok());
}

TEST_F(ConsoleSessionsTest, SessionsAndTokensExpire) {
  ASSERT_TRUE(sessions_.BeginWithLink(sessions_.NewLink("root", admin::VIEWER), call_).ok());
  const WebRequest link = WithCookieOf(call_);
  ASSERT_TRUE(sessions_.Begin(anna_, call_).ok());
  const WebRequest account = WithCookieOf(call_);
  WebRequest script;
  anna_ = UnsealAccount(store_, "anna").value();
  record::Account::Token& token = *anna_.open.add_tokens();
  token.set_hash(AccountTokenHash(script.bearer_token.emplace(NewAccountToken("anna"))));
  token.set_expires_us(absl::ToUnixMicros(clock_.Now() + absl::Hours(12)));
  Save();
  clock_.Advance(absl::Hours(12) - absl::Seconds(1));
  for (const WebRequest& one : {link, account, script}) EXPECT_TRUE(sessions_.Identify(one).ok());
  clock_.Advance(absl::Seconds(1));
  for (const WebRequest& one : {link, account, script}) EXPECT_FALSE(sessions_.Identify(one).ok());
}

TEST_F(ConsoleSessionsTest, ManyLinksDisplaceOnlyThoseOfTheSameName) {
  const std::string other = sessions_.NewLink("root", admin::OPERATOR);
  const std::string own = sessions_.NewLink("bob", admin::VIEWER);
  for (int i = 0; i < kLoginLinksMax; ++i) sessions_.NewLink("bob", admin::VIEWER);
  EXPECT_FALSE(sessions_.BeginWithLink(own, call_).ok());
  EXPECT_TRUE(sessions_.BeginWithLink(other, call_).ok());
}

TEST_F(ConsoleSessionsTest, AnEarlierLoginDoesNotExemptAnAddressFromThrottling) {
  Enrol();
  EXPECT_EQ(Login(kAnnasPassword, Code()), absl::OkStatus());
  for (int i = 0; i < 5; ++i) EXPECT_TRUE(absl::IsPermissionDenied(Login("wrong", Code())));
  clock_.Advance(absl::Seconds(30));
  EXPECT_TRUE(absl::IsResourceExhausted(Login(kAnnasPassword, Code())));
  EXPECT_EQ(Login(kAnnasPassword, Code(), /*host=*/2), absl::OkStatus());
}

TEST_F(ConsoleSessionsTest, WrongCodesAreCountedAcrossAddresses) {
  Enrol();
  for (uint8_t host = 1; host <= 5; ++host)
    EXPECT_FALSE(Login(kAnnasPassword, "000000", host).ok());
  EXPECT_TRUE(absl::IsPermissionDenied(Login(kAnnasPassword, Code(), 6)));
  clock_.Advance(absl::Minutes(1));
  EXPECT_EQ(Login(kAnnasPassword, Code(), 6), absl::OkStatus());
}

TEST_F(ConsoleSessionsTest, SingleSignOnNeedsTheProxyAndOneName) {
  EXPECT_EQ(sessions_.Authenticate(FromProxy("Anna")).value().actor, "sso:anna");
  std::vector<WebRequest> refused(4, FromProxy("anna"));
  refused[0].peer = Host(6);
  refused[1].at_console = false;
  refused[2].headers.emplace("x-forwarded-user", "anna");
  refused[3].headers.erase("x-holdfast-proxy-secret");
  for (const WebRequest& one : refused) EXPECT_FALSE(sessions_.Identify(one).ok());
  FileWith("proxy", "");
  clock_.Advance(absl::Seconds(2));
  EXPECT_FALSE(sessions_.Identify(refused[3]).ok());
}

TEST_F(ConsoleSessionsTest, TheDefaultRoleIsOnlyForValidNamesWithoutAnAccount) {
  ConsoleSessions open(PartsWith("viewer"));
  EXPECT_FALSE(sessions_.Identify(FromProxy("bob")).ok());
  EXPECT_EQ(open.Identify(FromProxy("bob")).value().role(), admin::VIEWER);
  EXPECT_EQ(open.Identify(FromProxy("anna")).value().role(), admin::HELPDESK);
  for (const char* const name : {"", "anna, bob"})
    EXPECT_FALSE(open.Identify(FromProxy(name)).ok());
}

}  // namespace
}  // namespace holdfast::node
