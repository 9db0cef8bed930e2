#include "node/security/outbound_auth/token_request.h"

#include <absl/strings/escaping.h>
#include <gtest/gtest.h>
#include <openssl/evp.h>
#include <openssl/pem.h>

#include <memory>
#include <string>

#include "base/text.h"

namespace holdfast::node {
namespace {

const absl::Time kNow = absl::FromUnixSeconds(1'800'000'000);

OAuthSettings Microsoft() {
  return {.token_url = "https://login.test/t/token",
          .scope = "https://mail.test/.default",
          .client_id = "us",
          .client_secret = "m365"};
}

// A key, and the text of Google's file with it.
class ServiceAccount {
 public:
  ServiceAccount() : key_(EVP_RSA_gen(2048), &EVP_PKEY_free) {
    const std::unique_ptr<BIO, decltype(&BIO_free)> out(BIO_new(BIO_s_mem()), &BIO_free);
    PEM_write_bio_PrivateKey(out.get(), key_.get(), nullptr, nullptr, 0, nullptr, nullptr);
    const char* text = nullptr;
    const long size = BIO_get_mem_data(out.get(), &text);
    std::string pem(text, static_cast<size_t>(size));
    for (size_t at = 0; (at = pem.find('\n', at)) != std::string::npos;) pem.replace(at, 1, "\\n");
    file_ = format(R"({{"type": "service_account", "private_key_id": "7", "private_key": "{}",)"
                   R"( "client_email": "relay@project.test"}})",
                   pem);
  }
  const std::string& file() const { return file_; }

  bool Signed(const std::string& text, const std::string& signature) const {
    const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(),
                                                                          &EVP_MD_CTX_free);
    EVP_DigestVerifyInit(context.get(), nullptr, EVP_sha256(), nullptr, key_.get());
    return EVP_DigestVerify(context.get(), reinterpret_cast<const unsigned char*>(signature.data()),
                            signature.size(), reinterpret_cast<const unsigned char*>(text.data()),
                            text.size()) == 1;
  }

 private:
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key_;
  std::string file_;
};

TEST(TokenRequest, AnApplicationUsesItsClientSecret) {
  EXPECT_EQ(*MakeTokenForm(Microsoft(), "relay@a.test", {.client_secret = "a+b ~&c="}, kNow),
            "grant_type=client_credentials&client_id=us&client_secret=a%2Bb%20~%26c%3D&"
            "scope=https%3A%2F%2Fmail.test%2F.default");
}

TEST(TokenRequest, ForAUserItHasARefreshToken) {
  OAuthSettings oauth = Microsoft();
  oauth.refresh_token = "r";
  oauth.scope = "";
  EXPECT_EQ(*MakeTokenForm(oauth, "u", {.client_secret = "s", .refresh_token = "one"}, kNow),
            "grant_type=refresh_token&client_id=us&client_secret=s&refresh_token=one");
}

TEST(TokenRequest, AServiceAccountSignsAnAssertion) {
  const ServiceAccount account;
  const OAuthSettings oauth{
      .token_url = "https://g.test/token", .scope = "s", .client_id = "", .service_account = "g"};
  const std::string form =
      *MakeTokenForm(oauth, "anna@a.test", {.service_account = account.file()}, kNow);
  const std::string start =
      "grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer&assertion=";
  ASSERT_TRUE(form.starts_with(start)) << form;
  const std::string token = form.substr(start.size());
  const size_t middle = token.find('.');
  const size_t last = token.rfind('.');
  const auto decoded = [](const std::string& text) {
    std::string bytes;
    EXPECT_TRUE(absl::WebSafeBase64Unescape(text, &bytes)) << text;
    return bytes;
  };
  EXPECT_TRUE(account.Signed(token.substr(0, last), decoded(token.substr(last + 1))));
  const std::string claims = decoded(token.substr(middle + 1, last - middle - 1));
  for (const char* part :
       {R"("iss":"relay@project.test")", R"("sub":"anna@a.test")", R"("scope":"s")",
        R"("aud":"https://g.test/token")", R"("iat":1800000000)", R"("exp":1800003600)"}) {
    EXPECT_NE(claims.find(part), std::string::npos) << claims;
  }
  const auto wrong = MakeTokenForm(oauth, "u", {.service_account = "no file"}, kNow);
  EXPECT_NE(Message(wrong.status()).find("secret set g < key.json"), std::string::npos);
}

TEST(TokenRequest, AnAnswerHasATokenForSomeTime) {
  const TokenSecrets ours{.refresh_token = "old"};
  const auto read = [&](std::string_view body) {
    return ReadTokenAnswer(Microsoft(), ours, 200, body).value_or(TokenAnswer());
  };
  TokenAnswer answer = read(R"({"access_token": "t", "expires_in": 3599, "refresh_token": "old"})");
  EXPECT_EQ(answer.token, "t");
  EXPECT_EQ(answer.lifetime, absl::Seconds(3599));
  EXPECT_EQ(answer.refresh_token, "");
  answer = read(R"({"access_token": "t", "expires_in": "60", "refresh_token": "new", "x": [1]})");
  EXPECT_EQ(answer.lifetime, absl::Minutes(1));
  EXPECT_EQ(answer.refresh_token, "new");
  EXPECT_EQ(read(R"({"access_token": "t"})").lifetime, absl::Minutes(10));
  for (const char* none :
       {"", "<html>", "[]", "{}", R"({"access_token": 7})", R"({"access_token": "a\nb"})"}) {
    EXPECT_EQ(read(none).token, "") << none;
  }
}

TEST(TokenRequest, AnErrorQuotesTheServerWithoutSecrets) {
  const auto read = [](const OAuthSettings& oauth, int code, std::string_view body) {
    return std::string(
        Message(ReadTokenAnswer(oauth, {.client_secret = "hush"}, code, body).status()));
  };
  EXPECT_EQ(
      read(Microsoft(), 401,
           R"({"error": "invalid_client", "error_description": "AADSTS7000215: Invalid client )"
           R"(secret provided: hush!.\r\nTrace ID: 1"})"),
      "login.test rejected the token request: invalid_client (AADSTS7000215: Invalid client secret "
      "provided: ...!); update the client secret with `holdfast secret set m365`");
  EXPECT_EQ(read(Microsoft(), 400, R"({"error": "invalid_scope"})"),
            "login.test rejected the token request: invalid_scope");
  EXPECT_EQ(read(Microsoft(), 503, "<html>busy</html>"),
            "login.test returned HTTP status 503 without a token");
}

}  // namespace
}  // namespace holdfast::node
