#include "node/security/mta_sts/sts_policy_fetcher.h"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <deque>
#include <utility>

#include "node/replication/env/test_env.h"
#include "node/replication/groups/fake_groups.h"
#include "proto/command.pb.h"
#include "tests/testing/await.h"

namespace holdfast::node {
namespace {

// Every domain has the same record, and every name the same addresses.
class SameForAll final : public smtp::Resolver {
 public:
  boost::asio::awaitable<smtp::MxAnswer> LookupMx(std::string) override {
    co_return smtp::MxAnswer();
  }
  boost::asio::awaitable<smtp::AddressAnswer> LookupA(std::string name) override {
    asked.push_back(std::move(name));
    smtp::AddressAnswer answer;
    for (const char* const one : addresses) answer.records.push_back(*smtp::IpAddress::Parse(one));
    co_return answer;
  }
  boost::asio::awaitable<smtp::AddressAnswer> LookupAaaa(std::string) override {
    co_return smtp::AddressAnswer();
  }
  boost::asio::awaitable<smtp::TextAnswer> LookupTxt(std::string name) override {
    asked.push_back(std::move(name));
    smtp::TextAnswer answer;
    answer.records = {record};
    co_return answer;
  }
  boost::asio::awaitable<smtp::TlsaAnswer> LookupTlsa(std::string) override {
    co_return smtp::TlsaAnswer();
  }
  boost::asio::awaitable<smtp::NameAnswer> LookupPtr(smtp::IpAddress) override {
    co_return smtp::NameAnswer();
  }

  std::string record = "v=STSv1; id=1;";
  std::vector<const char*> addresses = {"127.0.0.1", "192.0.2.80"};
  std::vector<std::string> asked;
};

class StsPolicyFetcherTest : public ::testing::Test {
 protected:
  std::unique_ptr<StsPolicyFetcher> MakeFetcher(absl::Duration patience) {
    return std::make_unique<StsPolicyFetcher>(
        StsPolicyFetcher::Parts{cache_, clock_,
                                [this](HttpsRequest request, HttpsClient::Done done) {
                                  requests_.emplace_back(std::move(request), std::move(done));
                                },
                                patience},
        io_.get_executor(), std::make_unique<SameForAll>());
  }
  std::shared_ptr<StsLookup> Begin() {
    return fetcher_->Begin(io_.get_executor(), resolver_, "big.test");
  }
  void Run() {
    io_.restart();
    io_.poll();
  }
  void Wait(const std::shared_ptr<StsLookup>& look) { holdfast::testing::Await(io_, look->Wait()); }
  void Answer(const std::string& mode) {
    ASSERT_FALSE(requests_.empty());
    auto done = std::move(requests_.front().second);
    requests_.pop_front();
    done(HttpsAnswer{200, "text/plain",
                     "version: STSv1\nmax_age: 864000\nmx: mx.big.test\nmode: " + mode + "\n"});
  }
  // Simulates mail for this domain, whose policy fetch fails. False if there was no fetch.
  bool Fails(const std::string& domain, const absl::Status& why) {
    fetcher_->Begin(io_.get_executor(), resolver_, domain);
    Run();
    if (requests_.empty()) return false;
    std::exchange(requests_, {}).front().second(why);
    Run();
    return true;
  }
  void FourFail(const absl::Status& why, absl::Duration between = absl::ZeroDuration()) {
    for (const char* const domain : {"a.test", "b.test", "c.test", "d.test"}) {
      ASSERT_TRUE(Fails(domain, why));
      clock_.Advance(between);
    }
  }
  // Returns a function that lets a second pass, and runs the duties that are due.
  auto StartDuties(FakeGroups& groups) {
    const NodeEnv env = TestEnv(clock_, groups);
    fetcher_->AddDuties(env);
    return [this, &duties = env.duties] {
      clock_.Advance(absl::Seconds(1));
      duties.Tick();
    };
  }
  bool Knows() const { return cache_.Find("big.test", clock_.Now()) != nullptr; }

