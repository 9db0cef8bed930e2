#include "node/replication/env/node_health.h"

#include <utility>

namespace holdfast::node {

void NodeHealth::SetStarting(std::string why) {
  MutexLock lock(mutex_);
  starting_.store(!why.empty(), std::memory_order_relaxed);
  starting_why_ = std::move(why);
}

void NodeHealth::SetClusterSpaceShort(std::string why) {
  MutexLock lock(mutex_);
  space_short_ = std::move(why);
}

void NodeHealth::SetOverloaded(std::string why, bool memory) {
  MutexLock lock(mutex_);
  overloaded_ = std::move(why);
  overloaded_memory_ = memory;
}

void NodeHealth::SetClockOff(std::string why) {
  MutexLock lock(mutex_);
  clock_off_ = std::move(why);
}

void NodeHealth::SetNoSecrets(std::string why) {
  MutexLock lock(mutex_);
  no_secrets_ = std::move(why);
}

std::string NodeHealth::no_secrets() const {
  MutexLock lock(mutex_);
  return no_secrets_;
}

void NodeHealth::SetNoOutboundPath(std::string why) {
  MutexLock lock(mutex_);
  no_outbound_path_ = std::move(why);
}

void NodeHealth::SetOutboundFault(std::string why) {
  MutexLock lock(mutex_);
  outbound_fault_ = std::move(why);
}

std::string NodeHealth::outbound_fault() const {
  MutexLock lock(mutex_);
  return outbound_fault_;
}

std::string NodeHealth::cannot_lead() const {
  MutexLock lock(mutex_);
  return no_secrets_.empty() ? no_outbound_path_ : no_secrets_;
}

void NodeHealth::SetCannotReplicate(std::string why) {
  MutexLock lock(mutex_);
  cannot_replicate_ = std::move(why);
}

std::string NodeHealth::cannot_replicate() const {
  MutexLock lock(mutex_);
  return cannot_replicate_;
}

void NodeHealth::SetUnappliedPolicy(std::string why) {
  MutexLock lock(mutex_);
  unapplied_policy_ = std::move(why);
}

std::string NodeHealth::unapplied_policy() const {
  MutexLock lock(mutex_);
  return unapplied_policy_;
}

void NodeHealth::SetDuplicateNode(std::string why) {
  MutexLock lock(mutex_);
  duplicate_node_ = std::move(why);
}

std::string NodeHealth::duplicate_node() const {
  MutexLock lock(mutex_);
  return duplicate_node_;
}

void NodeHealth::SetSlowLink(std::string why) {
  MutexLock lock(mutex_);
  slow_link_ = std::move(why);
}

std::string NodeHealth::slow_link() const {
  MutexLock lock(mutex_);
  return slow_link_;
}

void NodeHealth::SetStoreDamage(std::string what) {
  MutexLock lock(mutex_);
  store_damage_ = std::move(what);
}

std::string NodeHealth::store_damage() const {
  MutexLock lock(mutex_);
  return store_damage_;
}

void NodeHealth::SetBackup(BackupHealth backup) {
  MutexLock lock(mutex_);
  backup_ = std::move(backup);
}

BackupHealth NodeHealth::backup() const {
  MutexLock lock(mutex_);
  return backup_;
}

void NodeHealth::SetFilterDown(std::string why) {
  MutexLock lock(mutex_);
  filter_down_ = std::move(why);
}

absl::Status NodeHealth::Ready() const {
  HOLDFAST_RETURN_IF_ERROR(MayAccept());
  {
    MutexLock lock(mutex_);
    if (!filter_down_.empty()) return absl::UnavailableError(ToAbsl(filter_down_));
  }
  if (commits_stuck_.load(std::memory_order_relaxed)) {
    return absl::UnavailableError("this node cannot commit mail: replication is stalled");
  }
  if (!sessions_full_.load(std::memory_order_relaxed)) return absl::OkStatus();
  return absl::AbortedError("all SMTP sessions are in use (sessions.sessions_max)");
}

absl::Status NodeHealth::MayStamp() const {
  MutexLock lock(mutex_);
  if (clock_off_.empty()) return absl::OkStatus();
  return absl::UnavailableError(ToAbsl(clock_off_));
}

absl::Status NodeHealth::Reason() const {
  HOLDFAST_RETURN_IF_ERROR(MayStamp());
  MutexLock lock(mutex_);
  if (!no_secrets_.empty()) {
    return absl::UnavailableError("this node can't read the cluster's secrets; use another one");
  }
  if (!space_short_.empty()) return absl::ResourceExhaustedError(ToAbsl(space_short_));
  if (overloaded_.empty()) return absl::OkStatus();
  return MakeStatus(
      overloaded_memory_ ? absl::StatusCode::kResourceExhausted : absl::StatusCode::kAborted,
      "this node is overloaded: {}", overloaded_);
}

absl::Status NodeHealth::MayAccept(uint64_t message_bytes) const {
  if (stopping_.load(std::memory_order_relaxed)) return absl::UnavailableError("shutting down");
  if (removed_.load(std::memory_order_relaxed)) {
    return absl::UnavailableError("This node was removed from the cluster. Stop it.");
  }
  if (no_space_.load(std::memory_order_relaxed)) {
    return absl::ResourceExhaustedError("insufficient storage: the disk is full");
  }
  if (starting_.load(std::memory_order_relaxed)) {
    MutexLock lock(mutex_);
    if (!starting_why_.empty()) return absl::UnavailableError(ToAbsl(starting_why_));
  }
  if (store_only()) return absl::UnavailableError("this node is store-only; use another one");
  if (draining_.load(std::memory_order_relaxed)) {
    return absl::UnavailableError("this node is drained; use another one");
  }
  if (disk_.Room() < message_bytes) {
    return MakeStatus(absl::StatusCode::kResourceExhausted,
                      "insufficient storage: {} MiB free, {} MiB are kept in reserve",
                      disk_.free_bytes() >> 20, disk_.reserve_bytes() >> 20);
  }
  if (disk_behind_.load(std::memory_order_relaxed)) {
    return absl::ResourceExhaustedError("the disk cannot keep up with incoming mail");
  }
  if (const std::string why = cannot_replicate(); !why.empty()) {
    return absl::UnavailableError(ToAbsl(why));
  }
  if (policy_pending_.load(std::memory_order_relaxed)) {
    return absl::UnavailableError("this node has not received the cluster's policy yet");
  }
  if (!leaders_.AnyHasLeader()) {
    return absl::UnavailableError("no quorum: no queue group has a leader");
  }
  return Reason();
}

}  // namespace holdfast::node
