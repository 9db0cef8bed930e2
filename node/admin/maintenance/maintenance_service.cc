#include "node/admin/maintenance/maintenance_service.h"

#include <absl/strings/numbers.h>
#include <absl/strings/strip.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <thread>
#include <tuple>
#include <utility>

#include "base/log.h"
#include "base/mutex.h"
#include "base/saved_text.h"
#include "base/utf8.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/audit_note.h"
#include "node/admin/maintenance/cluster_scrub.h"
#include "node/admin/maintenance/installed_program.h"
#include "node/admin/maintenance/maintain_calls.h"
#include "node/admin/maintenance/member_duty.h"
#include "node/admin/maintenance/member_file.h"
#include "node/admin/maintenance/peer_address_duty.h"
#include "node/admin/maintenance/restart_lock.h"
#include "node/admin/maintenance/scrubber.h"
#include "node/common/cluster_health.h"
#include "node/common/error_detail.h"
#include "node/config/config_reader.h"
#include "node/config/listen_check.h"
#include "node/replication/groups/fresh_rows.h"
#include "node/runtime/cluster/rebuild_duties.h"
#include "node/runtime/store/kept_mail.h"
#include "node/runtime/store/rebuild_files.h"
#include "node/runtime/store/store_rebuild.h"
#include "proto/maintenance.grpc.pb.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kRestartLockName = "restart";
// From the check of the cluster until the other nodes see this one draining.
constexpr uint32_t kDrainLockSeconds = 20;
// Leadership transfers make a group look leaderless for a moment.
constexpr absl::Duration kHealthPatience = absl::Seconds(5);
constexpr absl::Duration kDrainAuditTime = absl::Seconds(1);
constexpr absl::Duration kImportCatchUpTime = absl::Seconds(2);
constexpr absl::Duration kStuckBeforeRebuild = absl::Minutes(5);
constexpr std::chrono::milliseconds kMaintenancePoll(50);

absl::StatusOr<std::string> ContentOf(const std::string& path, FileText file) {
  if (file.problems.empty()) return std::move(file.text);
  return absl::FailedPreconditionError(file.problems.front().ToString(path));
}

absl::StatusOr<std::string> TextOfFile(const std::string& path, SavedFormat saved_as) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string bytes, ContentOf(path, ReadWholeFile(path)));
  return SavedTextOf(path, bytes, saved_as);
}

void AddTlsFiles(const std::optional<TlsFileSettings>& tls, admin::NodeFilesResponse* files) {
  if (!tls || tls->certificate_file.empty()) return;
  for (const std::string& path : {tls->certificate_file, tls->key_file}) {
    if (const auto text = TextOfFile(path, SavedFormat::kPem); text.ok())
      (*files->mutable_tls_files())[path] = *text;
  }
}

auto MembershipOf(const NodeSettings& node) {
  return std::tie(node.node_id, node.data_dir, node.timing.tick, node.timing.heartbeat,
                  node.timing.election_min);
}

class MaintenanceService final : public AdminMethods<admin::Maintenance> {
 public:
  explicit MaintenanceService(MaintenanceParts parts) : parts_(std::move(parts)) {
    parts_.duties.Add({.name = "own_rebuild",
                       .context = parts_.blocking,
                       .interval = absl::Seconds(5),
                       .pass = [this](const DutyPass& pass) { RebuildIfNeeded(pass); }});
    AddPeerAddressDuty(parts_);
    AddMemberDuty(parts_, std::bind_front(&MaintenanceService::RestartForTrial, this));
    ServeMaintainCalls(parts_.room.gate(), parts_.maintain_context, parts_.clock,
                       std::bind_front(&MaintenanceService::MaintainThisNode, this));
  }

