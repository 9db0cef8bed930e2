#include "node/outbound/bounce/withheld_refusals.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(WithheldRefusalsTest, TheListIsBoundedAndAMailingLeavesRoomForOtherMail) {
  WithheldRefusals refusals;
  queue::RecipientDeferred deferred;
  deferred.reply.code = 550;
  const auto refuse_many = [&](const std::string& mailing) {
    const auto labels = std::make_shared<queue::MessageLabels>();
    labels->mailing = mailing;
    deferred.message.labels = labels;
    for (size_t i = 0; i < WithheldRefusals::kRecipientsMax; ++i) {
      deferred.address = mailing + std::to_string(i);
      refusals.OnEvents(GroupId{1}, {deferred}, {});
    }
    return refusals.ByCause().at(0).recipients;
  };
  EXPECT_EQ(refuse_many("news"), WithheldRefusals::kRecipientsMax / 2);
  EXPECT_EQ(refuse_many(""), WithheldRefusals::kRecipientsMax);
}

}  // namespace
}  // namespace holdfast::node
