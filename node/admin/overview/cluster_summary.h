// node/admin/overview/cluster_summary.h
// Whether the cluster accepts mail, how many more node failures it tolerates, and the state of each
// node, as one node sees them.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <optional>
#include <string>

#include "proto/admin.pb.h"
#include "proto/overview.pb.h"

namespace holdfast::node {

struct Headline {
  std::string text;  // "All 3 nodes accept mail. The cluster tolerates 1 failure."
  admin::Mood mood = admin::MOOD_UNSET;
  // When this node lost quorum; absent if it has quorum.
  std::optional<absl::Time> cut_off;
};

Headline HeadlineOf(const admin::ClusterStatusResponse& cluster, absl::Time now);

// The headline of a node that is no longer a member.
Headline RemovedHeadline();

// Adds the nodes, and the concerns about them and the links between them.
void SummarizeNodes(const admin::ClusterStatusResponse& cluster, absl::Time now,
                    admin::OverviewResponse* response);

// Queue groups without a known leader. A group that is being moved has none for a moment.
uint64_t GroupsWithoutLeader(const admin::ClusterStatusResponse& cluster);
// Adds the concern about them.
void ReportLeaderlessGroups(uint64_t groups, admin::OverviewResponse* response);

}  // namespace holdfast::node
