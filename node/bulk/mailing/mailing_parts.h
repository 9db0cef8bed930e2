// node/bulk/mailing/mailing_parts.h
// What Mailings needs from its node.
// Threads: all parts are thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/clock.h"
#include "node/bulk/mailing/mailing_views.h"
#include "node/inbound/quota/sender_rate_limiter.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/records.h"
#include "node/replication/env/node_env.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/fresh_rows.h"
#include "node/replication/groups/groups.h"
#include "proto/mailing.pb.h"
#include "queue/state/mailing_status.h"
#include "raft/storage/store.h"

namespace holdfast::node {

class DomainWatch;
class MailingFilters;
class TableReader;

struct MailingParts : NodeEnv {
  FreshRows fresh;
  const raft::Store& store;
  SenderRateLimiter& rates;
  DomainWatch& domains;
  const TableReader& tables;
  std::shared_ptr<MailingFilters> filters;
  std::function<std::string()> next_queue_id;
  std::function<bool()> no_member_has_api = [] { return false; };  // True only if it is certain.
  // May block briefly. May be null.
  std::function<std::optional<MailingOutlook>(const queue::MailingStatus&)> estimate = nullptr;
};

}  // namespace holdfast::node
