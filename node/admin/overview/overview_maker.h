// node/admin/overview/overview_maker.h
// OverviewMaker builds the overview from status heartbeats, this node's replicas of the queue and
// its traffic statistics. It calls no other node, so it is just as fast without quorum.
// Threads:  one. Lifetime: everything in Parts outlives it.
// Errors:   rows that cannot be read.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "base/status.h"
#include "node/admin/core/node_status.h"
#include "node/admin/overview/destination_findings.h"
#include "node/admin/overview/node_rates.h"
#include "node/admin/overview/queue_by_destination.h"
#include "node/admin/overview/traffic_stats.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/records.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"
#include "node/replication/peers/beat_table.h"
#include "node/runtime/dispatch/queue_groups.h"
#include "node/security/outbound_auth/provider_auth_gate.h"
#include "proto/overview.pb.h"

namespace holdfast::node {

class OutageStatus;

class OverviewMaker {
 public:
  static constexpr uint32_t kDestinationsMax = 200;

  struct Parts : NodeEnv {
    const NodeStatus& status;
    QueueGroups& queues;
    TrafficStats& figures;
    std::string console_url;
    const BeatTable& beats;
    const OutageStatus& outages;
    // Adds the findings of `holdfast doctor`, and calls RankConcerns(). Does not block.
    std::function<void(admin::OverviewResponse*)> add_findings;
  };

  explicit OverviewMaker(const Parts& parts) : parts_(parts) {}

  // Reads the rows of all queue groups.
  absl::StatusOr<QueueByDestination> SummarizeQueue() const;
  // The totals of the groups that this node leads. Thread-safe.
  queue::Totals LedTotals() const;
  // Lists at most kDestinationsMax destinations.
  absl::StatusOr<admin::OverviewResponse> Make(const QueueByDestination& queue);
  // Samples the nodes' counters and the size of the queue; to be called every few seconds.
  void NoteTraffic();

 private:
  void NoteLeaders(const admin::ClusterStatusResponse& cluster);
  void FillConsoleUrls(admin::OverviewResponse* response) const;
  void FillRates(const admin::ClusterStatusResponse& cluster, absl::Time now,
                 admin::OverviewResponse* response);
  // Adds a concern for each pause, and marks the destinations that it covers.
  void SummarizePauses(absl::Time now, std::vector<DestinationFacts>* destinations,
                       admin::OverviewResponse* response) const;
  // Lists the primaries, and marks the destinations whose primary is down.
  void SummarizeHosted(absl::Time now, std::vector<DestinationFacts>* destinations,
                       admin::OverviewResponse* response) const;
  std::vector<DestinationFacts> Destinations(const QueueByDestination& queue,
                                             const RefusedLoginMap& logins, absl::Time now) const;
  // For the destinations that are listed first and have no deferral in the statistics: reads one
  // from the queue, and asks what delays them on this node.
  void AskAbout(std::vector<DestinationFacts>* all, absl::Time now) const;
  // Asks all nodes which limits delay the due mail of the destinations that are listed first.
  void AskForLimits(std::vector<DestinationFacts>* all, absl::Time now) const;

  const Parts parts_;
  absl::Duration without_leader_ = absl::InfiniteDuration();  // Since when a group has none.
  NodeRates rates_;
};

}  // namespace holdfast::node
