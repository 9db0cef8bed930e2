// What a node does while it cannot use its store: it tells its peers why, and asks them for a
// rebuild. Under a supervisor it stays up meanwhile, not ready, because a restart would repair
// nothing.
#include <chrono>
#include <cstdlib>
#include <thread>

#include <algorithm>
#include "base/log.h"
#include "node/admin/core/peer_findings.h"
#include "node/admin/maintenance/installed_program.h"
#include "node/node_impl.h"
#include "node/runtime/store/amnesia.h"
#include "node/runtime/store/rebuild_files.h"

namespace holdfast::node {
namespace {

// Damage that was found at run time may have been in memory, or in a file that is rarely read.
constexpr absl::Duration kDamagedStoreRetry = absl::Minutes(10);
// If the cluster may need this node for its quorum.
constexpr absl::Duration kNeededStoreRetry = absl::Seconds(30);
constexpr absl::Duration kUnsupervisedWait = absl::Seconds(15);  // Over kSilenceBeforeRebuild.
constexpr absl::Duration kVerificationWait = absl::Hours(1);
// Whatever else fills the disk may soon be gone.
constexpr absl::Duration kFullDiskRebuildDelay = absl::Seconds(30);
constexpr std::chrono::milliseconds kRebuildPoll(250);
constexpr std::chrono::milliseconds kAbsencePoll(50);

// The container image sets this variable, whatever the engine's restart policy.
bool WaitsForRepair() {
  const char* const value = std::getenv("HOLDFAST_WAIT_FOR_REPAIR");
  return value != nullptr ? std::string_view(value) == "1" : CheckSupervised().ok();
}

// If so, they have a quorum without this node.
bool OthersLead(const PeerRoom& room, const Clock& clock) {
  return std::ranges::any_of(room.beats().All(), [&clock](const auto& one) {
    return clock.SinceBoot() - one.second.heard < kSilentAfter && !one.second.beat.groups().empty();
  });
}

Problem WithProgress(Problem::Kind kind, const std::string& cause,
                     const StoreRebuild::Progress& progress) {
  if (!progress.obstacle.empty())
    return {kind, "", format("{}. Not rebuilt yet: {}", cause, progress.obstacle), progress.remedy};
  if (progress.state < StoreRebuild::Progress::kBegun) return {kind, "", cause};
  return {Problem::kRebuilding, "", "rebuilding its store"};
}

}  // namespace

void Node::Impl::TellPeers(const Problem& problem) {
  const absl::Duration until = clock_.SinceBoot() + absl::Seconds(1);
  while (!node_.room.SendAbsence(AbsenceOf(problem)) && clock_.SinceBoot() < until) {
    std::this_thread::sleep_for(kAbsencePoll);
  }
}

absl::Status Node::Impl::RequestRebuild(const peer_call::Rebuild& request) {
  if (node_.room.alone())
    return absl::FailedPreconditionError("a rebuild needs a cluster of at least three nodes");
  if (!is_out_of_service_) return absl::UnavailableError("this node is starting");
  const MutexLock lock(mutex_);
  requested_rebuild_ = request;
  return absl::OkStatus();
}

StoreRebuild::Progress Node::Impl::AdvanceRebuild(StoreRebuild& rebuild) {
  if (const MutexLock lock(mutex_); requested_rebuild_) {
    rebuild.Merge(*requested_rebuild_);
    requested_rebuild_.reset();
  }
  StoreRebuild::Progress progress = rebuild.Step();
  if (progress.state == StoreRebuild::Progress::kReplaced) node_.process.reexecute();
  return progress;
}

absl::Status Node::Impl::WaitForRepair(const absl::Status& cause, bool may_retry,
                                       const std::function<bool()>& give_up) {
  using Progress = StoreRebuild::Progress;
  const std::string reason(Message(cause));
  peer_call::Rebuild request;
  request.set_reason(reason);
  std::optional<StoreRebuild> rebuild;
  if (!node_.room.alone()) rebuild.emplace(settings_, node_.room, request);
  TellPeers({Problem::kStoreUnusable, "", reason, {"cluster status"}});
  const bool waits = WaitsForRepair();
  if (!waits && node_.room.peers().empty()) return absl::OkStatus();
  Log(LogLevel::kError, "store_unusable", {{"reason", reason}});
  node_.early->OnOutOfService(reason);
  is_out_of_service_ = true;
  const absl::Duration began = clock_.SinceBoot();
  for (std::string obstacle; !give_up(); std::this_thread::sleep_for(kRebuildPoll)) {
    const Progress progress = rebuild ? AdvanceRebuild(*rebuild) : Progress();
    const Problem problem = WithProgress(Problem::kStoreUnusable, reason, progress);
    state_.health.SetStarting(problem.text);
    node_.room.SendAbsence(AbsenceOf(problem));
    if (std::exchange(obstacle, progress.obstacle) != progress.obstacle && !obstacle.empty())
      Log(LogLevel::kWarn, "rebuild_waits", {{"reason", obstacle}});
    if (progress.state >= Progress::kBegun || (waits && !may_retry)) continue;
    const bool is_refused = progress.state == Progress::kRefused;
    absl::Duration limit = is_refused ? absl::ZeroDuration() : kUnsupervisedWait;
    if (waits)
      limit = is_refused && OthersLead(node_.room, clock_) ? kDamagedStoreRetry : kNeededStoreRetry;
    if (progress.state == Progress::kVerifying && OthersLead(node_.room, clock_))
      limit = kVerificationWait;
    if (clock_.SinceBoot() - began < limit) continue;
    is_out_of_service_ = false;
    return absl::OkStatus();
  }
  return absl::CancelledError("stopped while it waited for a repair");
}

absl::Status Node::Impl::WaitAfterDamage(const std::function<bool()>& give_up) {
  absl::Status cause = TakeRecordedDamage(settings_.data_dir);
  if (const auto request = TakeRebuildRequest(settings_.data_dir)) {
    cause.Update(absl::DataLossError(request->reason()));
    const MutexLock lock(mutex_);
    requested_rebuild_ = request;
  }
  if (cause.ok()) return cause;
  HOLDFAST_RETURN_IF_ERROR(WaitForRepair(cause, /*may_retry=*/true, give_up));
  node_.room.Resume();
  return absl::OkStatus();
}

absl::Status Node::Impl::WaitForSpace(const NeededSpace& needed,
                                      const std::function<bool()>& give_up) {
  peer_call::Rebuild request;
  request.set_reason(format("the disk of {} is full; the node needs {} MiB free to start",
                            settings_.data_dir, needed.least.bytes >> 20));
  request.set_discard(true);
  const absl::Duration ask_from = clock_.SinceBoot() + kFullDiskRebuildDelay;
  std::optional<StoreRebuild> rebuild;
  HOLDFAST_RETURN_IF_ERROR(node_.early->WaitForSpace(settings_.data_dir, needed, [&] {
    is_out_of_service_ = true;
    if (!rebuild && !node_.room.alone() && clock_.SinceBoot() >= ask_from)
      rebuild.emplace(settings_, node_.room, request);
    for (; !give_up(); std::this_thread::sleep_for(kRebuildPoll)) {
      const StoreRebuild::Progress progress =
          rebuild ? AdvanceRebuild(*rebuild) : StoreRebuild::Progress();
      node_.room.SendAbsence(
          AbsenceOf(WithProgress(Problem::kDiskFull, request.reason(), progress)));
      if (progress.state < StoreRebuild::Progress::kBegun) return false;
    }
    return true;
  }));
  is_out_of_service_ = false;
  if (rebuild) node_.room.Resume();
  return absl::OkStatus();
}

absl::Status Node::Impl::CheckRebuildCount(const raft::Store& store) const {
  HOLDFAST_ASSIGN_OR_RETURN(const raft::GroupRecord control, store.LoadGroup(kControlGroup));
  if (node_.room.alone() || control.conf_state.empty()) return absl::OkStatus();
  const NodeRow row = RowOfNode(settings_.node_id, ReadNodes(*store.Reader(kControlGroup)));
  const FormingRecord record = node_.room.record();
  if (row.removed || (row.rebuild.count == record.rebuild_count &&
                      (record.rebuild_count == 0 || row.token == record.token)))
    return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kDataLoss,
                    "{}: the store or the file `forming` is from before the node's last rebuild",
                    settings_.data_dir);
}

void Node::Impl::AddStoreDuties() {
  RecordMount(settings_.data_dir);
  if (node_.room.alone()) return;
  const auto pass = [this](const DutyPass&) {
    state_.health.SetStoreBytes(StoreContentBytes(settings_.data_dir));
    // A replica votes only after it has received and verified every body that is still needed.
    const RebuildRow own = RowOfNode(settings_.node_id, node_.relay->cluster().nodes()).rebuild;
    if (own.count > 0 && own.phase == RebuildRow::Phase::kNone &&
        DeleteOldStores(settings_.data_dir))
      Log(LogLevel::kInfo, "old_store_deleted");
  };
  node_.env().duties.Add({.name = "store_files",
                          .context = node_.env().background,
                          .interval = absl::Seconds(5),
                          .pass = pass});
}

}  // namespace holdfast::node
