#include "node/backup_mx/outage/bounce_streaks.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(BounceStreaksTest, CountsMessagesUntilADeliveryButNoUnknownRecipients) {
  BounceStreaks streaks;
  queue::RecipientFinal ended;
  ended.end = queue::RecipientEnd::kBounced;
  ended.reply.code = 550;
  for (uint32_t id = 1; id <= BounceStreaks::kMessagesMin; ++id) {
    EXPECT_TRUE(streaks.List().empty());
    ended.message.queue_id = queue::QueueId::FromParts(1, 1, id);
    ended.destination = "guessed.test";
    ended.reply.text = "User unknown";
    streaks.OnEnded(ended);
    ended.destination = "broken.test";
    for (const char* text : {"Spam message rejected", "Nope"}) {
      ended.reply.text = text;
      streaks.OnEnded(ended);
    }
  }
  ASSERT_EQ(streaks.List().size(), 1U);
  EXPECT_EQ(streaks.List()[0].domain, "broken.test");
  ended.end = queue::RecipientEnd::kDelivered;
  streaks.OnEnded(ended);
  EXPECT_TRUE(streaks.List().empty());
}

}  // namespace
}  // namespace holdfast::node
