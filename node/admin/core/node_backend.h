// node/admin/core/node_backend.h
// NodeBackend answers the admin service from the node's groups: questions are read from committed
// rows on the caller's thread, verbs are proposed to the groups' logs and waited for. Rows of
// groups that others lead are waited for until they are as new as the question; where they can't
// be, lists say so, and verbs that choose by a filter leave that group alone. A verb on listed ids
// needs no such wait: whether it still holds is found out where it is applied.
// Threads:  thread-safe; called on gRPC's threads, which wait here.
// Lifetime: everything in Parts outlives it; calls end before GroupHost::Stop() returns.
// Limits:   an action touches at most 1000 messages a call, and leaves a cursor.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/clock.h"
#include "node/admin/core/admin_backend.h"
#include "node/admin/core/attempt_makers.h"
#include "node/admin/core/wait_views.h"
#include "node/backup_mx/kept/dead_letter_status.h"
#include "node/common/metrics.h"
#include "node/common/node_metrics.h"
#include "node/inbound/health/node_health.h"
#include "node/outbound/delivery/dnssec_status.h"
#include "node/outbound/delivery/own_hosts.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/records.h"
#include "node/replication/groups/fresh_rows.h"
#include "node/replication/groups/groups.h"
#include "node/replication/groups/leader_table.h"
#include "node/runtime/cluster/cluster_verbs.h"
#include "node/runtime/cluster/control_machine.h"
#include "node/runtime/dispatch/queue_groups.h"
#include "node/runtime/history/history.h"
#include "node/security/tls/certificates.h"
#include "raft/host/group_host.h"
#include "raft/storage/store.h"

namespace holdfast::node {

// A message and the group that holds it.
struct FoundMessage {
  GroupId group;
  queue::MessageView view;
};

class NodeBackend final : public AdminBackend {
 public:
  struct Parts {
    raft::GroupHost& host;
    Groups& groups;
    ClusterVerbs& cluster;
    const raft::Store& store;
    const ControlMachine& control;
    const PolicyHolder& policy;
    const RecordHolder& records;
    const NodeHealth& health;
    const NodeMetrics& metrics;
    const Clock& clock;
    NodeId node;
    std::string hostname;
    bool beyond_loopback;
    std::vector<Network> proxies_at_open_doors;
    std::function<std::string()> next_queue_id;
    std::function<size_t()> sessions;
    QueueGroups& queues;
    Context& apply;
    const OwnHostRegistry& own_hosts;
    FreshRows fresh;
    const DeadLetterStatus& dead_letters;
    const Certificates& certificates;
    const smtp::DnssecWatch* dnssec;  // Null: nothing is validated.
    const History* history;           // Null: this node keeps none.
    std::function<std::vector<std::string>()> more_warnings;
    std::function<bool()> no_member_has_api;  // True only if it is certain.
  };

  explicit NodeBackend(const Parts& parts);

  absl::Status GetStatus(const AdminCall& call, admin::StatusResponse* response) override;
  absl::Status ClusterStatus(const AdminCall& call,
                             admin::ClusterStatusResponse* response) override;
  absl::Status ClusterChecksums(const AdminCall& call,
                                admin::ClusterChecksumsResponse* response) override;
  absl::Status ClusterTransfer(const AdminCall& call, const admin::ClusterTransferRequest& request,
                               admin::ClusterTransferResponse* response) override;
  absl::Status ClusterJoin(const AdminCall& call, const admin::ClusterJoinRequest& request,
                           admin::ClusterMembersResponse* response) override;
  absl::Status ClusterRemove(const AdminCall& call, const admin::ClusterRemoveRequest& request,
                             admin::ClusterMembersResponse* response) override;
  absl::Status ClusterRaiseLevel(const AdminCall& call,
                                 const admin::ClusterRaiseLevelRequest& request,
                                 admin::ClusterRaiseLevelResponse* response) override;
  absl::Status NodeDrain(const AdminCall& call, const admin::NodeDrainRequest& request,
                         admin::NodeDrainResponse* response) override;
  absl::Status NodeUndrain(const AdminCall& call) override;
  absl::Status DestinationList(const AdminCall& call, const admin::DestinationListRequest& request,
                               admin::DestinationListResponse* response) override;
  absl::Status QueueSummary(const AdminCall& call, const admin::QueueSummaryRequest& request,
                            admin::QueueSummaryResponse* response) override;
  absl::Status QueueList(const AdminCall& call, const admin::QueueListRequest& request,
                         admin::QueueListResponse* response) override;
  absl::Status QueueShow(const AdminCall& call, const admin::QueueShowRequest& request,
                         admin::QueueShowResponse* response) override;
  absl::Status QueueAct(const AdminCall& call, QueueAction action,
                        const admin::QueueActionRequest& request,
                        admin::QueueActionResponse* response) override;
  absl::Status PolicyCheck(const AdminCall& call, const admin::PolicyCheckRequest& request,
                           admin::PolicyCheckResponse* response) override;
  absl::Status PolicyDiff(const AdminCall& call, const admin::PolicyDiffRequest& request,
                          admin::PolicyDiffResponse* response) override;
  absl::Status PolicyApply(const AdminCall& call, const admin::PolicyApplyRequest& request,
                           admin::PolicyApplyResponse* response) override;
  absl::Status PolicyShow(const AdminCall& call, const admin::PolicyShowRequest& request,
                          admin::PolicyShowResponse* response) override;
  absl::Status PolicyHistory(const AdminCall& call, const admin::PolicyHistoryRequest& request,
                             admin::PolicyHistoryResponse* response) override;

