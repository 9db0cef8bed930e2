// node/admin/explain/outage_waits.h
// OutageWaits finds the destinations whose mail waits for a primary. Outages are replicated, so
// every node gives the same answer, whether or not it has made an attempt itself.
// Threads:  one; an object serves one admin call.
// Lifetime: `status` outlives it.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "node/admin/explain/wait_text.h"
#include "node/replication/control/policy.h"

namespace holdfast::node {

class OutageStatus;

class OutageWaits {
 public:
  // Without `status`, no mail waits for a primary.
  OutageWaits(const OutageStatus* status, std::shared_ptr<const PolicySnapshot> policy);

  // Null unless the destination is hosted, and its primary is unreachable or down.
  const WaitText* Of(std::string_view destination);

 private:
  const OutageStatus* const status_;
  const std::shared_ptr<const PolicySnapshot> policy_;
  std::map<std::string, std::optional<WaitText>> by_primary_;
};

// Whether an outage is the better explanation. The return of a primary does not end a pause.
bool YieldsToOutage(const admin::Delay& delay);

}  // namespace holdfast::node
