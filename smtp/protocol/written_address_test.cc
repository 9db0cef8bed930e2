#include "smtp/protocol/written_address.h"

#include <gtest/gtest.h>

namespace holdfast::smtp {
namespace {

std::string MailboxOrError(std::string_view text, const AddressForms& forms = {}) {
  const absl::StatusOr<WrittenAddress> read = ReadAddress(text, forms);
  return read.ok() ? read->path.mailbox() : std::string(Message(read.status()));
}

TEST(WrittenAddressTest, WhatSurroundsAnAddressIsRemoved) {
  for (const char* const text :
       {" Bo@x.test\t", "<Bo@x.test>", "Berg, Bo < Bo@x.test >", "\"Bo @ <home>\" <Bo@x.test>",
        "'bo@x.test' <Bo@x.test>", "\"Bo@x.test\"", "'Bo@x.test'", "MAILTO:Bo@x.test",
        "smtp:Bo@x.test.", "\u00A0Bo@x.test\u3000"}) {
    ASSERT_EQ(MailboxOrError(text), "Bo@x.test") << text;
    EXPECT_FALSE(ReadAddress(text)->had_invisible) << text;
  }
}

TEST(WrittenAddressTest, InvisibleCharactersAreRemovedAndReported) {
  for (const char* const text : {"\u200Bbo@x.test", "\uFEFF bo@x.test", "b\u00ADo\u200D@x.test",
                                 "Bo <bo@x.test\u2060>\u200E"}) {
    ASSERT_EQ(MailboxOrError(text), "bo@x.test") << text;
    EXPECT_TRUE(ReadAddress(text)->had_invisible) << text;
  }
}

TEST(WrittenAddressTest, UnusualMailboxesStayAsTheyAre) {
  for (const char* const text :
       {"'t.hart@x.test", "\"a <b@c>\"@x.test", "a..b.@x.test", "a@[192.0.2.1]", "jörg@bücher.test",
        "\u0645\u06CC\u200C\u0631@x.test"}) {
    EXPECT_EQ(MailboxOrError(text), text);
  }
  EXPECT_EQ(ReadAddress("\"Bo\"@Bücher.test")->Key(), "bo@xn--bcher-kva.test");
}

TEST(WrittenAddressTest, NoAddressIsDroppedOrGuessed) {
  for (const char* const text :
       {"a@x.test, Bo <b@x.test>", "A <a@x.test>; B <b@x.test>", "\"A <a@x.test>, B <b@x.test>",
        "a@x.test b@x.test", "a\u00A0b@x.test", "A\r\nB <b@x.test>", "bo", "@x.test", "<>",
        "\u200B", "\xF6@x.test"}) {
    EXPECT_FALSE(ReadAddress(text).ok()) << text;
  }
  EXPECT_EQ(MailboxOrError("bo", {.default_domain = "x.test"}), "bo@x.test");
  EXPECT_EQ(MailboxOrError("@x.test", {.whole_domain = true}), "@x.test");
}

}  // namespace
}  // namespace holdfast::smtp
