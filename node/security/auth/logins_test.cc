// libgsasl clients authenticate with every mechanism that Logins offers.
#include "node/security/auth/logins.h"

#include <gmock/gmock.h>
#include <gsasl.h>
#include <gtest/gtest.h>

#include <fstream>
#include <map>
#include <optional>

#include "base/text.h"
#include "node/security/auth/password.h"
#include "node/security/auth/user_keys.h"
#include "node/security/auth/users.h"
#include "proto/record.pb.h"

namespace holdfast::node {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

constexpr char kExporter[] = "0123456789abcdef0123456789abcdef";

// A libgsasl client with this user name and password.
class Client {
 public:
  Client(const std::string& mechanism, const std::string& user, const std::string& password,
         const std::string& binding = kExporter, Gsasl_property type = GSASL_CB_TLS_EXPORTER) {
    EXPECT_EQ(gsasl_init(&sasl_), GSASL_OK);
    EXPECT_EQ(gsasl_client_start(sasl_, mechanism.c_str(), &session_), GSASL_OK);
    EXPECT_EQ(gsasl_property_set(session_, GSASL_AUTHID, user.c_str()), GSASL_OK);
    EXPECT_EQ(gsasl_property_set(session_, GSASL_PASSWORD, password.c_str()), GSASL_OK);
    if (!binding.empty()) {
      char* text = nullptr;
      EXPECT_EQ(gsasl_base64_to(binding.data(), binding.size(), &text, nullptr), GSASL_OK);
      EXPECT_EQ(gsasl_property_set(session_, type, text), GSASL_OK);
      gsasl_free(text);
    }
  }
  ~Client() {
    gsasl_finish(session_);
    gsasl_done(sasl_);
  }
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // nullopt: the client rejects the server's challenge.
  std::optional<std::string> Answer(std::string_view challenge) {
    const std::string input(challenge);
    char* output = nullptr;
    size_t bytes = 0;
    const int code = gsasl_step(session_, input.data(), input.size(), &output, &bytes);
    std::string answer(output == nullptr ? "" : std::string_view(output, bytes));
    gsasl_free(output);
    if (code != GSASL_OK && code != GSASL_NEEDS_MORE) return std::nullopt;
    return answer;
  }

 private:
  Gsasl* sasl_ = nullptr;
  Gsasl_session* session_ = nullptr;
};

class LoginsTest : public testing::Test {
 protected:
  LoginsTest() {
    client_.address = smtp::IpAddress::Parse("192.0.2.7").value();
    std::ofstream(Path()) << std::string(64, 'a') << "\n";
  }

  static std::string Path() { return testing::TempDir() + "/logins_test.key"; }

  void Publish() {
    std::vector<RecordRow> rows;
    for (const auto& [name, user] : users_) {
      record::Value value;
      value.set_open(user.SerializeAsString());
      value.set_sealed(
          secrets_.Seal(keys_[name].SerializeAsString(), format("{}/{}", kUserKind, name)).value());
      rows.push_back({std::string(kUserKind), name, 1, 0, "test", value.SerializeAsString()});
    }
    records_.Publish(std::make_shared<const RecordSnapshot>(std::move(rows)));
  }

  void Add(const std::string& name, const std::string& password) {
    users_[name];
    ASSERT_TRUE(SetPassword(password, clock_.Now(), absl::ZeroDuration(), &keys_[name]).ok());
    Publish();
  }

  // "billing", or the refusal.
  std::string LogIn(const std::string& mechanism, const std::string& user,
                    const std::string& password, bool initial = true) {
    Client client(mechanism, user, password);
    const auto exchange = logins_.Begin(mechanism, client_, {kExporter});
    std::optional<std::string> response;
    if (initial) response = client.Answer("");
    for (int i = 0; i < 6; ++i) {
      const smtp::LoginStep step = exchange->Next(response);
      if (step.refusal) return step.refusal->ToString();
      if (!step.challenge) return step.user;
      response = client.Answer(*step.challenge);
      if (!response) return "the client gave up";
    }
    return "no end";
  }

