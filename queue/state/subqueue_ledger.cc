#include "queue/state/subqueue_ledger.h"

#include <algorithm>
#include <optional>

#include "base/check.h"
#include "proto/queue_rows.pb.h"
#include "queue/state/rows.h"
#include "queue/state/subqueue_rows.h"

namespace holdfast::queue {
namespace {

// A row of counters, which exists only while it counts something.
class CounterRow {
 public:
  CounterRow(Tables& tables, std::string key, google::protobuf::MessageLite* row)
      : tables_(tables), key_(std::move(key)), row_(row) {
    const std::optional<std::string> value = tables_.Get(key_);
    existed_ = value.has_value();
    if (!value) return;
    const absl::Status decoded = DecodeRow(*value, row_);
    HOLDFAST_CHECK(decoded.ok()) << "subqueue row: " << decoded;
  }

  uint64_t Sum(uint64_t count, int64_t change) const {
    const int64_t sum = static_cast<int64_t>(count) + change;
    // If the tables have failed, the row is all zeroes and the batch is refused.
    HOLDFAST_CHECK(sum >= 0 || tables_.MayLackRows()) << "a subqueue has not counted a unit";
    return static_cast<uint64_t>(std::max<int64_t>(sum, 0));
  }

  void Write(bool is_empty) {
    if (is_empty) {
      if (existed_) tables_.Delete(key_);
    } else if (existed_) {
      tables_.Put(key_, EncodeRow(*row_));
    } else {
      tables_.PutNew(key_, EncodeRow(*row_));
    }
  }

 private:
  Tables& tables_;
  const std::string key_;
  google::protobuf::MessageLite* const row_;
  bool existed_ = false;
};

}  // namespace

void SubqueueLedger::Enter(const ListKey& list_key, uint32_t recipients) {
  streams_[list_key.subqueue.stream].recipients += recipients;
  if (list_key.list != UnitList::kReady) return;
  ReadyChange& change = ready_[list_key.subqueue][list_key.destination];
  ++change.units;
  change.earliest_entered_us = std::min(change.earliest_entered_us, list_key.due_us);
}

void SubqueueLedger::Leave(const ListKey& list_key, uint32_t recipients) {
  streams_[list_key.subqueue.stream].recipients -= recipients;
  if (list_key.list != UnitList::kReady) return;
  ReadyChange& change = ready_[list_key.subqueue][list_key.destination];
  --change.units;
  change.earliest_left_us = std::min(change.earliest_left_us, list_key.due_us);
}

void SubqueueLedger::AddUnexpanded(const std::string& stream, int64_t recipients) {
  streams_[stream].unexpanded += recipients;
}

void SubqueueLedger::FlushDestination(const Subqueue& subqueue, const std::string& destination,
                                      const ReadyChange& change) {
  rows::SubqueueRow row;
  CounterRow stored(tables_, SubqueueDestinationKey(destination, subqueue), &row);
  const bool had_wake = row.ready_units() > 0;
  const int64_t before = row.wake_us();
  row.set_ready_units(stored.Sum(row.ready_units(), change.units));
  const bool has_wake = row.ready_units() > 0;
  int64_t wake =
      had_wake ? std::min(before, change.earliest_entered_us) : change.earliest_entered_us;
  if (has_wake && change.earliest_left_us <= wake) {
    const KeyRange range =
        ReadyRange(subqueue, destination, wake, std::numeric_limits<int64_t>::max());
    tables_.Scan(range.from, range.to, 1, [&wake](std::string_view key, std::string_view) {
      if (const std::optional<ListKey> first = DecodeListKey(key)) wake = first->due_us;
      return false;
    });
  }
  if (had_wake != has_wake || wake != before) {
    if (had_wake) tables_.Delete(WakeKey(subqueue, before, destination));
    if (has_wake) tables_.PutNew(WakeKey(subqueue, wake, destination), "");
  }
  row.set_wake_us(wake);
  stored.Write(!has_wake);
}

void SubqueueLedger::Flush() {
  for (const auto& [subqueue, destinations] : ready_) {
    int64_t units = 0;
    for (const auto& [destination, change] : destinations) {
      FlushDestination(subqueue, destination, change);
      units += change.units;
    }
    if (units == 0) continue;
    rows::SubqueueRow row;
    CounterRow stored(tables_, SubqueueKey(subqueue), &row);
    row.set_ready_units(stored.Sum(row.ready_units(), units));
    stored.Write(row.ready_units() == 0);
  }
  for (const auto& [stream, change] : streams_) {
    if (change.recipients == 0 && change.unexpanded == 0) continue;
    rows::StreamRow row;
    CounterRow stored(tables_, StreamKey(stream), &row);
    row.set_recipients(stored.Sum(row.recipients(), change.recipients));
    row.set_unexpanded_recipients(stored.Sum(row.unexpanded_recipients(), change.unexpanded));
    stored.Write(row.recipients() == 0 && row.unexpanded_recipients() == 0);
  }
}

}  // namespace holdfast::queue
