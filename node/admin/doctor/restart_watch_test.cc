#include "node/admin/doctor/restart_watch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/clock.h"
#include "tests/raft/transport/test_certificates.h"

namespace holdfast::node {
namespace {

using ::testing::HasSubstr;

constexpr char kOwnUri[] = "holdfast://trial/node/1";

PeerTlsVerdict VerdictOf(const raft::PeerTlsFiles& files, const std::string& of_peer = "",
                         absl::Duration later = {}) {
  return CheckPeerTls({files.certificate_file, files.key_file, files.authority_file}, kOwnUri,
                      {{NodeId(2), of_peer}}, SystemClock().Now() + later);
}

TEST(RestartWatchTest, TheCaNeedNotBeARoot) {
  const raft::TestAuthority root;
  raft::TestAuthority issuer(&root);
  const PeerTlsVerdict verdict = VerdictOf(issuer.Certify(kOwnUri));
  EXPECT_EQ(verdict.fault, "");
  EXPECT_EQ(VerdictOf(issuer.Certify(kOwnUri), verdict.chain).fault, "");
}

TEST(RestartWatchTest, AnExpiredCertificateIsReportedOnlyByItsOwner) {
  raft::TestAuthority authority;
  const PeerTlsVerdict verdict = VerdictOf(authority.Certify(kOwnUri), "", absl::Hours(1'000'000));
  EXPECT_THAT(verdict.fault, HasSubstr("has expired"));
  EXPECT_EQ(verdict.chain, "");
}

TEST(RestartWatchTest, APeersCertificateMustBeOfATrustedCa) {
  raft::TestAuthority own;
  raft::TestAuthority other;
  const std::string foreign = VerdictOf(other.Certify(kOwnUri)).chain;
  const raft::PeerTlsFiles files = own.Certify(kOwnUri);
  EXPECT_THAT(VerdictOf(files, foreign).fault, HasSubstr("the certificate of node 2"));
  EXPECT_THAT(VerdictOf(files, foreign.substr(0, 40)).fault, HasSubstr("malformed"));
  EXPECT_NE(VerdictOf(files, foreign).chain, "") << "the peer must see the mismatch too";
}

}  // namespace
}  // namespace holdfast::node
