// Session resumption, with real handshakes over loopback.
#include "smtp/stream/tls_session_cache.h"

#include <absl/time/clock.h>
#include <gtest/gtest.h>
#include <openssl/ssl.h>

#include <boost/asio/io_context.hpp>

#include "smtp/stream/tcp_stream.h"
#include "smtp/stream/test_certificate.h"
#include "tests/testing/await.h"

namespace holdfast::smtp {
namespace {

// The parameter is the server's TLS version.
class TlsResumptionTest : public ::testing::TestWithParam<int> {
 protected:
  using Context = std::shared_ptr<const TlsContext>;
  using Ssl = std::unique_ptr<SSL, decltype(&SSL_free)>;

  static Context Server(const TestCertificate& certificate) {
    Context context = *TlsContext::LoadServer({certificate.file(), certificate.file()});
    SSL_CTX_set_max_proto_version(context->native(), GetParam());
    return context;
  }
  static Context Client(bool verify, const TestCertificate& root) {
    return *TlsContext::LoadClient({.verify = verify, .roots_file = root.file()});
  }
  // DANE if there are records.
  static Context Demand(const Context& client, std::vector<TlsaRecord> tlsa) {
    auto demand = std::make_shared<HostDemand>();
    demand->kind = tlsa.empty() ? HostDemand::Kind::kCertificate : HostDemand::Kind::kDane;
    demand->names = {"mx.example"};
    demand->tlsa = std::move(tlsa);
    return TlsContext::Demanding(*client, std::move(demand));
  }

  // One connection, which ends without close_notify.
  std::string Connect(const Context& context, const std::string& name = "mx.example") {
    asio::ip::tcp::socket socket(io_);
    socket.connect(acceptor_.local_endpoint());
    const auto client = MakeTcpStream(std::move(socket));
    const auto server = MakeTcpStream(acceptor_.accept());
    client->ExpireAfter(absl::Seconds(60));
    server->ExpireAfter(absl::Seconds(60));
    if (std::exchange(server_hangs_up_, false)) server->Close();
    auto accepted = testing::Start(io_, server->StartTlsServer(server_));
    const bool connected = testing::Await(io_, client->StartTlsClient(context, name)).ok();
    if (!connected) client->Close();
    if (!accepted.Get().ok() || !connected) return "refused";
    EXPECT_TRUE(testing::Await(io_, server->Write("250 ok\r\n")).ok());
    EXPECT_TRUE(testing::Await(io_, client->ReadLine(100)).ok());
    return std::string(server->tls().resumed ? "resumed" : "full") +
           (client->tls().verified ? ", verified" : "");
  }

  std::string Key() const {
    const Endpoint peer = FromAsio(acceptor_.local_endpoint());
    return TlsSessionCache::KeyOf("mx.example", peer.address, peer, nullptr);
  }
  std::optional<absl::Time> OfferAfter(const Context& client, absl::Duration time) const {
    const Ssl ssl(SSL_new(client->native()), &SSL_free);
    return client->sessions().Offer(Key(), ssl.get(), absl::Now() + time);
  }

  asio::io_context io_;
  asio::ip::tcp::acceptor acceptor_{io_, {asio::ip::address_v4::loopback(), 0}};
  const TestCertificate certificate_{"mx.example"};
  const TestCertificate other_{"mx.example", /*ends_in_s=*/1200};
  Context server_ = Server(certificate_);
  bool server_hangs_up_ = false;
};

TEST_P(TlsResumptionTest, AVerifiedSessionServesOnlyItsOwnName) {
  const Context client = Client(true, certificate_);
  EXPECT_EQ(Connect(client), "full, verified");
  EXPECT_EQ(Connect(client), "resumed, verified");
  EXPECT_EQ(Connect(client), "resumed, verified");
  EXPECT_EQ(Connect(client, "other.example"), "refused");
}

TEST_P(TlsResumptionTest, AnUnverifiedSessionNeverMeetsADemand) {
  const Context client = Client(false, other_);
  EXPECT_EQ(Connect(client), "full");
  EXPECT_EQ(Connect(client), "resumed");
  EXPECT_EQ(Connect(Demand(client, {})), "refused");
  EXPECT_EQ(Connect(Demand(client, {})), "refused");
}

TEST_P(TlsResumptionTest, ASessionVerifiedByDaneServesOnlyTheSameRecords) {
  const Context client = Client(false, other_);
  EXPECT_EQ(Connect(Demand(client, {certificate_.tlsa()})), "full, verified");
  EXPECT_EQ(Connect(Demand(client, {certificate_.tlsa()})), "resumed, verified");
  EXPECT_EQ(Connect(Demand(client, {other_.tlsa()})), "refused");
  EXPECT_EQ(Connect(Demand(client, {})), "refused");
}

TEST_P(TlsResumptionTest, AServerThatDeclinesTheSessionIsVerifiedAgain) {
  const Context client = Demand(Client(false, certificate_), {});
  EXPECT_EQ(Connect(client), "full, verified");
  server_ = Server(other_);
  EXPECT_EQ(Connect(client), "refused");
}

TEST_P(TlsResumptionTest, AFailedHandshakeDisablesResumptionForAnHour) {
  const Context client = Client(false, other_);
  EXPECT_EQ(Connect(client), "full");
  server_hangs_up_ = true;
  EXPECT_EQ(Connect(client), "refused");
  EXPECT_EQ(Connect(client), "full");
  EXPECT_EQ(Connect(client), "full");
  EXPECT_FALSE(OfferAfter(client, absl::Minutes(61)).has_value());
  EXPECT_EQ(Connect(client), "full");
  EXPECT_EQ(Connect(client), "resumed");
}

TEST_P(TlsResumptionTest, ResumptionDoesNotExtendTheLifetime) {
  const Context client = Client(true, certificate_);
  Connect(client);
  const std::optional<absl::Time> expiry = OfferAfter(client, absl::Minutes(50));
  ASSERT_TRUE(expiry.has_value());
  EXPECT_EQ(Connect(client), "resumed, verified");
  EXPECT_EQ(OfferAfter(client, absl::Minutes(50)), expiry);
  EXPECT_FALSE(OfferAfter(client, absl::Minutes(61)).has_value());
}

TEST_P(TlsResumptionTest, ASessionExpiresWithItsCertificate) {
  server_ = Server(other_);
  const Context client = Client(true, other_);
  Connect(client);
  EXPECT_TRUE(OfferAfter(client, absl::Minutes(10)).has_value());
  EXPECT_FALSE(OfferAfter(client, absl::Minutes(21)).has_value());
}

TEST_P(TlsResumptionTest, TheOldestSessionIsEvicted) {
  const Context client = Client(false, other_);
  Connect(client);
  const Ssl ssl(SSL_new(client->native()), &SSL_free);
  for (size_t i = 0; i < TlsSessionCache::kSessionsMax; ++i) {
    const auto expiry = client->sessions().Offer(Key(), ssl.get(), absl::Now());
    ASSERT_TRUE(expiry && client->sessions().Store(std::to_string(i), ssl.get(), *expiry));
  }
  EXPECT_EQ(Connect(client), "full");
}

INSTANTIATE_TEST_SUITE_P(Versions, TlsResumptionTest,
                         ::testing::Values(TLS1_2_VERSION, TLS1_3_VERSION));

}  // namespace
}  // namespace holdfast::smtp
