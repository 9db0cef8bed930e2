#include "smtp/mime/address_list.h"

#include <gtest/gtest.h>

#include "smtp/mime/from_addresses.h"
#include "tests/testing/sizes.h"

namespace holdfast::smtp {
namespace {

std::vector<std::string> Listed(std::string_view text) {
  std::vector<std::string> found;
  const AddressList list = ReadAddressList(text);
  for (const ListedAddress& each : list.addresses) found.push_back(each.address);
  for (const std::string_view entry : list.odd) found.push_back("odd: " + std::string(entry));
  return found;
}

using Entries = std::vector<std::string>;

TEST(AddressListTest, ReadsWhatRfc5322Has) {
  EXPECT_EQ(Listed("jane@x.example"), Entries{"jane@x.example"});
  EXPECT_EQ(Listed(" \"Doe, Jane\" <jane@x.example>,\r\n John Doe <john@y.example>\r\n"),
            (Entries{"jane@x.example", "john@y.example"}));
  EXPECT_EQ(Listed("Friends: a@x.example, B <b@x.example>; c@x.example"),
            (Entries{"a@x.example", "b@x.example", "c@x.example"}));
  EXPECT_EQ(Listed("undisclosed-recipients:;"), Entries{});
  EXPECT_EQ(Listed("=?utf-8?Q?J=C3=B6rg?= <joerg@x.example>"), Entries{"joerg@x.example"});
  EXPECT_EQ(Listed("a@x.example (his (second, other) address)"), Entries{"a@x.example"});
  EXPECT_EQ(Listed("\"john doe\"@x.example"), Entries{"\"john doe\"@x.example"});
  EXPECT_EQ(Listed("<@a.example,@b.example:c@d.example>"), Entries{"c@d.example"});
  EXPECT_EQ(Listed("a@[192.0.2.1], b@[IPv6:2001:db8::1]"),
            (Entries{"a@[192.0.2.1]", "b@[IPv6:2001:db8::1]"}));
  EXPECT_EQ(Listed("jörg@müller.example"), Entries{"jörg@müller.example"});
}

TEST(AddressListTest, ReadsWhatPeopleWrite) {
  EXPECT_EQ(Listed("root"), Entries{"root"});
  EXPECT_EQ(Listed("root (Cron Daemon)"), Entries{"root"});
  EXPECT_EQ(Listed("a@x.example b@x.example"), (Entries{"a@x.example", "b@x.example"}));
  EXPECT_EQ(Listed("a@x.example; b@x.example;"), (Entries{"a@x.example", "b@x.example"}));
  EXPECT_EQ(Listed("<a@x.example> <b@x.example>"), (Entries{"a@x.example", "b@x.example"}));
  EXPECT_EQ(Listed("Jane jane@x.example."), Entries{"jane@x.example"});
  EXPECT_EQ(Listed(", ,"), Entries{});
  EXPECT_EQ(Listed("<> a@x.example <root>"), Entries{"root"});
}

TEST(AddressListTest, NamesWhatIsNoAddress) {
  EXPECT_EQ(Listed("a@x.example, John Doe"), (Entries{"a@x.example", "odd: John Doe"}));
  EXPECT_EQ(Listed("jane@, John Doe"), (Entries{"odd: jane@", "odd: John Doe"}));
  EXPECT_EQ(Listed("=?utf-8?Q?J=C3=B6rg?="), Entries{"odd: =?utf-8?Q?J=C3=B6rg?="});
}

TEST(AddressListTest, KnowsWhereANameAloneStands) {
  const std::string_view text = "\"Cron\" <root>, a@x.example";
  const AddressList list = ReadAddressList(text);
  ASSERT_EQ(list.addresses.size(), 2u);
  EXPECT_EQ(list.addresses[0].written.data(), text.data() + text.find("root"));
  EXPECT_FALSE(list.addresses[0].has_domain);
  EXPECT_TRUE(list.addresses[1].has_domain);
}

TEST(AddressListTest, ACommaMayBelongToTheNameOfASender) {
  EXPECT_EQ(Listed("root, Bo <bo@x>"), (Entries{"root", "bo@x"}));
  const AddressList list = ReadAddressList("a@x, van Berg, Bo <bo@x>", AddressRole::kSender);
  ASSERT_EQ(list.addresses.size(), 2U);
  EXPECT_EQ(WriteMailbox(list.addresses[1]), "\"van Berg, Bo\" <bo@x>");
  EXPECT_TRUE(list.odd.empty());
}

TEST(AddressListTest, KnowsWhatIsWellFormed) {
  for (const char* text : {"root (a)", "G: a@x, \"B.\" <b@x>;, c@x", "G:;", "A (b)\r\n C < a@x >"})
    EXPECT_TRUE(ReadAddressList(text).is_well_formed) << text;
  for (const char* text :
       {"a@x,", ",a@x", "a@x;", "G: a@x", "G:; a@x", "<a@x", "a@x>", "a@x (b", "a@x.", "a..b@x",
        "a @x", "a@x b@x", "<a@x> b", "<>", "a@x <a@x>", "<@r:a@x>"})
    EXPECT_FALSE(ReadAddressList(text).is_well_formed) << text;
}

// Quadratic time would exceed the test's timeout.
TEST(AddressListTest, ReadsTheLongestFieldsInLinearTime) {
  constexpr size_t kBytes = kFullSize ? 1U << 20 : 1U << 16;
  for (const char* part : {"(", "a@[1", "a. ", "a b,", "a:", "<", "a <b> ", "\"\\"}) {
    std::string text;
    while (text.size() < kBytes) text += part;
    text += " A <a@x>";
    EXPECT_FALSE(ReadAddressList(text, AddressRole::kSender).is_well_formed) << part;
    EXPECT_FALSE(FromAddresses("From:" + text).empty()) << part;
  }
}

}  // namespace
}  // namespace holdfast::smtp
