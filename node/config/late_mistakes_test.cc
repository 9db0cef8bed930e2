// Tests errors in the node file and the policy that only a newer build detects. They are rejected
// when a file is checked or applied, and are warnings when it is already in effect.
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

#include "base/clock.h"
#include "node/config/config_reader.h"
#include "node/config/tls_files.h"
#include "smtp/stream/test_certificate.h"

namespace holdfast::node {
namespace {

std::string PolicyProblems(const std::string& text) { return ReadPolicy(text).ProblemText("f"); }

TEST(LateMistakesTest, NetworksThatAddUpToEverybodyMakeAnOpenRelay) {
  const std::string everybody =
      "of all IPv4 addresses, which makes an open relay; list the networks of your own clients\n";
  const std::string halves = "trusted_networks: '0.0.0.0/1'\ntrusted_networks: '128.0.0.0/1'";
  EXPECT_EQ(PolicyProblems(halves), "f:1:1: trusted_networks cover 100 % " + everybody);
  EXPECT_EQ(PolicyProblems("trusted_networks: ['10.0.0.0/8', '64.0.0.0/2', '64.0.0.0/3']"),
            "f:1:1: trusted_networks cover 25 % " + everybody);
  EXPECT_NE(PolicyProblems("trusted_networks: '2000::/3'"), "");
  EXPECT_EQ(PolicyProblems("trusted_networks: ['10.0.0.0/8', '172.16.0.0/12', 'fc00::/7']"), "");
  const auto in_force = ReadPolicy(halves, {.in_force = true});
  ASSERT_TRUE(in_force.ok()) << in_force.ProblemText("f");
  EXPECT_EQ(in_force.settings.trusted_networks.size(), 2u);
  EXPECT_EQ(ProblemLines(in_force.warnings, "f"),
            "f:1:1: warning: trusted_networks cover 100 % " + everybody);
}

TEST(LateMistakesTest, AnAddressIsANextHopAsItStands) {
  const auto route = [](const std::string& next_hop) {
    const auto result = ReadPolicy("routes { destination: '*' next_hop: '" + next_hop + "' }");
    EXPECT_TRUE(result.ok()) << result.ProblemText("f");
    const RouteSettings& found = result.settings.routes.at("*");
    EXPECT_EQ(found.kind, NextHopKind::kHost);
    return SocketAddress{found.host, found.port}.ToString();
  };
  EXPECT_EQ(route("192.0.2.1"), "192.0.2.1:25");
  EXPECT_EQ(route("192.0.2.1:2525"), "192.0.2.1:2525");
  EXPECT_EQ(route("2001:db8::1"), "[2001:db8::1]:25");
}

TEST(LateMistakesTest, MailThatIsTriedOnceAloneIsAWarning) {
  const auto policy = ReadPolicy("retry { expiry: '1m' }");
  EXPECT_TRUE(policy.ok());
  EXPECT_EQ(ProblemLines(policy.warnings, "f"),
            "f:1:9: warning: mail bounces after one attempt: expiry 1m is shorter than the first "
            "wait, 5m\n");
  EXPECT_TRUE(ReadPolicy("retry { expiry: '0s' }").warnings.empty()) << "as it says";
}

TEST(LateMistakesTest, AnAddressIsNoDomain) {
  EXPECT_EQ(PolicyProblems("relay_domains { domain: '192.0.2.1' }"),
            "f:1:17: `192.0.2.1` is an IP address, which is never a recipient domain; for mail to "
            "user@[192.0.2.1] write \"[192.0.2.1]\"\n");
  EXPECT_EQ(PolicyProblems("relay_domains { domain: '[192.0.2.1]' }"), "");
  EXPECT_TRUE(ReadPolicy("mail_name: '192.0.2.1'", {.in_force = true}).ok());
}

class LateNodeMistakesTest : public ::testing::Test {
 protected:
  LateNodeMistakesTest() {
    std::string path = "/tmp/holdfast-lateXXXXXX";
    directory_ = mkdtemp(path.data());
  }
  ~LateNodeMistakesTest() override {
    std::error_code ignored;  // At worst, a temporary file remains.
    std::filesystem::remove_all(directory_, ignored);
  }

  // `text` follows the line that names the data directory.
  ConfigResult<NodeSettings> Read(const std::string& text, bool to_run = false) const {
    return ReadNodeConfig("data_dir: '" + directory_ + "/data'\n" + text, {.to_run = to_run});
  }
  std::string Copy(const std::string& from, const std::string& name, mode_t mode) const {
    const std::string path = directory_ + "/" + name;
    std::filesystem::copy_file(from, path);
    EXPECT_EQ(chmod(path.c_str(), mode), 0);
    return path;
  }