  HOLDFAST_ADMIN_METHOD(RestartLock, Lock);
  HOLDFAST_ADMIN_METHOD(RestartCheck, CheckRestart);
  HOLDFAST_ADMIN_METHOD(NodeRestart, Restart);
  HOLDFAST_ADMIN_METHOD(NodeMaintain, Maintain);
  HOLDFAST_ADMIN_METHOD(NodeRebuild, Rebuild);
  HOLDFAST_ADMIN_METHOD(NodeDeleteStore, DeleteKeptStore);
  HOLDFAST_ADMIN_METHOD(NodeFiles, ReadFiles);
  HOLDFAST_ADMIN_METHOD(ScrubStart, StartScrub);
  HOLDFAST_ADMIN_METHOD(ScrubStatus, ShowScrub);

 private:
  absl::Status CheckRestart(const AdminCall&, const admin::RestartCheckRequest& request,
                            admin::RestartCheckResponse*) {
    return request.supervisor_only() ? CheckSupervised() : WouldStart(request.version());
  }

  absl::Status StartScrub(AdminCall call, const admin::ScrubRequest& request,
                          admin::ScrubResponse* response) {
    HOLDFAST_RETURN_IF_ERROR(AskScrubbers(parts_, parts_.scrubber, request,
                                          /*start=*/true, response));
    call.deadline = std::min(call.deadline, parts_.clock.Now() + kHealthPatience);
    // A scrub must also work without a quorum, when the audit log cannot be written.
    (void)Audit(call);
    return absl::OkStatus();
  }

  absl::Status ShowScrub(const AdminCall&, const admin::ScrubRequest& request,
                         admin::ScrubResponse* response) {
    return AskScrubbers(parts_, parts_.scrubber, request,
                        /*start=*/false, response);
  }

  absl::Status TryLock(const AdminCall& call, const admin::RestartLockRequest& request,
                       admin::RestartLockResponse* response) {
    const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
    const RecordRow* const row = records->Find(kLockKind, kRestartLockName);
    admin::RestartLockState stored;
    // A damaged record counts as a free lock.
    if (row != nullptr && !stored.ParseFromString(RecordStore::OpenPart(*row))) stored.Clear();
    HOLDFAST_ASSIGN_OR_RETURN(*response,
                              DecideRestartLock(stored, request, call.actor, parts_.clock.Now()));
    const std::string state = response->lock().SerializeAsString();
    response->mutable_lock()->clear_token();
    if (!response->granted()) return absl::OkStatus();
    return parts_.record_store.Change({{std::string(kLockKind), std::string(kRestartLockName),
                                        row == nullptr ? 0 : row->version, false, state, ""}},
                                      {call.Audited(), "restart lock", "", ""}, call.deadline);
  }

  absl::Status Lock(const AdminCall& call, const admin::RestartLockRequest& request,
                    admin::RestartLockResponse* response) {
    const absl::Time until = std::min(call.deadline, parts_.clock.Now() + kHealthPatience);
    while (true) {
      // kAborted: this node has not applied the latest change of the record yet.
      absl::Status status = TryLock(call, request, response);
      if (!absl::IsAborted(status) || parts_.clock.Now() >= until) return status;
      std::this_thread::sleep_for(kMaintenancePoll);
    }
  }

  absl::Status HoldLock(const AdminCall& call, const std::string& token) {
    // A node that waits for the raise can propose nothing, and must be able to go back.
    if (!parts_.level.HasMinimum()) return absl::OkStatus();
    admin::RestartLockRequest request;
    request.set_token(token);
    request.set_seconds(kDrainLockSeconds);
    admin::RestartLockResponse response;
    HOLDFAST_RETURN_IF_ERROR(Lock(call, request, &response));
    if (response.granted()) return absl::OkStatus();
    return MakeStatus(absl::StatusCode::kFailedPrecondition, "{} holds the restart lock",
                      response.lock().actor());
  }

  // The current settings if this build cannot read the file, as with fields of a later version.
  NodeSettings NextSettings() const {
    if (parts_.config_file.empty()) return parts_.settings;
    const FileText file = ReadConfigFile(parts_.config_file);
    const auto next =
        ReadNodeConfig(WithSavedSettings(file.text, parts_.config_file), {.check_files = false});
    return file.problems.empty() && next.ok() ? next.settings : parts_.settings;
  }

