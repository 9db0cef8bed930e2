#include "node/outbound/delivery/signed_content.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(SignaturesMaxTest, AmazonSesGetsOneUnlessTheRouteSaysOtherwise) {
  RouteSettings route;
  EXPECT_EQ(SignaturesMax(route, "email-smtp.eu-west-1.amazonaws.com"), 1U);
  EXPECT_GT(SignaturesMax(route, "inbound-smtp.eu-west-1.amazonaws.com"), 100U);
  route.dkim_signatures_max = 0;
  EXPECT_EQ(SignaturesMax(route, "email-smtp.eu-west-1.amazonaws.com"), 0U);
}

}  // namespace
}  // namespace holdfast::node
