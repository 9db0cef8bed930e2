#include <gtest/gtest.h>

#include "node/config/config_reader.h"
#include "node/config/domain_profiles.h"

namespace holdfast::node {
namespace {

TEST(DomainProfileReaderTest, AProfileHasItsOwnValuesAndTheTlsOfOutbound) {
  const auto policy = ReadPolicy(R"(
      outbound { tls: TLS_ENCRYPT }
      domain_profiles { name: "p" verify: ASK_PRIMARY dsn: ALWAYS queue_bytes_max: 4096
                        keep_delivered: "7d" unverified_per_hour_max: 0 })");
  ASSERT_TRUE(policy.ok()) << policy.ProblemText("policy");
  const auto& profiles = policy.settings.domain_profiles->by_name;
  const DomainProfile& profile = profiles.at("p");
  EXPECT_EQ(profile.verify, RecipientVerification::kAskPrimary);
  EXPECT_EQ(profile.dsn, ProfileDsn::kAlways);
  EXPECT_EQ(profile.queue_bytes_max, 4096u);
  EXPECT_EQ(profile.keep_delivered, absl::Hours(7 * 24));
  EXPECT_EQ(profile.unverified_per_hour_max, 0u);
  EXPECT_EQ(profile.tls, TlsPolicy::kEncrypt);
  EXPECT_EQ(profiles.at("default").tls, TlsPolicy::kEncrypt);
  EXPECT_EQ(profiles.at("default").verify, RecipientVerification::kListOrPrimary);
}

TEST(DomainProfileReaderTest, AProfileCanDescribeItsPrimary) {
  const char* const text = R"(recipient_delimiter: "+"
      domain_profiles { name: "p" recipient_delimiter: "" message_bytes_max: 0 smtputf8: false })";
  const auto policy = ReadPolicy(text);
  ASSERT_TRUE(policy.ok()) << policy.ProblemText("policy");
  const auto& profiles = policy.settings.domain_profiles->by_name;
  EXPECT_EQ(profiles.at("p").recipient_delimiter, "");
  EXPECT_EQ(profiles.at("p").message_bytes_max, 0u);
  EXPECT_EQ(profiles.at("p").smtputf8, false);
  EXPECT_EQ(profiles.at("backup").recipient_delimiter, "+");
  EXPECT_FALSE(profiles.at("backup").message_bytes_max);
  EXPECT_FALSE(ReadPolicy(R"(domain_profiles { name: "p" recipient_delimiter: "a" })").ok());
}

TEST(DomainProfileReaderTest, InvalidProfilesAreRefused) {
  for (const char* text : {R"(domain_profiles {})", R"(domain_profiles { name: "a b" })",
                           R"(domain_profiles { name: "p" } domain_profiles { name: "p" })",
                           R"(domain_profiles { name: "p" expiry: "0s" })",
                           R"(domain_profiles { name: "p" verify_sender: "nobody" })"}) {
    EXPECT_FALSE(ReadPolicy(text).ok()) << text;
  }
}

}  // namespace
}  // namespace holdfast::node
