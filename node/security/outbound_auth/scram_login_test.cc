#include "node/security/outbound_auth/scram_login.h"

#include <gsasl.h>
#include <gtest/gtest.h>

#include <string>

namespace holdfast::node {
namespace {

// libgsasl's server, which knows the password "right".
class Server {
 public:
  explicit Server(const std::string& mechanism) {
    EXPECT_EQ(gsasl_init(&sasl_), GSASL_OK);
    EXPECT_EQ(gsasl_server_start(sasl_, mechanism.c_str(), &session_), GSASL_OK);
    gsasl_property_set(session_, GSASL_PASSWORD, "right");
  }
  ~Server() {
    gsasl_finish(session_);
    gsasl_done(sasl_);
  }

  int Say(const std::string& input, std::string* output) {
    char* bytes = nullptr;
    size_t count = 0;
    const int code = gsasl_step(session_, input.data(), input.size(), &bytes, &count);
    *output = bytes == nullptr ? "" : std::string(bytes, count);
    gsasl_free(bytes);
    return code;
  }

 private:
  Gsasl* sasl_ = nullptr;
  Gsasl_session* session_ = nullptr;
};

TEST(ScramLogin, BothSidesShowThatTheyKnowThePassword) {
  for (const std::string mechanism : {"SCRAM-SHA-1", "SCRAM-SHA-256"}) {
    Server server(mechanism);
    const auto client = BeginScram(mechanism, "us,me=you", "right");
    std::string said;
    EXPECT_EQ(server.Say(*client->Answer(""), &said), GSASL_NEEDS_MORE);
    EXPECT_EQ(server.Say(*client->Answer(said), &said), GSASL_OK);
    EXPECT_FALSE(client->IsContent());
    EXPECT_EQ(client->Answer(said), "");
    EXPECT_TRUE(client->IsContent());
    EXPECT_EQ(client->Answer("more"), std::nullopt);
  }
}

TEST(ScramLogin, AWrongPasswordIsNoProof) {
  Server server("SCRAM-SHA-256");
  const auto client = BeginScram("SCRAM-SHA-256", "us", "wrong");
  std::string said;
  server.Say(*client->Answer(""), &said);
  EXPECT_EQ(server.Say(*client->Answer(said), &said), GSASL_AUTHENTICATION_ERROR);
}

TEST(ScramLogin, AServerThatDoesNotKnowThePasswordIsNotTheRightOne) {
  Server server("SCRAM-SHA-256");
  const auto client = BeginScram("SCRAM-SHA-256", "us", "right");
  std::string said;
  server.Say(*client->Answer(""), &said);
  ASSERT_TRUE(client->Answer(said));
  EXPECT_EQ(client->Answer("v=AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="), std::nullopt);
  EXPECT_FALSE(client->IsContent());
}

TEST(ScramLogin, TooManyRoundsAreNotCounted) {
  const auto client = BeginScram("SCRAM-SHA-256", "us", "right");
  const std::string first = *client->Answer("");
  const std::string nonce = first.substr(first.find("r=") + 2);
  EXPECT_EQ(client->Answer("r=" + nonce + "x,s=c2FsdA==,i=2000000000"), std::nullopt);
}

}  // namespace
}  // namespace holdfast::node
