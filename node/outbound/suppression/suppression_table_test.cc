#include "node/outbound/suppression/suppression_table.h"

#include <gtest/gtest.h>

#include <set>

#include "base/text.h"
#include "node/config/config_reader.h"
#include "node/outbound/suppression/suppression_scope.h"
#include "node/outbound/suppression/suppressions.h"
#include "node/replication/control/features.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/records.h"
#include "node/replication/tables/fake_tables.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

using Pending = command::PendingSuppression;
constexpr char kPerson[] = "anna@example.com";

class SuppressionTableTest : public testing::Test {
 protected:
  SuppressionPlan Plan() { return {tables_.store.reader(), tables_.clock.Now()}; }
  absl::Status Commit(const SuppressionPlan& plan) {
    return tables_.store.WriteAndWait(plan.MakeBatch(), absl::InfiniteFuture());
  }
  // An event in the stream "news" of the user "shop", a second after the previous one.
  Pending Event(Pending::Cause cause, const std::string& mailing = "") {
    tables_.clock.Advance(absl::Seconds(1));
    Pending event;
    event.set_cause(cause);
    event.set_address(kPerson);
    event.set_address_hash(AddressHash(kPerson));
    event.set_user("shop");
    event.set_stream("news");
    event.set_mailing(mailing);
    event.set_stamped_us(absl::ToUnixMicros(tables_.clock.Now()));
    return event;
  }
  void Record(const Pending& event) {
    SuppressionPlan plan = Plan();
    ASSERT_TRUE(plan.AddPending(event).ok());
    ASSERT_TRUE(Commit(plan).ok());
  }
  std::optional<Suppression> Find(const std::string& owner = "shop",
                                  const std::string& stream = "news") {
    return FindSuppression(tables_.store.reader(), kPerson, {owner, stream}, {policy_, records_},
                           tables_.clock.Now())
        .value();
  }
  void Change(absl::Status (SuppressionPlan::*change)(const Suppression&)) {
    SuppressionPlan plan = Plan();
    ASSERT_TRUE((plan.*change)(Find().value()).ok());
    ASSERT_TRUE(Commit(plan).ok());
  }
  // Whether the address is suppressed after a doubtful refusal so many hours later.
  bool Doubt(int hours, const std::string& message, bool is_late = false) {
    tables_.clock.Advance(absl::Hours(hours));
    Pending event = Event(Pending::DOUBTFUL_RECIPIENT);
    event.set_queue_id(message);
    if (!is_late) event.set_destination("example.com");
    Record(event);
    return Find().has_value();
  }

  FakeTables tables_;
  const PolicySnapshot policy_{1, ReadPolicy("").settings};
  const RecordSnapshot records_;
};

TEST_F(SuppressionTableTest, TheCauseDecidesTheStreams) {
  Record(Event(Pending::COMPLAINT));
  EXPECT_TRUE(Find() && !Find("shop", "resets"));
  Record(Event(Pending::UNKNOWN_RECIPIENT));
  EXPECT_TRUE(Find("shop", "resets") && !Find("other") && !Find(""));
}

TEST_F(SuppressionTableTest, AnOptOutStopsItsStreamAndAllBulkMail) {
  Record(Event(Pending::UNSUBSCRIBE, "a"));
  const Suppression row = Find().value();
  const SuppressionRules wide{policy_, records_};
  EXPECT_TRUE(Stops(row, {"shop", "news", false}, wide));
  EXPECT_TRUE(Stops(row, {"shop", "offers", true}, wide));
  EXPECT_FALSE(Stops(row, {"shop", "resets", false}, wide));
  EXPECT_FALSE(Stops(row, {"other", "offers", true}, wide));
}

TEST_F(SuppressionTableTest, AComplaintAboutTransactionalMailStopsOnlyBulkMail) {
  TableBatch batch;
  PutOrigin({"shop", "news", "", false}, batch);
  ASSERT_TRUE(tables_.store.WriteAndWait(batch, absl::InfiniteFuture()).ok());
  Record(Event(Pending::COMPLAINT));
  EXPECT_TRUE(!Find() && Find("shop", std::string(kAllBulkStreams)));
}

