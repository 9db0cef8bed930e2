#include "node/security/tls/certificates.h"

#include <absl/strings/str_replace.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <fstream>

#include "base/clock.h"
#include "base/text.h"
#include "node/replication/records/peer_keys.h"
#include "node/security/tls/certificate_store.h"
#include "proto/record.pb.h"

namespace holdfast::node {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// A certificate that is valid from an hour ago. Without `issuer` it is self-signed.
struct Issued {
  Issued(const std::string& host, const Issued* issuer, int days = 90,
         const char* usage = "serverAuth") {
    X509* const x = x509.get();
    const Issued& signer = issuer != nullptr ? *issuer : *this;
    X509_set_version(x, 2);
    X509_gmtime_adj(X509_getm_notBefore(x), -3600);
    X509_gmtime_adj(X509_getm_notAfter(x), days * 86400L - 3600);
    X509_NAME_add_entry_by_txt(X509_get_subject_name(x), "CN", MBSTRING_UTF8,
                               reinterpret_cast<const unsigned char*>(host.c_str()), -1, -1, 0);
    X509_set_issuer_name(x, X509_get_subject_name(signer.x509.get()));
    X509_set_pubkey(x, pair.get());
    Extend(NID_subject_alt_name, "DNS:" + host);
    Extend(NID_ext_key_usage, usage);
    X509_sign(x, signer.pair.get(), EVP_sha256());
    BIO* const out = BIO_new(BIO_s_mem());
    PEM_write_bio_X509(out, x);
    const size_t split = BIO_ctrl_pending(out);
    PEM_write_bio_PrivateKey(out, pair.get(), nullptr, nullptr, 0, nullptr, nullptr);
    std::string both(BIO_ctrl_pending(out), '\0');
    BIO_read(out, both.data(), static_cast<int>(both.size()));
    BIO_free(out);
    pem = both.substr(0, split);
    key = both.substr(split);
  }
  void Extend(int nid, const std::string& value) const {
    X509_EXTENSION* const extension = X509V3_EXT_conf_nid(nullptr, nullptr, nid, value.c_str());
    X509_add_ext(x509.get(), extension, -1);
    X509_EXTENSION_free(extension);
  }

