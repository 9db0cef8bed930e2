// node/admin/maintenance/nightly_backup.h
// NightlyBackup writes a backup into this node's backup directory every night, and deletes the
// oldest ones. The file names are its only state, so a missed night is made up after a restart, and
// a backup that `holdfast backup --into` has put there counts too.
//
// Threads:  it works on a thread of its own. Stop() cancels a backup in progress, and blocks.
// Lifetime: the parts outlive Stop().
// Errors:   a failure deletes nothing, is logged, shows in NodeHealth, and is retried with backoff.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/context.h"
#include "base/mutex.h"
#include "node/common/metrics.h"
#include "node/common/new_file.h"
#include "node/config/node_settings.h"
#include "node/replication/env/node_health.h"

namespace holdfast::node {

// True from 03:30 in `zone` on, unless there has been a backup since 03:00. The first backup of all
// is due after an hour of `uptime`, by when the operator has made something worth keeping.
bool IsBackupDue(std::optional<absl::Time> newest, absl::Time now, absl::Duration uptime,
                 absl::TimeZone zone);

class NightlyBackup {
 public:
  struct Parts {
    const NodeSettings& settings;
    std::function<bool()> has_cluster;  // False until the node has the cluster's policy.
    std::function<absl::Status(const AppendToFile&)> produce;  // The bytes of a backup file.
    NodeHealth& health;
    MetricRegistry& metrics;
    const Clock& clock;
  };

  explicit NightlyBackup(Parts parts);
  ~NightlyBackup() { Stop(); }
  void Stop();

 private:
  void Run();
  absl::Status Write(absl::Time now);
  // False: Stop() was called.
  bool Wait(absl::Duration duration);

  const Parts parts_;
  const std::string directory_;
  Mutex mutex_;
  CondVar stopped_;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  ThreadContext thread_{"hf-backup", 1};
};

}  // namespace holdfast::node
