#include "node/inbound/api/api_keys.h"

#include <gtest/gtest.h>

#include "base/ascii.h"
#include "base/log.h"
#include "base/text.h"
#include "node/security/auth/users.h"

namespace holdfast::node {
namespace {

class ApiKeysTest : public testing::Test {
 protected:
  ApiKeysTest() {
    SetLogLevel(LogLevel::kError);
    user_.set_added_us(7);
    stored_.set_user("shop");
    stored_.set_user_added_us(7);
    stored_.set_sha256(made_.sha256);
    stored_.add_scopes("send");
  }

  static RecordRow Row(std::string_view kind, const std::string& name, const std::string& open) {
    record::Value value;
    value.set_open(open);
    return {std::string(kind), name, 1, 0, "", value.SerializeAsString()};
  }
  // The problem's code, or the user.
  std::string Try(const std::string& authorization, ApiScope scope = ApiScope::kSend) {
    std::vector<RecordRow> rows;
    if (has_key_) rows.push_back(Row(kApiKeyKind, made_.id, stored_.SerializeAsString()));
    rows.push_back(Row(kUserKind, "shop", user_.SerializeAsString()));
    ApiRequest request;
    request.client.address = smtp::IpAddress::V4({192, 0, 2, 1});
    request.received = now_;
    const std::optional<ApiProblem> problem =
        AuthenticateApiKey(authorization, scope, RecordSnapshot(rows), throttle_, &request);
    return problem ? problem->code : request.user();
  }

  const NewApiKey made_ = GenerateApiKey();
  const std::string bearer_ = format("Bearer {}", made_.key);
  record::User user_;
  record::ApiKey stored_;
  bool has_key_ = true;
  AuthThrottle throttle_;
  absl::Time now_ = absl::FromUnixSeconds(1'800'000'000);
};

TEST_F(ApiKeysTest, AKeyHasTheRightsOfItsUser) {
  EXPECT_EQ(Try(bearer_), "shop");
  EXPECT_EQ(Try(format("basic {}", Base64(format("api:{}", made_.key)))), "shop");
  EXPECT_EQ(Try(format("{}x", bearer_)), "unauthorized");
  EXPECT_EQ(Try(bearer_, ApiScope::kEvents), "scope_missing");
  user_.set_stopped(true);
  EXPECT_EQ(Try(bearer_), "user_suspended");
  user_.add_networks("10.0.0.0/8");
  EXPECT_EQ(Try(bearer_), "unauthorized");
}

TEST_F(ApiKeysTest, AKeyDoesNotPassToALaterUserOfTheSameName) {
  user_.set_added_us(8);
  EXPECT_EQ(Try(bearer_), "unauthorized");
}

TEST_F(ApiKeysTest, GuessesAreThrottled) {
  for (int i = 0; i < 5; ++i) EXPECT_EQ(Try(format("{}{}", bearer_, i)), "unauthorized");
  EXPECT_EQ(Try(bearer_), "too_many_failures");
  now_ += absl::Minutes(1);
  EXPECT_EQ(Try(bearer_), "shop");
}

TEST_F(ApiKeysTest, ANewKeyIsNotBlockedByRequestsThatOvertookIt) {
  has_key_ = false;
  for (int i = 0; i < 5; ++i) EXPECT_EQ(Try(bearer_), "unauthorized");
  has_key_ = true;
  EXPECT_EQ(Try(bearer_), "shop");
}

}  // namespace
}  // namespace holdfast::node
