#include "node/store_wait.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <thread>
#include <utility>

#include "base/log.h"
#include "node/admin/core/peer_findings.h"
#include "node/admin/maintenance/installed_program.h"
#include "node/config/listen_check.h"
#include "node/config/process.h"
#include "node/runtime/cluster/cluster_view.h"
#include "node/runtime/store/amnesia.h"
#include "node/runtime/store/crash_file.h"
#include "node/runtime/store/free_space.h"
#include "node/runtime/store/rebuild_files.h"

namespace holdfast::node {
namespace {

// Damage that was found at run time may have been in memory, or in a file that is rarely read.
constexpr absl::Duration kDamagedStoreRetry = absl::Minutes(10);
// If the cluster may need this node for its quorum.
constexpr absl::Duration kNeededStoreRetry = absl::Seconds(30);
constexpr absl::Duration kStorageRetry = absl::Seconds(1);
constexpr absl::Duration kRestartPause = absl::Seconds(10);  // If the last restart did not help.
constexpr absl::Duration kUnsupervisedWait = absl::Seconds(15);  // Over kSilenceBeforeRebuild.
constexpr absl::Duration kVerificationWait = absl::Hours(1);
// Whatever else fills the disk may soon be gone.
constexpr absl::Duration kFullDiskRebuildDelay = absl::Seconds(30);
// One crash does not justify reading all tables.
constexpr int kFailuresBeforeReadProbe = 2;
constexpr std::chrono::milliseconds kRebuildPoll(250);
constexpr std::chrono::milliseconds kAbsencePoll(50);

// If so, they have a quorum without this node.
bool OthersLead(const PeerRoom& room, const Clock& clock) {
  return std::ranges::any_of(room.beats().All(), [&clock](const auto& one) {
    return clock.SinceBoot() - one.second.heard < kSilentAfter && !one.second.beat.groups().empty();
  });
}

}  // namespace

// The container image sets this variable, whatever the engine's restart policy.
bool WaitsForRepair() {
  const char* const value = std::getenv("HOLDFAST_WAIT_FOR_REPAIR");
  return value != nullptr ? std::string_view(value) == "1" : CheckSupervised().ok();
}

absl::Status StoreWait::RestartWith(const std::function<void()>& restart) const {
  restart();
  (void)
      give_up_();  // Takes the signal of the restart, which would otherwise stop the next program.
  return absl::CancelledError("restarting to use the store");
}

void StoreWait::TellPeers(const Problem& problem) {
  const absl::Duration until = clock_.SinceBoot() + absl::Seconds(1);
  while (!node_.room.SendAbsence(AbsenceOf(problem)) && clock_.SinceBoot() < until) {
    std::this_thread::sleep_for(kAbsencePoll);
  }
}

absl::Status StoreWait::RequestRebuild(const peer_call::Rebuild& request) {
  if (node_.room.alone())
    return absl::FailedPreconditionError("a rebuild needs a cluster of at least three nodes");
  if (!is_waiting_) return absl::UnavailableError("this node is starting");
  const MutexLock lock(mutex_);
  requested_ = request;
  return absl::OkStatus();
}

absl::StatusOr<bool> StoreWait::FindStore() const {
  // A store below the mount point is not the one that this node has used.
  HOLDFAST_RETURN_IF_ERROR(CheckMounted(data_dir_));
  HOLDFAST_ASSIGN_OR_RETURN(const bool exists, NodeStoreExists(node_.settings, clock_));
  if (exists) return true;
  if (const absl::Status made = EnsureDataDirectory(data_dir_); !made.ok())
    return absl::UnavailableError(made.message());
  return false;
}

void StoreWait::TakeFindings() {
  failures_ = CrashFile::Count(data_dir_);
  finding_ = TakeRecordedDamage(data_dir_);
  const std::optional<peer_call::Rebuild> request = TakeRebuildRequest(data_dir_);
  // A read error that the scrub has met is damage only if it lasts.
  const bool is_read_error =
      request && request->actor().empty() && raft::ReportsSystemError(request->reason());
  if (TakeRecordedStorageError(data_dir_) || is_read_error) failures_ = kFailuresBeforeReadProbe;
  if (!request || is_read_error) return;
  finding_.Update(absl::DataLossError(request->reason()));
  const MutexLock lock(mutex_);
  requested_ = request;
}

bool StoreWait::IsLost(const absl::Status& cause) const {
  // The cluster does not let a member begin with an empty directory.
  return absl::IsDataLoss(cause) ||
         (existed_ == false && !node_.room.alone() && absl::IsFailedPrecondition(cause));
}

absl::Status StoreWait::Try(const std::function<absl::Status()>& open) {
  HOLDFAST_RETURN_IF_ERROR(finding_);
  if (existed_ == true) HOLDFAST_RETURN_IF_ERROR(loss_);
  const bool is_retry = !cause_.ok();
  const absl::Status& loaded = node_.room.loaded();
  if (is_retry) {
    HOLDFAST_ASSIGN_OR_RETURN(const bool exists, FindStore());
    if (exists && existed_ == false) return RestartWith(node_.process.restart);  // A late mount.
    if (existed_ != exists) return RestartWith(node_.process.reexecute);
    HOLDFAST_RETURN_IF_ERROR(loss_);
  } else if (absl::IsUnavailable(loaded)) {
    return loaded;
  }
  if (existed_ == true) {
    HOLDFAST_ASSIGN_OR_RETURN(const FreeSpace free, FreeSpaceOf(data_dir_));
    HOLDFAST_RETURN_IF_ERROR(CheckSpaceToOpen(data_dir_, free));
  }
  // Each attempt of RocksDB on failing storage would leave files behind.
  const bool probes_reads = is_retry || failures_ >= kFailuresBeforeReadProbe;
  if (probes_reads || failures_ > 0)
    HOLDFAST_RETURN_IF_ERROR(probes_reads ? reads_.Check(clock_.SinceBoot())
                                          : CheckWritable(data_dir_));
  // This process could not read its settings and its forming record, or is half started.
  if (absl::IsUnavailable(loaded) || node_.store != nullptr)
    return RestartWith(node_.process.reexecute);
  absl::Status status = loaded.ok() ? open() : loaded;
  if (absl::IsAlreadyExists(status)) return RestartWith(node_.process.restart);  // A late mount.
  // A failed read can look like damage, so damage must show twice, on storage that works.
  if (absl::IsDataLoss(status) && loaded.ok() && node_.store == nullptr) {
    HOLDFAST_RETURN_IF_ERROR(reads_.Check(clock_.SinceBoot()));
    if (absl::Status again = open(); !absl::IsDataLoss(again)) return again;
  }
  if (IsLost(status)) loss_ = status;
  return status;
}

bool StoreWait::WaitsFor(const absl::Status& cause) const {
  if (IsLost(cause)) return WaitsForRepair() || !finding_.ok() || !node_.room.peers().empty();
  if (absl::IsResourceExhausted(cause)) return WaitsForRepair() || existed_ == true;
  return WaitsForRepair() && (absl::IsUnavailable(cause) || absl::IsNotFound(cause));
}

void StoreWait::SetCause(const absl::Status& cause) {
  const absl::Status before = std::exchange(cause_, cause);
  is_waiting_ = !cause.ok();
  if (before.code() == cause.code()) return;
  cause_since_ = clock_.SinceBoot();
  if (rebuild_ && !rebuild_->is_commanded()) rebuild_.reset();
  if (absl::IsResourceExhausted(before)) node_.early->OnSpaceBack(data_dir_);
  if (absl::IsResourceExhausted(cause)) {
    node_.early->OnNoSpace(data_dir_);
  } else if (!cause.ok()) {
    Log(LogLevel::kError, "store_unusable", {{"reason", Message(cause)}});
    node_.early->OnOutOfService(std::string(Message(cause)));
    TellPeers(CurrentProblem());
  }
}

bool StoreWait::StoreFillsDisk() const {
  if (!absl::IsResourceExhausted(cause_) ||
      clock_.SinceBoot() - cause_since_ < kFullDiskRebuildDelay)
    return false;
  const absl::StatusOr<FreeSpace> free = FreeSpaceOf(data_dir_);
  return free.ok() && (free->bytes < kSpaceToOpen.bytes || free->files >= kSpaceToOpen.files) &&
         DiscardableBytes(data_dir_) > free->bytes;
}

void StoreWait::AdvanceRebuild() {
  std::optional<peer_call::Rebuild> requested;
  {
    const MutexLock lock(mutex_);
    requested.swap(requested_);
  }
  if (!rebuild_ && !node_.room.alone() && (requested || IsLost(cause_) || StoreFillsDisk())) {
    peer_call::Rebuild request;
    request.set_reason(std::string(Message(cause_)));
    request.set_discard(absl::IsResourceExhausted(cause_));
    rebuild_.emplace(node_.settings, clock_, node_.room, request);
    has_withdrawn_ = true;
  }
  if (rebuild_ && requested) rebuild_->Merge(*requested);
  const StoreRebuild::Progress before =
      std::exchange(progress_, rebuild_ ? rebuild_->Step() : StoreRebuild::Progress());
  if (progress_.obstacle != before.obstacle && !progress_.obstacle.empty())
    Log(LogLevel::kWarn, "rebuild_waits", {{"reason", progress_.obstacle}});
}

Problem StoreWait::CurrentProblem() const {
  const Problem::Kind kind =
      absl::IsResourceExhausted(cause_) ? Problem::kDiskFull : Problem::kStoreUnusable;
  const std::string_view cause = Message(cause_);
  if (rebuild_ && !progress_.obstacle.empty())
    return {kind, "", format("{}. Not rebuilt yet: {}", cause, progress_.obstacle),
            progress_.remedy};
  if (progress_.state >= StoreRebuild::Progress::kBegun)
    return {Problem::kRebuilding, "", "rebuilding its store"};
  if (kind == Problem::kDiskFull) return {kind, "", std::string(cause)};
  if (IsLost(cause_)) return {kind, "", std::string(cause), {"cluster status"}};
  return {kind,
          "",
          format("{}. The node returns when its storage does (docs/runbooks/lost-node.md)", cause),
          {"cluster status"}};
}

absl::Duration StoreWait::Patience() const {
  const bool is_supervised = WaitsForRepair();
  if (!IsLost(cause_) || progress_.state >= StoreRebuild::Progress::kBegun ||
      (is_supervised && finding_.ok()))
    return absl::InfiniteDuration();
  const bool others_lead = OthersLead(node_.room, clock_);
  const bool is_refused = progress_.state == StoreRebuild::Progress::kRefused;
  if (progress_.state == StoreRebuild::Progress::kVerifying && others_lead)
    return kVerificationWait;
  if (is_supervised) return is_refused && others_lead ? kDamagedStoreRetry : kNeededStoreRetry;
  return is_refused || node_.room.peers().empty() ? absl::ZeroDuration() : kUnsupervisedWait;
}

absl::Status StoreWait::Run(const absl::StatusOr<bool>& existed,
                            const std::function<absl::Status()>& open,
                            const std::function<bool()>& give_up) {
  give_up_ = give_up;
  if (existed.ok()) existed_ = *existed;
  if (existed_ == true) TakeFindings();
  for (absl::Duration next_try = -absl::InfiniteDuration();;) {
    const absl::Duration now = clock_.SinceBoot();
    if (now >= next_try && progress_.state < StoreRebuild::Progress::kBegun) {
      absl::Status cause = Try(open);
      if (!cause.ok() && !WaitsFor(cause)) return cause;
      SetCause(cause);
      if (cause.ok()) break;
      // An attempt that replays a long log must not keep the disk busy.
      const absl::Duration took = clock_.SinceBoot() - now;
      next_try = now + std::clamp(4 * took, kStorageRetry, kNeededStoreRetry);
    }
    AdvanceRebuild();
    const Problem problem = CurrentProblem();
    if (!absl::IsResourceExhausted(cause_)) node_.early->OnOutOfService(problem.text);
    node_.state.health.SetStarting(problem.text);
    node_.room.SendAbsence(AbsenceOf(problem));
    if (progress_.state == StoreRebuild::Progress::kReplaced)
      return RestartWith(node_.process.reexecute);
    if (clock_.SinceBoot() - cause_since_ >= Patience()) {
      if (std::exchange(finding_, absl::OkStatus()).ok()) return cause_;
      next_try = cause_since_ = clock_.SinceBoot();
    }
    if (give_up()) return absl::CancelledError("stopped while it waited for its store");
    std::this_thread::sleep_for(kRebuildPoll);
  }
  if (has_withdrawn_) node_.room.Resume();
  return absl::OkStatus();
}

absl::Status StoreWait::RestartAfter(const absl::Status& error) {
  const std::string reason(Message(error));
  // Only the text shows which file has failed: those of the configuration are elsewhere.
  if (!WaitsForRepair() || IsBindFailure(error) || !raft::ReportsSystemError(reason) ||
      (!absl::IsUnavailable(error) && !reason.contains(data_dir_)))
    return error;
  SetCause(absl::UnavailableError(reason));
  const absl::Duration pause = failures_ < kFailuresBeforeReadProbe ? kStorageRetry : kRestartPause;
  for (; clock_.SinceBoot() - cause_since_ < pause; std::this_thread::sleep_for(kRebuildPoll)) {
    if (give_up_()) return absl::CancelledError("stopped while it waited for its store");
  }
  is_waiting_ = false;
  RecordStorageError(data_dir_);
  // If this fails, a new store could not be written either.
  if (const MutexLock lock(mutex_); requested_)
    WriteRebuildRequest(data_dir_, *requested_).IgnoreError();
  return RestartWith(node_.process.reexecute);
}

}  // namespace holdfast::node
