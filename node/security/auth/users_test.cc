#include "node/security/auth/users.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

class UsersTest : public testing::Test {
 protected:
  UsersTest() {
    client_.address = smtp::IpAddress::Parse("10.1.2.3").value();
    ClientSettings shop;
    shop.name = "shop";
    shop.networks = {Network::Parse("10.1.0.0/16").value()};
    shop.senders = {"@shop.example"};
    policy_.clients = {shop};
  }

  void Put(const std::string& name, const record::User& user) {
    record::Value value;
    value.set_open(user.SerializeAsString());
    records_ =
        RecordSnapshot({{std::string(kUserKind), name, 1, 0, "", value.SerializeAsString()}});
  }

  std::string From(const std::string& mailbox) const {
    smtp::Path path;
    if (!mailbox.empty()) path = smtp::ParseMailbox(mailbox, {}).path.value();
    return Text(IdentityOf(client_, policy_, records_)->CheckReversePath(path));
  }
  std::string Header(const std::string& fields) const {
    return Text(IdentityOf(client_, policy_, records_)->CheckHeader(fields));
  }
  static std::string Text(const std::optional<smtp::Reply>& refusal) {
    return refusal ? refusal->ToString() : "accepted";
  }

  smtp::ClientFacts client_;
  PolicySettings policy_;
  RecordSnapshot records_;
};

TEST_F(UsersTest, NamesAreTheSameHoweverTheyAreWritten) {
  EXPECT_EQ(UserName(" Billing\n"), "billing");
  EXPECT_EQ(UserName("Anna+Shop@Example.COM"), "anna+shop@example.com");
  for (const std::string& text :
       {std::string(), std::string("  "), std::string("a b"), std::string("a/b"),
        std::string("\xC3\xA9"), std::string(129, 'a'), std::string("a\0b", 3)}) {
    EXPECT_EQ(UserName(text), "") << text;
  }
}

TEST_F(UsersTest, AClientKnownByItsAddressSendsAsItsDomainsOnly) {
  EXPECT_EQ(From("a@shop.example"), "accepted");
  EXPECT_EQ(From("A@SHOP.example"), "accepted");
  EXPECT_EQ(From(""), "accepted");
  EXPECT_EQ(From("x@other.example"), "553 5.7.1 shop may not send as x@other.example");
  EXPECT_EQ(From("a@sub.shop.example"), "553 5.7.1 shop may not send as a@sub.shop.example");
  EXPECT_EQ(Header("From: Anna <a@shop.example>\r\n"), "accepted");
  EXPECT_EQ(Header("Subject: none\r\n"), "accepted");
  EXPECT_EQ(Header("From: a@shop.example\r\nfrom: x@other.example\r\n"),
            "553 5.7.1 shop may not send as x@other.example");
  EXPECT_EQ(Header("From: =?utf-8?q?x=40other.example?=\r\n"),
            "553 5.7.1 shop may not send as =?utf-8?q?x=40other.example?=");
  EXPECT_EQ(Header("From: @shop.example\r\n"), "553 5.7.1 shop may not send as @shop.example");
}

TEST_F(UsersTest, APermittedSenderCoversItsExtensionsIfThereIsADelimiter) {
  record::User user;
  user.add_senders("list@corp.example");
  user.add_senders("news+eu@corp.example");
  Put("list", user);
  client_.auth_user = "list";
  EXPECT_NE(From("list+jane=far.example@corp.example"), "accepted");
  policy_.recipient_delimiter = "+";
  EXPECT_EQ(From("list+jane=far.example@corp.example"), "accepted");
  EXPECT_EQ(Header("From: List+x@corp.example\r\n"), "accepted");
  EXPECT_EQ(From("news+eu@corp.example"), "accepted");
  for (const char* const other : {"list+x@other.example", "boss+list@corp.example",
                                  "news@corp.example", "news+us@corp.example"}) {
    EXPECT_NE(From(other), "accepted") << other;
  }
}

TEST_F(UsersTest, APortThatIgnoresTrustedNetworksKnowsNoClientByAddress) {
  client_.roles.ignore_trusted_networks = true;
  EXPECT_FALSE(IdentityOf(client_, policy_, records_).has_value());
}

TEST_F(UsersTest, TheSmallestNetworkCounts) {
  ClientSettings till;
  till.name = "till";
  till.networks = {Network::Parse("10.1.2.0/24").value()};
  till.senders = {"till@shop.example"};
  policy_.clients.push_back(till);
  policy_.trusted_networks = {Network::Parse("10.0.0.0/8").value()};
  EXPECT_EQ(From("a@shop.example"), "553 5.7.1 till may not send as a@shop.example");
  policy_.trusted_networks.push_back(Network::Parse("10.1.2.0/24").value());
  EXPECT_EQ(From("till@shop.example"), "accepted");
  EXPECT_EQ(From("a@shop.example"), "553 5.7.1 till may not send as a@shop.example");
  policy_.trusted_networks.push_back(Network::Parse("10.1.2.3").value());
  EXPECT_FALSE(IdentityOf(client_, policy_, records_));
}

TEST_F(UsersTest, OthersAreNobodyInParticular) {
  client_.address = smtp::IpAddress::Parse("10.2.0.1").value();
  EXPECT_FALSE(IdentityOf(client_, policy_, records_));
  client_.address = smtp::IpAddress::Parse("2001:db8::1").value();
  EXPECT_FALSE(IdentityOf(client_, policy_, records_));
}

TEST_F(UsersTest, WhoLoggedInHasItsOwnRightsWhereverItIs) {
  record::User user;
  user.add_senders("anna@x.example");
  Put("billing", user);
  client_.auth_user = "billing";
  EXPECT_EQ(From("Anna@x.example"), "accepted");
  EXPECT_EQ(From("\"anna\"@x.example"), "accepted");
  EXPECT_EQ(From("bob@x.example"), "553 5.7.1 billing may not send as bob@x.example");
  EXPECT_EQ(From("a@shop.example"), "553 5.7.1 billing may not send as a@shop.example");
  user.clear_senders();
  Put("billing", user);
  EXPECT_EQ(From("bob@x.example"), "accepted");
  EXPECT_EQ(Header("From: anybody at all\r\n"), "accepted");
}

TEST_F(UsersTest, WhoIsStoppedOrGoneSendsNothing) {
  client_.auth_user = "billing";
  EXPECT_EQ(From("a@x.example"), "530 5.7.0 Authentication required: the user no longer exists");
  record::User user;
  user.set_stopped(true);
  Put("billing", user);
  EXPECT_EQ(From(""),
            "450 4.7.1 billing is stopped and may not send mail; contact your postmaster");
  EXPECT_EQ(Header(""),
            "450 4.7.1 billing is stopped and may not send mail; contact your postmaster");
}

}  // namespace
}  // namespace holdfast::node
