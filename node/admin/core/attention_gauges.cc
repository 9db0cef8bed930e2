#include "node/admin/core/attention_gauges.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "node/admin/core/record_problems.h"
#include "node/replication/control/pauses.h"
#include "node/security/auth/users.h"
#include "node/security/dkim/dkim_records.h"
#include "node/security/dkim/dkim_watch.h"

namespace holdfast::node {
namespace {

std::string ByWhom(bool by_node) { return by_node ? "node" : "operator"; }

// The lowest values first.
std::vector<MetricSample> Cut(std::vector<MetricSample> samples) {
  if (samples.size() <= kAttentionSeriesMax) return samples;
  std::stable_sort(
      samples.begin(), samples.end(),
      [](const MetricSample& one, const MetricSample& other) { return one.value < other.value; });
  samples.resize(kAttentionSeriesMax);
  return samples;
}

}  // namespace

std::vector<MetricSample> StoppedUsers(const RecordSnapshot& records) {
  std::vector<MetricSample> samples;
  for (const RecordRow& row : records.All(kUserKind)) {
    const std::optional<record::User> user = FindUser(records, row.name);
    if (!user || !user->stopped()) continue;
    samples.push_back({{{"user", row.name}, {"by", ByWhom(user->stopped_by_itself())}}, 1});
  }
  return Cut(std::move(samples));
}

std::vector<MetricSample> MissingDkimRecords(const RecordSnapshot& records, absl::Time now) {
  std::map<std::string, int> missing;
  for (const RecordRow& row : records.All(kDkimKind)) {
    if (LacksRecord(DkimOpenPart(row), now)) ++missing[DkimNameOf(row.name).domain];
  }
  std::vector<MetricSample> samples;
  samples.reserve(missing.size());
  for (const auto& [domain, count] : missing) {
    samples.push_back({{{"domain", domain}}, static_cast<double>(count)});
  }
  return Cut(std::move(samples));
}

std::vector<MetricSample> SecretDaysLeft(const RecordSnapshot& records, absl::Time now) {
  std::vector<MetricSample> samples;
  for (const RecordRow& row : records.All("secret")) {
    const absl::Time ends = SecretEnds(row);
    if (ends == absl::InfiniteFuture()) continue;
    samples.push_back({{{"secret", row.name}}, absl::ToDoubleHours(ends - now) / 24});
  }
  return Cut(std::move(samples));
}

std::vector<MetricSample> PauseSecondsLeft(const PolicySnapshot& policy, absl::Time now) {
  std::vector<MetricSample> samples;
  if (policy.pauses() == nullptr) return samples;
  for (const Pause& pause : policy.pauses()->all()) {
    if (!pause.Holds(now)) continue;
    samples.push_back({{{"mail", pause.TargetText()}, {"by", ByWhom(pause.actor == kPausedByNode)}},
                       absl::ToDoubleSeconds(pause.until - now)});
  }
  return Cut(std::move(samples));
}

void AddAttentionGauges(MetricRegistry& registry, const AttentionParts& parts) {
  registry.AddSeriesFunction(
      "holdfast_user_stopped",
      "Paused users; by=\"node\": paused automatically. Take the maximum over "
      "the nodes.",
      MetricKind::kGauge, [parts] { return StoppedUsers(*parts.records.Current()); });
  registry.AddSeriesFunction(
      "holdfast_dkim_records_missing",
      "Required DKIM records that are missing from DNS, by domain. Receivers may reject its mail. "
      "Take the "
      "maximum over the nodes.",
      MetricKind::kGauge,
      [parts] { return MissingDkimRecords(*parts.records.Current(), parts.clock.Now()); });
  registry.AddSeriesFunction(
      "holdfast_secret_days_left",
      "Days until a secret expires, if it has an expiry date. Take the minimum over the nodes.",
      MetricKind::kGauge,
      [parts] { return SecretDaysLeft(*parts.records.Current(), parts.clock.Now()); });
  registry.AddSeriesFunction("holdfast_pause_seconds_left",
                             "Seconds until a pause ends; by=\"node\": paused automatically, "
                             "because receivers reject this relay. "
                             "Take the maximum over the nodes.",
                             MetricKind::kGauge, [parts] {
                               return PauseSecondsLeft(*parts.policy.Current(), parts.clock.Now());
                             });
  registry.AddSeriesFunction(
      "holdfast_next_hop_login_refused",
      "1 for each next hop that rejected this node's last SMTP AUTH attempt. Take the maximum over "
      "the nodes.",
      MetricKind::kGauge, [parts] {
        std::vector<MetricSample> samples;
        for (const std::string& server : parts.logins.RefusingServers(*parts.policy.Current())) {
          samples.push_back({{{"next_hop", server}}, 1});
        }
        return Cut(std::move(samples));
      });
  registry.AddGaugeFunction(
      "holdfast_policy_version", "The policy version in effect on this node.",
      [parts] { return static_cast<double>(parts.policy.Current()->version()); });
}

}  // namespace holdfast::node
