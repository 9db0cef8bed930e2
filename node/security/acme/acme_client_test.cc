#include "node/security/acme/acme_client.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

// Responses that Pebble does not give; tests/e2e/security/acme.py has the rest.
class AcmeClientTest : public ::testing::Test {
 protected:
  using Kind = AcmeStep::Kind;

  static record::AcmeAccount Account() {
    record::AcmeAccount account;
    account.set_directory("directory");
    return account;
  }
  AcmeStep Continue(int code, const std::string& order) {
    answers_["order"] = {code, "", order};
    return client_.Continue("mx.example.com", "order", AcmeAccountKey::Generate().pem());
  }
  absl::Duration Delay(const std::string& value, const std::string& date = "") {
    const HttpsAnswer answer{503, "", "", {{"retry-after", value}, {"date", date}}};
    return std::max(RetryAfterOf(answer, clock_.Now()) - clock_.Now(), absl::ZeroDuration());
  }

  std::map<std::string, HttpsAnswer> answers_ = {
      {"directory", {200, "", R"({"newNonce":"nonce","newAccount":"account","newOrder":"new"})"}},
      {"nonce", {204, "", "", {{"replay-nonce", "abc"}}}},
      {"account", {201, "", "{}", {{"location", "https://ca.test/1"}}}}};
  std::map<std::string, int> asked_;
  ManualClock clock_{absl::FromCivil(absl::CivilDay(2027, 1, 1), absl::UTCTimeZone())};
  AcmeClient client_{Account(), AcmeAccountKey::Generate(),
                     [this](const HttpsRequest& request) {
                       ++asked_[request.url];
                       return answers_[request.url];
                     },
                     clock_};
};

TEST_F(AcmeClientTest, ReadsAllFormsOfRetryAfter) {
  for (const char* value : {"120", "Fri, 01 Jan 2027 00:02:00 GMT",
                            "Friday, 01-Jan-27 00:02:00 GMT", "Fri Jan  1 00:02:00 2027"}) {
    EXPECT_EQ(Delay(value), absl::Minutes(2)) << value;
  }
  EXPECT_EQ(Delay("Fri, 01 Jan 2027 05:02:00 GMT", "Fri, 01 Jan 2027 05:00:00 GMT"),
            absl::Minutes(2));
  EXPECT_EQ(Delay("9000000000000000000"), absl::Hours(8 * 24));
  for (const char* value : {"", "-1", "soon"}) EXPECT_EQ(Delay(value), absl::ZeroDuration());
}

TEST_F(AcmeClientTest, OnlyTheCasOwnVerdictEndsAnOrder) {
  EXPECT_EQ(Continue(503, "<html>").kind, Kind::kDeferred);
  EXPECT_EQ(Continue(429, "").kind, Kind::kDeferred);
  EXPECT_EQ(Continue(403, "<html>").kind, Kind::kUnreachable);
  for (const char* garbage : {"", "[]", "{", R"({"status":7})", "{\"status\":\"\xff\"}"}) {
    EXPECT_EQ(Continue(200, garbage).kind, Kind::kDeferred) << garbage;
  }
  EXPECT_EQ(Continue(200, std::string(60'000, '[')).kind, Kind::kDeferred);
  EXPECT_EQ(Continue(200, R"({"status":"processing"})").kind, Kind::kWaiting);
  EXPECT_EQ(Continue(200, R"({"status":"invalid"})").kind, Kind::kRefused);
  EXPECT_EQ(Continue(404, "").kind, Kind::kRefused);
}

TEST_F(AcmeClientTest, RejectedNoncesAreRetriedALimitedNumberOfTimes) {
  EXPECT_EQ(Continue(400, R"({"type":"urn:ietf:params:acme:error:badNonce"})").kind,
            Kind::kDeferred);
  EXPECT_EQ(asked_["order"], 12);
}

TEST_F(AcmeClientTest, AnInvalidNonceIsIgnored) {
  answers_["nonce"].headers["replay-nonce"] = "a\"b";
  EXPECT_EQ(client_.Place("mx.example.com").text, "the CA sent no valid nonce");
}

TEST_F(AcmeClientTest, AProblemBecomesOneLine) {
  EXPECT_EQ(
      Continue(403, R"({"type":"x:caa","detail":"a\nb","subproblems":[{"detail":"c"}]})").text,
      "the CA answered 403: caa: a b; c");
}

TEST_F(AcmeClientTest, AChallengeThatStaysPendingIsRequestedOnce) {
  answers_["a"] = {200, "", R"({"status":"pending","challenges":[
      {"type":"http-01","status":"pending","url":"http"},{"type":"dns-01","url":"dns"}]})"};
  answers_["http"] = {200, "", "{}"};
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(Continue(200, R"({"status":"pending","authorizations":["a"]})").kind, Kind::kWaiting);
  }
  EXPECT_EQ(asked_["http"], 1);
}

TEST_F(AcmeClientTest, EveryAuthorizationOfAnOrderIsCompleted) {
  answers_["a"] = answers_["c"] = {200, "", R"({"status":"valid"})"};
  answers_["b"] = {200, "", R"({"status":"pending","challenges":[
      {"type":"http-01","status":"pending","url":"http"}]})"};
  answers_["http"] = {200, "", "{}"};
  const std::string order = R"({"status":"pending","authorizations":["a","b","c"]})";
  EXPECT_EQ(Continue(200, order).kind, Kind::kWaiting);
  EXPECT_EQ(asked_["http"], 1);
  answers_["b"].body = R"({"status":"invalid"})";
  EXPECT_EQ(Continue(200, order).kind, Kind::kInvalid);
}

