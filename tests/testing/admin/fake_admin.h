// tests/testing/admin/fake_admin.h
// The `Admin` service over a list in memory, for tests of the admin server and of the command line.
// It behaves as a node does: filters, pages, cursors, refusals, versions and conflicts.
// Threads: thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_requests.h"
#include "proto/admin.grpc.pb.h"

namespace holdfast::testing {

class FakeAdmin final : public node::AdminMethods<admin::Admin> {
 public:
  // What one action call touches at most; more needs the cursor.
  static constexpr size_t kTouchedPerCallMax = 3;

  struct SeenCall {
    std::string verb;
    std::string actor;
    std::string reason;
    absl::Duration time_left;
    std::string uid;
  };

  // Of the cluster, of all its nodes' builds, and of group 1.
  struct Levels {
    uint32_t agreed = 1;
    uint32_t possible = 1;
    uint32_t of_group = 1;
  };

  void AddMessage(const std::string& queue_id, const std::string& sender,
                  const std::string& recipient, admin::MessageState state);
  // Every call fails with it from now on; OK ends that.
  void FailWith(absl::Status status);
  void SetLevels(const Levels& levels);
  // Node 2, which is away at first, has come, and lacks nothing.
  void LetOtherNodeCome();
  // Mail for the destination waits a minute for that next hop.
  void StartBackoff(const std::string& next_hop, const std::string& destination);
  // The node may not know all of this group's messages.
  void SetLateGroup(uint32_t group, std::string reason);
  std::vector<SeenCall> calls() const;
  std::vector<std::string> queue_ids() const;

  HOLDFAST_ADMIN_METHOD(Status, GetStatus);
  HOLDFAST_ADMIN_METHOD(ClusterStatus, GetCluster);
  HOLDFAST_ADMIN_METHOD(ClusterChecksums, Checksums);
  HOLDFAST_ADMIN_METHOD(ClusterTransfer, Transfer);
  HOLDFAST_ADMIN_METHOD(ClusterJoin, Join);
  HOLDFAST_ADMIN_METHOD(ClusterRemove, Remove);
  HOLDFAST_ADMIN_METHOD(ClusterRaiseLevel, RaiseLevel);
  HOLDFAST_ADMIN_METHOD(NodeDrain, Drain);
  HOLDFAST_ADMIN_METHOD(NodeUndrain, Undrain);
  HOLDFAST_ADMIN_METHOD(DestinationList, ListDestinations);
  HOLDFAST_ADMIN_METHOD(QueueSummary, Summary);
  HOLDFAST_ADMIN_METHOD(QueueList, List);
  HOLDFAST_ADMIN_METHOD(QueueShow, Show);
  HOLDFAST_ADMIN_METHOD(QueueRetry, Act, node::QueueAction::kRetry);
  HOLDFAST_ADMIN_METHOD(QueueHold, Act, node::QueueAction::kHold);
  HOLDFAST_ADMIN_METHOD(QueueRelease, Act, node::QueueAction::kRelease);
  HOLDFAST_ADMIN_METHOD(QueueRemove, Act, node::QueueAction::kRemove);
  HOLDFAST_ADMIN_METHOD(QueueBounce, Act, node::QueueAction::kBounce);
  HOLDFAST_ADMIN_METHOD(QueueReroute, Act, node::QueueAction::kReroute);
  HOLDFAST_ADMIN_METHOD(PolicyCheck, CheckPolicy);
  HOLDFAST_ADMIN_METHOD(PolicyDiff, DiffPolicy);
  HOLDFAST_ADMIN_METHOD(PolicyApply, ApplyPolicy);
  HOLDFAST_ADMIN_METHOD(PolicyShow, ShowPolicy);
  HOLDFAST_ADMIN_METHOD(PolicyHistory, ListVersions);

 private:
  absl::Status GetStatus(const node::AdminCall& call, const admin::StatusRequest&,
                         admin::StatusResponse* response);
  absl::Status GetCluster(const node::AdminCall& call, const admin::ClusterStatusRequest&,
                          admin::ClusterStatusResponse* response);
  absl::Status Checksums(const node::AdminCall& call, const admin::ClusterChecksumsRequest&,
                         admin::ClusterChecksumsResponse* response);
  absl::Status Transfer(const node::AdminCall& call, const admin::ClusterTransferRequest& request,
                        admin::ClusterTransferResponse* response);
  absl::Status Join(const node::AdminCall& call, const admin::ClusterJoinRequest& request,
                    admin::ClusterMembersResponse* response);
  absl::Status Remove(const node::AdminCall& call, const admin::ClusterRemoveRequest& request,
                      admin::ClusterMembersResponse* response);
  absl::Status RaiseLevel(const node::AdminCall& call,
                          const admin::ClusterRaiseLevelRequest& request,
                          admin::ClusterRaiseLevelResponse* response);
  absl::Status Drain(const node::AdminCall& call, const admin::NodeDrainRequest& request,
                     admin::NodeDrainResponse* response);
  absl::Status Undrain(const node::AdminCall& call, const admin::NodeUndrainRequest&,
                       admin::NodeUndrainResponse*);
  absl::Status ListDestinations(const node::AdminCall& call, admin::DestinationListRequest request,
                                admin::DestinationListResponse* response);
  absl::Status Summary(const node::AdminCall& call, const admin::QueueSummaryRequest&,
                       admin::QueueSummaryResponse* response);
  absl::Status List(const node::AdminCall& call, admin::QueueListRequest request,
                    admin::QueueListResponse* response);
  absl::Status Show(const node::AdminCall& call, admin::QueueShowRequest request,
                    admin::QueueShowResponse* response);
  absl::Status Act(const node::AdminCall& call, admin::QueueActionRequest request,
                   admin::QueueActionResponse* response, node::QueueAction action);
  absl::Status CheckPolicy(const node::AdminCall& call, const admin::PolicyCheckRequest& request,
                           admin::PolicyCheckResponse* response);
  absl::Status DiffPolicy(const node::AdminCall& call, const admin::PolicyDiffRequest& request,
                          admin::PolicyDiffResponse* response);
  absl::Status ApplyPolicy(const node::AdminCall& call, const admin::PolicyApplyRequest& request,
                           admin::PolicyApplyResponse* response);
  absl::Status ShowPolicy(const node::AdminCall& call, const admin::PolicyShowRequest& request,
                          admin::PolicyShowResponse* response);
  absl::Status ListVersions(const node::AdminCall& call, admin::PolicyHistoryRequest request,
                            admin::PolicyHistoryResponse* response);

  absl::Status Note(const node::AdminCall& call, const std::string& verb,
                    const std::string& reason = "") ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  const admin::PolicyShowResponse* FindVersion(uint64_t version) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  absl::Status failure_ ABSL_GUARDED_BY(mutex_);
  Levels levels_ ABSL_GUARDED_BY(mutex_);
  bool other_node_is_there_ ABSL_GUARDED_BY(mutex_) = false;
  google::protobuf::RepeatedPtrField<admin::LateGroup> late_groups_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, std::string> rests_ ABSL_GUARDED_BY(mutex_);  // By destination.
  std::vector<SeenCall> calls_ ABSL_GUARDED_BY(mutex_);
  std::vector<admin::QueueShowResponse> messages_ ABSL_GUARDED_BY(mutex_);
  // Version 1 first.
  std::vector<admin::PolicyShowResponse> versions_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::testing
