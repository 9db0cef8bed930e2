// node/admin/overview/queue_samples.h
// Queue metrics by destination and by mailbox provider. Values cover the groups that this node
// leads, so that their sum over the nodes is the cluster's. Labels name the largest destinations
// of the whole cluster, so that all nodes use the same ones.
// Threads: pure functions.
// Limits:  kDestinationsMax destinations, and "other" for the rest.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <unordered_map>
#include <vector>

#include "node/admin/overview/queue_by_destination.h"
#include "node/common/metrics.h"

namespace holdfast::node {

struct QueueSamples {
  static constexpr size_t kDestinationsMax = 50;

  std::vector<MetricSample> destination_recipients;
  std::vector<MetricSample> destination_oldest;  // Seconds.
  std::vector<MetricSample> provider_recipients;
  std::vector<MetricSample> provider_oldest;
  double led_oldest = 0;
};

// `hosts`: the host of the last attempt, by destination; see ProviderOf().
QueueSamples SamplesOf(const QueueByDestination& look,
                       const std::unordered_map<std::string, std::string>& hosts);

// The largest destinations by queued recipients in the whole cluster, in descending order.
std::vector<std::string> LargestOf(const QueueByDestination& look, size_t max);

}  // namespace holdfast::node