  std::shared_ptr<EVP_PKEY> pair{EVP_EC_gen("P-256"), EVP_PKEY_free};
  std::shared_ptr<X509> x509{X509_new(), X509_free};
  std::string pem;
  std::string key;
};

TEST(CertificatePemTest, AcceptsAnyOrderAndLayout) {
  const Issued root("root", nullptr);
  const Issued middle("middle", &root);
  const Issued leaf("MX.Test", &middle);
  const std::string mixed =
      root.pem + leaf.key + Issued("other", nullptr).pem + middle.pem + leaf.pem + middle.pem;
  std::string utf16 = "\xff\xfe";
  for (const char c : mixed) utf16 += {c, '\0'};
  for (const std::string& text :
       {mixed, utf16, "Bag Attributes\n" + mixed + leaf.key,
        "\xef\xbb\xbf" + absl::StrReplaceAll(mixed, {{"\n", "\r\n"}}),
        absl::StrReplaceAll(mixed, {{"\n", "\n    "}}), absl::StrReplaceAll(mixed, {{"\n", ""}})}) {
    const auto read = ReadCertificatePem({{"f", text}});
    ASSERT_TRUE(read.ok()) << read.status();
    EXPECT_EQ(read->chain_pem, leaf.pem + middle.pem + root.pem);
    EXPECT_EQ(read->key_pem, leaf.key);
    EXPECT_THAT(read->facts.names, ElementsAre("mx.test"));
    EXPECT_FALSE(read->lacks_issuer);
  }
  EXPECT_TRUE(ReadCertificatePem({{"k", leaf.key}, {"c", leaf.pem}})->lacks_issuer);
}

TEST(CertificatePemTest, NamesTheFileAndTheCause) {
  const Issued one("one.test", nullptr);
  const Issued client("two.test", nullptr, 90, "clientAuth");
  const auto error = [](const std::string& a, const std::string& b) {
    return std::string(Message(ReadCertificatePem({{"a", a}, {"b", b}}).status()));
  };
  EXPECT_EQ(error(one.pem, client.key),
            "the private key in b does not match the certificate for one.test");
  EXPECT_THAT(error(one.pem, one.pem), HasSubstr("no private key in a, b"));
  EXPECT_THAT(error(one.key, one.key), HasSubstr("no certificate in a, b"));
  EXPECT_THAT(error(one.key, "\n" + client.key), HasSubstr("b:2: a second private key"));
  EXPECT_THAT(error(one.pem, "\x30\x82"), HasSubstr("b is not in PEM format"));
  EXPECT_THAT(error(std::string(one.pem).erase(40, 8), one.key),
              HasSubstr("a:1: the certificate is damaged"));
  EXPECT_THAT(error(client.pem, client.key), HasSubstr("serverAuth"));
  for (size_t size = 0; size + 1 < one.pem.size(); ++size) {
    EXPECT_THAT(error(one.pem.substr(0, size), one.key), ::testing::StartsWith("a")) << size;
  }
}

TEST(CertificateStoreTest, EveryNodeThatHandlesMailMustHaveTheKey) {
  BeatTable beats;
  peer_call::Beat beat;
  beats.Put(NodeId(2), beat, {});
  beat.add_secrets_key_ids("other");
  beats.Put(NodeId(3), beat, {});
  beat.add_secrets_key_ids("ours");
  beats.Put(NodeId(5), beat, {});
  beat.Clear();
  beat.set_store_only(true);
  beats.Put(NodeId(6), beat, {});
  EXPECT_THAT(CheckPeersHaveKey({NodeId(2), NodeId(3), NodeId(4)}, beats, "ours").ToString(),
              AllOf(HasSubstr("node 2 has none"), HasSubstr("node 3 has a different one"),
                    HasSubstr("node 4 does not answer")));
  EXPECT_TRUE(CheckPeersHaveKey({NodeId(5), NodeId(6)}, beats, "ours").ok());
}

std::vector<std::string> WarningsOf(const std::vector<Problem>& problems) {
  std::vector<std::string> warnings(problems.size());
  std::ranges::transform(problems, warnings.begin(), &Problem::Warning);
  return warnings;
}

class CertificatesTest : public ::testing::Test {
 protected:
  CertificatesTest() {
    std::ofstream(file_ + ".secrets") << std::string(64, 'a');
    settings_.hostname = "mx.relay.test";
    settings_.tls.emplace();
  }

  void WriteFiles(const Issued& issued) {
    std::ofstream(file_) << issued.pem;
    std::ofstream(file_ + ".key") << issued.key;
    settings_.tls = {file_, file_ + ".key"};
  }
  void Start() {
    certificates_ = std::make_unique<Certificates>(Certificates::Parts{
        settings_, records_, keys_, policy_, clock_, [this] { return has_users_; }});
    ASSERT_TRUE(certificates_->Reload().ok());
    Pass(absl::Seconds(1));
  }
  void Pass(absl::Duration time) {
    clock_.Advance(time);
    certificates_->Look();
  }
  void Store(const std::string& name, const Issued& issued,
             const std::string& kind = "certificate") {
    record::Value value;
    value.set_open(CertificateOpenPart(*ReadCertificatePem({{"", issued.pem + issued.key}})));
    const std::string key = format("{}/{}", kind, name);
    value.set_sealed(*keys_.Seal(kind == "secret" ? issued.key + issued.pem : issued.key, key));
    rows_[key] = {kind, name, ++version_, 0, "", value.SerializeAsString()};
    std::vector<RecordRow> rows;
    rows.reserve(rows_.size());
    for (const auto& entry : rows_) rows.push_back(entry.second);
    records_.Publish(std::make_shared<const RecordSnapshot>(std::move(rows)));
  }
  std::string Origin(std::string_view host = "") { return certificates_->Served(host)[0].origin; }
  std::string Metrics() {
    MetricRegistry registry;
    certificates_->AddGauges(registry);
    return registry.Render();
  }