  boost::asio::io_context io_;
  ManualClock clock_{absl::FromUnixSeconds(1'798'000'000)};
  StsPolicyCache cache_;
  SameForAll resolver_;
  std::deque<std::pair<HttpsRequest, HttpsClient::Done>> requests_;
  std::unique_ptr<StsPolicyFetcher> fetcher_ = MakeFetcher(absl::Minutes(1));
};

TEST_F(StsPolicyFetcherTest, SeveralWhoWantAPolicyGetItByOneRequest) {
  const auto first = Begin();
  const auto second = Begin();
  Run();
  ASSERT_EQ(requests_.size(), 1u);
  const HttpsRequest& request = requests_.front().first;
  EXPECT_EQ(request.url, "https://mta-sts.big.test/.well-known/mta-sts.txt");
  EXPECT_EQ(request.addresses, std::vector<std::string>{"192.0.2.80"}) << "none of this machine";
  EXPECT_EQ(request.redirects_max, 0);
  EXPECT_EQ(request.answer_bytes_max, 64u << 10);
  Answer("enforce");
  Wait(first);
  Wait(second);
  EXPECT_TRUE(Knows());
  Wait(Begin());
  EXPECT_TRUE(requests_.empty());
}

const absl::Status kSilence = absl::DeadlineExceededError("no answer");

TEST_F(StsPolicyFetcherTest, BadCertificatesAreNoFirewall) {
  FourFail(absl::UnauthenticatedError("the certificate has expired"));
  EXPECT_TRUE(Fails("big.test", kSilence));
}

TEST_F(StsPolicyFetcherTest, SilentServersNowAndThenAreNoFirewall) {
  FourFail(kSilence, HttpsReach::kWithin);
  EXPECT_TRUE(Fails("big.test", kSilence));
}

TEST_F(StsPolicyFetcherTest, AServerWithoutAnAddressDoesNotProveHttpsAccess) {
  FourFail(kSilence);
  clock_.Advance(HttpsReach::kTryInterval);
  const std::vector<const char*> addresses = std::exchange(resolver_.addresses, {});
  EXPECT_FALSE(Fails("nowhere.test", kSilence));
  resolver_.addresses = addresses;
  EXPECT_FALSE(Fails("big.test", kSilence));
}

TEST_F(StsPolicyFetcherTest, AKnownPolicyThatChangesIsAskedForWhateverOthersDid) {
  Begin();
  Run();
  Answer("enforce");
  FourFail(kSilence);
  resolver_.record = "v=STSv1; id=2;";
  EXPECT_TRUE(Fails("big.test", kSilence));
}

TEST_F(StsPolicyFetcherTest, ARequestForWhichThereWasNoRoomIsMadeForTheNextMail) {
  ASSERT_TRUE(Fails("big.test", absl::AbortedError("too many requests")));
  EXPECT_TRUE(Fails("big.test", kSilence));
}

TEST_F(StsPolicyFetcherTest, ADomainWithoutARecordCostsOneQuestion) {
  resolver_.record = "v=spf1 -all";
  Wait(Begin());
  EXPECT_EQ(resolver_.asked, std::vector<std::string>{"_mta-sts.big.test"});
  FakeGroups groups;
  groups.statuses[kControlGroup].leading = true;
  StartDuties(groups)();
  EXPECT_TRUE(groups.proposals.empty());
}

TEST_F(StsPolicyFetcherTest, MailDoesNotWaitForLongAndTheNextOneHasThePolicy) {
  fetcher_ = MakeFetcher(absl::Milliseconds(5));
  Wait(Begin());
  EXPECT_FALSE(Knows());
  Answer("enforce");
  EXPECT_TRUE(Knows());
}

TEST_F(StsPolicyFetcherTest, PoliciesAreReplicatedOneProposalAtATime) {
  const auto look = Begin();
  Run();
  Answer("enforce");
  FakeGroups groups;
  const auto tick = StartDuties(groups);
  tick();
  ASSERT_EQ(groups.proposals.size(), 1u);
  const FakeGroups::Offered lost = std::move(groups.proposals.front());
  groups.proposals.clear();
  tick();
  EXPECT_TRUE(groups.proposals.empty()) << "one at a time";
  lost.done({absl::UnavailableError("no leader")});
  tick();
  ASSERT_EQ(groups.proposals.size(), 1u);
  EXPECT_EQ(groups.proposals.front().group, kControlGroup);
  command::Command command;
  ASSERT_TRUE(command.ParseFromString(groups.proposals.front().proposal.command));
  EXPECT_EQ(command.set_records().changes(0).name(), "big.test");
}

TEST_F(StsPolicyFetcherTest, TheLeaderRefreshesPoliciesBeforeTheyExpire) {
  Begin();
  Run();
  Answer("enforce");
  FakeGroups groups;
  const auto tick = StartDuties(groups);
  clock_.Advance(absl::Hours(24 * 8));
  tick();
  Run();
  EXPECT_TRUE(requests_.empty());
  clock_.Advance(StsPolicyFetcher::kUpkeepInterval);
  groups.statuses[kControlGroup].leading = true;
  tick();
  Run();
  Answer("enforce");
  clock_.Advance(absl::Hours(24 * 8));
  EXPECT_TRUE(Knows());
}

}  // namespace
}  // namespace holdfast::node
