#include "node/inbound/filter/filter_events.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(FilterEventsTest, OnlyAuthenticatedClientsHaveAnAuthType) {
  smtp::CheckQuestion mail;
  mail.client.auth_mechanism = "PLAIN";
  EXPECT_FALSE(MacrosAtMail(mail, "mx").contains("auth_type"));
  mail.client.auth_user = "anna";
  EXPECT_EQ(MacrosAtMail(mail, "mx")["auth_type"], "PLAIN");
  mail.client.auth_mechanism.clear();
  EXPECT_EQ(MacrosAtMail(mail, "mx")["auth_type"], "EXTERNAL");
}

}  // namespace
}  // namespace holdfast::node