  ManualClock clock_{absl::FromUnixSeconds(1'800'000'000)};
  SecretKeys secrets_{Path(), clock_};
  RecordHolder records_;
  std::map<std::string, record::User> users_;
  std::map<std::string, record::UserKeys> keys_;
  smtp::ClientFacts client_;
  Logins logins_{records_, secrets_, clock_};
};

constexpr char kWrong[] = "535 5.7.8 Authentication failed: user or password is wrong";

TEST_F(LoginsTest, AreOfferedOnceThereIsAUser) {
  EXPECT_THAT(logins_.Mechanisms(true), IsEmpty());
  Add("billing", "secret");
  EXPECT_THAT(logins_.Mechanisms(true),
              ElementsAre("SCRAM-SHA-256-PLUS", "SCRAM-SHA-256", "PLAIN", "LOGIN"));
  EXPECT_THAT(logins_.Mechanisms(false), ElementsAre("SCRAM-SHA-256", "PLAIN", "LOGIN"));
}

TEST_F(LoginsTest, EveryMechanismKnowsTheRightPassword) {
  Add("billing", "caf\u00e9 au lait");
  for (const std::string& mechanism : logins_.Mechanisms(true)) {
    // libgsasl's client uses channel binding whenever it can, so the variant without it is skipped.
    if (mechanism == "SCRAM-SHA-256") continue;
    const bool initial = mechanism != "LOGIN";
    EXPECT_EQ(LogIn(mechanism, "billing", "caf\u00e9 au lait", initial), "billing") << mechanism;
    EXPECT_EQ(LogIn(mechanism, "Billing", "cafe\u0301 au lait", initial), "billing") << mechanism;
    EXPECT_EQ(LogIn(mechanism, "billing", "cafe au lait", initial), kWrong) << mechanism;
    EXPECT_EQ(LogIn(mechanism, "nobody", "caf\u00e9 au lait", initial), kWrong) << mechanism;
  }
}

TEST_F(LoginsTest, OldPasswordsWorkAsLongAsWasSaid) {
  Add("billing", "one");
  ASSERT_TRUE(SetPassword("two", clock_.Now(), absl::Hours(24), &keys_["billing"]).ok());
  ASSERT_TRUE(SetPassword("three", clock_.Now(), absl::Hours(48), &keys_["billing"]).ok());
  Publish();
  for (const char* const mechanism : {"SCRAM-SHA-256-PLUS", "PLAIN"}) {
    EXPECT_EQ(LogIn(mechanism, "billing", "one"), "billing") << mechanism;
    EXPECT_EQ(LogIn(mechanism, "billing", "two"), "billing") << mechanism;
    EXPECT_EQ(LogIn(mechanism, "billing", "three"), "billing") << mechanism;
    EXPECT_EQ(LogIn(mechanism, "billing", "four"), kWrong) << mechanism;
  }
  clock_.Advance(absl::Hours(25));
  for (const char* const mechanism : {"SCRAM-SHA-256-PLUS", "PLAIN"}) {
    EXPECT_EQ(LogIn(mechanism, "billing", "one"), kWrong) << mechanism;
    EXPECT_EQ(LogIn(mechanism, "billing", "two"), "billing") << mechanism;
    EXPECT_EQ(LogIn(mechanism, "billing", "three"), "billing") << mechanism;
  }
  ASSERT_TRUE(SetPassword("four", clock_.Now(), absl::ZeroDuration(), &keys_["billing"]).ok());
  Publish();
  EXPECT_EQ(LogIn("SCRAM-SHA-256-PLUS", "billing", "three"), kWrong);
  EXPECT_EQ(LogIn("SCRAM-SHA-256-PLUS", "billing", "four"), "billing");
}

TEST_F(LoginsTest, WhoIsStoppedHearsItOnlyWithTheRightPassword) {
  Add("billing", "secret");
  users_["billing"].set_stopped(true);
  Publish();
  EXPECT_EQ(LogIn("PLAIN", "billing", "secret"),
            "454 4.7.0 billing is stopped; contact your postmaster");
  EXPECT_EQ(LogIn("PLAIN", "billing", "wrong"), kWrong);
}

TEST_F(LoginsTest, ANetworkIsPartOfTheLogin) {
  Add("billing", "secret");
  users_["billing"].add_networks("10.1.0.0/16");
  Publish();
  EXPECT_EQ(LogIn("PLAIN", "billing", "secret"), kWrong);
  users_["billing"].add_networks("192.0.2.0/24");
  Publish();
  EXPECT_EQ(LogIn("PLAIN", "billing", "secret"), "billing");
}

TEST_F(LoginsTest, ANodeWithoutTheKeyFileSaysThatItIsItsFault) {
  Add("billing", "secret");
  std::ofstream(Path()) << std::string(64, 'b') << "\n";
  clock_.Advance(absl::Seconds(5));
  EXPECT_EQ(LogIn("PLAIN", "billing", "secret"),
            "454 4.7.0 Temporary authentication failure: this node cannot verify passwords");
}

// Repeated requests for a user get the same salt, whether or not the user exists.
TEST_F(LoginsTest, UnknownUsersLookLikeOthers) {
  Add("billing", "secret");
  const auto salt_of = [this](const std::string& user) {
    const auto exchange = logins_.Begin("SCRAM-SHA-256", client_, {});
    const std::string said = exchange->Next("n,,n=" + user + ",r=nonce").challenge.value_or("-");
    EXPECT_TRUE(said.starts_with("r=nonce")) << said;
    EXPECT_TRUE(said.ends_with(",i=4096")) << said;
    return said.substr(said.find(",s="));
  };
  EXPECT_EQ(salt_of("billing"), salt_of("billing"));
  EXPECT_EQ(salt_of("nobody"), salt_of("nobody"));
  EXPECT_EQ(salt_of("nobody").size(), salt_of("billing").size());
  EXPECT_NE(salt_of("nobody"), salt_of("nobodz"));
}

TEST_F(LoginsTest, GuessersWaitAndTheOwnerDoesNot) {
  Add("billing", "secret");
  const smtp::IpAddress owner = client_.address;
  EXPECT_EQ(LogIn("PLAIN", "billing", "secret"), "billing");
  client_.address = smtp::IpAddress::Parse("198.51.100.1").value();
  for (const char* const user : {"billing", "nobody"}) {
    for (int i = 0; i < 5; ++i) EXPECT_EQ(LogIn("PLAIN", user, "guess"), kWrong);
    for (const char* const mechanism : {"PLAIN", "SCRAM-SHA-256-PLUS"}) {
      EXPECT_EQ(LogIn(mechanism, user, "secret"),
                "454 4.7.0 Too many failed logins from your address; try again in 1 minute");
    }
  }
  client_.address = owner;
  for (int i = 0; i < 20; ++i) EXPECT_EQ(LogIn("PLAIN", "billing", "guess"), kWrong);
  EXPECT_EQ(LogIn("PLAIN", "billing", "secret"), "billing");
}

// RFC 5802 section 6: "y" means that the client supports channel binding, but believes that the
// server does not.
TEST_F(LoginsTest, AClientThatWasToldLessThanWeSaidIsRefused) {
  Add("billing", "secret");
  const auto begin = [this](const char* exporter, const char* first) {
    return logins_.Begin("SCRAM-SHA-256", client_, {exporter})->Next(first).challenge.has_value();
  };
  EXPECT_FALSE(begin(kExporter, "y,,n=billing,r=nonce"));
  EXPECT_TRUE(begin("", "y,,n=billing,r=nonce"));
  EXPECT_TRUE(begin(kExporter, "n,,n=billing,r=nonce"));
}

TEST_F(LoginsTest, AnUnsupportedChannelBindingIsNotAFailedLogin) {
  Add("billing", "secret");
  for (int i = 0; i < 30; ++i) {
    const auto exchange = logins_.Begin("SCRAM-SHA-256-PLUS", client_, {kExporter});
    if (i % 3 == 0) {
      EXPECT_TRUE(exchange->Next(std::nullopt).challenge.has_value());
    }
    const smtp::LoginStep step = exchange->Next(
        format("p={},,n=billing,r=nonce", i % 2 == 0 ? "tls-unique" : "tls-server-end-point"));
    ASSERT_TRUE(step.refusal.has_value());
    EXPECT_EQ(step.refusal->ToString(),
              "504 5.5.4 Unsupported channel binding type; use tls-exporter or another mechanism");
  }
  EXPECT_EQ(logins_.refused(), 0u);
  EXPECT_EQ(LogIn("PLAIN", "billing", "secret"), "billing");
}

TEST_F(LoginsTest, TlsUniqueBindsTheLoginWhereTheConnectionHasIt) {
  Add("billing", "secret");
  const auto log_in = [this](const std::string& clients_binding) {
    Client client("SCRAM-SHA-256-PLUS", "billing", "secret", clients_binding, GSASL_CB_TLS_UNIQUE);
    const auto exchange = logins_.Begin("SCRAM-SHA-256-PLUS", client_, {kExporter, "finished 123"});
    smtp::LoginStep step = exchange->Next(client.Answer(""));
    while (step.challenge) step = exchange->Next(client.Answer(*step.challenge));
    return step.refusal ? step.refusal->ToString() : step.user;
  };
  EXPECT_EQ(log_in("finished 123"), "billing");
  EXPECT_EQ(log_in("finished 456"), kWrong);
}

TEST_F(LoginsTest, LoginTakesTheUserAtOnceToo) {
  Add("billing", "secret");
  const auto at_once = logins_.Begin("LOGIN", client_, {});
  EXPECT_EQ(at_once->Next("billing").challenge, "Password:");
  EXPECT_EQ(at_once->Next("secret").user, "billing");
  const auto asked = logins_.Begin("LOGIN", client_, {});
  EXPECT_EQ(asked->Next(std::nullopt).challenge, "Username:");
  EXPECT_EQ(asked->Next("billing").challenge, "Password:");
  EXPECT_EQ(asked->Next("secret").user, "billing");
}

TEST_F(LoginsTest, NobodyActsForAnother) {
  Add("billing", "secret");
  const auto said = [this](const std::string& acts_for) {
    const std::string response = acts_for + std::string("\0billing\0secret", 15);
    return logins_.Begin("PLAIN", client_, {kExporter})->Next(response).user;
  };
  EXPECT_EQ(said(""), "billing");
  EXPECT_EQ(said("Billing"), "billing");
  EXPECT_EQ(said("shop"), "");
}

// RFC 4954 section 4: "=" is an empty initial response.
TEST_F(LoginsTest, AnEmptyLoginIsAWrongOne) {
  Add("billing", "secret");
  const auto refused = [this](std::string_view said) {
    return logins_.Begin("PLAIN", client_, {})->Next(said).refusal.has_value();
  };
  EXPECT_TRUE(refused(""));
  const auto later = logins_.Begin("PLAIN", client_, {});
  EXPECT_TRUE(later->Next(std::nullopt).challenge.has_value());
  EXPECT_TRUE(later->Next("").refusal.has_value());
}

TEST_F(LoginsTest, NonsenseIsRefused) {
  Add("billing", "secret");
  for (const std::string& mechanism : logins_.Mechanisms(true)) {
    for (const std::string& said : {std::string("\0\0\0", 3), std::string(9000, 'x'),
                                    std::string("n,,"), std::string("\xFF")}) {
      const auto exchange = logins_.Begin(mechanism, client_, {kExporter});
      smtp::LoginStep step = exchange->Next(said);
      for (int i = 0; i < 3 && step.challenge; ++i) step = exchange->Next(said);
      EXPECT_TRUE(step.refusal) << mechanism << " " << said.substr(0, 5);
    }
  }
}

}  // namespace
}  // namespace holdfast::node