  std::string directory_;
};

TEST_F(LateNodeMistakesTest, AListenerThatTrustsEverybodyIsRefusedUntilItIsInUse) {
  const std::string text =
      "hostname: 'mail.example.com'\nlisteners { address: '0.0.0.0:25' roles: TRUSTED }";
  EXPECT_EQ(Read(text, /*to_run=*/true).ProblemText("f"),
            "f:3:35: any client that reaches 0.0.0.0:25 may relay to any domain, which makes an "
            "open relay; remove TRUSTED and list your clients in the policy's trusted_networks, or "
            "listen on a private address\n");
  std::filesystem::create_directories(directory_ + "/data/store");
  EXPECT_FALSE(Read(text).ok()) << "--check always tells";
  const auto in_use = Read(text, /*to_run=*/true);
  EXPECT_TRUE(in_use.ok()) << in_use.ProblemText("f");
  ASSERT_EQ(in_use.warnings.size(), 1u);
  EXPECT_TRUE(
      Read("hostname: 'a.example'\nlisteners { address: '10.0.0.5:25' roles: TRUSTED }").ok());
}

TEST_F(LateNodeMistakesTest, WhatWorksAndMayNotBeMeantIsAWarning) {
  const auto two = Read(
      "cluster { address: '127.0.0.1:7026' plain_text_on_loopback: true cluster_id: 'a'\n"
      "  peers { node_id: 2 address: '127.0.0.1:7027' } }\nadmin { socket: '~/admin.sock' }");
  EXPECT_TRUE(two.ok()) << two.ProblemText("f");
  EXPECT_EQ(ProblemLines(two.warnings, "f"),
            "f:4:9: warning: socket `~/admin.sock`: `~` is not expanded; write the full path\n"
            "f:3:3: warning: a cluster of two nodes tolerates no failure: if one is down, no mail "
            "is accepted; use three nodes, or one\n");
}

TEST_F(LateNodeMistakesTest, AKeyMustBelongToItsCertificate) {
  const smtp::TestCertificate one("a.example");
  const smtp::TestCertificate other("a.example");
  const auto tls = [](const std::string& certificate, const std::string& key) {
    return "tls { certificate_file: '" + certificate + "'\n  key_file: '" + key + "' }";
  };
  EXPECT_TRUE(Read(tls(one.file(), one.file())).ok());
  EXPECT_EQ(Read(tls(one.file(), other.file())).ProblemText("f"),
            "f:3:3: key_file `" + other.file() + "` is not the key of the certificate in `" +
                one.file() + "`\n");
}

TEST_F(LateNodeMistakesTest, FilesAreReadWithTheRightsOfTheUser) {
  if (geteuid() != 0) GTEST_SKIP() << "only root reads with the rights of others";
  const smtp::TestCertificate pem("a.example");
  ASSERT_EQ(chmod(directory_.c_str(), 0755), 0);
  const std::string certificate = Copy(pem.file(), "c.pem", 0644);
  const std::string key = Copy(pem.file(), "k.pem", 0600);
  const std::string text =
      "tls { certificate_file: '" + certificate + "'\n  key_file: '" + key + "' }\nuser: 'nobody'";
  EXPECT_EQ(Read(text).ProblemText("f"),
            "f:3:3: user `nobody` cannot read key_file `" + key +
                "`: Permission denied; run: chgrp nobody " + key + " && chmod 640 " + key +
                " (the user also needs access to the parent directories)\n");
  ASSERT_EQ(chown(key.c_str(), 65534, 65534), 0);
  EXPECT_TRUE(Read(text).ok()) << Read(text).ProblemText("f");
  EXPECT_EQ(geteuid(), 0u) << "the rights are back";
}

TEST_F(LateNodeMistakesTest, CertificatesSayWhenTheyHoldOnlyAWarning) {
  const smtp::TestCertificate pem("a.example");
  const auto at = [&pem](absl::Time now) {
    return InspectTlsFiles(pem.file(), pem.file(), pem.file(), now);
  };
  EXPECT_TRUE(at(SystemClock().Now()).empty());
  const auto expired = at(SystemClock().Now() + absl::Hours(48));
  ASSERT_EQ(expired.size(), 2u) << "of the certificate and of the authority";
  EXPECT_TRUE(expired[0].warning && expired[1].warning);
  EXPECT_TRUE(expired[0].text.starts_with("the certificate in `" + pem.file() + "` expired on 20"))
      << expired[0].text;
  const auto early = at(SystemClock().Now() - absl::Hours(48));
  ASSERT_EQ(early.size(), 2u);
  EXPECT_NE(early[0].text.find("is not valid before 20"), std::string::npos) << early[0].text;
}

}  // namespace
}  // namespace holdfast::node
