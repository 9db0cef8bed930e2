// node/backup_mx/outage/notice_sender.h
// NoticeSender queues the messages of one OutageNotice, one for each contact. Their queue ids and
// groups follow from the notice, so a leader that starts again queues none of them twice.
// Threads:  owned by the apply context.
// Lifetime: everything in Parts outlives it. Stop the apply context before destroying it.
// Limits:   one notice, and kInFlightMax proposals, at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "node/backup_mx/outage/outage_status.h"
#include "node/backup_mx/outage/primary_state.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"

namespace holdfast::node {

class NoticeSender {
 public:
  static constexpr size_t kInFlightMax = 16;
  struct Parts : NodeEnv {
    OutageStatus& status;
  };
  struct Job {
    std::string primary;
    OutageNotice notice;
  };

  explicit NoticeSender(Parts parts) : parts_(std::move(parts)) {}

  bool idle() const { return !job_; }
  // Only while idle().
  void Begin(Job job);
  // Proposes messages, also those that failed. Returns the job once all are queued.
  std::optional<Job> Tick();
  void Cancel() { job_.reset(); }

 private:
  struct Contact {
    std::vector<const HostedDomain*> domains;
    bool in_flight = false;
  };

  // False: the address is invalid.
  bool Propose(const std::string& address, const Contact& contact);
  void OnProposed(const std::string& address, const absl::Status& status);

  const Parts parts_;
  std::optional<Job> job_;
  uint64_t jobs_ = 0;
  std::shared_ptr<const PrimaryIndex> index_;  // Owns the domains.
  std::map<std::string, Contact> contacts_;    // Whose message is not queued yet.
  absl::Duration next_try_;                    // Clock::SinceBoot().
};

}  // namespace holdfast::node