  const Issued ca_{"ca", nullptr};
  const std::string file_ = format("{}/certificate-{}", ::testing::TempDir(), getpid());
  NodeSettings settings_;
  ManualClock clock_{absl::Now()};
  SecretKeys keys_{file_ + ".secrets", clock_};
  RecordHolder records_;
  PolicyHolder policy_;
  bool has_users_ = false;
  std::map<std::string, RecordRow> rows_;
  uint64_t version_ = 0;
  std::unique_ptr<Certificates> certificates_;
};

TEST_F(CertificatesTest, ARenewedPairCountsAndHalfAPairDoesNot) {
  WriteFiles({"mx.test", nullptr});
  Start();
  const auto before = certificates_->tls()->Current();
  Pass(absl::Seconds(1));
  EXPECT_EQ(certificates_->tls()->Current()->native(), before->native()) << "read again";
  const Issued second("mx.test", nullptr);
  std::ofstream(file_) << "\n" << second.pem;
  for (int i = 0; i < 5; ++i) Pass(absl::Seconds(1));
  EXPECT_EQ(certificates_->tls()->Current()->native(), before->native());
  std::ofstream(file_ + ".key") << "\n" << second.key;
  Pass(absl::Seconds(1));
  EXPECT_NE(certificates_->tls()->Current()->native(), before->native());
}

TEST_F(CertificatesTest, SelectsByNameWithTheHostnameAsDefault) {
  Start();
  Store("any", {"*.shop.test", &ca_});
  Store("exact", {"mail.shop.test", &ca_, 10});
  Store("own", {"*.relay.test", &ca_});
  EXPECT_EQ(Origin("Mail.SHOP.test."), "exact");
  EXPECT_EQ(Origin("www.shop.test"), "any");
  for (const char* host : {"", "shop.test", ".shop.test", "a.b.shop.test", "unknown"}) {
    EXPECT_EQ(Origin(host), "own") << host;
  }
  Pass(absl::Hours(11 * 24));
  EXPECT_EQ(Origin("mail.shop.test"), "any");
  EXPECT_THAT(WarningsOf(certificates_->ClusterProblems()), IsEmpty()) << "another has taken over";
}

TEST_F(CertificatesTest, AFileFromACaOutranksAStoredCertificateUntilItExpires) {
  WriteFiles({"*.relay.test", &ca_, 10});
  Start();
  Store("own", {"mx.relay.test", &ca_});
  Store("shop", {"shop.test", &ca_});
  EXPECT_EQ(Origin(), file_);
  EXPECT_EQ(Origin("mx.relay.test"), file_);
  EXPECT_EQ(Origin("shop.test"), "shop");
  Pass(absl::Hours(11 * 24));
  EXPECT_EQ(Origin(), "own");
}

TEST_F(CertificatesTest, ASelfSignedFileYieldsToAStoredCertificate) {
  WriteFiles({"mx.relay.test", nullptr, 10});
  Start();
  Store("shop", {"shop.test", &ca_});
  EXPECT_EQ(Origin(), file_);
  for (const Issued* issuer : std::vector<const Issued*>{nullptr, &ca_}) {
    Store("own", {"*.relay.test", issuer});
    EXPECT_EQ(Origin(), "own");
    EXPECT_EQ(Origin("mx.relay.test"), "own");
  }
  Pass(absl::Hours(9 * 24));
  EXPECT_THAT(WarningsOf(certificates_->Problems()), IsEmpty()) << "the file is not in use";
  settings_.tls = {file_, file_ + ".key", /*stored=*/false};
  Start();
  EXPECT_EQ(Origin("shop.test"), file_);
}

TEST_F(CertificatesTest, ReportsAMissingCertificate) {
  Start();
  EXPECT_EQ(certificates_->tls()->Current(), nullptr);
  EXPECT_THAT(WarningsOf(certificates_->Problems()),
              ElementsAre(HasSubstr("no SMTP certificate yet")));
  Store("a", {"shop.test", &ca_});
  Store("b", {"shop.relay.test", &ca_});
  Store("shared", {"mail.relay.test", &ca_});
  EXPECT_EQ(Origin(), "shared");
  EXPECT_THAT(WarningsOf(certificates_->Problems()), ElementsAre(HasSubstr("covers the hostname")));
  EXPECT_THAT(Metrics(), HasSubstr("\nholdfast_certificate_missing 1"));
  Store("own", {"mx.relay.test", &ca_});
  EXPECT_THAT(Metrics(), HasSubstr("\nholdfast_certificate_missing 0"));
}

TEST_F(CertificatesTest, ReportsANodeWithoutTlsOnceThereAreUsersOrCertificates) {
  settings_.tls.reset();
  settings_.listeners.emplace_back().mx = false;
  settings_.listeners.back().ignore_trusted_networks = true;
  Start();
  EXPECT_THAT(WarningsOf(certificates_->Problems()), IsEmpty());
  has_users_ = true;
  EXPECT_THAT(WarningsOf(certificates_->Problems()),
              ElementsAre(HasSubstr("tls { stored: true }")));
  has_users_ = false;
  Store("own", {"mx.relay.test", &ca_});
  EXPECT_THAT(WarningsOf(certificates_->Problems()),
              ElementsAre(HasSubstr("tls { stored: true }")));
}

TEST_F(CertificatesTest, WarnsInTheLastQuarterOfTheLifetime) {
  WriteFiles({"mx.relay.test", &ca_, 6});
  Store("long", {"long.test", &ca_});
  Store("shop", {"shop.test", &ca_, 6});
  Store("ours", {"client.test", &ca_, 6}, "secret");
  PolicySettings policy = policy_.Current()->settings();
  policy.routes["*"].client_certificate = "ours";
  policy_.Publish(std::make_shared<const PolicySnapshot>(1, policy));
  Start();
  Pass(absl::Hours(4 * 24));
  EXPECT_THAT(WarningsOf(certificates_->Problems()), IsEmpty());
  EXPECT_THAT(WarningsOf(certificates_->ClusterProblems()), IsEmpty());
  Pass(absl::Hours(12));
  EXPECT_THAT(WarningsOf(certificates_->Problems()),
              ElementsAre(HasSubstr("the SMTP certificate expires in 1 day, on ")));
  EXPECT_THAT(WarningsOf(certificates_->ClusterProblems()),
              ElementsAre(HasSubstr("stored certificate shop expires"),
                          HasSubstr("client certificate ours expires")));
  for (const char* use : {"smtp", "stored", "client"}) {
    EXPECT_THAT(Metrics(), HasSubstr(format("_days_left{{use=\"{}\"}} 1.4", use)));
    EXPECT_THAT(Metrics(), HasSubstr(format("_warning_days{{use=\"{}\"}} 1.", use)));
  }
  Store("ours", {"client.test", &ca_}, "secret");
  Pass(absl::Hours(48));
  EXPECT_THAT(WarningsOf(certificates_->ClusterProblems()),
              ElementsAre(HasSubstr("shop expired on ")));
}

TEST_F(CertificatesTest, WarnsSixtyDaysBeforeANodeCertificateExpires) {
  WriteFiles({"mx.relay.test", &ca_, 730});
  settings_.cluster.emplace().tls = {file_, file_ + ".key", file_};
  Start();
  Pass(absl::Hours(669 * 24));
  EXPECT_THAT(WarningsOf(certificates_->Problems()), IsEmpty());
  Pass(absl::Hours(24));
  EXPECT_THAT(WarningsOf(certificates_->Problems()),
              ElementsAre(HasSubstr("the cluster certificate expires in 59 days")));
}

}  // namespace
}  // namespace holdfast::node
