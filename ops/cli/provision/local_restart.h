// ops/cli/provision/local_restart.h
// Restarts the node on this machine through systemd, if the cluster can tolerate it, for
// `holdfast node restart` and for commands that change a node file.
// Threads: the command's own.
// Errors:  false means that the session has printed one.
#pragma once

#include <cstdint>
#include <string>

#include "ops/cli/core/session.h"

namespace holdfast::cli {

inline constexpr const char* kService = "holdfastd";

struct RestartRequest {
  std::string service = kService;
  // Empty: kServiceConfig for the default service, otherwise none.
  std::string config;
  admin::NodeDrainRequest drain;
  std::string version = {};  // That must be installed; empty: any.
};

// Drains and restarts the node. Returns when the cluster is healthy again.
bool RestartThisNode(Session& session, const RestartRequest& request);
// The same with the default drain. `config` is its node file.
bool RestartThisNode(Session& session, const std::string& service, const std::string& config);
// Asks the node whether the addresses in its node file are available.
bool CanBindAfterRestart(Session& session);
// Whether the node file `config` is that of node `node_id`.
bool IsNodeFileOf(Session& session, const std::string& config, uint64_t node_id);

// Waits until the session's deadline. `old`: a member whose process must also have been replaced.
bool AwaitHealthyCluster(Session& session, const admin::ClusterNode* old = nullptr);
// Empty if the cluster has no such member.
admin::ClusterNode NodeWithId(const admin::ClusterStatusResponse& cluster, uint64_t id);

}  // namespace holdfast::cli
