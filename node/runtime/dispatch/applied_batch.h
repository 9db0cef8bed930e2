// node/runtime/dispatch/applied_batch.h
// The entries that a queue group applied between two writes of its rows, for node/runtime/history.
// The batch is moved as a whole, so that the apply context copies nothing.
// Threads: values; AppliedListener is called in the apply context and must not block.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "base/strong_id.h"
#include "proto/command.pb.h"
#include "queue/state/events.h"
#include "raft/core/raft_types.h"

namespace holdfast::node {

struct AppliedEntry {
  raft::LogIndex index = 0;
  std::unique_ptr<command::Command> command;  // Null if unwanted, or if the events suffice.
  size_t events_end = 0;  // End in AppliedBatch::events; the previous entry's is the start.
};

struct AppliedBatch {
  std::vector<queue::Event> events;
  std::vector<AppliedEntry> entries;  // Only the entries that have events.
  raft::LogIndex last = 0;            // All up to here have been applied.
  bool led = false;                   // This node leads the group.
};

class AppliedListener {
 public:
  virtual ~AppliedListener() = default;
  virtual void OnApplied(GroupId group, AppliedBatch batch) = 0;
  // A snapshot replaced the group's rows as of `last`, so the events before it were not seen here.
  virtual void OnReplaced(GroupId group, raft::LogIndex last) = 0;
  // Whether entries must include their commands. The result must not change.
  virtual bool WantsCommands() const { return true; }
};

// Observes applied batches before their owner stores them, on the owner's thread.
class AppliedOnlooker {
 public:
  virtual ~AppliedOnlooker() = default;
  virtual void Look(GroupId group, const AppliedBatch& batch) = 0;
  // The events up to `last` were skipped, because of overload or a snapshot.
  virtual void Miss(GroupId group, raft::LogIndex last) = 0;
};

}  // namespace holdfast::node
