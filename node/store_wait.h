// node/store_wait.h
// StoreWait is the one loop of a node that cannot use its store, whatever the error. It tells the
// peers why, tries the store again, and asks for a rebuild where only that can help. Under a
// supervisor the node stays up meanwhile, not ready, because a restart would repair nothing.
//
//   cause                             tried again       rebuild
//   kUnavailable: the storage fails   every second      only by command
//   kResourceExhausted: no space      every second      if the store itself fills the disk
//   kDataLoss: a lasting read error   every second      yes
//   a finding of the last process     after 30 seconds  yes
//   the store is damaged or missing   no                yes
//
// Threads:  RequestRebuild() from any; the rest from the thread that starts the node.
// Lifetime: `node` outlives it.
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "node/node_components.h"
#include "node/runtime/store/disk_probe.h"
#include "node/runtime/store/store_rebuild.h"

namespace holdfast::node {

class StoreWait {
 public:
  explicit StoreWait(NodeComponents& node) : node_(node) {}

  // Whether there is a store. An error: the directory cannot be examined, or lacks its disk.
  absl::StatusOr<bool> FindStore() const;
  // Returns OK once `open` has. `existed`: the result of FindStore() that PeerRoom::Start() got.
  // kCancelled: `give_up` returned true, as it does when this class restarts the process. Any other
  // error is one of the configuration, or there is no supervisor.
  absl::Status Run(const absl::StatusOr<bool>& existed, const std::function<absl::Status()>& open,
                   const std::function<bool()>& give_up);
  // For an error of the start after Run(). If it is one of the storage, a supervised node reports
  // it and restarts, and the result is kCancelled.
  absl::Status RestartAfter(const absl::Status& error);

  // Waits for their answers, at most a second.
  void TellPeers(const Problem& problem);
  // From `holdfast node rebuild`.
  absl::Status RequestRebuild(const peer_call::Rebuild& request);

 private:
  absl::Status RestartWith(const std::function<void()>& restart) const;
  void TakeFindings();
  absl::Status Try(const std::function<absl::Status()>& open);
  bool IsLost(const absl::Status& cause) const;
  bool WaitsFor(const absl::Status& cause) const;
  void SetCause(const absl::Status& cause);
  bool StoreFillsDisk() const;
  void AdvanceRebuild();
  Problem CurrentProblem() const;
  // How long the node waits for the beginning of a rebuild.
  absl::Duration Patience() const;

  NodeComponents& node_;
  const std::string& data_dir_ = node_.settings.data_dir;
  const Clock& clock_ = node_.clock;
  std::function<bool()> give_up_;
  ReadProbe reads_{data_dir_};
  std::optional<bool> existed_;  // nullopt: FindStore() failed.
  int failures_ = 0;             // Of the last processes, in a row.
  absl::Status finding_;         // Of the last process; it keeps the store closed for a time.
  absl::Status loss_;            // The store is certainly damaged or missing.
  absl::Status cause_;
  absl::Duration cause_since_;
  std::optional<StoreRebuild> rebuild_;
  StoreRebuild::Progress progress_;
  bool has_withdrawn_ = false;
  std::atomic<bool> is_waiting_{false};
  Mutex mutex_;
  std::optional<peer_call::Rebuild> requested_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
