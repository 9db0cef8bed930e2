#include "node/outbound/suppression/token.h"

#include <absl/strings/ascii.h>
#include <gtest/gtest.h>

#include <vector>

#include "node/outbound/suppression/suppressions.h"
#include "smtp/compose/tracking.h"

namespace holdfast::node {
namespace {

const absl::Time kQueued = absl::FromUnixSeconds(1'800'000'000);

class TokenTest : public testing::Test {
 protected:
  const std::vector<TokenKey> keys_ = {{kQueued, 7, "another key"}, {kQueued, 7, "the key"}};
  Token token_ = TokenFor(queue::QueueId::FromParts(1'800'000'000'000, 3, 99),
                          {"shop", "news", "01MAILING0000000", true}, "Anna@Example.com");
};

// Links in mail that was sent must stay valid in every later release.
TEST_F(TokenTest, TheFormatIsFixed) {
  EXPECT_EQ(HashText(token_.address_hash), "f7d54c22dda5b1780276601c");
  EXPECT_EQ(EncodeToken(token_, TokenPurpose::kUnsubscribe, keys_[1]),
            "06hhgq2g00030033yzamr8pxmprqg0kpc0ee536rddj07wfm003xzrwsxxvff736"
            "8skp3rsw4rhz4d8c14cqp3zper");
}

TEST_F(TokenTest, ALinkHasTheSenderIfThereIsRoom) {
  token_.sender = "shop.example";
  for (const size_t size : {20, 241, 242}) {
    token_.address.resize(size, 'a');
    const std::string text = EncodeToken(token_, TokenPurpose::kUnsubscribe, keys_[1]);
    const Token read = DecodeToken(text, TokenPurpose::kUnsubscribe, keys_).value();
    EXPECT_EQ(read.address, token_.address);
    EXPECT_EQ(read.sender, size < 242 ? "shop.example" : "");
  }
}

TEST_F(TokenTest, AnAddressWithALineFeedIsLeftOut) {
  token_.address = "anna@example.com\nother.example";
  for (const TokenPurpose purpose : {TokenPurpose::kUnsubscribe, TokenPurpose::kFeedback}) {
    const Token read = DecodeToken(EncodeToken(token_, purpose, keys_[1]), purpose, keys_).value();
    EXPECT_EQ(read.address, "");
    EXPECT_EQ(read.sender, "");
  }
}

TEST_F(TokenTest, AReturnPathFitsALocalPartAndIsReadInAnyCase) {
  token_.days_queued = 3;
  const std::string text = EncodeToken(token_, TokenPurpose::kReturnPath, keys_[1]);
  EXPECT_EQ(text.size(), 64u);
  const auto read = DecodeToken(absl::AsciiStrToUpper(text), TokenPurpose::kReturnPath, keys_);
  ASSERT_TRUE(read);
  EXPECT_EQ(read->queue_id, token_.queue_id);
  EXPECT_EQ(read->origin_id, token_.origin_id);
  EXPECT_TRUE(read->address.empty() && read->IsFor("anna@example.COM"));
  EXPECT_FALSE(read->IsExpired(kQueued + absl::Hours(34 * 24)));
  EXPECT_TRUE(read->IsExpired(kQueued + absl::Hours(34 * 24 + 1)));
}

TEST_F(TokenTest, AnyChangeMakesALinkInvalid) {
  const std::string text = EncodeToken(token_, TokenPurpose::kUnsubscribe, keys_[1]);
  EXPECT_EQ(DecodeToken(text, TokenPurpose::kUnsubscribe, keys_).value().address,
            "Anna@Example.com");
  EXPECT_FALSE(DecodeToken(text, TokenPurpose::kFeedback, keys_));
  EXPECT_FALSE(DecodeToken(text, TokenPurpose::kUnsubscribe, {keys_.data(), 1}));
  for (size_t i = 0; i < text.size(); ++i) {
    std::string changed = text;
    changed[i] = text[i] == '0' ? '1' : '0';
    EXPECT_FALSE(DecodeToken(changed, TokenPurpose::kUnsubscribe, keys_)) << i;
    EXPECT_FALSE(DecodeToken(text.substr(0, i), TokenPurpose::kUnsubscribe, keys_)) << i;
  }
}

TEST_F(TokenTest, AClicksTargetIsSignedAndItsFormatIsFixed) {
  token_.target = "https://a.example/";
  const std::string text = EncodeToken(token_, TokenPurpose::kClick, keys_[1]);
  EXPECT_EQ(text,
            "06hhgq2g00030033yzamr8pxmprqg0kpc0ee536rddj07wfm003n1bwtvgy7zvtm"
            "x9mx6vz93wh8we2042yeckgggwjwfrjt9gryrfnsfrvq2kr1fta826jz");
  EXPECT_EQ(DecodeToken(text, TokenPurpose::kClick, keys_).value().target, token_.target);
  EXPECT_FALSE(DecodeToken(text, TokenPurpose::kOpen, keys_));
  EXPECT_FALSE(DecodeToken(text, TokenPurpose::kUnsubscribe, keys_));
  for (size_t i = 0; i < text.size(); ++i) {
    std::string changed = text;
    changed[i] = text[i] == '0' ? '1' : '0';
    EXPECT_FALSE(DecodeToken(changed, TokenPurpose::kClick, keys_)) << i;
  }
  token_.address.resize(254, 'a');
  token_.target.resize(smtp::kTrackedTargetBytesMax, 'b');
  const std::string longest = EncodeToken(token_, TokenPurpose::kClick, keys_[1]);
  EXPECT_EQ(DecodeToken(longest, TokenPurpose::kClick, keys_).value().target, token_.target);
}

TEST(AddressHashTest, SpellingsOfOneMailboxAreEqual) {
  EXPECT_EQ(AddressHash("\"Ed\"@bücher.example"), AddressHash("ed@xn--bcher-kva.example"));
  EXPECT_NE(AddressHash("ed+news@example.com"), AddressHash("ed@example.com"));
}

}  // namespace
}  // namespace holdfast::node
