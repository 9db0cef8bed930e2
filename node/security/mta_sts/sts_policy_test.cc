#include "node/security/mta_sts/sts_policy.h"

#include <gtest/gtest.h>

#include <utility>
#include <vector>

namespace holdfast::node {
namespace {

using smtp::HostDemand;
using smtp::MtaStsPolicy;

const absl::Time kNow = absl::FromUnixSeconds(1'798'000'000);  // 2026-12-23.

StsPolicy PolicyWith(MtaStsPolicy::Mode mode) {
  return {"a1",
          {mode, {"mx1.big.test", "*.mail.test"}, absl::Hours(9 * 24 + 1)},
          kNow,
          kNow - absl::Hours(1)};
}

TEST(StsPolicyTest, AnEnforcedOneWantsACertificateOfItsOwnHosts) {
  const StsPolicy policy = PolicyWith(MtaStsPolicy::kEnforce);
  const auto listed = DemandOf("big.test", policy, "b.mail.test");
  ASSERT_NE(listed, nullptr);
  EXPECT_EQ(listed->kind, HostDemand::Kind::kCertificate);
  EXPECT_EQ(listed->names, std::vector<std::string>{"b.mail.test"});
  EXPECT_EQ(InWords(*listed), "big.test requires a certificate for b.mail.test (MTA-STS)");
  const auto other = DemandOf("big.test", policy, "mx.else.test");
  ASSERT_NE(other, nullptr);
  EXPECT_EQ(other->kind, HostDemand::Kind::kNothingWillDo);
  EXPECT_EQ(InWords(*other),
            "big.test allows delivery only to mx1.big.test, *.mail.test, not to its MX "
            "mx.else.test (MTA-STS)");
}

TEST(StsPolicyTest, OneThatIsTestedOnlySaysWhatItWouldRefuse) {
  const StsPolicy policy = PolicyWith(MtaStsPolicy::kTesting);
  EXPECT_EQ(DemandOf("big.test", policy, "mx.else.test"), nullptr);
  EXPECT_EQ(WouldRefuse(policy, "mx1.big.test", {true, true, ""}), "");
  EXPECT_EQ(WouldRefuse(policy, "mx1.big.test", {true, false, "it has expired"}),
            "the certificate of mx1.big.test is invalid: it has expired");
  EXPECT_EQ(WouldRefuse(policy, "mx1.big.test", {}), "mx1.big.test offered no TLS");
  EXPECT_EQ(WouldRefuse(policy, "mx.else.test", {true, true, ""}),
            "the policy lists mx1.big.test, *.mail.test, but not mx.else.test");
  EXPECT_EQ(WouldRefuse(PolicyWith(MtaStsPolicy::kNone), "mx.else.test", {}), "");
  EXPECT_EQ(DemandOf("big.test", PolicyWith(MtaStsPolicy::kNone), "mx.else.test"), nullptr);
}

TEST(StsPolicyTest, TheSummaryShowsTheExpiry) {
  EXPECT_EQ(InWords(PolicyWith(MtaStsPolicy::kEnforce), kNow),
            "enforced: only mx1.big.test, *.mail.test, with a valid certificate for the host name; "
            "cached until 2027-01-01, 9 days left");
  StsPolicy brief = PolicyWith(MtaStsPolicy::kTesting);
  brief.rules.max_age = absl::ZeroDuration();
  EXPECT_EQ(brief.ends(), kNow + absl::Minutes(5));
  EXPECT_NE(InWords(brief, kNow).find("5 minutes left"), std::string::npos);
}

TEST(StsPolicyTest, TheLogHasAllOfIt) {
  for (const auto mode : {MtaStsPolicy::kNone, MtaStsPolicy::kTesting, MtaStsPolicy::kEnforce}) {
    EXPECT_EQ(StsPolicyOf(BytesOf(PolicyWith(mode))), PolicyWith(mode));
  }
  EXPECT_EQ(StsPolicyOf("\xff\xff"), std::nullopt);
}

TEST(StsPolicyTest, AStoredPolicyWithAMalformedHostIsIgnored) {
  StsPolicy policy = PolicyWith(MtaStsPolicy::kEnforce);
  policy.rules.mx = {".big.test"};
  EXPECT_EQ(StsPolicyOf(BytesOf(policy)), std::nullopt);
}

TEST(StsPolicyTest, OnlyPlainTextWithoutARedirectIsAPolicy) {
  const std::string text = "version: STSv1\nmode: none\nmax_age: 1\n";
  const auto why = [](HttpsAnswer answer) {
    return std::string(Message(PolicyIn(std::move(answer)).status()));
  };
  EXPECT_EQ(why({200, "Text/Plain ; charset=utf-8", text}), "");
  EXPECT_EQ(why({200, "text/plain", text}), "");
  EXPECT_EQ(why({200, "text/html", text}), "the content type is `text/html`, not text/plain");
  EXPECT_EQ(why({200, "text/plainer", text}), "the content type is `text/plainer`, not text/plain");
  EXPECT_EQ(why({301, "text/plain", text}), "HTTP status 301");
  EXPECT_EQ(why({200, "text/plain", "hello"}), "it has no line `version: STSv1`");
  EXPECT_EQ(PolicyIn(absl::UnavailableError("away")).status().code(),
            absl::StatusCode::kUnavailable);
}

}  // namespace
}  // namespace holdfast::node
