#include "node/runtime/history/event_reader.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(EventFilterTest, NewerTypesPassOnlyIfNamedAndOnlyToTheirUser) {
  for (const char* type : {"action_began", "action_ended", "unreported", "evicted", "digest"}) {
    admin::MailEvent event;
    event.set_type(type);
    EventFilter filter;
    EXPECT_FALSE(filter.Matches(event)) << type;
    filter.types = {type};
    EXPECT_TRUE(filter.Matches(event)) << type;
    filter.user = "shop";
    EXPECT_FALSE(filter.Matches(event)) << type;
    event.set_user("shop");
    EXPECT_TRUE(filter.Matches(event)) << type;
  }
}

}  // namespace
}  // namespace holdfast::node
