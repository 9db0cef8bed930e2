// ops/cli/remote/restart_lease.h
// Holds the cluster's restart lock (proto/maintenance.proto) from Acquire() until destruction. If
// the process dies, the lock expires.
// Threads: one; it renews the lock on a thread of its own, from which it also calls `send`.
#pragma once

#include <atomic>
#include <functional>
#include <future>
#include <string>
#include <thread>

#include "base/status.h"
#include "proto/maintenance.pb.h"

namespace holdfast::cli {

class RestartLease {
 public:
  using Send =
      std::function<absl::StatusOr<admin::RestartLockResponse>(const admin::RestartLockRequest&)>;

  explicit RestartLease(Send send);
  ~RestartLease();
  RestartLease(const RestartLease&) = delete;
  RestartLease& operator=(const RestartLease&) = delete;

  // Returns the plan that an earlier run left. Waits for the lock of an interrupted run to expire.
  // kAlreadyExists: another run is renewing it.
  absl::StatusOr<admin::RestartPlan> Acquire();
  // Like CheckHeld(), but asks the cluster.
  absl::Status Renew() { return Renew(renewal_); }
  absl::Status SavePlan(const admin::RestartPlan& plan);
  // kAlreadyExists: the lock expired and another run took it.
  absl::Status CheckHeld() const;
  const std::string& token() const { return renewal_.token(); }

 private:
  absl::Status Renew(const admin::RestartLockRequest& request);

  const Send send_;
  admin::RestartLockRequest renewal_;
  std::atomic<bool> lost_{false};
  std::promise<void> ending_;
  std::thread renewer_;
};

}  // namespace holdfast::cli
