// node/admin/core/attempt_makers.h
// AttemptMakers distinguishes running attempts from those in doubt, for lists and counts. An open
// intent is in doubt if its node may have failed since. One snapshot of the heartbeats serves a
// whole response. The group's leader resolves intents separately, by asking their nodes
// (node/runtime/dispatch/intent_claims.h).
// Threads: values; pure.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>
#include <string>

#include "base/strong_id.h"
#include "node/replication/peers/beat_table.h"
#include "proto/queue_rows.pb.h"
#include "queue/queue_view.h"

namespace holdfast::node {

struct AttemptMakers {
  NodeId self;
  uint64_t boot_id = 0;  // Identifies the running process.
  std::map<NodeId, HeardBeat> heard;
  std::map<GroupId, NodeId> leaders;  // The leaders known to this node.
  absl::Duration now;                 // Clock::SinceBoot().

  // Empty if the attempt is running; otherwise why its outcome may never be reported.
  std::string DoubtOf(GroupId group, const queue::rows::AttemptRow& intent) const;
  // For the views of one group. The result holds a copy of this object.
  queue::AttemptRuns Runs(GroupId group) const;
};

}  // namespace holdfast::node