  absl::Status WouldStart(const std::string& version) const {
    const NodeSettings next = NextSettings();
    // First, and with its own code, because a local `node restart` needs only this result.
    if (const absl::Status bound = CheckListenAddresses(next, &parts_.settings); !bound.ok()) {
      return absl::AlreadyExistsError(bound.message());
    }
    HOLDFAST_RETURN_IF_ERROR(CheckSupervised());
    HOLDFAST_RETURN_IF_ERROR(
        CheckInstalledProgram(version, parts_.config_file, parts_.level.agreed()));
    if (MembershipOf(next) == MembershipOf(parts_.settings)) return absl::OkStatus();
    return absl::FailedPreconditionError(
        "the node file changes node_id, data_dir or a Raft timer, so the node could not rejoin");
  }

  // Stricter than Authorize(): an id that the cluster has skipped gets no secrets key either.
  absl::Status CheckMember(const AdminCall& call) const {
    absl::string_view name = call.actor;
    uint64_t id = 0;
    if (!absl::ConsumePrefix(&name, "tls:node_") || !absl::SimpleAtoi(name, &id)) {
      return absl::OkStatus();
    }
    admin::ClusterStatusResponse cluster;
    HOLDFAST_RETURN_IF_ERROR(parts_.cluster.Status(&cluster));
    if (id >= cluster.next_node_id() ||
        std::ranges::contains(cluster.nodes(), id, &admin::ClusterNode::node_id)) {
      return absl::OkStatus();
    }
    return absl::PermissionDeniedError(format("permission denied: node {} is not a member", id));
  }

  absl::Status CheckOthers(bool keeps_store = true) const {
    const absl::Duration until = parts_.clock.SinceBoot() + kHealthPatience;
    while (true) {
      admin::ClusterStatusResponse cluster;
      HOLDFAST_RETURN_IF_ERROR(parts_.cluster.AskNodes(&cluster));
      for (admin::ClusterNode& node : *cluster.mutable_nodes()) {
        if (!keeps_store && node.node_id() == cluster.node_id()) node.clear_store_damaged();
      }
      std::string problem = ClusterProblem(cluster, cluster.node_id());
      if (problem.empty()) problem = WhyIndispensable(cluster, cluster.node_id());
      absl::Status verdict =
          problem.empty()
              ? JudgeNodeCommand(cluster, NodeCommand::kRestart, cluster.node_id(), false).status()
              : absl::FailedPreconditionError(problem);
      if (verdict.ok() || parts_.clock.SinceBoot() >= until) return verdict;
      std::this_thread::sleep_for(kMaintenancePoll);
    }
  }

  absl::Status Drain(const AdminCall& call, uint32_t deadline_seconds, bool keeps_store = true) {
    admin::NodeDrainRequest request;
    request.set_deadline_seconds(deadline_seconds);
    request.set_force(true);  // A restart has its own check, and ends the drain.
    admin::NodeDrainResponse left;
    HOLDFAST_RETURN_IF_ERROR(parts_.cluster.Drain(request, call.deadline, &left));
    // A node may have failed during the drain.
    if (left.done() || !keeps_store) return CheckOthers(keeps_store);
    return WithCliHint(
        MakeStatus(absl::StatusCode::kFailedPrecondition,
                   "the node was not idle at the deadline (groups led: {}, attempts: {})",
                   left.groups_led(), left.attempts_running()),
        "; allow more time with --deadline");
  }

  absl::Status Audit(const AdminCall& call, std::string_view detail = "") {
    if (!parts_.level.HasMinimum()) return absl::OkStatus();
    return WriteAudit(
        parts_.groups, parts_.clock,
        {call.Audited(), call.action, call.reason,
         format("node {}{}", parts_.settings.node_id.value(), detail), parts_.clock.Now()},
        call.deadline);
  }

