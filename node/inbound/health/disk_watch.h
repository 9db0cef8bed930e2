// node/inbound/health/disk_watch.h
// DiskWatch monitors the free space of the data directory. It makes the node refuse mail while
// space is low (NodeHealth), and makes the store reclaim the space of finished mail, more
// aggressively as space runs out.
// Threads:  one caller of Look() at a time. Reclaiming runs on a separate thread.
// Lifetime: store and health outlive it. Call Stop() before the store is closed.
#pragma once

#include <atomic>

#include "base/context.h"
#include "node/replication/env/node_health.h"
#include "raft/storage/store.h"

namespace holdfast::node {

class DiskWatch {
 public:
  DiskWatch(raft::Store& store, NodeHealth& health) : store_(store), health_(health) {}
  ~DiskWatch() { Stop(); }

  // Call before accepting mail, and then about once a second.
  void Look();
  // Waits for reclaiming to finish.
  void Stop();

 private:
  void Tend(bool is_short);

  raft::Store& store_;
  NodeHealth& health_;
  bool low_ = false;
  std::atomic<bool> tending_{false};
  ThreadContext space_{"hf-space", 1};
};

}  // namespace holdfast::node
