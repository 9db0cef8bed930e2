#include "node/security/outbound_auth/tokens.h"

#include <gtest/gtest.h>

#include <future>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/text.h"

namespace holdfast::node {
namespace {

class TokensTest : public testing::Test {
 protected:
  TokensTest() {
    login_.user = "u";
    login_.oauth = OAuthSettings{.token_url = "https://login.test/token",
                                 .scope = "",
                                 .client_id = "us",
                                 .client_secret = "s",
                                 .refresh_token = ""};
  }
  ~TokensTest() override { tokens_.Stop(); }

  struct Answer {
    std::optional<absl::StatusOr<LoginSecret>> given;
    std::string Text() const {
      if (!given) return "waits";
      return given->ok() ? format("{} {}", (*given)->value, (*given)->version)
                         : std::string(Message(given->status()));
    }
  };
  Answer& Ask(const TokenSource::Want& want = {}) {
    answers_.push_back(std::make_unique<Answer>());
    tokens_.Ask(login_, want, [one = answers_.back().get()](auto given) { one->given = given; });
    return *answers_.back();
  }
  // Answers the oldest request.
  void Reply(int code, const std::string& body) {
    ASSERT_FALSE(asked_.empty());
    const HttpsClient::Done done = std::move(asked_.front().second);
    asked_.erase(asked_.begin());
    done(HttpsAnswer{code, "", body});
  }