TEST_F(SuppressionTableTest, ABounceAndAnOptOutDoNotHideEachOther) {
  Record(Event(Pending::UNKNOWN_RECIPIENT));
  Suppression imported = Find().value();
  imported.reason = SuppressionReason::kUnsubscribe;
  imported.automatic = false;
  SuppressionPlan plan = Plan();
  ASSERT_TRUE(plan.Add(imported, false).ok());
  ASSERT_TRUE(plan.Withdraw(imported.address_hash, "shop").ok());
  ASSERT_TRUE(Commit(plan).ok());
  EXPECT_TRUE(Find().value().is_opt_out());
  EXPECT_TRUE(Stops(Find().value(), {.owner = "shop", .stream = "resets", .ignores_opt_outs = true},
                    {policy_, records_}));
}

TEST_F(SuppressionTableTest, AManualRowIsNotLostInABounce) {
  Record(Event(Pending::UNKNOWN_RECIPIENT));
  EXPECT_FALSE(Find("shop", ""));
  Suppression manual = SuppressionFor(kPerson, "shop", "", SuppressionReason::kManual).value();
  manual.outside_streams = true;
  SuppressionPlan plan = Plan();
  EXPECT_EQ(plan.Add(manual, true).value(), SuppressionPlan::Added::kNew);
  ASSERT_TRUE(plan.Withdraw(manual.address_hash, "shop").ok());
  ASSERT_TRUE(Commit(plan).ok());
  Record(Event(Pending::UNKNOWN_RECIPIENT));
  EXPECT_FALSE(Matches(Find("shop", "").value(), {.only_bounces = true}, tables_.clock.Now()));
}

TEST_F(SuppressionTableTest, OnlyTheRowOfAnAuditEntryIsWidened) {
  Suppression row = SuppressionFor(kPerson, "shop", "", SuppressionReason::kManual).value();
  row.since = tables_.clock.Now();
  for (const int hours_earlier : {1, 0}) {
    EXPECT_FALSE(Find("shop", ""));
    SuppressionPlan plan = Plan();
    ASSERT_TRUE(plan.Add(row, true).ok());
    ASSERT_TRUE(plan.Widen(row.address_hash, "shop", row.since - absl::Hours(hours_earlier)).ok());
    ASSERT_TRUE(Commit(plan).ok());
  }
  EXPECT_TRUE(Find("shop", ""));
}

TEST_F(SuppressionTableTest, AnOptOutKeepsItsFromDomainsWhileAllAreKnown) {
  using Domains = std::set<std::string>;
  const auto after = [this](const std::string& domain) {
    Pending event = Event(Pending::UNSUBSCRIBE);
    event.set_from_domain(domain);
    Record(event);
    return Find().value().from_domains;
  };
  EXPECT_EQ(after("a.example"), Domains{"a.example"});
  EXPECT_EQ(after("b.example"), (Domains{"a.example", "b.example"}));
  EXPECT_EQ(after(""), Domains());
  EXPECT_EQ(after("a.example"), Domains());
}

TEST_F(SuppressionTableTest, AMissingDomainSuppressesAfterThreeMailingsInARow) {
  for (const char* mailing : {"a", "b"}) Record(Event(Pending::NO_SUCH_DOMAIN, mailing));
  Record(Event(Pending::DELIVERED, "c"));
  for (const char* mailing : {"d", "e", "e", "f"}) {
    EXPECT_FALSE(Find()) << mailing;
    Record(Event(Pending::NO_SUCH_DOMAIN, mailing));
  }
  EXPECT_EQ(Find().value().reason, SuppressionReason::kUnknownRecipient);
}

TEST_F(SuppressionTableTest, OnlyALaterEventUndoesARemoval) {
  const Pending first = Event(Pending::UNSUBSCRIBE);
  const Pending delayed = Event(Pending::COMPLAINT);
  Record(first);
  Change(&SuppressionPlan::Remove);
  Record(first);
  Record(delayed);
  EXPECT_FALSE(Find());
  Record(Event(Pending::COMPLAINT));
  EXPECT_EQ(Find().value().reason, SuppressionReason::kComplaint);
}

TEST_F(SuppressionTableTest, APlanFailsIfItsRowsHaveChanged) {
  SuppressionPlan stale = Plan();
  const Pending event = Event(Pending::UNSUBSCRIBE);
  ASSERT_TRUE(stale.AddPending(event).ok());
  Record(event);
  Change(&SuppressionPlan::Remove);
  EXPECT_TRUE(absl::IsAborted(Commit(stale)));
}

