#include "node/security/dkim/dkim_life.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

using record::DkimKey;

constexpr KeyLookup::Kind kShown = KeyLookup::kShown;
constexpr KeyLookup::Kind kAbsent = KeyLookup::kAbsent;

class DkimLifeTest : public ::testing::Test {
 protected:
  void Add(const std::string& selector) {
    DomainKey& key = keys_.emplace_back();
    key.selector = selector;
    key.key.set_created_us(absl::ToUnixMicros(now_));
  }
  void See(const std::string& selector, KeyLookup::Kind kind,
           absl::Duration remembered = absl::Minutes(10)) {
    keys_ = NextKeys(keys_, {{selector, {kind, remembered, "", 0, 0}}}, now_, times_);
  }
  // "a retiring, b signing"
  std::string States() const {
    std::string text;
    for (const DomainKey& one : keys_) {
      text +=
          (text.empty() ? "" : ", ") + one.selector + " " + DkimKey::State_Name(one.key.state());
    }
    return text;
  }

  absl::Time now_ = absl::FromUnixSeconds(1'797'000'000);  // 11 Dec 2026.
  DkimTimes times_{.queue_time_max = absl::Hours(5 * 24)};
  std::vector<DomainKey> keys_;
};

TEST_F(DkimLifeTest, TheFirstKeySignsAsSoonAsItIsSeen) {
  Add("a");
  See("a", kAbsent);
  EXPECT_EQ(States(), "a WAITING");
  EXPECT_EQ(DescribeKey(keys_[0], keys_, now_), "no record");
  See("a", KeyLookup::kUnknown);
  EXPECT_EQ(States(), "a WAITING") << "a resolver without an answer says nothing";
  See("a", kShown);
  EXPECT_EQ(States(), "a SIGNING");
}

TEST_F(DkimLifeTest, TheNextKeyWaitsForNegativeCachesToExpire) {
  Add("a");
  See("a", kShown);
  now_ += absl::Hours(1);
  Add("b");
  See("b", kAbsent, absl::Minutes(30));
  See("b", kAbsent, absl::Minutes(3));  // The remaining negative TTL at a resolver.
  now_ += absl::Hours(1);
  See("b", kShown);
  now_ += absl::Minutes(29);
  See("b", kShown);
  EXPECT_EQ(States(), "a SIGNING, b WAITING");
  EXPECT_EQ(DescribeKey(keys_[1], keys_, now_),
            "its record is published, and DNS caches expire in 2 minutes; a signs meanwhile");
  now_ += absl::Minutes(1);
  See("b", kShown);
  EXPECT_EQ(States(), "a RETIRING, b SIGNING");
  EXPECT_EQ(DescribeKey(keys_[0], keys_, now_), "keep its record until 23 Dec 2026");
  now_ += absl::Hours(12 * 24);
  EXPECT_EQ(DescribeKey(keys_[0], keys_, now_), "its record can be removed");
  now_ += absl::Hours(31 * 24);
  See("b", kShown);
  EXPECT_EQ(States(), "b SIGNING");
}

TEST_F(DkimLifeTest, WithoutAnEarlierLookupTheZoneGivesTheNegativeTtl) {
  Add("a");
  See("a", kShown);
  now_ += absl::Hours(1);
  Add("b");
  See("b", kShown, absl::Minutes(15));
  now_ += absl::Minutes(14);
  See("b", kShown, absl::Minutes(1));
  EXPECT_EQ(States(), "a SIGNING, b WAITING");
  now_ += absl::Minutes(1);
  See("b", kShown);
  EXPECT_EQ(States(), "a RETIRING, b SIGNING");
  Add("c");
  See("c", kShown, absl::ZeroDuration());
  now_ += absl::Minutes(59);
  See("c", kShown, absl::ZeroDuration());
  EXPECT_EQ(States(), "a RETIRING, b SIGNING, c WAITING") << "an hour, where it doesn't say";
}

TEST_F(DkimLifeTest, AFlappingRecordRestartsTheWait) {
  Add("a");
  See("a", kShown);
  now_ += absl::Minutes(1);
  Add("b");
  See("b", kShown);
  now_ += absl::Minutes(50);
  See("b", kAbsent);
  now_ += absl::Minutes(20);
  See("b", kShown);
  EXPECT_EQ(States(), "a SIGNING, b WAITING");
  now_ += absl::Minutes(10);
  See("a", kShown);
  EXPECT_EQ(States(), "a RETIRING, b SIGNING");
}

TEST_F(DkimLifeTest, AKeyKeepsSigningWhenItsRecordDisappears) {
  Add("a");
  See("a", kShown);
  now_ += absl::Hours(1);
  See("a", kAbsent);
  now_ += absl::Hours(5);
  See("a", kAbsent);
  EXPECT_EQ(States(), "a SIGNING");
  EXPECT_EQ(DescribeKey(keys_[0], keys_, now_),
            "no record for 5 hours: receivers may reject its mail");
}

TEST_F(DkimLifeTest, AnOlderKeyNeverTakesOver) {
  Add("a");
  now_ += absl::Minutes(1);
  Add("b");
  See("b", kShown);
  now_ += absl::Hours(9);
  See("a", kShown);
  now_ += absl::Hours(9);
  See("a", kShown);
  EXPECT_EQ(States(), "a WAITING, b SIGNING");
  EXPECT_EQ(DescribeKey(keys_[0], keys_, now_), "not needed: b is newer");
}

TEST_F(DkimLifeTest, SelectorsAreNamedByMonthOrAlternate) {
  EXPECT_EQ(NextSelector(keys_, DkimKey::RSA, false, now_), "hf2612");
  Add("hf2612");
  EXPECT_EQ(NextSelector(keys_, DkimKey::RSA, false, now_), "hf2612-2");
  keys_.clear();
  EXPECT_EQ(NextSelector(keys_, DkimKey::RSA, true, now_), "hf1");
  Add("hf1");
  See("hf1", kShown);
  now_ += absl::Minutes(1);
  EXPECT_EQ(NextSelector(keys_, DkimKey::RSA, true, now_), "hf2");
  Add("hf2");
  See("hf2", kShown);
  now_ += absl::Hours(1);
  See("hf2", kShown);
  EXPECT_EQ(States(), "hf1 RETIRING, hf2 SIGNING");
  EXPECT_EQ(NextSelector(keys_, DkimKey::RSA, true, now_), "") << "mail on its way needs hf1";
  now_ += absl::Hours(13 * 24);
  EXPECT_EQ(NextSelector(keys_, DkimKey::RSA, true, now_), "hf1");
}

TEST_F(DkimLifeTest, ASelectorIsNotReusedWhileItsRecordMayBeCached) {
  Add("hf2612");
  See("hf2612", kShown);
  const auto removed = RemovedKey(keys_[0].key, now_, times_);
  ASSERT_TRUE(removed);
  keys_[0].key = *removed;
  EXPECT_TRUE(KeysInUse(keys_).empty());
  EXPECT_EQ(NextSelector(keys_, DkimKey::RSA, false, now_), "hf2612-2");
  Add("hf2612-2");
  See("hf2612-2", kShown);
  EXPECT_EQ(States(), "hf2612 REMOVED, hf2612-2 SIGNING");
  EXPECT_FALSE(RemovedKey(DkimKey(), now_, times_)) << "nothing was signed with it";
  now_ += absl::Hours(60 * 24);
  See("hf2612-2", kShown);
  EXPECT_EQ(States(), "hf2612-2 SIGNING");
}

TEST_F(DkimLifeTest, Ed25519HasItsOwnLifecycle) {
  Add("a");
  See("a", kShown);
  now_ += absl::Hours(1);
  Add("e");
  keys_[1].key.set_algorithm(DkimKey::ED25519);
  See("e", kShown);
  EXPECT_EQ(States(), "a SIGNING, e SIGNING");
  EXPECT_EQ(NextSelector(keys_, DkimKey::ED25519, false, now_), "hf2612e");
}

KeyLookup Seen(KeyLookup::Kind kind, std::string text = "", int minutes = 0) {
  return {kind, absl::Minutes(minutes), std::move(text), 0, 0};
}

TEST_F(DkimLifeTest, AllNameServersMustShowTheRecord) {
  const KeyLookup none = Seen(kAbsent, "", 5);
  const KeyLookup shown = Seen(kShown);
  const KeyLookup half =
      CombineLookups({shown, Seen(kAbsent, "", 9), Seen(KeyLookup::kUnknown)}, none, false);
  EXPECT_EQ(half.kind, kAbsent);
  EXPECT_EQ(half.remembered, absl::Minutes(9));
  Add("a");
  keys_ = NextKeys(keys_, {{"a", half}}, now_, times_);
  EXPECT_EQ(States(), "a WAITING");
  EXPECT_EQ(DescribeKey(keys_[0], keys_, now_), "found on 1 of 2 name servers");
  keys_ = NextKeys(keys_, {{"a", CombineLookups({shown, shown}, none, false)}}, now_, times_);
  EXPECT_EQ(States(), "a SIGNING") << "whatever the resolver remembers";
  EXPECT_EQ(DescribeKey(keys_[0], keys_, now_), "found on 2 of 2 name servers");
}

TEST_F(DkimLifeTest, TheResolverDecidesWhenNameServersCannot) {
  const KeyLookup none = Seen(kAbsent);
  const KeyLookup shown = Seen(kShown);
  EXPECT_EQ(CombineLookups({}, shown, false).kind, kShown);
  EXPECT_EQ(CombineLookups({Seen(KeyLookup::kUnknown)}, none, false).kind, kAbsent);
  EXPECT_EQ(CombineLookups({none, none}, shown, false).kind, kShown) << "it is in another zone";
  EXPECT_EQ(CombineLookups({none, shown}, shown, false).kind, kAbsent);
  EXPECT_EQ(CombineLookups({shown}, none, true).kind, kAbsent) << "its CNAME is missing";
  EXPECT_EQ(CombineLookups({Seen(KeyLookup::kOther, "another key"), none}, none, false).text,
            "another key");
}

TEST_F(DkimLifeTest, LookupsBackOffForAnUnpublishedRecord) {
  Add("a");
  EXPECT_EQ(NextDkimCheck(keys_[0].key, now_), absl::Minutes(1));
  now_ += absl::Hours(2);
  EXPECT_EQ(NextDkimCheck(keys_[0].key, now_), absl::Minutes(12));
  now_ += absl::Hours(200);
  EXPECT_EQ(NextDkimCheck(keys_[0].key, now_), absl::Hours(1));
}

TEST_F(DkimLifeTest, EarlyChecksDoNotCauseNegativeCaching) {
  Add("a");
  now_ += absl::Minutes(59);
  EXPECT_FALSE(MayAskResolver(keys_[0].key, now_));
  now_ += absl::Minutes(1);
  EXPECT_TRUE(MayAskResolver(keys_[0].key, now_));
  Add("b");
  See("b", kShown);
  EXPECT_TRUE(MayAskResolver(keys_[1].key, now_)) << "it signs";
}

}  // namespace
}  // namespace holdfast::node
