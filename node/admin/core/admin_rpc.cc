#include "node/admin/core/admin_rpc.h"

#include <algorithm>
#include <string>
#include <utility>

#include "node/admin/core/admin_methods.h"
#include "node/admin/core/audit_note.h"
#include "node/admin/core/policy_handlers.h"
#include "node/replication/control/features.h"
#include "proto/admin.grpc.pb.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kNoteTime = absl::Seconds(2);

// Adds the caller and the audit entries to the operations of ClusterVerbs.
class ClusterHandlers {
 public:
  explicit ClusterHandlers(const AdminParts& parts) : parts_(parts) {}

  absl::Status GetStatus(const AdminCall&, const admin::ClusterStatusRequest& request,
                         admin::ClusterStatusResponse* response) const {
    return request.ask_nodes() ? parts_.cluster.AskNodes(response)
                               : parts_.cluster.Status(response);
  }

  absl::Status Checksums(const AdminCall& call, const admin::ClusterChecksumsRequest&,
                         admin::ClusterChecksumsResponse* response) const {
    return parts_.cluster.Checksums(call.deadline, response);
  }

  absl::Status Transfer(const AdminCall& call, const admin::ClusterTransferRequest& request,
                        admin::ClusterTransferResponse* response) const {
    const absl::Time begun = parts_.clock.Now();
    Audit(call, begun, format("group {} to node {}", request.group(), request.to_node_id()));
    absl::Status done = parts_.cluster.Transfer(request, call.deadline, response);
    if (!done.ok()) Audit(call, begun, "");
    return done;
  }

  absl::Status Join(const AdminCall& call, const admin::ClusterJoinRequest& request,
                    admin::ClusterMembersResponse* response) const {
    return parts_.cluster.Join(request, call.Audited(), call.deadline, response);
  }

  absl::Status Remove(const AdminCall& call, const admin::ClusterRemoveRequest& request,
                      admin::ClusterMembersResponse* response) const {
    return parts_.cluster.Remove(request, call.Audited(), call.deadline, response);
  }

  absl::Status RaiseLevel(const AdminCall& call, const admin::ClusterRaiseLevelRequest& request,
                          admin::ClusterRaiseLevelResponse* response) const {
    return parts_.cluster.RaiseLevel(request, call.Audited(), call.deadline, response);
  }

  absl::Status Drain(const AdminCall& call, const admin::NodeDrainRequest& request,
                     admin::NodeDrainResponse* response) const {
    const absl::Time begun = parts_.clock.Now();
    Audit(call, begun, format("node {}", parts_.self.value()));
    absl::Status done = parts_.cluster.Drain(request, call.deadline, response);
    if (!done.ok()) Audit(call, begun, "");
    return done;
  }

  absl::Status Undrain(const AdminCall& call, const admin::NodeUndrainRequest&,
                       admin::NodeUndrainResponse*) const {
    HOLDFAST_RETURN_IF_ERROR(parts_.cluster.Undrain());
    Audit(call, parts_.clock.Now(), format("node {}", parts_.self.value()));
    return absl::OkStatus();
  }

 private:
  // An empty `detail` deletes the entry that has the same `begun`. A failure is ignored, because a
  // node may have to be drained while the control group has no quorum.
  void Audit(const AdminCall& call, absl::Time begun, std::string detail) const {
    (void)WriteAudit(parts_.groups, parts_.clock,
                     {call.Audited(), call.action, "", std::move(detail), begun},
                     std::min(call.deadline, parts_.clock.Now() + kNoteTime));
  }

  const AdminParts parts_;
};

class AdminRpc final : public AdminMethods<admin::Admin> {
 public:
  AdminRpc(const AdminParts& parts, const NodeStatus& status, const QueueHandlers& queue)
      : status_(status), cluster_(parts), queue_(queue), policy_(parts) {}

  HOLDFAST_ADMIN_METHOD(Status, GetStatus);

  HOLDFAST_ADMIN_METHOD(ClusterStatus, cluster_.GetStatus);
  HOLDFAST_ADMIN_METHOD(ClusterChecksums, cluster_.Checksums);
  HOLDFAST_ADMIN_METHOD(ClusterTransfer, cluster_.Transfer);
  HOLDFAST_ADMIN_METHOD(ClusterJoin, cluster_.Join);
  HOLDFAST_ADMIN_METHOD(ClusterRemove, cluster_.Remove);
  HOLDFAST_ADMIN_METHOD(ClusterRaiseLevel, cluster_.RaiseLevel);
  HOLDFAST_ADMIN_METHOD(NodeDrain, cluster_.Drain);
  HOLDFAST_ADMIN_METHOD(NodeUndrain, cluster_.Undrain);

  HOLDFAST_ADMIN_METHOD(DestinationList, queue_.ListDestinations);
  HOLDFAST_ADMIN_METHOD(QueueSummary, queue_.Summary);
  HOLDFAST_ADMIN_METHOD(QueueList, queue_.List);
  HOLDFAST_ADMIN_METHOD(QueueShow, queue_.Show);
  HOLDFAST_ADMIN_METHOD(QueueRetry, queue_.Act, QueueAction::kRetry);
  HOLDFAST_ADMIN_METHOD(QueueHold, queue_.Act, QueueAction::kHold);
  HOLDFAST_ADMIN_METHOD(QueueRelease, queue_.Act, QueueAction::kRelease);
  HOLDFAST_ADMIN_METHOD(QueueRemove, queue_.Act, QueueAction::kRemove);
  HOLDFAST_ADMIN_METHOD(QueueBounce, queue_.Act, QueueAction::kBounce);
  HOLDFAST_ADMIN_METHOD(QueueReroute, queue_.Act, QueueAction::kReroute);

  HOLDFAST_ADMIN_METHOD(PolicyCheck, policy_.Check);
  HOLDFAST_ADMIN_METHOD(PolicyDiff, policy_.Diff);
  HOLDFAST_ADMIN_METHOD(PolicyApply, policy_.Apply);
  HOLDFAST_ADMIN_METHOD(PolicyShow, policy_.Show);
  HOLDFAST_ADMIN_METHOD(PolicyHistory, policy_.ListVersions);

 private:
  absl::Status GetStatus(const AdminCall&, const admin::StatusRequest&,
                         admin::StatusResponse* response) const {
    return status_.Get(response);
  }

  const NodeStatus& status_;
  const ClusterHandlers cluster_;
  const QueueHandlers& queue_;
  const PolicyHandlers policy_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeAdminRpc(const AdminParts& parts, const NodeStatus& status,
                                            const QueueHandlers& queue) {
  return std::make_unique<AdminRpc>(parts, status, queue);
}

}  // namespace holdfast::node
