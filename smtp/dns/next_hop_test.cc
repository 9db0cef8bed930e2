#include "smtp/dns/next_hop.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>

namespace holdfast::smtp {
namespace {

TEST(RouteTest, ADestinationIsADomainOrAnAddressLiteral) {
  using Kind = Route::Kind;
  EXPECT_EQ(RouteByDestination("d.example"), (Route{Kind::kMx, "d.example", {}, 25, false}));
  EXPECT_EQ(RouteByDestination("[192.0.2.1]"),
            (Route{Kind::kAddress, "", *IpAddress::Parse("192.0.2.1"), 25, false}));
  EXPECT_EQ(RouteByDestination("[nonsense]"), std::nullopt);
}

}  // namespace
}  // namespace holdfast::smtp
