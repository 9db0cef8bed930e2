#include "node/replication/env/node_health.h"

#include <utility>

namespace holdfast::node {
namespace {

constexpr char kSessionsFullText[] = "all SMTP sessions are in use (sessions.sessions_max)";
constexpr auto kRetry = absl::StatusCode::kUnavailable;
constexpr auto kNoRoom = absl::StatusCode::kResourceExhausted;

constexpr char kRaisingLevelText[] = "this node is raising the cluster's feature level";

absl::Status OtherFormationRefusal(NodeId member) {
  return MakeStatus(kRetry,
                    "no quorum: node {} belongs to another incarnation of this cluster; see "
                    "docs/runbooks/two-clusters.md",
                    member.value());
}

}  // namespace

void NodeHealth::Set(bool NodeFacts::*fact, bool value) {
  MutexLock lock(mutex_);
  facts_.*fact = value;
}

void NodeHealth::SetMembership(const MembershipFacts& membership, const Clock& clock) {
  MutexLock lock(mutex_);
  facts_.membership = membership;
  clock_ = &clock;
}

void NodeHealth::SetDivergedFrom(NodeId member) {
  MutexLock lock(mutex_);
  facts_.diverged_from = member;
}

void NodeHealth::SetStarting(std::string why) {
  MutexLock lock(mutex_);
  facts_.starting = !why.empty();
  starting_why_ = std::move(why);
}

void NodeHealth::SetBelowMinimumLevel(bool below, std::string obstacle) {
  MutexLock lock(mutex_);
  facts_.below_minimum_level = below;
  facts_.has_old_member = !obstacle.empty();
  level_obstacle_ = std::move(obstacle);
}

void NodeHealth::SetStartupRefusal(std::string why) {
  MutexLock lock(mutex_);
  startup_refusal_ = std::move(why);
}

void NodeHealth::SetClusterSpaceShort(std::string why) {
  MutexLock lock(mutex_);
  facts_.cluster_space_short = !why.empty();
  space_short_ = std::move(why);
}

void NodeHealth::SetOverloaded(std::string why, bool memory) {
  MutexLock lock(mutex_);
  facts_.overloaded = !why.empty();
  overloaded_ = std::move(why);
  overloaded_memory_ = memory;
}

void NodeHealth::SetClockOff(std::string why) {
  MutexLock lock(mutex_);
  facts_.clock_off = !why.empty();
  clock_off_ = std::move(why);
}

void NodeHealth::Report(Problem problem) {
  const Problem::Kind kind = problem.kind;
  MutexLock lock(mutex_);
  problems_.erase(kind);
  if (!problem.text.empty()) problems_.emplace(kind, std::move(problem));
  facts_.no_secrets = problems_.contains(Problem::kNoSecretsKey);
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
  facts_.cannot_replicate = !why.empty();
  cannot_replicate_ = std::move(why);
}

std::string NodeHealth::cannot_replicate() const {
  MutexLock lock(mutex_);
  if (facts_.diverged_from == NodeId{}) return cannot_replicate_;
  return std::string(Message(RefusalFor(Restriction::kDiverged)));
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

NodeFacts NodeHealth::Facts() const {
  MutexLock lock(mutex_);
  NodeFacts facts = facts_;
  if (clock_ != nullptr) facts.now = clock_->SinceBoot();
  return facts;
}

bool NodeHealth::IsCurrent() const {
  const NodeFacts facts = Facts();
  return !facts.membership.control || facts.membership.control->IsCurrent(facts.now);
}

absl::Status NodeHealth::MayAccept(uint64_t message_bytes) const {
  return Check(Activity::kAccept, message_bytes);
}

absl::Status NodeHealth::Check(Activity activity, uint64_t message_bytes) const {
  const bool disk_reserve_reached = disk_.Room() < message_bytes;
  // One lock for the decision and its text, which must agree.
  MutexLock lock(mutex_);
  NodeFacts facts = facts_;
  if (clock_ != nullptr) facts.now = clock_->SinceBoot();
  facts.disk_reserve_reached = disk_reserve_reached;
  facts.no_leader = !leaders_.AnyHasLeader();
  return RefusalFor(FindRestriction(facts, activity));
}

absl::Status NodeHealth::RefusalFor(Restriction restriction) const {
  using enum Restriction;
  switch (restriction) {
    case kNone:
    case kClockUnconfirmed:  // This and the next refuse no mail.
    case kAwaitsMembers:
      return absl::OkStatus();
    case kStopping:
      return {kRetry, "shutting down"};
    case kRemoved:
      return {kRetry, kRemovedText};
    case kSuperseded:
      return MakeStatus(kRetry,
                        "the cluster was recovered on node {} without this node; see "
                        "docs/runbooks/lost-majority.md",
                        facts_.membership.recovered_member.value());
    case kNoSpace:
      return {kNoRoom, "insufficient storage: the disk is full or out of inodes"};
    case kStarting:
      return {kRetry, starting_why_};
    case kOldMember:
    case kBelowMinimumLevel:
      return {kRetry, level_obstacle_.empty() ? kRaisingLevelText : level_obstacle_};
    case kStoreOnly:
      return {kRetry, "this node is store-only"};
    case kDrained:
      return {kRetry, "this node is drained"};
    case kDiskReserve:
      return MakeStatus(kNoRoom, "insufficient storage: {} MiB free, {} MiB are kept in reserve",
                        disk_.free_bytes() >> 20, disk_.reserve_bytes() >> 20);
    case kDiskBehind:
      return {kNoRoom, "the disk cannot keep up with incoming mail"};
    case kDiverged:
      return MakeStatus(kRetry, "no quorum: the history of this node differs from that of node {}",
                        facts_.diverged_from.value());
    case kOtherFormation:
      return OtherFormationRefusal(facts_.membership.member_of_other_formation);
    case kCannotReplicate:
      return {kRetry, cannot_replicate_};
    case kNoPolicy:
      return {kRetry, "this node has not received the cluster's policy yet"};
    case kNoQuorum:
      return {kRetry, "no quorum: no queue group has a leader"};
    case kCatchingUp:
      return {kRetry, "this node is catching up with the cluster's policy"};
    case kOutdated:
      return {kRetry,
              "this node's policy may be out of date, because the control group does not confirm "
              "it; see docs/runbooks/outdated-node.md"};
    case kClockOff:
      return {kRetry, clock_off_};
    case kNoSecrets:
      return {kRetry, "this node can't read the cluster's secrets"};
    case kClusterSpace:
      return {kNoRoom, space_short_};
    case kOverloaded:
      return MakeStatus(overloaded_memory_ ? kNoRoom : absl::StatusCode::kAborted,
                        "this node is overloaded: {}", overloaded_);
  }
  return absl::InternalError("unknown restriction");
}

}  // namespace holdfast::node
