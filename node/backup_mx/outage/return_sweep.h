// node/backup_mx/outage/return_sweep.h
// ReturnSweep finds the messages of one queue group that wait for a retry time although their
// primary has returned. They are few: during an outage most mail is never attempted, stays due, and
// needs no command at all. The others are made due in batches.
// Threads: thread-compatible. Pure.
// Limits:  a Step() reads at most kRowsPerStep units and domains.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <map>
#include <set>
#include <string>

#include "queue/state/queue_types.h"
#include "queue/state/tables.h"

namespace holdfast::node {

class ReturnSweep {
 public:
  static constexpr size_t kRowsPerStep = 200;

  struct Batch {
    std::set<queue::QueueId> messages;
    std::map<std::string, absl::Time> domains;  // To be added again if the batch is lost.
  };

  // The domain's mail whose last attempt began before `before` is to be due.
  void Add(const std::string& domain, absl::Time before);
  void Clear() { domains_.clear(); }
  bool empty() const { return domains_.empty(); }

  Batch Step(const queue::TablesReader& reader, absl::Time now);

 private:
  struct Progress {
    absl::Time before = absl::InfinitePast();
    std::string from;  // A key of the ready list; empty: the first that is not due.
  };

  std::map<std::string, Progress> domains_;
};

}  // namespace holdfast::node
