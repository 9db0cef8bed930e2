// node/admin/core/admin_parts.h
// AdminParts is what the handlers of the `Admin` service use of a node.
// Lifetime: everything in it outlives the handlers, whose calls end before GroupHost::Stop()
//           returns.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "node/admin/core/admin_call.h"
#include "node/admin/core/attempt_makers.h"
#include "node/backup_mx/kept/dead_letter_status.h"
#include "node/common/metrics.h"
#include "node/common/node_metrics.h"
#include "node/common/problem.h"
#include "node/outbound/delivery/dnssec_status.h"
#include "node/outbound/delivery/own_hosts.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/records.h"
#include "node/replication/env/node_env.h"
#include "node/replication/env/node_health.h"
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

struct AdminParts : NodeEnv {
  raft::GroupHost& host;
  ClusterVerbs& cluster;
  const raft::Store& store;
  const ControlMachine& control;
  const NodeMetrics& metrics;
  bool beyond_loopback;
  std::vector<Network> proxies_at_open_doors;
  bool mx_trusts_networks;  // A listener with the role MX lacks ignore_trusted_networks.
  std::function<std::string()> next_queue_id;
  std::function<size_t()> sessions;
  QueueGroups& queues;
  const OwnHostRegistry& own_hosts;
  FreshRows fresh;
  const DeadLetterStatus& dead_letters;
  const Certificates& certificates;
  const smtp::DnssecWatch* dnssec;  // Null: nothing is validated.
  const History* history;           // Null: this node keeps none.
  std::function<std::vector<Problem>()> more_problems;
  std::function<bool()> no_member_has_api;  // True only if it is certain.

  // Which nodes make delivery attempts now.
  AttemptMakers Makers() const;
};

}  // namespace holdfast::node
