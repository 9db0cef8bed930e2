// node/admin/core/attention_gauges.h
// The warnings of `holdfast status` as metrics: suspended users, missing DKIM records, expiring
// secrets, pauses and rejected provider logins. All nodes have the same records, so take the
// maximum over the nodes. A rejected login is reported by the node that attempted it.
// Threads:  pure functions, and gauges that are read on any thread.
// Lifetime: everything in Parts outlives the registry's last Render().
// Limits:   kAttentionSeriesMax series per metric.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <vector>

#include "base/clock.h"
#include "node/common/metrics.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/records.h"
#include "node/security/outbound_auth/provider_auth_gate.h"

namespace holdfast::node {

inline constexpr size_t kAttentionSeriesMax = 100;

// {user="billing",by="operator"} 1, or by="node" if it was suspended automatically.
std::vector<MetricSample> StoppedUsers(const RecordSnapshot& records);
// {domain="shop.example"}: the number of missing records.
std::vector<MetricSample> MissingDkimRecords(const RecordSnapshot& records, absl::Time now);
// {secret="m365"}: days. If there are too many, those that expire first.
std::vector<MetricSample> SecretDaysLeft(const RecordSnapshot& records, absl::Time now);
// {mail="big.example",by="operator"}: seconds until delivery resumes. by="node": the destination
// rejects this relay, or mail from the domain in `mail`.
std::vector<MetricSample> PauseSecondsLeft(const PolicySnapshot& policy, absl::Time now);

struct AttentionParts {
  const RecordHolder& records;
  const PolicyHolder& policy;
  const ProviderAuthGate& logins;
  const Clock& clock;
};
void AddAttentionGauges(MetricRegistry& registry, const AttentionParts& parts);

}  // namespace holdfast::node