  absl::Status Restart(const AdminCall& call, const admin::NodeRestartRequest& request,
                       admin::NodeRestartResponse*) {
    if (request.node_id() != parts_.settings.node_id.value()) {
      return MakeStatus(absl::StatusCode::kInvalidArgument, "this is node {}, not node {}",
                        parts_.settings.node_id.value(), request.node_id());
    }
    HOLDFAST_RETURN_IF_ERROR(WouldStart(request.version()));
    HOLDFAST_RETURN_IF_ERROR(HoldLock(call, request.token()));
    HOLDFAST_RETURN_IF_ERROR(CheckOthers());
    absl::Status status = Drain(call, request.deadline_seconds());
    // Its commit also shows that the cluster still has a quorum.
    if (status.ok()) status = Audit(call);
    return RestartOrUndrain(call, status);
  }

  absl::Status Maintain(const AdminCall& call, const admin::NodeMaintainRequest& request,
                        admin::NodeMaintainResponse* response) {
    return request.node_id() == parts_.self.value()
               ? MaintainThisNode(call, request, response)
               : ForwardMaintain(parts_, call, request, response);
  }

  absl::Status MaintainThisNode(AdminCall call, const admin::NodeMaintainRequest& request,
                                admin::NodeMaintainResponse* response) {
    switch (request.action()) {
      case admin::NodeMaintainRequest::DRAIN:
        Forecast(NodeCommand::kDrain, response);
        if (request.dry_run()) return absl::OkStatus();
        HOLDFAST_RETURN_IF_ERROR(DrainForOperator(call, request, response));
        call.action = "node drain";
        break;
      case admin::NodeMaintainRequest::UNDRAIN:
        if (request.dry_run()) return absl::OkStatus();
        HOLDFAST_RETURN_IF_ERROR(parts_.cluster.Undrain());
        call.action = "node undrain";
        break;
      case admin::NodeMaintainRequest::RESTART:
        call.action = "node restart";
        return RestartForOperator(call, request, response);
      case admin::NodeMaintainRequest::REBUILD:
      case admin::NodeMaintainRequest::DELETE_STORE:
        return MaintainStore(call, request, response);
      default:
        return InvalidInput("action",
                            "the action must be DRAIN, UNDRAIN, RESTART, REBUILD or DELETE_STORE");
    }
    call.deadline = parts_.clock.Now() + kDrainAuditTime;
    (void)Audit(call);  // A drain must also work while the control group has no quorum.
    return absl::OkStatus();
  }

  absl::Status MaintainStore(AdminCall call, const admin::NodeMaintainRequest& asked,
                             admin::NodeMaintainResponse* response) {
    const bool deletes = asked.action() == admin::NodeMaintainRequest::DELETE_STORE;
    if (asked.dry_run() && !deletes) return InvalidInput("dry_run", "this action has no dry run");
    if (asked.reason().empty()) return InvalidInput("reason", "this action needs a reason");
    if (deletes) {
      call.action = "node delete-store";
      return DeleteNamedStore(call, asked.store(), asked.dry_run(), response);
    }
    admin::NodeRebuildRequest request;
    request.set_reason(asked.reason());
    request.set_again(asked.again());
    request.set_discard(asked.discard());
    return Rebuild(call, request, nullptr);
  }

  void Forecast(NodeCommand command, admin::NodeMaintainResponse* response) const {
    admin::ClusterStatusResponse cluster;
    parts_.cluster.AskNodes(&cluster).IgnoreError();  // Only counts of messages may be missing.
    const uint64_t self = parts_.self.value();
    const int before = FaultToleranceOf(cluster).failures;
    response->set_failures_before(before);
    response->set_failures_during(
        std::min(before, FaultToleranceAfter(cluster, command, self).failures));
    response->set_needs_force(!JudgeNodeCommand(cluster, command, self, /*force=*/false).ok());
    if (const std::string warning = WarningAboutStop(cluster, self); !warning.empty())
      response->set_warning(warning);
  }

