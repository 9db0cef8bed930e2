#include "node/backup_mx/hosted/hosted_recipients.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "node/backup_mx/hosted/hosted_fixture.h"

namespace holdfast::node {
namespace {

class HostedRecipientsTest : public HostedFixture, public RecipientVerifier, public DomainQuota {
 protected:
  HostedRecipientsTest() {
    hooks_.SetVerifier(this);
    hooks_.SetQuota(this);
    Load({List("a.example", {"Alice", "bob"})});
    options_.set_force(true);  // Some alias targets are unlisted.
  }

  void Verify(UnknownRecipient recipient, std::function<void(RecipientVerdict)> done) override {
    verified_.push_back(recipient.address.mailbox());
    if (during_probe_) std::exchange(during_probe_, nullptr)();
    done({primary_says_, "primary", {}});
  }
  std::optional<smtp::Reply> CheckQuota(const HostedDomain& domain) const override {
    if (domain.name != full_domain_) return std::nullopt;
    return smtp::Reply(452, {4, 2, 2}, "Full");
  }

  void Begin(const std::string& address, bool trusted = false) {
    answer_ = "waiting";
    recipients_.Decide(
        {*smtp::ParseMailbox(address, {}).path, trusted}, [this](RecipientDecision decision) {
          answer_ = decision.hosted
                        ? format("{}", decision.refusal ? decision.refusal->code() : 250)
                        : "not hosted";
          if (decision.refusal) return;
          for (const smtp::Path& target : decision.targets)
            answer_ += format(" {}", target.mailbox());
        });
  }
  // The reply code, followed by the targets of an alias.
  std::string Rcpt(const std::string& address, bool trusted = false) {
    Begin(address, trusted);
    return answer_;
  }

