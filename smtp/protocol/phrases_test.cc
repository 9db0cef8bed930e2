#include "smtp/protocol/phrases.h"

#include <gtest/gtest.h>

namespace holdfast::smtp {
namespace {

TEST(PhrasesTest, ReturnsTheFirstPhraseThatBeginsAtAWord) {
  EXPECT_EQ(FindPhrase("one two-three", "ne|two three|one"), "two three");
  EXPECT_EQ(FindPhrase("relaying", "relay$|relay{ed,ing,}$"), "relay{ed,ing,}$");
  EXPECT_EQ(FindPhrase("relay", "relay{ed,ing}|relay{ed,}"), "relay{ed,}");
  EXPECT_EQ(FindPhrase("", "a|{b,}c"), "");
}

TEST(PhrasesTest, AGapIsShortAndStaysWithinAClause) {
  EXPECT_EQ(FindPhrase("box is now quite full", "box ~full|box*full"), "box ~full");
  EXPECT_EQ(FindPhrase("box is by now quite full", "box ~full|box*full"), "box*full");
  EXPECT_EQ(FindPhrase("box gone. full text", "box ~full|full*box"), "");
}

}  // namespace
}  // namespace holdfast::smtp
