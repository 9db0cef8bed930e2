// node/admin/overview/primary_findings.h
// The overview's list of hosted domains by primary, and the concerns about primaries that are down.
// A primary that is down is a warning, because a backup MX is made for that. It is critical when
// its mail is about to expire or is refused for a quota, or when the guard has paused it.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <vector>

#include "node/backup_mx/outage/outage_status.h"
#include "proto/overview.pb.h"

namespace holdfast::node {

inline constexpr size_t kPrimariesListedMax = 20;

// Whether it is down, or is unreachable while mail waits. Its domains then need no concerns.
bool HasConcern(const PrimarySummary& one);

// `primaries` and `suspects_network` are as from OutageStatus. Adds nothing without primaries.
// Leaves `first_expiry_domain` to the caller.
void SummarizePrimaries(const std::vector<PrimarySummary>& primaries, bool suspects_network,
                        absl::Time now, admin::OverviewResponse* response);

}  // namespace holdfast::node
