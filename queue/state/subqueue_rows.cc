#include "queue/state/subqueue_rows.h"

#include <algorithm>
#include <limits>

#include "proto/command.pb.h"
#include "proto/queue_rows.pb.h"

namespace holdfast::queue {
namespace {

constexpr size_t kSubqueuesForNextDueMax = 100;

}  // namespace

Subqueue SubqueueOf(const rows::UnitRow& unit) {
  if (unit.stream().empty()) return {};
  return {unit.unit_class() == kBulkClass, unit.stream(), unit.mailing()};
}

Subqueue SubqueueOf(const command::Envelope& envelope) {
  if (envelope.stream().empty()) return {};
  return {envelope.bulk(), envelope.stream(), envelope.mailing()};
}

void SetSubqueue(const Subqueue& subqueue, rows::UnitRow* unit) {
  if (subqueue.is_default()) return;
  unit->set_unit_class(subqueue.unit_class());
  unit->set_stream(subqueue.stream);
  unit->set_mailing(subqueue.mailing);
}

int64_t ReadWakeUs(const TablesReader& reader, const Subqueue& subqueue,
                   std::string_view destination) {
  if (subqueue.is_default()) {
    const absl::StatusOr<rows::DestinationRow> row = ReadDestination(reader, destination);
    return row.ok() ? row->wake_us() : 0;
  }
  const std::optional<std::string> value =
      reader.Get(SubqueueDestinationKey(destination, subqueue));
  rows::SubqueueRow row;
  return value && DecodeRow(*value, &row).ok() ? row.wake_us() : 0;
}

int64_t ReadNextDueUs(const TablesReader& reader, std::string_view destination,
                      const rows::DestinationRow& row) {
  if (row.stream_ready_units() == 0) return row.wake_us();
  int64_t first = row.ready_units() > row.stream_ready_units()
                      ? row.wake_us()
                      : std::numeric_limits<int64_t>::max();
  const KeyRange range = SubqueuesAt(destination);
  reader.Scan(range.from, range.to, kSubqueuesForNextDueMax,
              [&first](std::string_view, std::string_view value) {
                rows::SubqueueRow one;
                if (DecodeRow(value, &one).ok()) first = std::min(first, one.wake_us());
                return true;
              });
  return first;
}

absl::StatusOr<uint64_t> ReadStreamRecipients(const TablesReader& reader, std::string_view stream) {
  const std::optional<std::string> value = reader.Get(StreamKey(stream));
  HOLDFAST_RETURN_IF_ERROR(reader.status());
  rows::StreamRow row;
  if (value) HOLDFAST_RETURN_IF_ERROR(DecodeRow(*value, &row));
  return row.recipients() + row.unexpanded_recipients();
}

}  // namespace holdfast::queue
