#include "base/redaction.h"

#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast {
namespace {

TEST(RedactionTest, ACredentialIsHiddenAsTextAndInBase64) {
  EXPECT_EQ(WithoutCredential("no user <token-1234>, token-1234", "token-1234"),
            "no user <[hidden]>, [hidden]");
  EXPECT_EQ(WithoutCredential("bad: AUTH PLAIN AHRva2VuLTEyMzQAcHc=", "token-1234"),
            "bad: AUTH PLAIN [hidden]=");
  EXPECT_EQ(WithoutCredential("relay access denied", "relay"), "relay access denied");
}

TEST(RedactionTest, TheUserIsMaskedInTheReasonsOfEarlierReleases) {
  for (const std::string_view reason : {
           "a.test:587 rejected SMTP AUTH for {0} (535 who is {0}?); update the password",
           "a.test:587 rejected the OAuth token of {0} (535 no)",
           "expired: cannot authenticate at ::1:587 as {0}: 454 4.7.0 later",
           "a.test:587 refuses the login of {0} (535 no); b.test:25 refuses the token of {0} (no)",
           "no login at a.test:587 as {0}",
       }) {
    const std::string masked = fmt::format(fmt::runtime(reason), kRedacted);
    EXPECT_EQ(WithoutLoginUser(fmt::format(fmt::runtime(reason), "a token:12")), masked);
    EXPECT_EQ(WithoutLoginUser(masked), masked);
  }
}

TEST(RedactionTest, OtherTextsStay) {
  for (const std::string_view text :
       {"", ":", "a:1", "from 192.0.2.1:25 as relay.test: no", "no login at a.test:587 as ",
        "cannot authenticate at a.test:587 with the secret p: 454"}) {
    EXPECT_FALSE(NamesLoginUser(text)) << text;
    EXPECT_EQ(WithoutLoginUser(text), text);
  }
}

}  // namespace
}  // namespace holdfast
