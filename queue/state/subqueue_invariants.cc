#include "queue/state/subqueue_invariants.h"

#include <algorithm>
#include <limits>
#include <map>
#include <utility>

#include "proto/queue_rows.pb.h"
#include "queue/state/ledger.h"
#include "queue/state/subqueue_rows.h"

namespace holdfast::queue {
namespace {

void VisitFamily(const TablesReader& reader, KeyFamily family, const TablesReader::Visitor& visit) {
  const KeyRange range = PrefixRange(FamilyPrefix(family));
  reader.Scan(range.from, range.to, std::numeric_limits<size_t>::max(), visit);
}

// The rows that should exist, without unexpanded recipients.
std::map<std::string, std::string> RecountSubqueues(const TablesReader& reader) {
  std::map<std::pair<Subqueue, std::string>, rows::SubqueueRow> destinations;
  std::map<Subqueue, rows::SubqueueRow> subqueues;
  std::map<std::string, rows::StreamRow> streams;
  VisitFamily(reader, KeyFamily::kOpenUnit, [&](std::string_view, std::string_view value) {
    rows::UnitRow unit;
    if (!DecodeRow(value, &unit).ok() || unit.stream().empty()) return true;
    rows::StreamRow& stream = streams[unit.stream()];
    stream.set_recipients(stream.recipients() + unit.recipients_open());
    if (ListOf(unit) != UnitList::kReady) return true;
    rows::SubqueueRow& all = subqueues[SubqueueOf(unit)];
    all.set_ready_units(all.ready_units() + 1);
    rows::SubqueueRow& one = destinations[{SubqueueOf(unit), unit.destination()}];
    one.set_wake_us(one.ready_units() == 0 ? unit.due_us()
                                           : std::min(one.wake_us(), unit.due_us()));
    one.set_ready_units(one.ready_units() + 1);
    return true;
  });
  std::map<std::string, std::string> expected;
  for (const auto& [at, row] : destinations) {
    expected[SubqueueDestinationKey(at.second, at.first)] = EncodeRow(row);
    expected[WakeKey(at.first, row.wake_us(), at.second)] = "";
  }
  for (const auto& [subqueue, row] : subqueues) expected[SubqueueKey(subqueue)] = EncodeRow(row);
  for (const auto& [stream, row] : streams) expected[StreamKey(stream)] = EncodeRow(row);
  return expected;
}

}  // namespace

std::vector<std::string> CheckSubqueueInvariants(const TablesReader& reader) {
  std::string streams = StreamKey("");
  streams.pop_back();
  std::map<std::string, std::string> stored;
  VisitFamily(reader, KeyFamily::kSubqueue, [&](std::string_view key, std::string_view value) {
    rows::StreamRow stream;
    if (!key.starts_with(streams) || !DecodeRow(value, &stream).ok()) {
      stored.emplace(key, value);
    } else if (stream.recipients() > 0 || stream.unexpanded_recipients() == 0) {
      stream.clear_unexpanded_recipients();
      stored.emplace(key, EncodeRow(stream));
    }
    return true;
  });
  if (stored == RecountSubqueues(reader)) return {};
  return {"subqueues: rows differ from a recount"};
}

}  // namespace holdfast::queue