  absl::Status DrainForOperator(const AdminCall& call, const admin::NodeMaintainRequest& asked,
                                admin::NodeMaintainResponse* response) {
    admin::NodeDrainRequest request;
    request.set_deadline_seconds(asked.deadline_seconds());
    request.set_force(asked.force());
    return parts_.cluster.Drain(request, call.deadline - kDrainAuditTime,
                                response->mutable_drain());
  }

  absl::Status RestartForOperator(const AdminCall& call, const admin::NodeMaintainRequest& asked,
                                  admin::NodeMaintainResponse* response) {
    HOLDFAST_RETURN_IF_ERROR(CheckOthers());
    Forecast(NodeCommand::kRestart, response);
    if (asked.dry_run()) return WouldStart("");
    admin::NodeRestartRequest request;
    request.set_node_id(asked.node_id());
    request.set_token(OwnRestartToken(asked.node_id()));
    request.set_deadline_seconds(asked.deadline_seconds());
    AwaitLockExpiry(call, request.token());
    return Restart(call, request, nullptr);
  }

  // The console does not release the lock of a node that has restarted itself.
  void AwaitLockExpiry(const AdminCall& call, const std::string& token) {
    const absl::Time until = std::min(call.deadline - kHealthPatience,
                                      parts_.clock.Now() + absl::Seconds(kDrainLockSeconds));
    while (absl::IsFailedPrecondition(HoldLock(call, token)) && parts_.clock.Now() < until)
      std::this_thread::sleep_for(kMaintenancePoll);
  }

  absl::Status RestartOrUndrain(const AdminCall& call, const absl::Status& status) {
    if (!status.ok()) {
      (void)parts_.cluster.Undrain();  // Fails only if the node is stopping anyway.
      return status;
    }
    Log(LogLevel::kInfo, "restart_requested", {{"actor", call.actor}});
    parts_.restart();
    return absl::OkStatus();
  }

  absl::Status RestartForTrial(const admin::MemberSettings& settings) {
    const AdminCall call{"holdfastd", parts_.clock.Now() + parts_.settings.timing.drain_deadline +
                                          4 * kHealthPatience};
    if (IsDrained()) return absl::FailedPreconditionError("a restart would end its drain");
    HOLDFAST_RETURN_IF_ERROR(WouldStart(""));
    HOLDFAST_RETURN_IF_ERROR(HoldLock(call, settings.token().empty()
                                                ? format("settings of node {}", settings.node_id())
                                                : settings.token()));
    admin::ClusterStatusResponse cluster;
    HOLDFAST_RETURN_IF_ERROR(parts_.cluster.AskNodes(&cluster));
    // With one or two nodes, mail pauses in any case.
    const bool drains = !ClusterProblem(cluster, cluster.node_id()).empty() ||
                        WhyIndispensable(cluster, cluster.node_id()).empty();
    if (drains) HOLDFAST_RETURN_IF_ERROR(CheckOthers());
    absl::Status status = drains ? Drain(call, 0) : absl::OkStatus();
    if (status.ok()) status = SaveTrialSettings(parts_.settings.data_dir, settings);
    return RestartOrUndrain(call, status);
  }