  HostedHooks hooks_;
  HostedRecipients recipients_{{fake_.store, policy_, hooks_, fake_.clock}};
  std::string answer_;
  std::vector<std::string> verified_;
  std::optional<smtp::Reply> primary_says_;
  std::string full_domain_;
  std::function<void()> during_probe_;
};

TEST_F(HostedRecipientsTest, TheListDecidesForUntrustedClients) {
  EXPECT_EQ(Rcpt("ALICE@A.example"), "250");
  EXPECT_EQ(Rcpt("\"bob\"@a.example"), "250");
  EXPECT_EQ(Rcpt("bob+shop@a.example"), "250");
  EXPECT_EQ(Rcpt("PostMaster@a.example"), "250");
  EXPECT_EQ(Rcpt("carol@a.example"), "550");
  EXPECT_EQ(Rcpt("carol@a.example", /*trusted=*/true), "250");
  EXPECT_EQ(Rcpt("alice@c.example"), "not hosted");
  EXPECT_TRUE(verified_.empty());
}

TEST_F(HostedRecipientsTest, ThePrimaryDecidesUntilThereIsAList) {
  primary_says_ = smtp::Reply(550, {5, 1, 1}, "Unknown");
  EXPECT_EQ(Rcpt("typo@b.example"), "550");
  EXPECT_EQ(Rcpt("typo@b.example", /*trusted=*/true), "250");
  EXPECT_TRUE(
      IsVerified(fake_.store.reader(), *policy_.Current()->Hosted("b.example"), "b.example"));
  primary_says_.reset();
  Load({List("b.example", {"eve"})});
  EXPECT_EQ(Rcpt("typo@b.example"), "550");
  EXPECT_EQ(verified_, std::vector<std::string>{"typo@b.example"});
  EXPECT_FALSE(
      IsVerified(fake_.store.reader(), *policy_.Current()->Hosted("b.example"), "b.example"));
}

TEST_F(HostedRecipientsTest, ANodeThatMayBeBehindNeverRefusesPermanently) {
  ASSERT_TRUE(Host("b.example", "backup").ok());
  primary_says_ = smtp::Reply(550, {5, 1, 1}, "Unknown");
  fake_.refusal = absl::UnavailableError("no leader");
  EXPECT_EQ(Rcpt("alice@a.example"), "250");
  for (const char* address : {"carol@a.example", "carol@b.example", "carol@c.example"}) {
    Begin(address);
    fake_.clock.Advance(absl::Seconds(5));
    fake_.store.Tick();
    EXPECT_EQ(answer_, "451") << address;
  }
}

TEST_F(HostedRecipientsTest, ThePrimaryIsNotAskedAboutMailThatGoesElsewhere) {
  const auto read = ReadPolicy(R"(recipient_delimiter: "+"
    routes { destination: "bob@a.example" next_hop: "[192.0.2.9]" }
    routes { destination: "tickets@a.example" next_hop: "[192.0.2.9]" }
    routes { destination: "orders@a.example" sender: "@shop.example" next_hop: "[192.0.2.9]" })");
  ASSERT_TRUE(read.ok());
  policy_.Publish(std::make_shared<const PolicySnapshot>(2, read.settings, nullptr,
                                                         policy_.Current()->hosted_domains()));
  EXPECT_EQ(Rcpt("tickets@a.example"), "550");  // LIST_ONLY.
  ASSERT_TRUE(Host("a.example", "backup").ok());
  primary_says_ = smtp::Reply(550, {5, 1, 1}, "Unknown");
  EXPECT_EQ(Rcpt("Tickets+7@a.example"), "250");
  EXPECT_TRUE(verified_.empty());
  EXPECT_EQ(Rcpt("orders@a.example"), "550");
  EXPECT_EQ(policy_.Current()->PrimaryFor("orders", "a.example", "x@shop.example"), nullptr);
  EXPECT_EQ(KnownLocalParts(fake_.store.reader(), *policy_.Current(), "a.example", 5),
            std::vector<std::string>{"alice"});
}

TEST_F(HostedRecipientsTest, OnlyUnlistedAddressesAreVerified) {
  ASSERT_TRUE(Host("a.example", "backup").ok());
  EXPECT_EQ(Rcpt("alice@a.example"), "250");
  EXPECT_EQ(Rcpt("postmaster@a.example"), "250");
  EXPECT_EQ(Rcpt("carol@a.example"), "250");
  EXPECT_EQ(verified_, std::vector<std::string>{"carol@a.example"});
  primary_says_ = smtp::Reply(550, {5, 1, 1}, "Unknown");
  EXPECT_EQ(Rcpt("dave@a.example"), "550");
}

TEST_F(HostedRecipientsTest, ARefusalIsVerifiedOnceAndYieldsToANewAlias) {
  ASSERT_TRUE(Host("a.example", "backup").ok());
  primary_says_ = smtp::Reply(550, {5, 1, 1}, "Unknown");
  EXPECT_EQ(Rcpt("carol@a.example"), "550");
  verified_.clear();
  EXPECT_EQ(Rcpt("dave@a.example"), "550");
  EXPECT_EQ(verified_, std::vector<std::string>{"dave@a.example"});
  during_probe_ = [this] { Load({AliasList("a.example", {{"eve", {"bob@a.example"}}})}); };
  EXPECT_EQ(Rcpt("eve@a.example"), "250 bob@a.example");
}

TEST_F(HostedRecipientsTest, TheQuotaOfEachTargetApplies) {
  Load({AliasList("b.example", {{"team", {"x@b.example", "bob@a.example"}}})});
  full_domain_ = "a.example";
  EXPECT_EQ(Rcpt("alice@a.example"), "452");
  EXPECT_EQ(Rcpt("carol@a.example"), "550");
  EXPECT_EQ(Rcpt("team@b.example"), "452");
  EXPECT_EQ(Rcpt("x@b.example"), "250");
}

TEST_F(HostedRecipientsTest, AliasesExpandRecursivelyAndKeepTheExtension) {
  ASSERT_EQ(Load({AliasList("a.example", {{"all", {"sales@a.example", "bob@a.example"}},
                                          {"sales", {"sales@a.example", "Bob@a.example"}},
                                          {"sales+eu", {"eve@b.example"}}})})
                .problem_count(),
            0u);
  EXPECT_EQ(Rcpt("all@a.example"), "250 sales@a.example Bob@a.example");
  EXPECT_EQ(Rcpt("all+X@a.example", /*trusted=*/true), "250 sales+X@a.example Bob+X@a.example");
  EXPECT_EQ(Rcpt("sales+eu@a.example"), "250 eve@b.example");
}

TEST_F(HostedRecipientsTest, ACatchAllSparesListedRecipients) {
  Load({AliasList("a.example", {{"", {"rest@a.example"}}})});
  EXPECT_EQ(Rcpt("alice@a.example"), "250");
  EXPECT_EQ(Rcpt("carol+x@a.example"), "250 rest@a.example");
}

TEST_F(HostedRecipientsTest, ADomainAliasAcceptsOnlyTheRecipientsOfItsTarget) {
  Load({AliasList("b.example", {{"", {"@a.example"}}})});
  EXPECT_EQ(Rcpt("alice+x@b.example"), "250 alice+x@a.example");
  EXPECT_EQ(Rcpt("carol@b.example"), "550");
}

TEST_F(HostedRecipientsTest, AnAliasIsDeferredOnceItsTargetIsNoLongerHosted) {
  Load({AliasList("a.example", {{"eve", {"eve@b.example"}}})});
  ASSERT_TRUE(editor_.Remove(call_, {"b.example"}).ok());
  EXPECT_EQ(Rcpt("eve@a.example"), "451");
}

}  // namespace
}  // namespace holdfast::node
