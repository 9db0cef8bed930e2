// node/admin/core/node_status.h
// NodeStatus reports the state of a node and of its queue: for `holdfast status`, the overview, the
// doctor and the metrics.
// Threads: thread-safe.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <vector>

#include "node/admin/core/admin_parts.h"
#include "queue/queue_view.h"

namespace holdfast::node {

class NodeStatus {
 public:
  explicit NodeStatus(const AdminParts& parts) : parts_(parts), started_(parts.clock.Now()) {}

  // After an error, the response is filled in part.
  absl::Status Get(admin::StatusResponse* response) const;
  // With the problems of this node too.
  absl::Status GetCluster(admin::ClusterStatusResponse* response) const;
  // All that concerns no single node.
  std::vector<Problem> SharedProblems() const;
  // Adds the gauges of the queue, which must not be read after this object is destroyed.
  void AddGauges(MetricRegistry& registry) const;

 private:
  std::vector<Problem> OwnProblems() const;
  std::vector<MetricSample> CountOwnProblems() const;
  // The sum over this node's replicas of all groups.
  queue::DoubtCounts InDoubt() const;

  const AdminParts parts_;
  const absl::Time started_;
};

}  // namespace holdfast::node