  absl::Status LeaveForRebuild(const AdminCall& call, const peer_call::Rebuild& request) {
    if (const absl::Status may = parts_.rebuilds.CheckOwn(request); !may.ok())
      return absl::FailedPreconditionError(may.message());
    // It may have given up the rights that a start needs.
    if (!parts_.settings.user.empty()) HOLDFAST_RETURN_IF_ERROR(CheckSupervised());
    HOLDFAST_RETURN_IF_ERROR(CheckInstalledProgram("", parts_.config_file, parts_.level.agreed()));
    const uint64_t needed = parts_.health.store_bytes() + RebuildMargin(parts_.settings);
    const uint64_t free = parts_.health.disk().free_bytes();
    // A node that is stuck with ended mail needs less than its store holds.
    if (!request.actor().empty() && free + DiscardableBytes(parts_.settings.data_dir) < needed)
      return MakeStatus(absl::StatusCode::kFailedPrecondition,
                        "the disk has no room for a copy of the queue, which needs {} MiB",
                        needed >> 20);
    if (free < needed && !request.discard())
      return WithOverride(
          absl::FailedPreconditionError("the disk has no room for both stores; free space"),
          "discard", ", or add --discard");
    HOLDFAST_RETURN_IF_ERROR(CheckOthers(/*keeps_store=*/false));
    const std::string token = format("rebuild of node {}", parts_.self.value());
    HOLDFAST_RETURN_IF_ERROR(HoldLock(call, token));
    absl::Status status = Drain(call, 0, /*keeps_store=*/false);
    if (status.ok()) status = HoldLock(call, token);  // The drain may have outlasted it.
    if (status.ok()) status = WriteRebuildRequest(parts_.settings.data_dir, request);
    if (!status.ok()) {
      (void)parts_.cluster.Undrain();  // Fails only if the node is stopping anyway.
      return status;
    }
    Log(LogLevel::kInfo, "restart_requested", {{"actor", call.actor}});
    parts_.reexecute();
    return absl::OkStatus();
  }

  absl::Status Rebuild(const AdminCall& call, const admin::NodeRebuildRequest& asked,
                       admin::NodeRebuildResponse*) {
    if (asked.reason().empty()) return absl::InvalidArgumentError("a rebuild needs a reason");
    peer_call::Rebuild request;
    request.set_actor(call.Audited());
    request.set_reason(std::string(CutUtf8(asked.reason(), kBeatTextBytesMax)));
    request.set_again(asked.again());
    request.set_discard(asked.discard());
    return LeaveForRebuild(call, request);
  }

  absl::Status DeleteKeptStore(const AdminCall& call, const admin::NodeDeleteStoreRequest& asked,
                               admin::NodeDeleteStoreResponse* response) {
    return DeleteNamedStore(call, asked.name(), /*dry_run=*/false, response);
  }

  template <typename Response>
  absl::Status DeleteNamedStore(const AdminCall& call, const std::string& asked, bool dry_run,
                                Response* response) {
    std::string names;
    for (const std::string& path : KeptStores(parts_.settings.data_dir)) {
      const std::string name = std::filesystem::path(path).filename();
      names += format("{}{}", names.empty() ? "" : ", ", name);
      if (name != asked) continue;
      std::vector<GroupId> groups;
      for (uint32_t group = 1; group <= parts_.queue_groups; ++group) groups.emplace_back(group);
      // The import may just have ended. A late group can only cause a needless warning.
      (void)FreshRowsOf(parts_).Wait(groups, kImportCatchUpTime);
      const std::string warning = KeptMail(parts_, path).DeletionWarning();
      if (!warning.empty()) response->set_warning(warning);
      if (dry_run) return absl::OkStatus();
      HOLDFAST_RETURN_IF_ERROR(Audit(call, ": " + (warning.empty() ? name : warning)));
      const MutexLock lock(KeptStoresMutex());
      HOLDFAST_RETURN_IF_ERROR(DeleteStore(path));
      if (KeptStores(parts_.settings.data_dir).empty())
        parts_.health.Report({Problem::kOldStore, "", ""});
      return absl::OkStatus();
    }
    return MakeStatus(absl::StatusCode::kNotFound, "node {} has no such old store; it has {}",
                      parts_.self.value(), names.empty() ? "none" : names);
  }

