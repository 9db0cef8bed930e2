// node/admin/core/early_admin.h
// EarlyAdmin serves the admin socket while the node has no store, because it is starting or waiting
// for other nodes. `holdfast status` and `holdfast cluster status` report its progress, `node
// rebuild` works, and all other calls are refused with that reason. AdminService replaces it. The
// cluster's feature level is in the store, so it is reported as 0 (unknown).
//
// Threads:  Start() and the destructor from one thread; `reason` is called on gRPC's threads.
// Lifetime: what `reason` needs outlives it.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/status.h"
#include "base/strong_id.h"
#include "node/config/settings.h"
#include "proto/peer_call.pb.h"

namespace holdfast::node {

struct EarlyFacts {
  std::string socket;
  NodeId node_id;
  std::string hostname;
  absl::Time started;
  // The lowest and the highest feature level that this build supports.
  uint32_t level_min = 0;
  uint32_t level_max = 0;
  // Why the node refuses mail.
  std::function<std::string()> reason;
  // Whether it waits for the other initial nodes of a new cluster.
  std::function<bool()> forming = [] { return false; };
  // Served to node certificates alone, for `holdfast enroll`: revocations are not known yet.
  std::optional<AdminTcpSettings> tcp = std::nullopt;
  // `holdfast node rebuild`, on the socket only.
  std::function<absl::Status(const peer_call::Rebuild&)> rebuild = nullptr;
};

class EarlyAdmin {
 public:
  // Null if the socket is in use or cannot be created. AdminService reports that error later.
  static std::unique_ptr<EarlyAdmin> Start(EarlyFacts facts);
  ~EarlyAdmin();

 private:
  class Impl;
  explicit EarlyAdmin(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::node
