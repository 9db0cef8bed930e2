#include "node/replication/env/node_health.h"

#include <utility>

namespace holdfast::node {
namespace {

constexpr char kSessionsFullText[] = "all SMTP sessions are in use (sessions.sessions_max)";

}  // namespace

void NodeHealth::SetStarting(std::string why) {
  MutexLock lock(mutex_);
  starting_.store(!why.empty(), std::memory_order_relaxed);
  starting_why_ = std::move(why);
}

void NodeHealth::SetStartupRefusal(std::string why) {
  MutexLock lock(mutex_);
  startup_refusal_ = std::move(why);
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

void NodeHealth::Report(Problem problem) {
  const Problem::Kind kind = problem.kind;
  MutexLock lock(mutex_);
  problems_.erase(kind);
  if (!problem.text.empty()) problems_.emplace(kind, std::move(problem));
}

std::optional<Problem> NodeHealth::Find(Problem::Kind kind) const {
  MutexLock lock(mutex_);
  const auto found = problems_.find(kind);
  return found == problems_.end() ? std::nullopt : std::optional(found->second);
}

std::vector<Problem> NodeHealth::Problems() const {
  std::vector<Problem> all;
  MutexLock lock(mutex_);
  all.reserve(problems_.size());
  for (const auto& [kind, problem] : problems_) all.push_back(problem);
  if (sessions_full_.load(std::memory_order_relaxed))
    all.push_back({Problem::kSessionsFull, "", kSessionsFullText, {"status"}, ""});
  if (!backup_.warning.empty()) all.push_back({Problem::kBackupFails, "", backup_.warning});
  return all;
}

std::string NodeHealth::cannot_lead() const {
  std::optional<Problem> cause = Find(Problem::kNoSecretsKey);
  if (!cause) cause = Find(Problem::kNoOutboundPath);
  return cause ? cause->text : "";
}

void NodeHealth::SetCannotReplicate(std::string why) {
  MutexLock lock(mutex_);
  cannot_replicate_ = std::move(why);
}

std::string NodeHealth::cannot_replicate() const {
  MutexLock lock(mutex_);
  return cannot_replicate_;
}

void NodeHealth::SetFloor(const FloorState& floor) {
  MutexLock lock(mutex_);
  floor_ = floor;
}

FloorState NodeHealth::floor() const {
  MutexLock lock(mutex_);
  return floor_;
}

void NodeHealth::SetSendersAtLimit(std::vector<SenderAtLimit> senders) {
  MutexLock lock(mutex_);
  senders_at_limit_ = std::move(senders);
}

std::vector<SenderAtLimit> NodeHealth::senders_at_limit() const {
  MutexLock lock(mutex_);
  return senders_at_limit_;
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
  return absl::AbortedError(kSessionsFullText);
}

std::string NodeHealth::ConnectionRefusal() const {
  if (MayAccept().ok()) return "";
  MutexLock lock(mutex_);
  if (!startup_refusal_.empty()) return "Not ready: " + startup_refusal_;
  return !overloaded_.empty() && better_elsewhere_ ? "This node is overloaded" : "";
}

absl::Status NodeHealth::MayStamp() const {
  MutexLock lock(mutex_);
  if (clock_off_.empty()) return absl::OkStatus();
  return absl::UnavailableError(ToAbsl(clock_off_));
}

absl::Status NodeHealth::Reason() const {
  HOLDFAST_RETURN_IF_ERROR(MayStamp());
  MutexLock lock(mutex_);
  if (problems_.contains(Problem::kNoSecretsKey)) {
    return absl::UnavailableError("this node can't read the cluster's secrets");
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
    return absl::ResourceExhaustedError("insufficient storage: the disk is full or out of inodes");
  }
  if (starting_.load(std::memory_order_relaxed)) {
    MutexLock lock(mutex_);
    if (!starting_why_.empty()) return absl::UnavailableError(ToAbsl(starting_why_));
  }
  if (store_only()) return absl::UnavailableError("this node is store-only");
  if (draining_.load(std::memory_order_relaxed)) {
    return absl::UnavailableError("this node is drained");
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
