// node/runtime/relay/relay_state.h
// RelayState is the node's state that exists from startup: ports are bound, and clients are told
// why mail is refused, before the store is open.
// Threads: each member is thread-safe. Lifetime: the settings outlive it.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "base/status.h"
#include "node/backup_mx/hosted/hosted_hooks.h"
#include "node/backup_mx/kept/dead_letter_status.h"
#include "node/backup_mx/outage/etrn.h"
#include "node/backup_mx/outage/outage_status.h"
#include "node/common/metrics.h"
#include "node/common/node_metrics.h"
#include "node/config/settings.h"
#include "node/inbound/health/admission.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/records.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/leader_table.h"
#include "node/security/mta_sts/sts_policy_cache.h"

namespace holdfast::node {

struct RelayState {
  // `on_foreign`: see FeatureLevel.
  RelayState(const NodeSettings& settings, uint32_t queue_groups, LevelRange build,
             std::function<void(const absl::Status&)> on_foreign)
      : level(build, std::move(on_foreign)),
        leaders(queue_groups),
        health(leaders, settings.storage.disk_reserve_bytes),
        admission(health, records, settings.hostname, &policy) {
    health.SetStoreOnly(settings.store_only);
    health.local_accounts().AddHost(settings.hostname);
    hosted_hooks.SetQuota(&outages);
    hosted_hooks.AddStateSource(&outages);
  }

  FeatureLevel level;
  MetricRegistry registry;
  NodeMetrics metrics{registry};
  LeaderTable leaders;
  NodeHealth health;
  PolicyHolder policy;
  RecordHolder records;
  StsPolicyCache destinations;
  Admission admission;
  HostedHooks hosted_hooks;
  OutageStatus outages{policy, registry};
  DeadLetterStatus dead_letters{registry};
  EtrnChecks etrn{policy, outages};
};

}  // namespace holdfast::node
