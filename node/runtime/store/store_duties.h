// node/runtime/store/store_duties.h
// StoreDuties is a running member's work on the stores in its data directory. It records when its
// own store is in sync. After a rebuild it deletes the old store if store_proof.h allows that.
// Otherwise it keeps the store, exports its unconfirmed mail, and reports the problem `old_store`.
// Threads:  old stores are read on its own thread.
// Lifetime: everything in Parts outlives Stop(), and this object outlives the ticker.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <string>

#include "base/context.h"
#include "node/common/problem.h"
#include "node/replication/env/node_env.h"
#include "node/replication/peers/peer_gate.h"
#include "node/runtime/store/kept_mail.h"
#include "node/runtime/store/store_proof.h"

namespace holdfast::node {

class StoreDuties {
 public:
  struct Parts : NodeEnv {
    const NodeSettings& settings;
    const raft::Store& store;
    PeerGate& gate;
    std::function<bool()> is_rebuilt;  // Whether a rebuild has made this store, and has finished.
  };
  explicit StoreDuties(Parts parts);

  void Stop();

 private:
  void MeasureStore();
  void WatchSync();
  void SettleOldStores();
  absl::StatusOr<StoreComparison> Compare(const std::string& path);
  absl::Status Export(const std::string& path, const std::string& into);
  Problem ProblemOf(const std::string& path);

  const Parts parts_;
  const absl::Duration started_ = parts_.clock.SinceBoot();
  std::string in_sync_with_;  // This and the next two belong to the background context.
  absl::Duration in_sync_since_;
  std::string recorded_;
  struct Failure {
    absl::Status status;
    absl::Duration retry_at = -absl::InfiniteDuration();
  };
  std::map<std::string, Failure> failed_exports_;
  std::map<std::string, KeptMail> kept_mail_;
  std::atomic<bool> stopping_{false};
  ThreadContext context_{"hf-old-stores", 2};
};

}  // namespace holdfast::node
