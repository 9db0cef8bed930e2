// node/bulk/mailing/mailing_parts.h
// What Mailings needs from its node.
// Threads: all parts are thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/clock.h"
#include "node/inbound/health/node_health.h"
#include "node/inbound/quota/sender_rate_limiter.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/records.h"
#include "node/replication/groups/fresh_rows.h"
#include "node/replication/groups/groups.h"
#include "raft/storage/store.h"

namespace holdfast::node {

class DomainWatch;
class TableReader;

struct MailingParts {
  Groups& groups;
  FreshRows fresh;
  const raft::Store& store;
  const PolicyHolder& policy;
  const RecordHolder& records;
  const FeatureLevel& level;
  const NodeHealth& health;
  SenderRateLimiter& rates;
  DomainWatch& domains;
  const TableReader& tables;
  const Clock& clock;
  NodeId node;
  uint32_t queue_groups = 0;
  std::function<std::string()> next_queue_id;
  std::function<bool()> no_member_has_api = [] { return false; };  // True only if it is certain.
};

}  // namespace holdfast::node