TEST_F(SuppressionTableTest, EventsDoNotRestoreAForgottenAddress) {
  Record(Event(Pending::UNSUBSCRIBE));
  Change(&SuppressionPlan::Forget);
  Change(&SuppressionPlan::Remove);
  Record(Event(Pending::UNSUBSCRIBE));
  EXPECT_EQ(Find().value().address, "");
}

TEST_F(SuppressionTableTest, FiveFullMailingsInARowSuppressForThirtyDays) {
  for (const char* mailing : {"a", "b", "c", "d"}) Record(Event(Pending::MAILBOX_FULL, mailing));
  Record(Event(Pending::DELIVERED, "e"));
  for (const char* mailing : {"f", "g", "g", "h", "i", "j"}) {
    EXPECT_FALSE(Find()) << mailing;
    // A DSN follows the delivery.
    Record(Event(Pending::DELIVERED, mailing));
    Record(Event(Pending::MAILBOX_FULL, mailing));
  }
  tables_.clock.Advance(kFullMailboxPeriod - absl::Minutes(1));
  EXPECT_TRUE(Find() && !Find("shop", "resets"));
  tables_.clock.Advance(absl::Minutes(1));
  EXPECT_FALSE(Find());
}

TEST_F(SuppressionTableTest, ATemporaryRowNeverReplacesAPermanentOne) {
  Record(Event(Pending::UNSUBSCRIBE));
  for (const char* name : {"a", "b", "c", "d", "e"}) Record(Event(Pending::MAILBOX_FULL, name));
  EXPECT_EQ(Find().value().until, absl::InfiniteFuture());
}

TEST_F(SuppressionTableTest, PagesHaveEachRowOnceAndTheCursorShowsNoOtherOwner) {
  for (int part = 0; part < 6; ++part) {
    SuppressionPlan plan = Plan();
    for (int i = 0; i < 2000; ++i) {
      Suppression row;
      row.address_hash = AddressHash(format("{}.{}@example.com", part, i));
      row.owner = i % 100 == 0 ? "shop" : "other";
      ASSERT_TRUE(plan.Add(row, false).ok());
    }
    ASSERT_TRUE(Commit(plan).ok());
  }
  for (const size_t rows_max : {size_t{50}, size_t{1000}}) {
    std::set<std::string> seen;
    for (std::optional<std::string> cursor = ""; cursor;) {
      const auto page = ListSuppressions(tables_.store.reader(), {.owner = "shop"}, *cursor,
                                         rows_max, tables_.clock.Now());
      for (const Suppression& row : page.value().rows) {
        EXPECT_TRUE(seen.insert(row.address_hash).second);
      }
      cursor = page->next;
      EXPECT_EQ(cursor.value_or("").find("other"), std::string::npos);
    }
    EXPECT_EQ(seen.size(), 120u);
  }
}

TEST_F(SuppressionTableTest, ADoubtfulRefusalNeedsAnotherMessageADayLater) {
  EXPECT_FALSE(Doubt(0, "a"));
  EXPECT_FALSE(Doubt(23, "b"));
  EXPECT_FALSE(Doubt(1, "a"));
  EXPECT_TRUE(Doubt(0, "c"));
  Change(&SuppressionPlan::Remove);
  EXPECT_FALSE(Doubt(24, "d"));
  EXPECT_FALSE(Doubt(200 * 24, "e"));
}

TEST_F(SuppressionTableTest, ADeliveryEndsADoubtUnlessADsnRaisedIt) {
  EXPECT_FALSE(Doubt(0, "a"));
  Record(Event(Pending::DELIVERED));
  EXPECT_FALSE(Doubt(24, "b", /*is_late=*/true));
  Record(Event(Pending::DELIVERED));
  EXPECT_TRUE(Doubt(24, "c", /*is_late=*/true));
}

TEST_F(SuppressionTableTest, AWithdrawalEndsADoubtAndSparesALaterRow) {
  EXPECT_FALSE(Doubt(0, "a"));
  const auto withdraw = [this, until = tables_.clock.Now()] {
    SuppressionPlan plan = Plan();
    return plan.Withdraw(AddressHash(kPerson), "shop", until).ok() && Commit(plan).ok();
  };
  ASSERT_TRUE(withdraw());
  EXPECT_FALSE(Doubt(24, "b"));
  EXPECT_TRUE(Doubt(24, "c"));
  ASSERT_TRUE(withdraw());
  EXPECT_TRUE(Find());
}

}  // namespace
}  // namespace holdfast::node
