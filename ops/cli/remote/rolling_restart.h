// ops/cli/remote/rolling_restart.h
// Restarts the nodes of a cluster one at a time, optionally after installing another version. It
// stops at the first failure; another run with the same options continues from there.
// Threads: blocks its caller for the whole run.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/status.h"
#include "ops/cli/remote/ssh_host.h"
#include "proto/bundle.pb.h"
#include "proto/maintenance.pb.h"

namespace holdfast::cli {

struct RollingOptions {
  static constexpr uint32_t kDrainSecondsMax = 240;

  std::string version;  // Empty: a restart without an upgrade.
  // Shell commands, with the placeholders {host}, {node} and {version}. Either may be empty.
  std::string install_command;
  std::string restart_command;  // For builds without the NodeRestart call.
  std::string package;          // From ReadPackage(), instead of `install_command`.
  SshOptions ssh;
  uint64_t local_node_id = 0;  // The node on this machine, if any.
  std::string reason;
  uint32_t settle_seconds = 60;
  uint32_t wait_seconds = 600;  // For a restarted node to become healthy.
  uint32_t drain_seconds = 0;   // 0: the node's drain_deadline.
  bool no_lock = false;
  bool all = false;  // Includes nodes that are done or have the version already.
};

// kFailedPrecondition: `version` cannot run beside one of the members.
absl::Status CheckUpgradeStep(const admin::ClusterStatusResponse& cluster,
                              const std::string& version);

// `say` gets a line for each step. `report` is also filled in after a failure. kUnavailable: no
// node could be reached at the start.
absl::Status RunRollingRestart(const RollingOptions& options, const admin::AdminBundle& context,
                               const std::function<void(const std::string&)>& say,
                               admin::RollingRestartReport* report);

// Restarts only the context's first node, and waits until the cluster is healthy. That node
// may be unhealthy before. An interrupted rolling restart stays resumable. kUnavailable as above.
absl::Status RestartRemoteNode(const RollingOptions& options, const admin::AdminBundle& context,
                               const std::function<void(const std::string&)>& say);

}  // namespace holdfast::cli