  // It cannot apply the end of the mail that fills its disk, because live bodies come first in the
  // logs.
  bool IsStuckWithEndedMail() {
    const FloorState own = parts_.health.floor();
    const auto has_far_less = [&own](const auto& one) {
      const peer_call::Fitness& fitness = one.second.beat.fitness();
      return fitness.has_queue_bytes() && 2 * fitness.queue_bytes() < own.queue_bytes.value_or(0);
    };
    if (!own.refuses_bodies || std::ranges::none_of(parts_.peers.beats().All(), has_far_less) ||
        DiscardableBytes(parts_.settings.data_dir) < RebuildMargin(parts_.settings))
      last_unstuck_ = parts_.clock.SinceBoot();
    return parts_.clock.SinceBoot() - last_unstuck_ > kStuckBeforeRebuild;
  }

  bool IsDrained() const {
    admin::ClusterStatusResponse cluster;
    parts_.cluster.Status(&cluster).IgnoreError();  // Only counts of messages may be missing.
    return std::ranges::any_of(cluster.nodes(), [this](const admin::ClusterNode& node) {
      return node.node_id() == parts_.self.value() && node.state() == admin::DRAINING;
    });
  }

  void RebuildIfNeeded(const DutyPass& pass) {
    const admin::NodeScrub scrub = parts_.scrubber.Report();
    peer_call::Rebuild request;
    request.set_discard(IsStuckWithEndedMail());
    if (request.discard()) request.set_reason("the disk is full of mail that has left the queue");
    if (!scrub.damaged_files().empty() && !scrub.running())
      request.set_reason("the store is damaged: " + scrub.damaged_files(0));
    // The restart would end an operator's drain.
    if (request.reason().empty() || parts_.peers.alone() || IsDrained()) return;
    const absl::Time deadline =
        parts_.clock.Now() + parts_.settings.timing.drain_deadline + 3 * kHealthPatience;
    const absl::Status left = LeaveForRebuild({"holdfastd", deadline}, request);
    if (!left.ok()) Log(LogLevel::kWarn, "rebuild_waits", {{"reason", Message(left)}});
    pass.RunAgainIn(absl::Seconds(30));
  }

  absl::Status ReadFiles(const AdminCall& call, const admin::NodeFilesRequest&,
                         admin::NodeFilesResponse* files) {
    const std::string& config = parts_.config_file;
    if (config.empty()) return absl::FailedPreconditionError("this node has no node file");
    HOLDFAST_RETURN_IF_ERROR(CheckMember(call));
    HOLDFAST_RETURN_IF_ERROR(Audit(call));
    HOLDFAST_ASSIGN_OR_RETURN(*files->mutable_node_file(),
                              ContentOf(config, ReadConfigFile(config)));
    std::error_code error;
    files->set_directory(std::filesystem::absolute(config, error).parent_path().lexically_normal());
    const std::string& key = parts_.settings.secrets_key_file;
    if (std::filesystem::exists(key, error)) {
      HOLDFAST_ASSIGN_OR_RETURN(*files->mutable_secrets_key(),
                                TextOfFile(key, SavedFormat::kCommentLines));
    }
    AddTlsFiles(parts_.settings.tls, files);
    if (parts_.settings.api) AddTlsFiles(parts_.settings.api->tls, files);
    if (parts_.settings.console) AddTlsFiles(parts_.settings.console->tls, files);
    const std::optional<AdminTcpSettings>& tcp = parts_.settings.admin.tcp;
    if (!tcp || tcp->admin_authority_file.empty()) return absl::OkStatus();
    const std::string& authority = tcp->admin_authority_file;
    HOLDFAST_ASSIGN_OR_RETURN(*files->mutable_admin_authority(),
                              TextOfFile(authority, SavedFormat::kPem));
    return absl::OkStatus();
  }

  const MaintenanceParts parts_;
  absl::Duration last_unstuck_ = parts_.clock.SinceBoot();  // Used only by the duty.
};

}  // namespace

std::unique_ptr<grpc::Service> MakeMaintenanceService(MaintenanceParts parts) {
  return std::make_unique<MaintenanceService>(std::move(parts));
}

}  // namespace holdfast::node
