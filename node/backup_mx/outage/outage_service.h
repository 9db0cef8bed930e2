// node/backup_mx/outage/outage_service.h
// OutageService connects the handling of outages to a node's queue groups. On every node it keeps
// OutageStatus current, guards the refusals of this node's attempts, limits the connections to a
// primary that returns, and makes its mail due, as well as that of a domain with a new primary.
// Every node applies the outcomes of all groups, so the coordinator on the control group's leader
// needs no messages from the other nodes.
//
// Threads:  owned by the apply context.
// Lifetime: everything given outlives it. Stop the apply context before destroying it.
// Limits:   does nothing until a domain is hosted, or ETRN is received.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "node/backup_mx/outage/domain_totals.h"
#include "node/backup_mx/outage/outage_coordinator.h"
#include "node/backup_mx/outage/return_sweep.h"
#include "node/backup_mx/outage/waiting_totals.h"
#include "node/outbound/delivery/attempt.h"
#include "node/outbound/limits/next_hops.h"
#include "node/outbound/outcomes/outcome_rules.h"
#include "queue/queue_view.h"
#include "queue/schedule/attempt_permits.h"
#include "queue/state/events.h"

namespace holdfast::node {

class OutageService {
 public:
  OutageService(OutageParts parts, queue::AttemptPermits& permits, NextHops& next_hops);

  // Call at every tick of the node.
  void Tick();
  // Of a committed batch, whether or not this node leads the group.
  void OnEvents(GroupId group, std::span<const queue::Event> events);
  void OnSnapshot(GroupId group) { totals_.Rescan(group.value() - 1); }

  // For each attempt whose outcome is recorded; see refusal_guard.h.
  void AddDoubts(const AttemptTask& task, const queue::MessageView& message, AttemptFacts* facts);
  void OnVerdict(const AttemptVerdict& verdict);
  // Whether the address is listed or verified. Reads tables.
  bool IsKnown(const HostedDomain& domain, std::string_view address) const;
  // The same for an accepted recipient, which is also known as postmaster, as an alias's target,
  // or if it has since left the list that admitted it.
  bool WasKnown(const HostedDomain& domain, const command::Recipient& recipient) const;

 private:
  struct QueueGroup {
    std::unique_ptr<raft::StateReader> rows;
    ReturnSweep sweep = {};
    bool leads = false;
    bool retrying = false;
  };

  void OnRows(const TableUpdate& update);
  void OnRow(const TableUpdate::Row& row);
  void OnDeferred(QueueGroup& group, const HostedDomain& domain,
                  const queue::RecipientDeferred& deferred, absl::Time started);
  // Sets the ramps of the next hops from the rows and the present time.
  void LimitConnections(const PrimaryIndex& index);
  void FollowReturns(const PrimaryIndex& index);
  // Makes the mail of domains due that have another primary than in `former`.
  void FollowMoves(const PrimaryIndex& former, const PrimaryIndex& index);
  void EndBackoffs(const PrimaryDomains& primary);
  // Adds the domain and its subdomains, if they have mail.
  void AddToSweep(const std::string& domain, absl::Time before, ReturnSweep* sweep) const;
  void AddToSweep(const PrimaryDomains& primary, absl::Time before, ReturnSweep* sweep) const;
  // After ETRN for a domain that has no primary.
  void RetryDestination(const PolicySnapshot& policy, const std::string& destination);
  bool HasMail(const std::string& destination) const;
  void FollowGroup(GroupId id, const PrimaryIndex& index);
  void ProposeRetry(GroupId id, ReturnSweep::Batch batch);
  void WriteEtrnRequests();

  const OutageParts parts_;
  queue::AttemptPermits& permits_;
  NextHops& next_hops_;
  OutageRows rows_;
  OutageCoordinator coordinator_;
  DomainTotals domain_totals_;
  WaitingTotals totals_;
  std::vector<QueueGroup> groups_;             // Index i belongs to queue group i + 1.
  std::map<std::string, absl::Time> retried_;  // The PrimaryState::retry_at that was acted on.
  std::map<std::string, absl::Time> moved_;    // By domain: when it got its present primary.
  std::shared_ptr<const PrimaryIndex> index_;  // At the last step.
  // Clock::SinceBoot().
  absl::Duration next_step_;
  absl::Duration next_rescan_;
  bool rows_changed_ = false;
  TableWatch watch_;  // Last, because its listener uses the other members.
};

}  // namespace holdfast::node
