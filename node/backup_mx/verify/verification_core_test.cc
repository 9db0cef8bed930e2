#include "node/backup_mx/verify/verification_core.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "base/text.h"
#include "node/backup_mx/verify/verification_text.h"

namespace holdfast::node {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// The core with a primary and a table in memory.
class VerificationCoreTest : public ::testing::Test {
 protected:
  void Pass(absl::Duration time) {
    now_.wall += time;
    now_.since_boot += time;
  }

  AddressQuery QueryOf(std::string_view spelling) const {
    AddressQuery query = AddressQuery::Of(spelling, delimiters_);
    if (table_.contains(query.address.key)) query.confirmed = table_.at(query.address.key);
    if (query.base && table_.contains(query.base->key)) {
      query.base_confirmed = table_.at(query.base->key);
    }
    return query;
  }

  void Store(const VerifiedRowChanges& rows) {
    for (const auto& [row, value] : rows) {
      ++writes_;
      if (row.table == kSubdomainsTable) continue;
      if (row.table == kCatchAllTable) {
        domain_.check = CatchAllCheck::Decode(*value);
      } else if (value) {
        table_[row.key] = *ConfirmedAddress::Decode(row.key, *value);
      } else {
        table_.erase(row.key);
      }
    }
  }

  RcptProbeResult Probe(const ProbePlan& plan) {
    ++probes_;
    RcptProbeResult result{
        away_ ? RcptProbeResult::Kind::kAway : RcptProbeResult::Kind::kAnswered, "", {}};
    const auto ask = [&](const std::string& spelling) {
      const bool exists = accepts_all_ || users_.contains(spelling);
      result.addresses.push_back({exists ? AddressResult::Kind::kAccepted : refusal_, "reply"});
    };
    for (const LocalPart& address : plan.addresses) ask(address.spelling);
    if (plan.random) ask("random");
    Store(core_.Learn(domain_, plan, result, now_));
    return result;
  }

  RcptBasis Rcpt(std::string_view spelling) {
    const RcptDecision decision = core_.Decide(domain_, QueryOf(spelling), now_);
    if (decision.basis != RcptBasis::kProbe) return decision.basis;
    const RcptProbeResult result = Probe(decision.plan);
    return VerificationCore::Conclude(domain_, decision.plan, result).basis;
  }

  void RefreshAll() {
    std::vector<LocalPart> due;
    for (const auto& [key, row] : table_) {
      if (VerificationCore::IsDue(domain_, row, now_.wall)) due.push_back({row.spelling, key});
    }
    if (const auto plan = core_.PlanUpkeep(domain_, due, Known(), now_)) Probe(*plan);
  }

  std::vector<std::string> Known() const {
    std::vector<std::string> keys;
    for (const auto& [key, row] : table_) keys.push_back(key);
    return keys;
  }