TEST_F(AcmeClientTest, TheErrorOfAValidationThatTheCaRetriesIsPassedOn) {
  answers_["a"] = {200, "", R"({"status":"pending","challenges":[{"type":"http-01","url":"http",
      "status":"processing","error":{"type":"x:connection","detail":"no\nroute"}}]})"};
  const AcmeStep step = Continue(200, R"({"status":"pending","authorizations":["a"]})");
  EXPECT_EQ(step.kind, Kind::kWaiting);
  EXPECT_EQ(step.text, "connection: no route");
}

TEST_F(AcmeClientTest, ChangedTermsNameThePageToVisit) {
  const std::string problem =
      R"({"type":"x:userActionRequired","detail":"New terms","instance":"https://ca.test/t"})";
  EXPECT_EQ(Continue(403, problem).text,
            "the CA answered 403: userActionRequired (visit https://ca.test/t): New terms");
}

TEST_F(AcmeClientTest, ALinkInALongProblemStaysWhole) {
  const std::string link = "https://portal.ca.test/unpause?jwt=" + std::string(600, 'j');
  for (const size_t before : {10, 900}) {
    const std::string detail =
        format("{} visit {} {}", std::string(before, 'x'), link, std::string(5000, 'y'));
    const std::string text =
        Continue(429, format(R"({{"type":"x:rateLimited","detail":"{}"}})", detail)).text;
    EXPECT_NE(text.find(link + " (the CA names no end"), std::string::npos) << text;
    EXPECT_LT(text.size(), 1500u);
  }
}

TEST_F(AcmeClientTest, AChainMayContainOnlyCertificates) {
  const auto download = [this](const std::string& label) {
    answers_["c"] = {200, "", "-----BEGIN CERTIFICATE-----\n-----BEGIN " + label + "-----\n"};
    return Continue(200, R"({"status":"valid","certificate":"c"})").kind;
  };
  EXPECT_EQ(download("CERTIFICATE"), Kind::kIssued);
  for (const char* label : {"PRIVATE KEY", "DH PARAMETERS", "CERTIFICATE REQUEST"}) {
    EXPECT_EQ(download(label), Kind::kRefused) << label;
  }
}

TEST_F(AcmeClientTest, AnOrderThatAnotherNodeHasFinalizedContinues) {
  answers_["f"] = {403, "", R"({"type":"urn:ietf:params:acme:error:orderNotReady"})"};
  EXPECT_EQ(Continue(200, R"({"status":"ready","finalize":"f"})").kind, Kind::kWaiting);
}

TEST_F(AcmeClientTest, AChangedContactIsSentToTheExistingAccount) {
  answers_["account"].code = 200;
  answers_["account"].body = R"({"contact":["mailto:old@example.com"]})";
  answers_["https://ca.test/1"] = {200, "", "{}"};
  EXPECT_FALSE(client_.Register().has_value());
  EXPECT_EQ(asked_["https://ca.test/1"], 1);
}

}  // namespace
}  // namespace holdfast::node
