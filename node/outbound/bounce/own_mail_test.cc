#include "node/outbound/bounce/own_mail.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(OwnMailTest, NeedsSmtpUtf8OnlyForAnAddressWithoutAnAsciiForm) {
  EXPECT_FALSE(OwnMailRecipient(""));
  OwnMail mail{"id",
               "<id@relay.test>",
               *OwnMailRecipient("a@bücher.test"),
               "A: b\r\n\r\nü\r\n\r\n",
               absl::UnixEpoch(),
               absl::Seconds(1)};
  const command::Enqueue enqueue = EnqueueOwnMail(mail);
  EXPECT_EQ(enqueue.expires_us(), 1'000'000);
  EXPECT_EQ(enqueue.envelope().recipients(0).address(), "a@xn--bcher-kva.test");
  EXPECT_EQ(enqueue.envelope().header_bytes(), 8u);
  EXPECT_TRUE(enqueue.envelope().has_8bit());
  EXPECT_FALSE(enqueue.envelope().smtputf8());
  mail.to = *OwnMailRecipient("jörg@shop.test");
  EXPECT_TRUE(EnqueueOwnMail(mail).envelope().smtputf8());
}

}  // namespace
}  // namespace holdfast::node
