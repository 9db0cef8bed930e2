#include "node/inbound/checks/client_name.h"

#include <gtest/gtest.h>

#include "tests/testing/dns_zone.h"

namespace holdfast::node {
namespace {

using smtp::ClientNameStatus;

class ClientNameTest : public ::testing::Test {
 protected:
  ClientName Confirm() const {
    return zone_.Ask([](smtp::DnsNotes& dns) {
      return ConfirmClientName(smtp::IpAddress::V4({192, 0, 2, 7}), dns);
    });
  }
  static constexpr char kPtr[] = "7.2.0.192.in-addr.arpa";
  holdfast::testing::DnsZone zone_;
};

TEST_F(ClientNameTest, ANameCountsOnlyIfItResolvesToTheClient) {
  EXPECT_EQ(Confirm().status, ClientNameStatus::kNoName);
  zone_.Add(kPtr, "PTR", "bank.test");
  zone_.Add("bank.test", "A", "192.0.2.8");
  EXPECT_EQ(Confirm().status, ClientNameStatus::kForged);
  EXPECT_EQ(Confirm().name, "bank.test");
  zone_.Add(kPtr, "PTR", "Mail.Test.");
  zone_.Add("mail.test", "A", "192.0.2.7");
  EXPECT_EQ(Confirm().status, ClientNameStatus::kVerified);
  EXPECT_EQ(Confirm().name, "mail.test");
}

TEST_F(ClientNameTest, AFailedLookupIsNoForgery) {
  zone_.Add(kPtr, "PTR", "mail.test");
  zone_.Break("mail.test");
  EXPECT_EQ(Confirm().status, ClientNameStatus::kTemporaryFailure);
  zone_.Break(kPtr);
  EXPECT_EQ(Confirm().status, ClientNameStatus::kTemporaryFailure);
}

TEST_F(ClientNameTest, AnAddressIsNoName) {
  zone_.Add(kPtr, "PTR", "10.0.0.1");
  zone_.Add("10.0.0.1", "A", "192.0.2.7");
  EXPECT_EQ(Confirm().status, ClientNameStatus::kNoName);
}

}  // namespace
}  // namespace holdfast::node
