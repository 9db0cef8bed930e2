#include "node/runtime/dispatch/unit_views.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "base/text.h"
#include "queue/state/memory_tables.h"
#include "queue/state/queue_state.h"
#include "queue/testing/test_queue.h"

namespace holdfast::node {
namespace {

class ByteCountingTables final : public queue::Tables {
 public:
  std::optional<std::string> Get(std::string_view key) const override {
    std::optional<std::string> value = tables.Get(key);
    bytes += key.size() + (value ? value->size() : 0);
    return value;
  }
  queue::ScanEnd Scan(std::string_view from, std::string_view to, size_t rows_max,
                      const Visitor& visitor) const override {
    return tables.Scan(from, to, rows_max, [&](std::string_view key, std::string_view value) {
      bytes += key.size() + value.size();
      return visitor(key, value);
    });
  }
  absl::Status status() const override { return tables.status(); }
  void Put(std::string_view key, std::string_view value) override {
    bytes += key.size() + value.size();
    tables.Put(key, value);
  }
  void Delete(std::string_view key) override { tables.Delete(key); }

  queue::MemoryTables tables;
  mutable size_t bytes = 0;  // Read and written.
};

// One message with one recipient in each of many domains, as a leader delivers it.
class WideMessage {
 public:
  WideMessage(uint32_t domains, bool cached) : cached_(cached) {
    queue::testing::MessageSpec spec;
    spec.to.clear();
    for (uint32_t i = 0; i < domains; ++i) spec.to.push_back(format("user@d{:04}.test", i));
    const queue::BodyRef body{1, 1, 0, 1000, 0};
    Apply(queue::testing::MakeEnqueue(spec), {&body, 1});
  }

  UnitViews::View Show(uint32_t unit) {
    const queue::UnitKey key{queue::testing::TestId(1), unit};
    return cached_ ? views_.Show(rows, key, absl::UnixEpoch())
                   : views_.ShowAll(rows, key.queue_id, absl::UnixEpoch());
  }
  void Deliver(uint32_t unit) {
    queue::testing::AttemptSpec spec;
    spec.unit = unit;
    spec.first_recipient = unit;
    EXPECT_FALSE(Show(unit)->units[unit].row.has_intent());
    Apply(queue::testing::MakeIntent(spec));
    EXPECT_TRUE(Show(unit)->units[unit].row.has_intent());
    Apply(queue::testing::MakeOutcome(spec));
  }
  // Records the delivery of unit 0 without an intent, which a hold would refuse.
  void Finish() { Apply(queue::testing::MakeOutcome({})); }
  void Hold() {
    command::Command command;
    command.mutable_hold()->add_queue_ids(queue::testing::TestId(1).ToString());
    Apply(command);
  }

  ByteCountingTables rows;

 private:
  void Apply(const command::Command& command, std::span<const queue::BodyRef> bodies = {}) {
    const queue::ApplyResult result = queue::QueueState().Apply(++index_, 1, command, bodies, rows,
                                                                {}, cached_ ? &cache_ : nullptr);
    EXPECT_TRUE(result.verdict.ok()) << result.verdict;
    views_.OnEvents(result.events);
  }

  const bool cached_;
  queue::MessageRowCache cache_;
  UnitViews views_;
  uint64_t index_ = 0;
};

size_t BytesToDeliver(uint32_t domains, bool cached) {
  WideMessage message(domains, cached);
  for (uint32_t unit = 0; unit < domains; ++unit) message.Deliver(unit);
  EXPECT_EQ(message.Show(0), nullptr);
  return message.rows.bytes;
}

TEST(UnitViewsTest, WorkIsLinearInTheNumberOfDomains) {
  EXPECT_LT(BytesToDeliver(400, true), 9 * BytesToDeliver(50, true));
  EXPECT_GT(BytesToDeliver(100, false), 3 * BytesToDeliver(50, false))
      << "quadratic without caches";
}

TEST(UnitViewsTest, ApplyDoesNotRescanTheDeletedRowsOfEndedUnits) {
  constexpr uint32_t kDomains = 200;
  for (const bool ascending : {true, false}) {
    WideMessage message(kDomains, true);
    for (uint32_t i = 0; i < kDomains; ++i) message.Deliver(ascending ? i : kDomains - 1 - i);
    EXPECT_EQ(message.Show(0), nullptr);
    EXPECT_LT(message.rows.tables.counts().deleted_passed, 5 * kDomains);
  }
}

TEST(UnitViewsTest, CachesFollowAHoldAndDoNotChangeWhatIsStored) {
  constexpr uint32_t kDomains = 20;
  WideMessage cached(kDomains, true);
  WideMessage plain(kDomains, false);
  for (WideMessage* const message : {&cached, &plain}) {
    for (uint32_t unit = 1; unit < kDomains; ++unit) message->Deliver(unit);
    EXPECT_TRUE(message->Show(kDomains - 1)->units[kDomains - 1].ended);
    EXPECT_FALSE(message->Show(0)->units[0].ended);
    message->Hold();
    EXPECT_TRUE(message->Show(0)->row.held());
  }
  EXPECT_EQ(cached.rows.tables.rows(), plain.rows.tables.rows());
  // The count of held messages goes down only if apply sees the changed row.
  cached.Finish();
  plain.Finish();
  EXPECT_EQ(cached.rows.tables.rows(), plain.rows.tables.rows());
}

TEST(MessageCacheTest, EvictsTheLeastRecentlyUsedMessage) {
  using Cache = queue::MessageCache<int>;
  using queue::testing::TestId;
  queue::rows::MessageRow row;
  for (int i = 0; i < Cache::kRecipientsMax / 2; ++i) row.mutable_envelope()->add_recipients();
  Cache cache;
  cache.Keep(TestId(1), row, std::make_shared<int>());
  EXPECT_EQ(cache.Find(TestId(1)), nullptr) << "it has few units";
  row.set_unit_count(Cache::kUnitsMin);
  cache.Keep(TestId(1), row, std::make_shared<int>());
  cache.Keep(TestId(2), row, std::make_shared<int>());
  EXPECT_NE(cache.Find(TestId(1)), nullptr);
  cache.Keep(TestId(3), row, std::make_shared<int>());
  EXPECT_NE(cache.Find(TestId(1)), nullptr);
  EXPECT_EQ(cache.Find(TestId(2)), nullptr);
  EXPECT_NE(cache.Find(TestId(3)), nullptr);
}

}  // namespace
}  // namespace holdfast::node