  // A message of the queue, and in `late` its group if this node may not have the newest of it.
  absl::StatusOr<FoundMessage> FindFresh(const AdminCall& call, const std::string& queue_id,
                                         std::vector<LateGroup>* late) const;

  // What waits, as gauges. Not after this object's end.
  void AddGauges(MetricRegistry& registry) const;

 private:
  // For the audit trail.
  std::string ActorOf(const AdminCall& call) const;
  // What works, and wants somebody's attention.
  std::vector<std::string> Warnings() const;
  AttemptMakers Makers() const;
  // Of all groups, as this node has them.
  queue::DoubtCounts InDoubt() const;
  // Adds up one group's part of a summary.
  absl::Status SummariseGroup(const AdminCall& call, GroupId group, const AttemptMakers& makers,
                              const admin::QueueSummaryRequest& request,
                              std::map<std::string, admin::QueueSummaryRow>* rows,
                              admin::QueueSummaryResponse* response) const;
  // The two orders of QueueList().
  absl::Status ListByGroup(const AdminCall& call, const admin::QueueListRequest& request,
                           admin::QueueListResponse* response) const;
  absl::Status ListOldestFirst(const AdminCall& call, const admin::QueueListRequest& request,
                               admin::QueueListResponse* response) const;
  void AddEntries(const AdminCall& call, GroupId group, const AttemptMakers& makers,
                  std::span<const queue::MessageView> messages,
                  admin::QueueListResponse* response) const;
  // What holds up these messages of a group, as far as this node knows.
  MessageWaits WaitsOf(const AdminCall& call, GroupId group,
                       std::span<const queue::MessageView> messages) const;
  // The same of a summary's destinations.
  absl::Status TellWaits(const AdminCall& call, admin::QueueSummaryResponse* response) const;
  // Waits for the rows of queue group `from` and of those behind it.
  std::vector<LateGroup> WaitFresh(const AdminCall& call, uint32_t from,
                                   absl::Duration at_most) const;
  // kNotFound only if the rows are fresh; `late` is found out once for many ids.
  absl::StatusOr<FoundMessage> Find(const AdminCall& call, const std::string& queue_id,
                                    std::optional<std::vector<LateGroup>>* late) const;
  absl::StatusOr<std::optional<FoundMessage>> FindHere(const queue::QueueId& id) const;
  // Of a message that is gone: who ended it and why, if that is recorded.
  std::string EndOf(const queue::QueueId& id) const;

  // What an action is for.
  absl::Status Choose(const AdminCall& call, QueueAction action,
                      const admin::QueueActionRequest& request, std::vector<FoundMessage>* chosen,
                      admin::QueueActionResponse* response) const;
  absl::Status ChooseByFilter(const AdminCall& call, const admin::QueueActionRequest& request,
                              QueueAction action, std::vector<FoundMessage>* chosen,
                              admin::QueueActionResponse* response) const;
  // `unsure`: of so many messages it is not known whether they were changed.
  absl::Status CarryOut(const AdminCall& call, QueueAction action,
                        const admin::QueueActionRequest& request,
                        const std::vector<FoundMessage>& chosen,
                        admin::QueueActionResponse* response, uint64_t* unsure) const;
  static void Count(const FoundMessage& message, admin::QueueActionResponse* response);
  command::Bounce BounceOf(const FoundMessage& message, const AdminCall& call,
                           const std::string& reason, std::vector<raft::Body>* bodies) const;
  // Only a retry may have several messages, all of one group.
  std::string ActionCommand(QueueAction action, std::span<const FoundMessage> messages,
                            const AdminCall& call, const admin::QueueActionRequest& request,
                            std::vector<raft::Body>* bodies) const;

  const Parts parts_;
  const absl::Time started_;
};

}  // namespace holdfast::node
