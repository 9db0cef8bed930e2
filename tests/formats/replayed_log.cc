#include "tests/formats/replayed_log.h"

#include <cstdint>
#include <vector>

#include "node/replication/control/control_state.h"
#include "node/replication/control/control_tables.h"
#include "node/replication/tables/table_state.h"
#include "proto/command.pb.h"
#include "queue/state/command_codec.h"
#include "queue/state/memory_tables.h"
#include "queue/state/queue_state.h"
#include "queue/state/queue_types.h"

namespace holdfast::formats {
namespace {

std::vector<queue::BodyRef> BodiesOf(const raft::Entry& entry) {
  std::vector<queue::BodyRef> bodies;
  for (uint32_t ordinal = 0; ordinal < entry.bodies.size(); ++ordinal) {
    const raft::Payload& body = entry.bodies[ordinal];
    bodies.push_back({entry.index, entry.term, ordinal, body.size, body.crc32c});
  }
  return bodies;
}

// As in the node, a table change reaches the audit log only if it took effect.
void ApplyToControl(const command::Command& command, raft::LogIndex index,
                    node::ControlTables& rows) {
  if (command.has_change_tables()) {
    node::TouchedTables touched;
    node::TableState tables(rows, touched);
    if (!tables.Apply(command.change_tables(), index).value_or(false)) return;
  }
  (void)node::ControlState(rows).Apply(command, static_cast<int64_t>(index));
}

}  // namespace

void ReplayedLog::Add(GroupId group, const raft::Entry& entry) {
  raft::Entry& kept = logs_[group][entry.index];
  if (entry.term >= kept.term) kept = entry;
}

absl::StatusOr<ReplayedLog::Rows> ReplayedLog::RowsAt(GroupId group, raft::LogIndex last) const {
  queue::MemoryTables queue_rows;
  const queue::QueueState state;
  node::MemoryControlTables control_rows;
  const auto log = logs_.find(group);
  for (raft::LogIndex index = 1; index <= last; ++index) {
    if (log == logs_.end() || !log->second.contains(index)) {
      return MakeStatus(absl::StatusCode::kNotFound, "entry {} was not said", index);
    }
    const raft::Entry& entry = log->second.at(index);
    if (entry.type != raft::EntryType::kNormal || entry.command.empty()) continue;
    const absl::StatusOr<command::Command> command = queue::DecodeCommand(entry.command);
    HOLDFAST_RETURN_IF_ERROR(command.status());
    // A refused command is refused on all replicas, and may have changed rows.
    if (group == kControlGroup) {
      ApplyToControl(*command, index, control_rows);
    } else {
      (void)state.Apply(index, entry.term, *command, BodiesOf(entry), queue_rows);
    }
  }
  return group == kControlGroup ? control_rows.rows() : queue_rows.rows();
}

}  // namespace holdfast::formats