  ManualClock clock_{absl::FromUnixSeconds(1'800'000'000)};
  std::map<std::string, LoginSecret> secrets_{{"s", {"hush", 1}}, {"r", {"first", 2}}};
  std::vector<std::pair<HttpsRequest, HttpsClient::Done>> asked_;
  std::promise<std::string> replaced_;
  std::future<void> delayed_commit_;
  std::vector<std::unique_ptr<Answer>> answers_;
  std::promise<void> commit_began_;
  LoginSettings login_;
  Tokens tokens_{{clock_,
                  [this](HttpsRequest request, HttpsClient::Done done) {
                    asked_.emplace_back(std::move(request), std::move(done));
                  },
                  [this](const std::string& name) -> absl::StatusOr<LoginSecret> {
                    const auto found = secrets_.find(name);
                    if (found == secrets_.end()) return absl::NotFoundError("there is none");
                    return found->second;
                  },
                  [this](const std::string& name, uint64_t version, const std::string& value) {
                    if (delayed_commit_.valid()) {
                      commit_began_.set_value();
                      delayed_commit_.get();
                      secrets_[name] = {value, version + 1};
                    } else {
                      replaced_.set_value(format("{} {} {}", name, version, value));
                    }
                    return absl::OkStatus();
                  },
                  [] { return size_t{1}; }}};
};

TEST_F(TokensTest, OneRequestServesAllUsersOfAnApplication) {
  const Answer& first = Ask();
  login_.user = "another";
  const Answer& second = Ask();
  EXPECT_EQ(second.Text(), "waits");
  ASSERT_EQ(asked_.size(), 1u);
  EXPECT_EQ(asked_[0].first.url, "https://login.test/token");
  EXPECT_NE(asked_[0].first.body->find("client_secret=hush"), std::string::npos);
  Reply(200, R"({"access_token": "t", "expires_in": 3600})");
  EXPECT_EQ(first.Text(), "t 1");
  EXPECT_EQ(second.Text(), "t 1");
  EXPECT_EQ(Ask().Text(), "t 1");
  EXPECT_TRUE(asked_.empty());
}

TEST_F(TokensTest, TheLifetimeCountsFromTheRequest) {
  Ask();
  clock_.Advance(absl::Seconds(5));
  Reply(200, R"({"access_token": "t", "expires_in": 20})");
  EXPECT_FALSE(tokens_.IsOld(login_, 1));
  clock_.Advance(absl::Seconds(15));
  EXPECT_TRUE(tokens_.IsOld(login_, 1));
  EXPECT_EQ(Ask().Text(), "waits");
}

TEST_F(TokensTest, TheServersErrorIsTheReason) {
  const Answer& first = Ask();
  Reply(401, R"({"error": "invalid_client", "error_description": "over"})");
  Reply(400, R"({"error": "invalid_request", "error_description": "no client_id"})");
  const std::string why =
      "login.test rejected the token request: invalid_client (over); update the client secret with "
      "`holdfast secret set s`";
  EXPECT_EQ(first.Text(), why);
  EXPECT_EQ(Ask().Text(), why);
  EXPECT_TRUE(asked_.empty()) << "not more than once a minute";
  EXPECT_FALSE(tokens_.HasUpdates(login_, 0));
  secrets_["s"] = {"new", 3};
  EXPECT_TRUE(tokens_.HasUpdates(login_, 0));
  EXPECT_EQ(Ask().Text(), "waits");
  ASSERT_EQ(asked_.size(), 1u);
  EXPECT_NE(asked_[0].first.body->find("client_secret=new"), std::string::npos);
}

TEST_F(TokensTest, AServerThatRejectsFormCredentialsGetsThemByBasicAuth) {
  secrets_["s"] = {"a:b&c", 1};
  const Answer& answer = Ask();
  Reply(401, R"({"error": "invalid_client"})");
  ASSERT_EQ(asked_.size(), 1u);
  EXPECT_EQ(asked_[0].first.body, "grant_type=client_credentials");
  // "us:a%3Ab%26c"
  EXPECT_EQ(asked_[0].first.headers.back(), "Authorization: Basic dXM6YSUzQWIlMjZj");
  Reply(200, R"({"access_token": "t", "expires_in": 3600})");
  EXPECT_EQ(answer.Text(), "t 1");
}

TEST_F(TokensTest, AReplacedRefreshTokenIsStoredAndUsedAtOnce) {
  login_.oauth->refresh_token = "r";
  Ask();
  Reply(200, R"({"access_token": "t", "expires_in": 10, "refresh_token": "second"})");
  EXPECT_EQ(replaced_.get_future().get(), "r 2 second");
  clock_.Advance(absl::Seconds(10));
  Ask();
  ASSERT_EQ(asked_.size(), 1u);
  EXPECT_NE(asked_[0].first.body->find("refresh_token=second"), std::string::npos)
      << "this node may not have heard yet that it is stored";
  secrets_["r"] = {"third", 4};
  Reply(400, R"({"error": "invalid_grant"})");
  Ask();
  ASSERT_EQ(asked_.size(), 1u);
  EXPECT_NE(asked_[0].first.body->find("refresh_token=third"), std::string::npos);
}

TEST_F(TokensTest, ARefreshTokenThatRotatesTwiceBeforeACommitIsKept) {
  login_.oauth->refresh_token = "r";
  std::promise<void> quorum;
  delayed_commit_ = quorum.get_future();
  for (const char* next : {"second", "third"}) {
    Ask();
    Reply(200, format(R"({{"access_token": "t", "expires_in": 10, "refresh_token": "{}"}})", next));
    if (std::string_view(next) == "second") commit_began_.get_future().wait();
    clock_.Advance(absl::Seconds(10));
  }
  quorum.set_value();
  EXPECT_EQ(replaced_.get_future().get(), "r 3 third");
  Ask();
  ASSERT_EQ(asked_.size(), 1u);
  EXPECT_NE(asked_[0].first.body->find("refresh_token=third"), std::string::npos);
}

TEST_F(TokensTest, RotationsWithoutAQuorumLeaveOneCommitToMake) {
  login_.oauth->refresh_token = "r";
  std::promise<void> quorum;
  for (int i = 0; i <= 1100; ++i) {
    Ask();
    if (i == 0) delayed_commit_ = quorum.get_future();
    Reply(200, format(R"({{"access_token": "t", "expires_in": 10, "refresh_token": "n{}"}})", i));
    if (i == 0) commit_began_.get_future().wait();
    clock_.Advance(absl::Seconds(10));
  }
  quorum.set_value();
  EXPECT_EQ(replaced_.get_future().get(), "r 3 n1100");
}

TEST_F(TokensTest, AMissingSecretIsTheReason) {
  secrets_.clear();
  EXPECT_EQ(Ask().Text(), "there is none");
  EXPECT_FALSE(tokens_.HasUpdates(login_, 0));
}

TEST_F(TokensTest, StopAnswersAllThatWait) {
  const Answer& waiting = Ask();
  tokens_.Stop();
  EXPECT_EQ(waiting.Text(), "the node is stopping");
  EXPECT_EQ(Ask().Text(), "the node is stopping");
}

}  // namespace
}  // namespace holdfast::node
