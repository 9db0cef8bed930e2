#include "node/security/dkim/dkim_publish.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "node/objects/dkim_checks.h"

namespace holdfast::node {
namespace {

TEST(DkimPublishTest, NamesAreNormalized) {
  EXPECT_EQ(CleanDomain(" Shop.Example.\n").value(), "shop.example");
  EXPECT_EQ(CleanDomain("b\xc3\xbc"
                        "cher.example")
                .value(),
            "xn--bcher-kva.example");
  for (const char* bad : {"", " ", "a@b.example", "[192.0.2.1]", "a..b", "a/b"}) {
    EXPECT_FALSE(CleanDomain(bad).ok()) << bad;
  }
  EXPECT_EQ(CleanSelector("S1.2026 ").value(), "s1.2026");
  for (const std::string& bad : {std::string(), std::string("a b"), std::string("a..b"),
                                 std::string("a/b"), std::string(64, 'a')}) {
    EXPECT_FALSE(CleanSelector(bad).ok()) << bad;
  }
  EXPECT_TRUE(CleanSelector(std::string(63, 'a')).ok());
}

TEST(DkimPublishTest, OverlongNamesAreRefused) {
  const std::string label(60, 'a');
  const smtp::DkimName name{format("{0}.{0}.{0}.example", label), "s"};
  EXPECT_TRUE(CheckDkimName(name, "").ok());
  EXPECT_FALSE(CheckDkimName(name, format("{}.example", label)).ok());
}

TEST(DkimPublishTest, ADomainWithACnameZonePublishesOnce) {
  record::DkimKey key;
  key.set_public_key("MII");
  const auto own = RecordsToPublish({"shop.example", "s"}, key);
  ASSERT_EQ(own.size(), 1u);
  EXPECT_EQ(own[0].name, "s._domainkey.shop.example");
  EXPECT_EQ(own[0].value, "v=DKIM1; k=rsa; p=MII");
  key.set_cname_zone("dkim.relay.example");
  const auto shared = RecordsToPublish({"shop.example", "hf2"}, key);
  ASSERT_EQ(shared.size(), 3u);
  EXPECT_EQ(shared[0].name, "hf1._domainkey.shop.example");
  EXPECT_EQ(shared[0].value, "hf1.shop.example.dkim.relay.example");
  EXPECT_EQ(shared[1].type, "CNAME");
  EXPECT_EQ(shared[2].name, shared[1].value);
  EXPECT_EQ(shared[2].type, "TXT");
  key.set_algorithm(record::DkimKey::ED25519);
  const auto beside = RecordsToPublish({"shop.example", "hf1e"}, key);
  EXPECT_EQ(beside[0].name, "hf1e._domainkey.shop.example");
  EXPECT_EQ(beside[2].value, "v=DKIM1; k=ed25519; p=MII");
}

}  // namespace
}  // namespace holdfast::node
