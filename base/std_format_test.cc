#include <gtest/gtest.h>

#include <format>

namespace holdfast {
namespace {

TEST(StdFormatTest, HasTheSpecificationsOfCpp23) {
  EXPECT_EQ(std::format("{:?}", "a\n"), R"("a\n")");
}

}  // namespace
}  // namespace holdfast
