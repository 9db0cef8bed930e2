#include "ops/cli/setup/bundle.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "node/common/new_file.h"

namespace holdfast::cli {
namespace {

admin::Bundle Bundle(const std::string& name) {
  admin::Bundle bundle;
  bundle.set_node_id(2);
  bundle.set_directory("/etc/holdfast");
  admin::BundledFile& file = *bundle.add_files();
  file.set_name(name);
  file.set_text("line \"one\"\nline two\n");
  file.set_secret(true);
  return bundle;
}

TEST(BundleTest, IsReadAsItWasWritten) {
  const admin::Bundle bundle = Bundle("node2.key");
  const absl::StatusOr<admin::Bundle> read = ReadBundle(BundleText(bundle));
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(read->SerializeAsString(), bundle.SerializeAsString());
}

TEST(BundleTest, WritesNowhereElse) {
  for (const char* const name :
       {"", ".", "..", "../passwd", "/etc/passwd", "a/b", ".profile", "a b"}) {
    EXPECT_FALSE(ReadBundle(BundleText(Bundle(name))).ok()) << name;
  }
}

TEST(BundleTest, OneThatWasCutIsNone) {
  const std::string text = BundleText(Bundle("node2.key"));
  for (const size_t size : {size_t{0}, text.size() / 2, text.size() - 3}) {
    EXPECT_FALSE(ReadBundle(text.substr(0, size)).ok()) << size;
  }
  EXPECT_FALSE(ReadBundle("node_id: 1").ok());
}

class UnpackBundleTest : public testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(mkdtemp(directory_.data()), nullptr); }
  void TearDown() override { std::filesystem::remove_all(directory_); }

  admin::Bundle BundleWith(const std::string& key) const {
    admin::Bundle bundle;
    bundle.set_node_id(2);
    bundle.set_directory(directory_);
    for (const char* const name : {"node2.key", "node2.pem", "ca.pem", "node.textproto"}) {
      admin::BundledFile& file = *bundle.add_files();
      file.set_name(name);
      file.set_text(file.name().starts_with("node2") ? key : "node_id: 2");
    }
    admin::BundledCertificate& pair = *bundle.add_certificates();
    pair.set_certificate_file(directory_ + "/tls/a/chain.pem");
    pair.set_key_file(directory_ + "/tls/a/key.pem");
    pair.set_certificate(key);
    pair.set_key(key);
    return bundle;
  }
  std::string Content(const char* name) const {
    return ReadRegularFile(directory_ + name).value_or("");
  }

  std::string directory_ = testing::TempDir() + "/bundle-XXXXXX";
};

TEST_F(UnpackBundleTest, ASecondBundleReplacesOnlyAnIncompleteIdentity) {
  ASSERT_TRUE(WriteNewFile(directory_ + "/node2.key", "interrupted", {}).ok());
  ASSERT_TRUE(UnpackBundle(BundleWith("first")).ok());
  ASSERT_TRUE(UnpackBundle(BundleWith("second")).ok());
  for (const char* const name :
       {"/node2.key", "/node2.pem", "/tls/a/chain.pem", "/tls/a/key.pem"}) {
    EXPECT_EQ(Content(name), "first") << name;
  }
}

TEST_F(UnpackBundleTest, NothingIsWrittenBesideTheFilesOfAnotherNodeOrCluster) {
  for (const char* const name : {"/node.textproto", "/ca.pem"}) {
    ASSERT_TRUE(WriteNewFile(directory_ + name, "node_id: 3", {}).ok());
    EXPECT_TRUE(absl::IsAlreadyExists(UnpackBundle(BundleWith("key")))) << name;
    std::filesystem::remove(directory_ + name);
    EXPECT_TRUE(std::filesystem::is_empty(directory_));
  }
}

}  // namespace
}  // namespace holdfast::cli
