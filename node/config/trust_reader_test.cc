// Tests the policy's settings for token authentication and certificates.
#include <absl/time/civil_time.h>
#include <absl/time/time.h>
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

TEST(TrustReaderTest, ALoginMayBeByTokensOfAProvider) {
  const auto oauth = [](const std::string& text) {
    const auto result =
        ReadPolicy("routes { destination: '*' next_hop: '[smtp.test]' login { user: 'u' oauth { " +
                   text + " } } }");
    EXPECT_TRUE(result.ok()) << result.ProblemText("policy");
    return result.settings.routes.at("*").login->oauth.value_or(OAuthSettings());
  };
  OAuthSettings one =
      oauth("provider: MICROSOFT tenant: 'shop.test' client_id: 'c' client_secret: 'm365'");
  EXPECT_EQ(one.token_url, "https://login.microsoftonline.com/shop.test/oauth2/v2.0/token");
  EXPECT_EQ(one.scope, "https://outlook.office365.com/.default");
  EXPECT_EQ(one.client_secret, "m365");
  one = oauth("provider: GOOGLE service_account: 'google'");
  EXPECT_EQ(one.token_url, "https://oauth2.googleapis.com/token");
  EXPECT_EQ(one.scope, "https://mail.google.com/");
  one = oauth("token_url: 'http://127.0.0.1:80/t' client_id: 'c' refresh_token: 'r' scope: 's'");
  EXPECT_EQ(one.refresh_token, "r");
  EXPECT_EQ(one.scope, "s");
}

TEST(TrustReaderTest, WhatTokensCantBeHadByIsAMistake) {
  const auto problems = [](const std::string& text) {
    return ReadPolicy("routes { destination: '*' next_hop: '[smtp.test]' login { user: 'u' " +
                      text + " } }")
        .ProblemText("p");
  };
  const std::string known = " client_id: 'c' client_secret: 's' } ";
  for (const auto& [text, part] : std::vector<std::pair<std::string, std::string>>{
           {"", "password_secret is required"},
           {"oauth { provider: GOOGLE" + known + "password_secret: 'p'",
            "cannot be combined; remove one"},
           {"oauth { provider: MICROSOFT" + known, "tenant is required"},
           {"oauth { provider: MICROSOFT tenant: 'a/b'" + known, "`a/b` is not a valid tenant"},
           {"oauth { provider: GOOGLE tenant: 'a'" + known, "tenant requires provider"},
           {"oauth { provider: GOOGLE client_id: 'c' }", "OAuth credentials are required"},
           {"oauth { provider: GOOGLE service_account: 'a'" + known,
            "service_account cannot be combined"},
           {"oauth {" + known, "token_url is required"},
           {"oauth { token_url: 'http://login.test/t'" + known, "not a valid token URL"}}) {
    EXPECT_NE(problems(text).find(part), std::string::npos) << text << ": " << problems(text);
  }
}

TEST(TrustReaderTest, ACertificateIsShownInsideTlsOnly) {
  const auto read = [](const std::string& more) {
    return ReadPolicy("routes { destination: '*' next_hop: '[a.test]' client_certificate: 'c' " +
                      more + " }");
  };
  EXPECT_EQ(read("").settings.routes.at("*").client_certificate, "c");
  EXPECT_EQ(read("").settings.routes.at("*").tls, TlsPolicy::kVerify);
  EXPECT_EQ(read("tls: TLS_ENCRYPT").settings.routes.at("*").tls, TlsPolicy::kEncrypt);
  EXPECT_FALSE(read("tls: TLS_MAY").ok());
}

TEST(TrustReaderTest, AnExceptionHasAnEndAndIsNoneAfterIt) {
  const absl::Time now = absl::FromUnixSeconds(1'798'000'000);  // 2026-12-23.
  const auto read = [now](const std::string& text, bool is_earlier = false) {
    return ReadPolicy("keep_subjects: true\ntls_exceptions { " + text + " }",
                      {.is_earlier = is_earlier, .now = now});
  };
  const auto day = read("destination: 'Big.Example.' until: '2026-12-23'");
  ASSERT_TRUE(day.ok()) << day.ProblemText("p");
  EXPECT_EQ(day.settings.tls_exceptions.at("big.example"),
            absl::FromCivil(absl::CivilDay(2026, 12, 24), absl::UTCTimeZone()));
  EXPECT_TRUE(read("destination: 'a.test' until: '2027-01-31T12:00:00+01:00'").ok());
  for (const auto& [text, part] : std::vector<std::pair<std::string, std::string>>{
           {"destination: 'a.test'", "p:2:1: until is required"},
           {"destination: 'a.test' until: ''", "until is required"},
           {"destination: 'a.test' until: 'never'", "not a valid date"},
           {"destination: 'a.test' until: '2026-12-22'", "expired after 2026-12-22"},
           {"destination: 'a.test' until: '2999-01-01'", "more than a year"},
           {"destination: '*' until: '2027-01-01'", "a single domain"},
           {"until: '2027-01-01'", "destination is required"}}) {
    const std::string problems = read(text).ProblemText("p");
    EXPECT_NE(problems.find(part), std::string::npos) << text << ": " << problems;
    EXPECT_NE(problems.find("p:2:"), std::string::npos) << problems;
  }
  // A policy that was once in effect may be restored, and the current one stays in effect.
  const std::string ended = "destination: 'a.test' until: '2026-12-22'";
  EXPECT_TRUE(read(ended, /*is_earlier=*/true).ok());
  EXPECT_TRUE(ReadPolicy("tls_exceptions { " + ended + " }", {.in_force = true}).ok());
}

TEST(TrustReaderTest, TheUserNameMayComeFromASecret) {
  const auto read = [](const std::string& login) {
    return ReadPolicy("routes { destination: '*' next_hop: '[smtp.test]' login { " + login + " } }",
                      {.secrets = std::set<std::string>{"t"}});
  };
  const std::string good = "user_secret: 't' password_secret: 't'";
  ASSERT_TRUE(read(good).ok());
  EXPECT_EQ(read(good).settings.routes.at("*").login->user_secret, "t");
  for (const auto& [text, part] : std::vector<std::pair<std::string, std::string>>{
           {good + " user: 'u'", "cannot be combined"},
           {"password_secret: 't'", "user is required"},
           {"user_secret: 'other' password_secret: 't'", "there is no secret `other`"},
           {"user_secret: 't' oauth { provider: GOOGLE service_account: 't' }", "in `user`"}}) {
    EXPECT_NE(read(text).ProblemText("p").find(part), std::string::npos) << text;
  }
}

}  // namespace
}  // namespace holdfast::node