  VerificationCore core_{VerificationOptions()};
  VerificationTime now_{absl::FromUnixSeconds(1800000000), absl::Hours(1)};
  VerificationFacts domain_{"one.test", "[primary]", absl::Hours(7 * 24), absl::Hours(24),
                            false,      false,       std::nullopt};
  std::string delimiters_;
  std::map<std::string, ConfirmedAddress> table_;
  std::set<std::string> users_ = {"ann", "bob"};
  AddressResult::Kind refusal_ = AddressResult::Kind::kNoSuchAddress;
  bool accepts_all_ = false;
  bool away_ = false;
  int probes_ = 0;
  int writes_ = 0;
};

TEST_F(VerificationCoreTest, AConfirmationOutlastsAnyOutage) {
  EXPECT_EQ(Rcpt("ann"), RcptBasis::kConfirmedNow);
  away_ = true;
  Pass(absl::Hours(90 * 24));
  RefreshAll();
  EXPECT_EQ(Rcpt("Ann"), RcptBasis::kConfirmedEarlier);
  EXPECT_EQ(Rcpt("bob"), RcptBasis::kPrimaryAway);
}

TEST_F(VerificationCoreTest, ARefusalStaysInMemoryForAnHourAndWritesNoRow) {
  Rcpt("ann");
  const int writes = writes_;
  EXPECT_EQ(Rcpt("eve"), RcptBasis::kRefusedNow);
  users_.insert("eve");
  Pass(absl::Minutes(59));
  EXPECT_EQ(Rcpt("eve"), RcptBasis::kRefusedEarlier);
  EXPECT_EQ(writes_, writes);
  Pass(absl::Minutes(1));
  EXPECT_EQ(Rcpt("eve"), RcptBasis::kConfirmedNow);
}

TEST_F(VerificationCoreTest, ARefusalHoldsOnlyForItsSpellingAndPrimary) {
  EXPECT_EQ(Rcpt("ANN"), RcptBasis::kRefusedNow);
  EXPECT_EQ(Rcpt("ann"), RcptBasis::kConfirmedNow);
  EXPECT_EQ(Rcpt("eve"), RcptBasis::kRefusedNow);
  domain_.primary = "[new]";
  users_.insert("eve");
  EXPECT_EQ(Rcpt("eve"), RcptBasis::kConfirmedNow);
}

TEST_F(VerificationCoreTest, OnlyARefusalOfTheAddressIsPermanent) {
  refusal_ = AddressResult::Kind::kRejected;
  EXPECT_EQ(Rcpt("eve"), RcptBasis::kUnclear);
  EXPECT_EQ(Rcpt("eve"), RcptBasis::kUnclear);
  EXPECT_FALSE(domain_.check);
  for (const RcptBasis basis : {RcptBasis::kUnclear, RcptBasis::kDistrusted, RcptBasis::kProbeLimit,
                                RcptBasis::kNotAsked}) {
    EXPECT_EQ(VerdictOf(domain_, {basis}, {}, false).refusal->code(), 451);
  }
}

TEST_F(VerificationCoreTest, ADictionaryRunGetsFiveProbesInAnySecond) {
  Rcpt("ann");
  Pass(absl::Seconds(1));
  probes_ = 0;
  int limited = 0;
  for (int i = 0; i < 1000; ++i) {
    limited += Rcpt(format("guess{}", i)) == RcptBasis::kProbeLimit ? 1 : 0;
    EXPECT_EQ(Rcpt("ann"), RcptBasis::kConfirmedEarlier);
    Pass(absl::Milliseconds(10));
  }
  EXPECT_EQ(probes_, 50);
  EXPECT_EQ(limited, 950);
}

TEST_F(VerificationCoreTest, DuringAnOutageOneClientAtATimeWaitsForAProbe) {
  away_ = true;
  for (int i = 0; i < 20; ++i) EXPECT_EQ(Rcpt(format("user{}", i)), RcptBasis::kPrimaryAway);
  EXPECT_EQ(probes_, 1);
  // Another profile may succeed, for example because it does not require TLS.
  VerificationFacts other = domain_;
  other.profile = "other";
  EXPECT_EQ(core_.Decide(other, QueryOf("ann"), now_).basis, RcptBasis::kProbe);
  Pass(absl::Seconds(5));
  const RcptDecision first = core_.Decide(domain_, QueryOf("ann"), now_);
  ASSERT_EQ(first.basis, RcptBasis::kProbe);
  EXPECT_EQ(Rcpt("eve"), RcptBasis::kPrimaryAway);
  away_ = false;
  Probe(first.plan);
  EXPECT_EQ(Rcpt("eve"), RcptBasis::kRefusedNow);
  domain_.down = true;
  EXPECT_EQ(Rcpt("bob"), RcptBasis::kPrimaryAway);
}

TEST_F(VerificationCoreTest, ARefreshForgetsDeletedMailboxesAndRenewsTheOthers) {
  users_.insert("Carl");
  for (const char* const user : {"ann", "bob", "Carl"}) Rcpt(user);
  users_.erase("bob");
  Pass(absl::Hours(6 * 24));
  RefreshAll();
  EXPECT_THAT(Known(), ElementsAre("ann", "bob", "carl"));
  Pass(absl::Hours(24));
  RefreshAll();
  EXPECT_THAT(Known(), ElementsAre("ann", "carl"));
  EXPECT_EQ(table_.at("ann").at, now_.wall);
}

TEST_F(VerificationCoreTest, ADistrustedPrimaryCausesNeitherRefusalsNorForgetting) {
  Rcpt("ann");
  Rcpt("eve");
  users_.clear();
  domain_.distrusted = true;
  EXPECT_EQ(Rcpt("eve"), RcptBasis::kDistrusted);
  EXPECT_EQ(Rcpt("bob"), RcptBasis::kDistrusted);
  domain_.distrusted = false;
  users_ = {"bob"};
  EXPECT_EQ(Rcpt("bob"), RcptBasis::kConfirmedNow);

  users_.clear();
  Pass(absl::Hours(8 * 24));
  // The distrust may also begin while a refresh is under way.
  const auto plan = core_.PlanUpkeep(domain_, {LocalPart::Of("ann")}, {}, now_);
  domain_.distrusted = true;
  Probe(*plan);
  RefreshAll();
  EXPECT_THAT(Known(), ElementsAre("ann", "bob"));
}

TEST_F(VerificationCoreTest, CachedRefusalsAreIgnoredDuringAnOutage) {
  Rcpt("eve");
  EXPECT_EQ(Rcpt("eve"), RcptBasis::kRefusedEarlier);
  domain_.down = true;
  domain_.distrusted = true;
  EXPECT_EQ(Rcpt("eve"), RcptBasis::kPrimaryAway);
}

TEST_F(VerificationCoreTest, NothingIsLearnedFromAPrimaryThatAcceptsEverything) {
  accepts_all_ = true;
  for (int i = 0; i < 100; ++i) EXPECT_EQ(Rcpt(format("user{}", i)), RcptBasis::kCatchAll);
  EXPECT_EQ(probes_, 1);
  Store(*VerificationCore::LearnDelivery(domain_, QueryOf("ann"), now_.wall));
  EXPECT_THAT(Known(), IsEmpty());
  // Its outage is noticed, so that the hourly limit applies.
  away_ = true;
  Pass(absl::Seconds(5));
  EXPECT_EQ(Rcpt("ann"), RcptBasis::kPrimaryAway);
  // The daily check notices that it has been reconfigured.
  away_ = accepts_all_ = false;
  Pass(absl::Hours(24));
  RefreshAll();
  EXPECT_EQ(Rcpt("ann"), RcptBasis::kConfirmedNow);
  EXPECT_THAT(Known(), ElementsAre("ann"));
}

TEST_F(VerificationCoreTest, DeliveriesAreLearnedOnlyAfterACatchAllCheck) {
  EXPECT_FALSE(VerificationCore::LearnDelivery(domain_, QueryOf("ann"), now_.wall));
  RefreshAll();
  Store(*VerificationCore::LearnDelivery(domain_, QueryOf("ann"), now_.wall));
  EXPECT_THAT(Known(), ElementsAre("ann"));
  EXPECT_THAT(*VerificationCore::LearnDelivery(domain_, QueryOf("ann"), now_.wall), IsEmpty());
  EXPECT_THAT(*VerificationCore::LearnDelivery(domain_, QueryOf("bob+x"), now_.wall), IsEmpty());
}

TEST_F(VerificationCoreTest, AddressExtensionsAddNoRows) {
  users_ = {"ann", "ann+1", "ann+2", "c++", "\"ann+3\""};
  EXPECT_EQ(Rcpt("ann+1"), RcptBasis::kConfirmedNow);
  const int writes = writes_;
  EXPECT_EQ(Rcpt("ann+2"), RcptBasis::kConfirmedNow);
  EXPECT_EQ(Rcpt("\"ann+3\""), RcptBasis::kConfirmedNow);
  EXPECT_EQ(writes_, writes);
  EXPECT_EQ(Rcpt("ann+4"), RcptBasis::kRefusedNow);
  EXPECT_EQ(Rcpt("c++"), RcptBasis::kConfirmedNow);
  EXPECT_THAT(Known(), ElementsAre("ann", "c++"));
  delimiters_ = "+";
  EXPECT_EQ(Rcpt("ann+5"), RcptBasis::kConfirmedEarlier);
  EXPECT_EQ(LocalPart::Of(R"("A\" b+x")").Base("+")->spelling, R"("A\" b")");
}

TEST_F(VerificationCoreTest, AMailboxIsDeletedOnlyIfAnotherIsAcceptedByASettledPrimary) {
  Rcpt("ann");
  Rcpt("bob");
  const auto recheck = [this] {
    Probe(*core_.PlanUpkeep(domain_, {LocalPart::Of("ann")}, Known(), now_));
  };
  users_.clear();
  recheck();
  EXPECT_EQ(Rcpt("ann"), RcptBasis::kConfirmedEarlier);
  users_ = {"bob"};
  domain_.returning = true;
  EXPECT_FALSE(core_.PlanUpkeep(domain_, {LocalPart::Of("ann")}, Known(), now_));
  domain_.returning = false;
  recheck();
  EXPECT_EQ(Rcpt("ann"), RcptBasis::kRefusedEarlier);
}

TEST_F(VerificationCoreTest, TheRefusalOfAnExtensionOutranksTheConfirmationOfItsBase) {
  delimiters_ = "+";
  Rcpt("ann");
  EXPECT_EQ(Rcpt("ann+x"), RcptBasis::kRefusedNow);
  EXPECT_EQ(Rcpt("ann+x"), RcptBasis::kRefusedEarlier);
  users_.clear();
  EXPECT_EQ(Rcpt("ann+y"), RcptBasis::kConfirmedEarlier);
  away_ = true;
  EXPECT_EQ(Rcpt("ann+z"), RcptBasis::kConfirmedEarlier);
}

TEST_F(VerificationCoreTest, AProfileCanTakeAnyRefusalOfTheRecipientAsFinal) {
  domain_.any_5xx = true;
  refusal_ = AddressResult::Kind::kRejected;
  EXPECT_EQ(Rcpt("eve"), RcptBasis::kRefusedNow);
  const RcptProbeResult no_relaying{RcptProbeResult::Kind::kAnswered, "", {{refusal_, "", true}}};
  EXPECT_EQ(VerificationCore::Conclude(domain_, {}, no_relaying).basis, RcptBasis::kUnclear);
}

TEST(RefusalCacheTest, DropsTheOldestWhenItIsFull) {
  RefusalCache cache(10'000, absl::Hours(1));
  for (int i = 0; i < 1000; ++i) cache.Add(format("key{}", i), "550", absl::Seconds(i));
  EXPECT_LT(cache.size(), 100U);
  EXPECT_EQ(cache.Find("key0", absl::Seconds(1000)), nullptr);
  EXPECT_NE(cache.Find("key999", absl::Seconds(1000)), nullptr);
}

TEST_F(VerificationCoreTest, OnlyASubdomainWithAMailboxGetsRows) {
  domain_.parent = "example";
  users_ = {"ann", "bob"};
  EXPECT_EQ(Rcpt("nobody"), RcptBasis::kRefusedNow);
  accepts_all_ = true;
  EXPECT_EQ(Rcpt("anybody"), RcptBasis::kConfirmedNow);
  accepts_all_ = false;
  domain_.parent_has_room = false;
  EXPECT_EQ(Rcpt("ann"), RcptBasis::kConfirmedNow);
  EXPECT_EQ(writes_, 0);
  domain_.parent_has_room = true;
  EXPECT_EQ(Rcpt("bob"), RcptBasis::kConfirmedNow);
  EXPECT_EQ(Rcpt("bob"), RcptBasis::kConfirmedEarlier);
}

}  // namespace
}  // namespace holdfast::node
