#include "node/replication/records/secret_keys.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace holdfast::node {
namespace {

const std::string kOld(64, 'a');
const std::string kNew(64, 'B');

class SecretKeysTest : public ::testing::Test {
 protected:
  SecretKeysTest() : directory_(::testing::TempDir() + "/keysXXXXXX") {
    EXPECT_NE(mkdtemp(directory_.data()), nullptr);
    path_ = directory_ + "/secrets.key";
  }
  ~SecretKeysTest() override { std::filesystem::remove_all(directory_); }

  void Write(const std::string& text) {
    std::ofstream(path_ + ".new") << text;
    std::filesystem::rename(path_ + ".new", path_);
  }

  std::string directory_;
  std::string path_;
  ManualClock clock_{absl::FromUnixSeconds(1'700'000'000)};
};

TEST_F(SecretKeysTest, WhatWasSealedOpensForItsNameOnly) {
  Write("# remark\n\n  " + kOld + " \r\n");
  SecretKeys keys(path_, clock_);
  const auto sealed = keys.Seal("pass word", "secret/ses");
  ASSERT_TRUE(sealed.ok()) << sealed.status();
  EXPECT_EQ(sealed->find("pass"), std::string::npos);
  EXPECT_EQ(keys.Open(*sealed, "secret/ses").value(), "pass word");
  EXPECT_EQ(keys.Open(*sealed, "secret/other").status().code(), absl::StatusCode::kDataLoss);
  std::string damaged = *sealed;
  damaged.back() ^= 1;
  EXPECT_EQ(keys.Open(damaged, "secret/ses").status().code(), absl::StatusCode::kDataLoss);
  EXPECT_EQ(keys.Open("short", "secret/ses").status().code(), absl::StatusCode::kDataLoss);
  // Sealing the same value twice gives different results.
  EXPECT_NE(*keys.Seal("pass word", "secret/ses"), *sealed);
}

TEST_F(SecretKeysTest, ARotatedKeyReadsWhatTheOldOneWrote) {
  Write(kOld + "\n");
  SecretKeys keys(path_, clock_);
  const std::string before = keys.Seal("one", "x").value();
  Write(kNew + "\n" + kOld + "\n");
  EXPECT_EQ(keys.Open(before, "x").value(), "one");
  const std::string after = keys.Seal("two", "x").value();
  EXPECT_NE(SecretKeys::KeyOf(after), SecretKeys::KeyOf(before));
  EXPECT_EQ(SecretKeys::KeyOf(keys.Seal("two", "x", before).value()), SecretKeys::KeyOf(before));
  Write(kNew + "\n");
  EXPECT_EQ(keys.Open(after, "x").value(), "two");
  EXPECT_EQ(keys.MayOpen(before).code(), absl::StatusCode::kFailedPrecondition);
}

TEST_F(SecretKeysTest, AFileThatIsJustBeingWrittenStopsNothing) {
  Write(kOld + "\n");
  SecretKeys keys(path_, clock_);
  const std::string sealed = keys.Seal("one", "x").value();
  Write("");
  EXPECT_EQ(keys.Open(sealed, "x").value(), "one");
  Write(kNew + "\n" + kOld + "\n");
  EXPECT_EQ(keys.Open(sealed, "x").value(), "one");
  Write("");
  EXPECT_TRUE(keys.MayOpen(sealed).ok());
  clock_.Advance(absl::Seconds(3));
  EXPECT_EQ(keys.MayOpen(sealed).code(), absl::StatusCode::kFailedPrecondition);
}

TEST_F(SecretKeysTest, SaysWhatIsMissing) {
  SecretKeys keys(path_, clock_);
  const absl::Status none = keys.Seal("x", "x").status();
  EXPECT_EQ(none.code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_NE(Message(none).find("holdfast secret key create --file " + path_), std::string::npos);
  Write("# remark\n0123\n");
  EXPECT_TRUE(Message(keys.Seal("x", "x").status())
                  .starts_with("line 2 of " + path_ + " is not a key of 64 hexadecimal digits"));
}

}  // namespace
}  // namespace holdfast::node
