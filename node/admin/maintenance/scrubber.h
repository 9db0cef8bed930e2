// node/admin/maintenance/scrubber.h
// Scrubber verifies this node's store: first its files of rows and logs, then each body that the
// rows refer to. It does so every `storage.scrub_interval`, on request, and when the reclamation of
// disk space has met damage. After a restart it repeats only the step that was interrupted.
//
// Threads:  thread-safe. It works on a thread of its own, and only Stop() blocks.
// Lifetime: the parts outlive Stop(), which must precede that of the host.
// Limits:   `storage.scrub_bytes_per_second`. One page of rows, one body and 32 findings in memory;
//           further unrepaired bodies are counted, and tried again by a scrub an hour later.
#pragma once

#include <atomic>
#include <string>
#include <vector>

#include "base/context.h"
#include "base/mutex.h"
#include "node/admin/maintenance/body_repair.h"
#include "node/common/metrics.h"
#include "node/config/settings.h"
#include "node/replication/env/node_env.h"
#include "node/replication/env/node_health.h"
#include "proto/maintenance.pb.h"
#include "raft/host/rate_limit.h"

namespace holdfast::node {

class Scrubber {
 public:
  struct Parts : NodeEnv {
    const NodeSettings& settings;
    raft::Store& store;
    raft::GroupHost& host;
  };

  explicit Scrubber(const Parts& parts);
  ~Scrubber() { Stop(); }

  // Starts a scrub from the beginning. Report() shows it as running at once.
  void Start();
  admin::NodeScrub Report() const;
  void Stop();

 private:
  void AddGauges();
  void Run();
  void BeginIfDue();
  void Step();
  absl::Status VerifyFiles();
  absl::Status VerifyBodies(GroupId group);
  void Repair(admin::DamagedBody body);
  void RetryListed();
  void Finish(const absl::Status& status);
  void CountRepaired(uint64_t count);
  // Counts a read, and waits as the rate requires. False: the step is cancelled.
  bool Pace(uint64_t bytes, uint64_t charged_bytes);
  // False: Start() or Stop() was called.
  bool Wait(absl::Duration duration);
  void Publish();
  void Save();

  const Parts parts_;
  const std::string path_;
  const std::vector<GroupId> groups_;  // One for each step. The control group has no bodies.
  Counter& bytes_total_;
  Counter& repaired_total_;

  // Used only on the thread.
  BodyRepair repair_;
  raft::RateLimit rate_;
  admin::NodeScrub scrub_;
  std::string saved_;
  raft::StoreCounters seen_;
  absl::Duration check_at_;  // When the listed bodies are read again, by Clock::SinceBoot().
  absl::Duration fetch_at_;  // When the other nodes are asked for them again.
  absl::Duration fetch_pause_;

  mutable Mutex mutex_;
  CondVar changed_;
  admin::NodeScrub published_ ABSL_GUARDED_BY(mutex_);
  bool requested_ ABSL_GUARDED_BY(mutex_) = false;
  std::atomic<bool> stopping_{false};  // Set with the mutex held.
  ThreadContext thread_{"hf-scrub", 1};
};

}  // namespace holdfast::node
