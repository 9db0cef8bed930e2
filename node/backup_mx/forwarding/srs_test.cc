#include "node/backup_mx/forwarding/srs.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "node/config/mail_rules.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kDay = absl::Hours(24);
const absl::Time kAccepted = absl::FromUnixSeconds(1'799'150'400);

std::string Encoded(const std::string& sender, absl::Time at = kAccepted) {
  return EncodeSrs(MailboxPath(sender), "secret", at, SrsAlphabet::kBase64Url);
}

std::string Decoded(const std::string& local_part, absl::Time now = kAccepted,
                    const std::vector<SrsKey>& keys = {{"other"}, {"secret"}}) {
  const std::optional<smtp::Path> sender = DecodeSrs(local_part, keys, now, 26 * kDay);
  return sender ? sender->mailbox() : "refused";
}

TEST(SrsTest, AnySenderComesBack) {
  for (const std::string sender :
       {"joe@a.example", "Joe=x+y@a.example", "\"a b\"@a.example", "j\xc3\xb6@a.example",
        "joe@[192.0.2.1]", "SRS1=x@a.example", "\"\"@a.example", "a%b.example@a.example"}) {
    EXPECT_EQ(Decoded(Encoded(sender)), sender);
  }
  EXPECT_EQ(Decoded(smtp::ToLowerAscii(Encoded("Joe@a.example"))), "joe@a.example");
}

TEST(SrsTest, FurtherHopsLeadToTheFirstForwarderAndDoNotGrow) {
  const std::string first = "SRS0=abcd=AB=a.example=joe@b.example";
  const std::string second = Encoded(first);
  EXPECT_TRUE(second.starts_with("SRS1=") && second.ends_with("=b.example==abcd=AB=a.example=joe"));
  EXPECT_EQ(Encoded(second + "@c.example"), second);
  EXPECT_EQ(Decoded(second, kAccepted + 400 * kDay), first);
}

TEST(SrsTest, AnAddressIsValidFromADayEarlyUntilItsLifetimeEnds) {
  for (int start = 0; start < 1024; ++start) {
    const absl::Time made = kAccepted + start * kDay;
    const std::string address = Encoded("joe@a.example", made);
    for (const int age : {-1, 0, 26})
      ASSERT_EQ(Decoded(address, made + age * kDay), "joe@a.example");
    for (const int age : {-2, 27, 500}) ASSERT_EQ(Decoded(address, made + age * kDay), "refused");
  }
}

TEST(SrsTest, EveryAlteredCharacterIsRefused) {
  const std::string address = Encoded("joe@a.example");
  for (size_t i = 0; i < address.size(); ++i) {
    std::string altered = address;
    altered[i] = altered[i] == '2' ? '3' : '2';
    EXPECT_EQ(Decoded(altered), "refused") << altered;
    EXPECT_EQ(Decoded(address.substr(0, i)), "refused") << i;
  }
}

TEST(SrsTest, BothAlphabetsAreRead) {
  int differing = 0;
  for (int i = 0; i < 200; ++i) {
    const std::string sender = "joe" + std::to_string(i) + "@a.example";
    const std::string url_safe = Encoded(sender);
    const std::string plain =
        EncodeSrs(MailboxPath(sender), "secret", kAccepted, SrsAlphabet::kBase64);
    EXPECT_EQ(url_safe.find_first_of("+/"), std::string::npos);
    EXPECT_EQ(plain.find_first_of("-_"), std::string::npos);
    EXPECT_EQ(Decoded(url_safe), sender);
    EXPECT_EQ(Decoded(plain), sender);
    differing += plain == url_safe ? 0 : 1;
  }
  EXPECT_GT(differing, 20);
}

TEST(SrsTest, AKeyOfPostSrsdsDatabaseIsNoAddress) {
  EXPECT_EQ(Decoded(Encoded("KEY@1")), "refused");
}

TEST(SrsTest, OnlyAnImportedSecretAcceptsAShortHash) {
  const std::string shortened = Encoded("joe@a.example").erase(9, 4);
  EXPECT_EQ(Decoded(shortened), "refused");
  EXPECT_EQ(Decoded(shortened, kAccepted, {{"secret", kPostSrsdHashCharacters}}), "joe@a.example");
}

}  // namespace
}  // namespace holdfast::node
