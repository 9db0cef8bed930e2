// node/runtime/dispatch/retry_sweep.h
// RetrySweep finds the mail that a group's previous leader deferred without any reply from a remote
// host, so that a new leader can retry it at once. As with `holdfast queue retry`, all recipients
// of such a message are retried. Other mail keeps its schedule.
// Threads: owned by the apply context; pure.
// Limits:  each step reads at most kRowsPerStep units.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <optional>
#include <set>
#include <string>

#include "base/strong_id.h"
#include "queue/state/tables.h"

namespace holdfast::node {

class RetrySweep {
 public:
  static constexpr size_t kRowsPerStep = 200;

  explicit RetrySweep(NodeId self) : self_(self) {}

  // Has no effect if it was called before, since Reset().
  void Begin();
  void Reset();
  // The queue ids of the next such messages. Reads nothing before Begin() or after the last row.
  std::set<std::string> Step(const queue::TablesReader& reader, absl::Time now);

 private:
  const NodeId self_;
  bool begun_ = false;
  std::optional<std::string> from_;
};

}  // namespace holdfast::node
