#include "node/security/dkim/dkim_keys.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "node/security/dkim/dkim_records.h"

namespace holdfast::node {
namespace {

class DkimKeysTest : public ::testing::Test {
 protected:
  static std::string NewDirectory() {
    std::string directory = ::testing::TempDir() + "/dkimXXXXXX";
    EXPECT_NE(mkdtemp(directory.data()), nullptr);
    std::ofstream(directory + "/secrets.key") << std::string(64, 'a');
    return directory;
  }
  ~DkimKeysTest() override { std::filesystem::remove_all(directory_); }

  std::string path() const { return directory_ + "/secrets.key"; }

  void Put(const std::string& name, record::DkimKey::State state, uint64_t version = 1,
           record::DkimKey::Algorithm algorithm = record::DkimKey::RSA) {
    record::DkimKey key;
    key.set_algorithm(algorithm);
    key.set_state(state);
    record::Value value;
    value.set_open(key.SerializeAsString());
    value.set_sealed(secrets_.Seal(pem_, "dkim/" + name).value());
    RecordRow row;
    row.kind = "dkim";
    row.name = name;
    row.version = version;
    row.value = value.SerializeAsString();
    rows_[name] = row;
    std::vector<RecordRow> rows;
    for (const auto& [key_name, one] : rows_) rows.push_back(one);
    records_.Publish(std::make_shared<const RecordSnapshot>(std::move(rows)));
  }
  std::string SignerOf(const std::string& domain, const std::string& also = "") {
    const auto keys = keys_.For(domain, also);
    if (!keys.ok()) return std::string(keys.status().message());
    std::string names;
    for (const auto& key : *keys) {
      names += (names.empty() ? "" : " ") + DkimRecordName(key->name);
    }
    return names;
  }

  const std::string pem_ = smtp::DkimKey::Generate(1024)->Pem();
  const std::string directory_ = NewDirectory();
  ManualClock clock_{absl::FromUnixSeconds(1'700'000'000)};
  SecretKeys secrets_{path(), clock_};
  std::map<std::string, RecordRow> rows_;
  RecordHolder records_;
  DkimKeys keys_{records_, secrets_};
};

constexpr auto kSigning = record::DkimKey::SIGNING;

TEST_F(DkimKeysTest, TheNearestDomainWithAKeySigns) {
  EXPECT_FALSE(keys_.any());
  Put("shop.example/old", record::DkimKey::RETIRING);
  Put("shop.example/s", kSigning);
  Put("shop.example.org/s", kSigning);
  Put("a.shop.example/s", kSigning);
  Put("b.shop.example/s", record::DkimKey::WAITING);
  EXPECT_TRUE(keys_.any());
  EXPECT_EQ(SignerOf("shop.example"), "shop.example/s");
  EXPECT_EQ(SignerOf("x.a.shop.example"), "a.shop.example/s");
  EXPECT_EQ(SignerOf("b.shop.example"), "shop.example/s") << "its own key waits for DNS";
  EXPECT_EQ(SignerOf("myshop.example"), "");
  EXPECT_EQ(SignerOf("example"), "");
  EXPECT_TRUE(keys_.Has("x.shop.example"));
  EXPECT_FALSE(keys_.Has("org"));
}

TEST_F(DkimKeysTest, Ed25519SignsOnlyBesideRsa) {
  Put("shop.example/e", kSigning, 1, record::DkimKey::ED25519);
  EXPECT_EQ(SignerOf("shop.example"), "");
  EXPECT_FALSE(keys_.Has("shop.example"));
  Put("shop.example/s", kSigning);
  EXPECT_EQ(SignerOf("shop.example"), "shop.example/s shop.example/e");
}

TEST_F(DkimKeysTest, TheRelaysOwnDomainSignsAsWell) {
  Put("relay.example/s", kSigning);
  EXPECT_EQ(SignerOf("shop.example", "relay.example"), "relay.example/s");
  Put("shop.example/s", kSigning);
  EXPECT_EQ(SignerOf("shop.example", "relay.example"), "shop.example/s relay.example/s");
  EXPECT_EQ(SignerOf("news.relay.example", "relay.example"), "relay.example/s") << "once";
}

TEST_F(DkimKeysTest, AKeyIsReadOnceForEachVersion) {
  Put("shop.example/s", kSigning);
  const auto first = keys_.For("shop.example", "").value();
  EXPECT_EQ(keys_.For("shop.example", "").value(), first);
  Put("shop.example/s", kSigning, 2);
  EXPECT_NE(keys_.For("shop.example", "").value(), first);
}

TEST_F(DkimKeysTest, AnUnreadableKeyReportsTheReason) {
  Put("shop.example/s", kSigning);
  SecretKeys none(directory_ + "/lost", clock_);
  const absl::Status status = DkimKeys(records_, none).For("shop.example", "").status();
  const std::string why(status.message());
  EXPECT_TRUE(why.starts_with("the DKIM key s of shop.example cannot be read: ")) << why;
  EXPECT_NE(why.find(directory_ + "/lost"), std::string::npos) << why;
}

}  // namespace
}  // namespace holdfast::node
