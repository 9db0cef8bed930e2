#include "node/security/auth/password.h"

#include <absl/strings/escaping.h>
#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::node {
namespace {

std::string FromBase64(std::string_view text) {
  std::string bytes;
  EXPECT_TRUE(absl::Base64Unescape(ToAbsl(text), &bytes));
  return bytes;
}

// The conversation of RFC 7677 section 3.
TEST(PasswordTest, KeysAreThoseOfTheStandardsExample) {
  const ScramKeys keys = KeysOf("pencil", FromBase64("W22ZaJ0SNY7soEsUEjb6gQ=="), 4096);
  const std::string messages =
      "n=user,r=rOprNGfwEbeRWgbNEkqO,"
      "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096,"
      "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
  const std::string proof = FromBase64("dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=");
  EXPECT_TRUE(ProofFits(proof, messages, keys.stored_key));
  EXPECT_FALSE(ProofFits(proof, messages + "x", keys.stored_key));
  EXPECT_FALSE(ProofFits("short", messages, keys.stored_key));
  EXPECT_EQ(HmacSha256(keys.server_key, messages),
            FromBase64("6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="));
}

TEST(PasswordTest, TheSameLettersTypedInTwoWaysAreOnePassword) {
  EXPECT_EQ(PreparedPassword("caf\u00e9 au\u00a0lait").value(), "caf\u00e9 au lait");
  EXPECT_EQ(PreparedPassword("cafe\u0301 au lait").value(), "caf\u00e9 au lait");
  EXPECT_EQ(PreparedPassword(" two  blanks ").value(), " two  blanks ");
}

TEST(PasswordTest, WhatNoClientCanSendIsRefused) {
  EXPECT_FALSE(PreparedPassword("").ok());
  EXPECT_FALSE(PreparedPassword("tab\tstop").ok());
  EXPECT_FALSE(PreparedPassword("\xF0\x9F\x90\x9F fish").ok());  // Unassigned in SASLprep.
  EXPECT_FALSE(PreparedPassword(std::string("nul\0", 4)).ok());
  EXPECT_FALSE(PreparedPassword("caf\xE9").ok());
  EXPECT_FALSE(PreparedPassword(std::string(kPasswordBytesMax + 1, 'x')).ok());
}

}  // namespace
}  // namespace holdfast::node
