#include "node/admin/accounts/totp.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

constexpr std::string_view kRfcSecret = "12345678901234567890";

// The last six digits of the SHA-1 rows in appendix B.
TEST(TotpTest, GivesTheCodesOfRfc6238) {
  const auto code = [](int64_t at) { return TotpCode(kRfcSecret, absl::FromUnixSeconds(at)); };
  EXPECT_EQ(code(59), "287082");
  EXPECT_EQ(code(1111111109), "081804");
  EXPECT_EQ(code(1111111111), "050471");
  EXPECT_EQ(code(1234567890), "005924");
  EXPECT_EQ(code(2000000000), "279037");
  EXPECT_EQ(code(20000000000), "353130");
}

TEST(TotpTest, ToleratesOneStepAndBlanks) {
  const auto match = [](const char* code, int64_t later) {
    return MatchTotp(kRfcSecret, code, absl::FromUnixSeconds(1234567890 + later));
  };
  for (const int later : {-30, 0, 59}) EXPECT_EQ(match("005 924", later), 1234567890 / 30);
  for (const int later : {-31, 60}) EXPECT_FALSE(match("005924", later));
  for (const char* const code : {"", "5924", "0059240"}) EXPECT_FALSE(match(code, 0));
}

TEST(TotpTest, WritesSecretsInBase32) {
  EXPECT_EQ(TotpSecretText(kRfcSecret), "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ");
  EXPECT_EQ(ParseTotpSecret(TotpSecretText(kRfcSecret)), kRfcSecret);
  EXPECT_EQ(ParseTotpSecret(std::string(32, '7')), std::string(20, '\xff'));
  EXPECT_FALSE(ParseTotpSecret("GEZDGNBV"));
  EXPECT_FALSE(ParseTotpSecret(std::string(32, '1')));
}

}  // namespace
}  // namespace holdfast::node
