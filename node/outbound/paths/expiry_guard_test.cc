#include "node/outbound/paths/expiry_guard.h"

#include <gtest/gtest.h>

#include "node/outbound/delivery/attempt_finding.h"

namespace holdfast::node {
namespace {

class ExpiryGuardTest : public ::testing::Test {
 protected:
  // Whether the message expires when an attempt from that address gets no reply.
  bool Expires(const std::string& address, bool tunnel_failed = false) {
    AttemptReport report = ReportWithoutAttempt(1, "timeout", now_);
    report.hosts.emplace_back();
    report.outcomes.front().answer.from_remote = address == greylisted_;
    MailPath path = path_;
    path.used = address;
    guard_.Note({report, path, tunnel_failed});
    return !guard_.Judge({report, path, tunnel_failed}, open_, &history_);
  }
  std::optional<ExpiryDelay> OtherMailInBackoff() {
    command::SourceHistory history;
    return guard_.Judge({ReportWithoutAttempt(1, "timeout", now_), path_}, open_, &history);
  }

  ExpiryGuard guard_;
  std::string greylisted_;  // This address does get a reply.
  std::vector<std::string> open_ = {"1a", "1b", "2a"};
  const MailPath path_{.destination = "a.test",
                       .hop = "mx.test",
                       .addresses = open_,
                       .holders = {NodeId{1}, NodeId{1}, NodeId{2}}};
  command::SourceHistory history_;
  absl::Time now_ = absl::FromUnixSeconds(1'000'000);
};

TEST_F(ExpiryGuardTest, OnlyARealAttemptFromASecondNodeLetsMailExpire) {
  EXPECT_FALSE(Expires("1a"));
  EXPECT_FALSE(Expires("1b"));
  EXPECT_FALSE(Expires("2a", /*tunnel_failed=*/true));
  guard_ = {};  // A new leader.
  EXPECT_TRUE(Expires("2a"));
}

TEST_F(ExpiryGuardTest, AGreylistedSecondNodeRetriesForALimitedTime) {
  greylisted_ = "2a";
  EXPECT_TRUE(Expires("2a")) << "no attempt was unanswered";
  EXPECT_FALSE(Expires("1a"));
  EXPECT_FALSE(Expires("2a"));
  EXPECT_FALSE(OtherMailInBackoff().value().ends_backoff);
  now_ += ExpiryGuard::kDelayMax;
  EXPECT_TRUE(Expires("2a"));
}

TEST_F(ExpiryGuardTest, MailExpiresIfNoOtherNodeMaySendIt) {
  open_.pop_back();
  EXPECT_TRUE(Expires("1a"));
}

TEST_F(ExpiryGuardTest, MailDoesNotWaitForATunnelForever) {
  EXPECT_FALSE(Expires("1a"));
  now_ += ExpiryGuard::kDelayMax;
  EXPECT_TRUE(Expires("2a", /*tunnel_failed=*/true));
}

TEST_F(ExpiryGuardTest, ABackoffEndsEarlyUnlessASecondNodeHasJustFailed) {
  EXPECT_FALSE(OtherMailInBackoff()) << "replies have caused this backoff";
  Expires("1a");
  EXPECT_TRUE(OtherMailInBackoff().value().ends_backoff);
  EXPECT_FALSE(OtherMailInBackoff().value().ends_backoff);
  Expires("2a");
  EXPECT_FALSE(OtherMailInBackoff());
  now_ += ExpiryGuard::kEvidenceLifetime;
  EXPECT_TRUE(OtherMailInBackoff());
}

}  // namespace
}  // namespace holdfast::node
