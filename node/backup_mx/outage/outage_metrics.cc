// The gauges of OutageStatus. Every node reports the values of the whole cluster.
#include <functional>
#include <map>
#include <utility>

#include "node/backup_mx/outage/outage_status.h"

namespace holdfast::node {
namespace {

using PrimaryValue = std::function<std::optional<double>(const PrimarySummary&)>;

std::optional<double> UnixSecondsOf(const std::optional<absl::Time>& time) {
  if (!time) return std::nullopt;
  return static_cast<double>(absl::ToUnixSeconds(*time));
}

std::vector<MetricSample> PrimarySamples(const OutageStatus& status, const PrimaryValue& value) {
  std::vector<PrimarySummary> primaries = status.Primaries();
  if (primaries.size() > kPrimariesInMetricsMax) primaries.resize(kPrimariesInMetricsMax);
  std::vector<MetricSample> samples;
  for (const PrimarySummary& one : primaries) {
    if (const std::optional<double> number = value(one)) {
      samples.push_back({{{"primary", one.primary}}, *number});
    }
  }
  return samples;
}

std::vector<MetricSample> PrimariesByState(const OutageStatus& status) {
  std::map<std::string_view, double> counts = {
      {"up", 0}, {"unreachable", 0}, {"down", 0}, {"returning", 0}, {"paused", 0}};
  const std::shared_ptr<const PrimaryIndex> index = status.Index();
  for (const auto& [name, primary] : index->primaries) ++counts[status.StateOf(name)->Word()];
  std::vector<MetricSample> samples;
  for (const auto& [state, count] : counts) {
    samples.push_back({{{"state", std::string(state)}}, count});
  }
  return samples;
}

}  // namespace

void OutageStatus::AddGauges(MetricRegistry& registry) const {
  registry.AddSeriesFunction("holdfast_primaries", "Primaries of hosted domains, by state.",
                             MetricKind::kGauge, [this] { return PrimariesByState(*this); });
  registry.AddGaugeFunction(
      "holdfast_primaries_network_suspected",
      "1 while most primaries fail at once, so that their contacts are not notified.",
      [this] { return SuspectsNetwork() ? 1.0 : 0.0; });
  const auto add = [this, &registry](std::string_view name, std::string_view help,
                                     const PrimaryValue& value) {
    registry.AddSeriesFunction(name, help, MetricKind::kGauge,
                               [this, value] { return PrimarySamples(*this, value); });
  };
  add("holdfast_primary_down_since_timestamp_seconds",
      "When the outage of a primary began; absent while it is not down.",
      [](const PrimarySummary& one) { return UnixSecondsOf(one.down_since); });
  add("holdfast_primary_first_expiry_timestamp_seconds",
      "When the first message that is queued for a primary expires.",
      [](const PrimarySummary& one) { return UnixSecondsOf(one.first_expiry); });
  add("holdfast_primary_waiting_messages", "Messages queued for a primary in the whole cluster.",
      [](const PrimarySummary& one) { return static_cast<double>(one.waiting.messages); });
  add("holdfast_primary_waiting_bytes", "Bytes queued for a primary in the whole cluster.",
      [](const PrimarySummary& one) { return static_cast<double>(one.waiting.bytes); });
  add("holdfast_primary_paused_domains",
      "Domains that are paused because their primary refused known recipients.",
      [](const PrimarySummary& one) {
        return static_cast<double>(one.paused_reason.empty() ? one.domains_paused : one.domains);
      });
  add("holdfast_primary_refused_domains",
      "Domains whose mail waits because their primary refuses this relay or defers all recipients.",
      [](const PrimarySummary& one) { return static_cast<double>(one.domains_refused); });
  add("holdfast_primary_domains_over_quota",
      "Domains of a primary whose queued mail exceeds queue_bytes_max.",
      [](const PrimarySummary& one) { return static_cast<double>(one.domains_over_quota); });
}

}  // namespace holdfast::node
