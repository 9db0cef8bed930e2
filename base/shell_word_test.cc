#include "base/shell_word.h"

#include <gtest/gtest.h>

namespace holdfast {
namespace {

TEST(ShellWordTest, QuotesOnlyWhatAShellWouldInterpret) {
  EXPECT_EQ(ShellWord("Ann+x@shop.example"), "Ann+x@shop.example");
  EXPECT_EQ(ShellWord(""), "''");
  EXPECT_EQ(ShellWord("[192.0.2.1]"), "'[192.0.2.1]'");
  EXPECT_EQ(ShellWord("o'neil $x"), R"('o'\''neil $x')");
}

}  // namespace
}  // namespace holdfast
